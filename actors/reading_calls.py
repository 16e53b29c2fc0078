"""The calls that read reservations."""

import heapq
from collections.abc import Iterator, Mapping
from itertools import groupby
from typing import Any
from urllib.parse import urlsplit

import msgspec

from ..bcdb import Filter, Reader, Record
from ..errors import InputError
from ..rules import Case, NextAction, waits_for
from ..schema import NOT_SET, brief, closest
from .runtime._access import (
    Access,
    as_seen_by,
    larger_reply,
    sees_secrets,
    with_visible_results,
)
from .runtime._call import CallActor
from .transactions._changes import METADATA, record_of
from .transactions._reading import Page, check_numbers, reading
from .transactions._status import Statuses


class ReservationGet(CallActor):
    """Return a reservation.

    With ``history`` or ``status``, the reply is an object with the reservation in ``reservation`` and more fields:

    - ``history`` adds ``history``, a list of changes, oldest first; ``waits_for``, a message on missing signatures; and
      ``metadata``, the customer's notes. A change has ``epoch``, the ``call`` (or ``deadline``), ``who`` made it (a
      threebot id or a node id, as a string), ``from_state`` and ``to_state``.
    - ``status`` adds ``status``, with the state of each workload on its nodes and a summary.

    For logged-in nodes, and users who are not a party of the reservation, private fields are empty: ``json``,
    ``metadata``, environments, secrets and signatures. They do not read why a container failed, as that can quote logs.

    Errors: ``input`` for an unknown ``deleted_by``; ``not_found`` if there is no such reservation.

    ```in
    reservation_id = (I)   # the id that reservation_register returned
    history = (B)          # true: include its history
    status = (B)           # true: include the status of its workloads
    until = (T)            # an end to extend it to; the status says what that would cost
    deleted_by = (S)       # signers or operator: the status shows the payments as if they had deleted it
    current = (B)          # true: data_reservation is that of the current revision, not that of json
    ```

    ```out
    !tfgrid.workloads.reservation.1
    ```
    """

    _access = Access.session

    def reservation_get(
        self,
        *,
        reservation_id: int,
        history: bool = False,
        status: bool = False,
        until: int = 0,
        deleted_by: str = "",
        current: bool = False,
    ) -> object:
        if deleted_by not in ("", "signers", "operator"):
            raise InputError(f"must be signers or operator, not {deleted_by[:40]!r}", path="deleted_by")
        context = self._context
        with reading(context) as reader:
            record = record_of(reader, reservation_id)
            entries = list(reader.history(reservation_id)) if history else []
            notes = reader.document(METADATA, reservation_id) if history else None
            case = context.documents.case(record)
        visible = as_seen_by(self._caller, context.documents.for_reply(case, current=current))
        more: dict[str, object] = {}
        if history:
            more["history"] = [context.documents.history.decode(entry) for entry in entries]
            more["waits_for"] = waits_for(case)
            more["metadata"] = notes.decode() if notes and sees_secrets(self._caller, case) else ""
        if status:
            readable = with_visible_results(self._caller, case)
            more["status"] = Statuses(context).of(readable, until, deleted_by, with_warnings=True)
        if not more:
            return visible.reservation
        schema = context.registry.get(larger_reply(self._call.name, {"history": history, "status": status}))
        return schema.type(reservation=visible.reservation, **more)


_STATE_NUMBERS = {word: int(state) for state in NextAction for word in (state.name, str(int(state)))}
_MAX_STATE_LENGTH = 100  # characters


