"""An order from a file: completes it, seals its secrets, and registers it once (``docs/reservations.md``)."""

import hashlib
import json
from collections.abc import Callable, Iterable, Iterator, Mapping
from contextlib import suppress
from copy import deepcopy
from dataclasses import dataclass, field, replace
from functools import cached_property
from typing import Any, NamedTuple

from ..errors import Conflict, InputError, Problem, WorkloadManagerError
from ..rules import LIVE, RegistryLogin, is_name
from ._file import MOMENTS, OrderFile
from ._filling import DATA, PAYING, complete, mount_by_name, names_in
from ._images import Logins, check_images, image_ports
from ._nodes import Manager
from ._options import ReadFile, no_files
from ._placing import lacks_network, lacks_nodes, place
from ._publishing import Defaults
from ._requirements import Requirements
from ._sealing import Secrets

_KEYS_KEPT = 32 * 86400  # seconds; servers keep an idempotency key for 30 whole days
_OLD_SERVER = (
    "this server cannot take options such as name, command, files or a fraction of a core, as it is an earlier "
    "version: ask its operator to upgrade it, or order without them"
)


@dataclass(frozen=True, kw_only=True)
class Sources:
    """What an order can use beside its text. By default it has nothing."""

    variables: Mapping[str, str] = field(default_factory=dict)  # for ``${NAME}``
    read_file: ReadFile = no_files
    logins: Logins = field(default_factory=Logins)
    asks_registries: bool = False  # whether this computer may ask the registries of the images
    customer: Callable[[], int] = lambda: 0  # finds who orders, if the text does not say it
    wish: Requirements = field(
        default_factory=Requirements
    )  # node, gateway, network and access, if the text leaves them out


