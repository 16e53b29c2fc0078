"""The calls that the histories make, as the model reads them."""

from collections.abc import Mapping
from typing import NamedTuple

from histories.model.orders import Ask, Place
from histories.people import NodeSeal, Seal, Told


class Proposal(NamedTuple):
    """A registration.

    Attributes:
        reservation: the request.
        json: the text that the customer signs; None if the server writes it.
        seal: the customer's signature; None if there is none.
        mistake: what is wrong with it, in words; empty if it is valid.
        mounts: the volumes of other reservations that it mounts: reservation, workload, and the node of the container.
        number: names its network.
    """

    reservation: Mapping[str, object]
    json: str | None
    customer: int
    seal: Seal | None
    mistake: str
    provision: Ask
    delete: Ask
    places: tuple[Place, ...]
    mounts: tuple[tuple[int, int, str], ...]
    provisioning: int
    expiration: int
    number: int


class Sign(NamedTuple):
    """One of the signing calls. Without a ``tid``, the customer signs; ``until`` is the new end."""

    reservation_id: int
    purpose: str
    tid: int | None
    seal: Seal
    until: int = 0


class Retry(NamedTuple):
    """A call of `workload_retry`; ``who`` is filled in by `placed`, as the history names the caller."""

    reservation_id: int
    workload: int
    gives_up_data: bool
    who: str = "host"


class Return(NamedTuple):
    """A call of `payment_returned`; ``who`` as in `Retry`."""

    reservation_id: int
    farmer: int
    who: str = "host"


class Delete(NamedTuple):
    """A deletion by the operator."""

    reservation_id: int


class Report(NamedTuple):
    """A call of `set_workload_result`; ``node`` is empty if the call does not name it."""

    reservation_id: int
    workload: int
    node: str
    told: Told
    seal: NodeSeal
    is_own: bool = False  # whether a node that is logged in sends it


class Deleted(NamedTuple):
    """A call of `workload_deleted`."""

    reservation_id: int
    workload: int
    node: str


Intent = Sign | Retry | Return | Delete | Report | Deleted