class ReservationList(CallActor):
    """Return the reservations that match all filters, sorted by id.

    A server can return fewer than ``limit``. For the next page, set ``cursor`` to the last id + 1; with the newest
    first, to the last id - 1.

    For logged-in nodes, and users who are not a party of a reservation, its private fields are empty: ``json``,
    environments, secrets and signatures. They do not read why a container failed, as that can quote logs.

    Errors: ``input`` for an unknown state or a negative number.

    ```in
    node_id = (S)        # only with a workload on this node
    farm_id = (I)        # only with a workload on a node of this farm, also a lost or removed one
    state = (S)          # only in this state, or in one of several: a name or a number, a list, or "sign,pay"
    epoch = (I)          # only registered after this Unix time
    cursor = (I)         # only with this id or a higher one; with newest first, or a lower one
    limit = (I)          # the maximum number; 0 for all
    customer_tid = (I)   # only of this customer
    order = (S)          # oldest (first, the default) or newest
    status = (B)         # true: include statuses, with the state of the workloads of each reservation
    name = (S)           # only with this name
    current = (B)        # true: data_reservation is that of the current revision, not that of json
    site = (S)           # only with this public name; it can be a whole URL
    ```

    ```out
    reservations = (LO) !tfgrid.workloads.reservation.1
    ```
    """

    _access = Access.session
    _aliases = ("reservations_list",)

    def reservation_list(
        self,
        *,
        node_id: str = "",
        farm_id: int = 0,
        state: str = "",
        epoch: int = 0,
        cursor: int | None = None,
        limit: int = 0,
        customer_tid: int | None = None,
        order: str = "oldest",
        status: bool = False,
        name: str = "",
        current: bool = False,
        site: str = "",
    ) -> object:
        check_numbers(epoch=epoch, cursor=cursor or 0, limit=limit, customer_tid=customer_tid or 0)
        if order not in ("oldest", "newest"):
            raise InputError(f"must be oldest or newest, not {order[:40]!r}", path="order")
        newest = order == "newest"
        url = larger_reply(self._call.name, {"status": status})
        new_reply = self._context.registry.get(url).type if status else self._output.type
        if newest and cursor == 0:
            return new_reply(reservations=[])  # no reservation has an id of 0 or lower
        wanted = Filter(
            node_id=node_id,
            states=_read_states(state),
            after_epoch=epoch,
            from_id=0 if newest else cursor or 0,
            to_id=cursor or 0 if newest else 0,
            newest=newest,
            customer_tid=customer_tid,
        )
        page = Page(limit, self._request.page_bytes)
        documents = self._context.documents
        host = _read_host(site) if site else ""
        wanted_text = (name or host).encode(errors="replace")  # decoding a record takes much longer than this search
        reservations = []
        statuses = []
        status_maker = Statuses(self._context, with_snapshots=False) if status else None
        with reading(self._context) as reader:
            found = self._of_farm(reader, wanted, farm_id) if farm_id else reader.find(wanted)
            for record in page.filled_from(found):
                case = documents.readable(record) if wanted_text in record.body else None
                if case is not None and name in ("", case.terms.name) and (not site or _publishes(case, host)):
                    reservations.append(
                        as_seen_by(self._caller, documents.for_reply(case, current=current)).reservation
                    )
                    if status_maker is not None:
                        statuses.append(status_maker.of(with_visible_results(self._caller, case)))
                    page.take(1, len(record.body))
        return new_reply(reservations=reservations, **({"statuses": statuses} if status else {}))

    def _of_farm(self, reader: Reader, wanted: Filter, farm_id: int) -> Iterator[Record]:
        """Return the reservations with a workload on a node of a farm, in the same order."""
        directory: Any = self._context.directory
        if not hasattr(directory, "list_nodes"):
            raise InputError("the directory of this server does not list the nodes of a farm", path="farm_id")
        nodes = {each.node_id for each in directory.list_nodes(farm_id)}
        if hasattr(directory, "former_nodes"):  # but not those that are in another farm now
            former = directory.former_nodes(farm_id)
            nodes |= {*former} - self._context.farmers_of(former).keys()
        if wanted.node_id:
            nodes &= {wanted.node_id}
        runs = [reader.find_ids(msgspec.structs.replace(wanted, node_id=each)) for each in nodes]
        return reader.get_each(number for number, _ in groupby(heapq.merge(*runs, reverse=wanted.newest)))

    def _prepare(self, message: Mapping[str, Any]) -> Mapping[str, Any]:
        """Accept a state as a number, and several as a list."""
        state = message.get("state")
        states = list(state) if isinstance(state, list | tuple) else [state]
        if isinstance(state, str) or not all(map(_is_state_like, states)):
            return message  # nothing to convert, or the schema refuses it
        return {**message, "state": ",".join(str(one) for one in states)}


def _read_host(site: str) -> str:
    """Return the host name of a URL or a public name, as reservations spell it."""
    site = site.strip()
    try:
        host = urlsplit(site if "://" in site else f"//{site}").hostname or ""
        return host.removesuffix(".").encode("idna").decode()
    except ValueError as error:
        raise InputError("is no host name or URL, such as shop.example.org", path="site") from error


def _publishes(case: Case, host: str) -> bool:
    return any(site.name == host for site in case.terms.sites)


def _is_state_like(value: object) -> bool:
    """Return whether a value can name a state: a string or number that is not too large."""
    if isinstance(value, str):
        return len(value) < _MAX_STATE_LENGTH
    return isinstance(value, int) and not isinstance(value, bool) and abs(value) < NOT_SET


def _read_states(text: str) -> tuple[int, ...]:
    """Return the numbers of the states that a string names, separated by commas."""
    words = [word.strip() for word in text.lower().split(",") if word.strip()]
    for word in words:
        if word not in _STATE_NUMBERS:
            close = closest(word, (state.name for state in NextAction))
            guess = f"; did you mean {close}?" if close else ""
            names = ", ".join(f"{state.name} ({int(state)})" for state in NextAction)
            raise InputError(f"{brief(word, 40)!r} is not a state; the states are {names}{guess}", path="state")
    return tuple(dict.fromkeys(_STATE_NUMBERS[word] for word in words))