class Order:
    """A reservation that was read from a text. Durations in it count from ``now``.

    All mistakes are reported at once, each with its place in the text, whose name is ``source``.

    Attributes:
        customer_tid: who orders it.
        key: an idempotency key, which is the same for all texts that order the same. The values of variables and the
            content of files are not in it, as the server could guess them.
        prices: what it costs at each farm, once it is registered or tried, unless the file has the signed text.
        access: the WireGuard configuration of the customer's computer, if a network was made for the order.
        remarks: what the customer has to know before signing.
    """

    def __init__(self, manager: Manager, text: str, source: str, now: int, sources: Sources | None = None) -> None:
        self._manager, self._now, self._sources = manager, now, sources or Sources()
        self._file = file = OrderFile(manager, text, source, now)
        if not file.has("customer_tid") and (tid := self._sources.customer()):
            file.fields["customer_tid"] = tid
        self.customer_tid = file.fields.get("customer_tid")
        self.prices: list[dict[str, Any]] = []
        self.access, self.remarks = "", list[str]()
        with file.placing():
            self._whole = complete(manager.registry, file.fields, now)
            data = {} if file.is_signed else self._whole[DATA]
            self._secrets = Secrets(file, data, self._sources.variables, self._sources.read_file)
            if self._secrets.options:
                refuse_old_server(manager, self.customer_tid)
            if file.problems:
                self._look_further()
                raise InputError.of(file.problems)
        who = (self.customer_tid, file.fields.get("metadata"))
        self.key = _digest(json.dumps((who, self._asked()), sort_keys=True, default=str))

    @cached_property
    def reservation(self) -> dict[str, Any]:
        """What `reservation_register` takes."""
        if self._file.is_signed:
            return self._whole
        with self._file.placing():
            reservation, problems = self._build(asks_registries=self._sources.asks_registries)
            if problems:
                self._file.problems += problems
                self._add_refusals(reservation)
                raise InputError.of(self._file.problems)
        moments = self._moments()
        if self._file.is_json and all(moments.values()):  # as in the calls, durations count from the server's clock
            reservation[DATA] |= moments
        return reservation

    @property
    def is_signed(self) -> bool:
        """Whether it has the text that is signed, which is registered as it is."""
        return self._file.is_signed

    @property
    def gets_node(self) -> bool:
        """Whether a workload of it names no node."""
        return not self.is_signed and lacks_nodes(self._file.fields[DATA])

    @property
    def gets_network(self) -> bool:
        """Whether a network is made for it."""
        return not self.is_signed and lacks_network(self._file.fields[DATA])

    def unsign(self) -> None:
        """Leave out the signature of the file, as a new one replaces it."""
        self._file.fields.pop("customer_signature", None)
        self._whole.pop("customer_signature", None)

    def register(self, *, once: bool, dry_run: bool) -> tuple[Any, int]:
        """Register the reservation; return it, and the id of one that asked for the same in the last 30 days, or 0.

        With ``once``, the earlier one is returned instead of a second one. One that is over does not count.
        """
        key = "" if self._whole.get("customer_signature") else self.key  # the server recognises the signature
        with self._file.placing():
            try:
                found = self._under(key)
            except InputError as error:
                if once or dry_run or all(problem.path != "dry_run" for problem in error.errors):
                    raise
                return self._register(), 0  # a server of version 0.1.0 knows neither of these arguments
            while found is not None and found.next_action not in LIVE:  # an earlier one, which does not run again
                if not key:
                    state = "being deleted" if found.next_action == "delete" else found.next_action
                    message = f"reservation {found.id} has this signature, and is {state}"
                    raise Conflict(f"{message}; order again with --sign-with KEY")
                key = _digest(f"{key} after {found.id}")
                found = self._under(key)
            earlier = _id_of(found)
            if earlier and (once or not key):
                self._read_prices(found)
                return found, earlier
            key = "" if earlier else key
            if found is None:
                found, key = self._foresee(key, once=once)
            self._read_prices(found)
            if self.prices and not self._file.has(f"{DATA}.expiration_provisioning"):  # more time, to pay it
                data = self.reservation[DATA]
                data["expiration_provisioning"] = min(self._now + PAYING, data["expiration_reservation"])
            return self._register(dry_run=dry_run, idempotency_key=key), earlier

    def _register(self, **arguments: object) -> Any:  # noqa: ANN401 - an object of a generated type
        return self._manager.reservation_register(reservation=self.reservation, **arguments)

    def _under(self, key: str) -> Any:  # noqa: ANN401 - as above
        """Return the reservation that a key has registered; if there is none, a dry run of this one, or None.

        A server refuses a key with other data, but sealing is random, and so are the keys of a network. So it is asked
        about the customer's earlier texts. No node is chosen before that: the earlier one may have taken the last room.
        """
        if not (key and self.gets_node):
            try:
                return self._register(dry_run=True, idempotency_key=key)
            except Conflict as error:
                if error.path != "idempotency_key" or self.is_signed:
                    raise
        for text in self._similar_texts():
            earlier = {"customer_tid": self.customer_tid, "json": text}
            try:
                found = self._manager.reservation_register(reservation=earlier, dry_run=True, idempotency_key=key)
            except Conflict:
                continue
            except InputError:  # the server took it for a new one, so the key is unused
                return None
            return found if _id_of(found) else None
        return None

    def _similar_texts(self) -> Iterator[str]:
        """Yield the signed texts of the customer's recent reservations with the same images, the newest first."""
        images = [each["flist"] for each in self._whole[DATA]["containers"]]
        with suppress(WorkloadManagerError):  # the registration reports a wrong customer
            reply = self._manager.reservation_list(customer_tid=self.customer_tid, epoch=self._now - _KEYS_KEPT)
            for each in reversed(reply.reservations):
                if [container.flist for container in each.data_reservation.containers] == images:
                    yield each.json

    def _foresee(self, key: str, *, once: bool) -> tuple[Any, str]:
        """Return a dry run, and the key to register with: none if it belongs to a reservation that cannot be read."""
        try:
            return self._register(dry_run=True, idempotency_key=key), key
        except Conflict as error:
            if error.path != "idempotency_key":
                raise
            if once:
                raise Conflict("the same was ordered in the last 30 days; log in to see that reservation") from error
            return self._register(dry_run=True), ""

    def _read_prices(self, foreseen: Any) -> None:  # noqa: ANN401 - as above
        self.prices = [] if self.is_signed else json.loads(foreseen.json).get("prices", [])

    def _moments(self) -> dict[str, Any]:
        return {name: self._file.fields[DATA].get(name) for name in MOMENTS}

    def _asked(self) -> object:
        """Return what the idempotency key covers: the text with its defaults, before anything is chosen or sealed."""
        if self.is_signed:
            return self._whole["json"]
        more = {"options": [*self._secrets.outline(), *self._file.listed_options], "nodes": self._sources.wish.nodes}
        more |= {"name": self._file.name, "gateway": self._sources.wish.gateway}
        return {**self._whole[DATA], **self._moments(), **{name: each for name, each in more.items() if each}}

    def _build(self, *, asks_registries: bool) -> tuple[dict[str, Any], list[Problem]]:
        """Return the reservation with its nodes, network, logins and sealed secrets, and the mistakes found in this."""
        manager, file, sources, options = self._manager, self._file, self._sources, self._secrets.options
        ports = image_ports(manager, sources.logins, asks=sources.asks_registries)
        about = file.fields[DATA], self._whole[DATA], options, sources.wish
        draft = place(manager, self.customer_tid or 0, *about, Defaults(file.name or sources.wish.network, ports))
        made = finish(
            manager, file, self._secrets, draft.data, replace(sources, asks_registries=asks_registries), self._now
        )
        if made.logins:
            refuse_old_server(manager, self.customer_tid)
        if is_name(file.name):
            made.reservation[DATA]["name"] = file.name
        self.access, self.remarks = draft.access, [*made.remarks, *draft.remarks]
        return made.reservation, made.problems

    def _look_further(self) -> None:
        """Collect the mistakes that later steps would find, so that all are reported at once."""
        if not self.is_signed and self._file.has_all_lists:
            with suppress(WorkloadManagerError):  # such as no node with room: the file comes first
                try:
                    reservation, problems = self._build(asks_registries=False)
                except InputError as error:  # a name has no gateway or no port
                    self._file.problems += error.errors
                    return
                self._file.add_further(problems)
                self._add_refusals(reservation)

    def _add_refusals(self, reservation: Mapping[str, Any]) -> None:
        """Add the mistakes that the server finds in a reservation that lacks the fields with known mistakes."""
        try:
            sent = {name: reservation.get(name) for name in ("customer_tid", DATA)}
            self._manager.reservation_register(reservation=sent, dry_run=True)
        except InputError as error:
            self._file.add_further(error.errors)
        except WorkloadManagerError:  # it refuses strangers, or cannot be reached
            return


class Finished(NamedTuple):
    """A reservation with all its fields."""

    reservation: dict[str, Any]
    logins: Mapping[int, RegistryLogin]  # those that are sealed in it, by the position of their container
    remarks: list[str]
    problems: list[Problem]


def finish(
    manager: Manager,
    file: OrderFile,
    secrets: Secrets,
    placed: Mapping[str, Any],
    sources: Sources,
    now: int,
    *,
    taken: Iterable[tuple[str, str]] = (),
) -> Finished:
    """Complete the data of a file, once it has nodes and a network: check its images, and seal its secrets."""
    reservation = complete(manager.registry, {**file.fields, DATA: placed}, now, taken)
    data, file.published = reservation[DATA], [each for _, each in names_in(placed)]
    problems = mount_by_name(manager, data, secrets.volume_names())
    images = check_images(manager, data["containers"], secrets.options, sources.logins, asks=sources.asks_registries)
    listed, unsealable = secrets.seal(manager, data, images.logins)
    if listed or file.listed_options:
        data["options"] = [*listed, *deepcopy(file.listed_options)]
    remarks = [*secrets.remarks(), *images.remarks]
    return Finished(reservation, images.logins, remarks, [*problems, *images.problems, *unsealable])


def refuse_old_server(manager: Manager, customer_tid: object) -> None:
    """Refuse an order with options if the server does not know them."""
    probe: dict[str, object] = {"customer_tid": customer_tid, DATA: {"options": []}}
    try:
        manager.reservation_register(reservation=probe, dry_run=True)
    except WorkloadManagerError as error:
        if any(problem.path == f"{DATA}.options" for problem in error.errors):
            raise InputError(_OLD_SERVER) from error


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def _id_of(reservation: Any) -> int:  # noqa: ANN401 - an object of a generated type
    """Return the id of a stored reservation; 0 for a dry run, and for None."""
    found = getattr(reservation, "id", None)
    return found if isinstance(found, int) else 0
