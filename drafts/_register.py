"""`reservation register`: completes an order file and registers it at most once (``docs/reference/order-files.md``)."""

import hashlib
import json
from collections.abc import Iterator
from contextlib import AbstractContextManager, suppress
from dataclasses import replace
from functools import cached_property
from typing import Any

from ..errors import Conflict, InputError, Problem, WorkloadManagerError
from ..models.documents import Reservation
from ..models.manager import Manager
from ..rules import LIVE, is_name, parse_extras
from ._plan import PlannedData, plan
from .inputs._defaults import DATA, compute_payment_deadline
from .inputs._order_file import MOMENTS, OrderFile
from .inputs._order_spec import read_order_spec
from .inputs._sources import Sources
from .inputs._spec import locating
from .placement._place import lacks_network, lacks_nodes

_IDEMPOTENCY_KEY_TTL = 32 * 86400  # seconds; servers keep an idempotency key for 30 whole days


class FileOrder:
    """Completes the reservation that an order file describes, and registers it at most once.

    A reservation from an order file named ``source``. Durations in it count from ``now``.

    All validation errors are reported at once, each with its line.

    Attributes:
        customer_tid: the customer.
        key: an idempotency key, equal for all files that order the same. It leaves out the values of variables and the
            content of files, which the server could otherwise guess.
        prices: the price at each farm, after `register`; empty if the file has the signed JSON.
        access: the WireGuard configuration of the customer's computer, if a network was created.
        remarks: notes and warnings to show before signing.
    """

    def __init__(self, manager: Manager, text: str, source: str, now: int, sources: Sources | None = None) -> None:
        self._manager = manager
        self._now = now
        self._sources = sources or Sources()
        self._file = file = OrderFile(manager, text, source, now)
        if not file.has("customer_tid") and (tid := self._sources.customer()):
            file.fields["customer_tid"] = tid
        self.customer_tid = file.fields.get("customer_tid")
        self.prices: list[dict[str, Any]] = []
        self.access = ""
        self.remarks = list[str]()
        self._plan: PlannedData | None = None
        self._spec = read_order_spec(file, self._sources.variables, self._sources.read_file)
        with self._locating():
            self._with_defaults = file.complete()
            if problems := [*self._spec.problems, *self._spec.list_missing()]:
                raise InputError.of(self._add_later_errors(problems))
        who = (self.customer_tid, file.fields.get("metadata"))
        self.key = _digest(json.dumps((who, self._request()), sort_keys=True, default=str))

    @cached_property
    def reservation(self) -> dict[str, Any]:
        """The argument for `reservation_register`."""
        if self._file.is_signed:
            return self._with_defaults
        with self._locating():
            made = self._make_plan(self._sources)
            if made.problems:
                raise InputError.of(self._add_server_errors(made.problems, made))
        reservation = {**self._file.fields, DATA: made.data}
        moments = self._moments()
        if self._file.is_json and all(moments.values()):  # as in the calls, durations count from the server's clock
            reservation[DATA] |= moments
        return reservation

    @property
    def is_signed(self) -> bool:
        """Whether it has the signed JSON, which is registered unchanged."""
        return self._file.is_signed

    @property
    def gets_node(self) -> bool:
        """Whether a node has to be chosen, because a workload names none."""
        return lacks_nodes(self._spec)

    @property
    def gets_network(self) -> bool:
        """Whether a network has to be created."""
        return lacks_network(self._spec)

    def unsign(self) -> None:
        """Drop the signature in the file, because a new one replaces it."""
        self._file.fields.pop("customer_signature", None)
        self._with_defaults.pop("customer_signature", None)

    def register(self, *, once: bool, dry_run: bool) -> tuple[Reservation, int]:
        """Register the reservation. Return it, and the id of an identical one from the last 30 days, or 0.

        With ``once``, return that earlier one instead of registering a second. One that has ended does not count.
        """
        key = "" if self._with_defaults.get("customer_signature") else self.key  # the server recognises the signature
        with self._locating():
            found = self._find_by_key(key)
            while found is not None and found.next_action not in LIVE:  # an earlier one, which does not run again
                if not key:
                    state = "being deleted" if found.next_action == "delete" else found.next_action
                    message = f"reservation {found.id} has this signature, and is {state}"
                    raise Conflict(f"{message}; order again with --sign-with KEY")
                key = _digest(f"{key} after {found.id}")
                found = self._find_by_key(key)
            earlier = _stored_id(found)
            if found is not None and earlier and (once or not key):
                self._read_prices(found)
                return found, earlier
            key = "" if earlier else key
            if found is None:
                found, key = self._dry_run(key, once=once)
            self._read_prices(found)
            if self.prices and "expiration_provisioning" not in self._spec.terms:
                data = self.reservation[DATA]
                data["expiration_provisioning"] = compute_payment_deadline(self._now, data["expiration_reservation"])
            return self._register(dry_run=dry_run, idempotency_key=key), earlier

    def _register(self, *, dry_run: bool, idempotency_key: str = "") -> Reservation:
        return self._manager.reservation_register(
            reservation=self.reservation, dry_run=dry_run, idempotency_key=idempotency_key
        )

    def _find_by_key(self, key: str) -> Reservation | None:
        """Return the reservation registered with an idempotency key; otherwise a dry run of this one, or None.

        A server refuses a known key with different data, and ours always differs: sealing and WireGuard keys are
        random. So try the key with the customer's earlier JSON. Do so before choosing a node, because the earlier
        reservation may have taken the last capacity.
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
            return found if _stored_id(found) else None
        return None

    def _similar_texts(self) -> Iterator[str]:
        """Yield the signed JSON of the customer's recent reservations with the same images, the newest first."""
        images = [each["flist"] for each in self._with_defaults[DATA]["containers"]]
        with suppress(WorkloadManagerError):  # the registration reports a wrong customer
            reply = self._manager.reservation_list(
                customer_tid=self.customer_tid, epoch=self._now - _IDEMPOTENCY_KEY_TTL
            )
            for each in reversed(reply.reservations):
                if [container.flist for container in each.data_reservation.containers] == images:
                    yield each.json

    def _dry_run(self, key: str, *, once: bool) -> tuple[Reservation, str]:
        """Return a dry run, and the idempotency key to use: none if a reservation that we cannot read has it."""
        try:
            return self._register(dry_run=True, idempotency_key=key), key
        except Conflict as error:
            if error.path != "idempotency_key":
                raise
            if once:
                raise Conflict("the same was ordered in the last 30 days; log in to see that reservation") from error
            return self._register(dry_run=True), ""

    def _read_prices(self, dry_run: Reservation) -> None:
        self.prices = [] if self.is_signed else parse_extras(dry_run.json).prices or []

    def _moments(self) -> dict[str, Any]:
        return {name: self._file.fields[DATA].get(name) for name in MOMENTS}

    def _request(self) -> object:
        """Return what the idempotency key covers: the file with its defaults, before scheduling and sealing."""
        if self.is_signed:
            return self._with_defaults["json"]
        wanted = self._sources.requirements
        outline = [
            (workload.kind, workload.index, workload.options.public, workload.options.outline)
            for workload in self._spec.select("containers", "volumes")
            if not workload.options.is_empty
        ]
        more = {"options": [*outline, *self._file.listed_options], "nodes": wanted.nodes}
        more |= {"name": self._file.name, "gateway": wanted.gateway}
        return {**self._with_defaults[DATA], **self._moments(), **{name: each for name, each in more.items() if each}}

    def _locating(self) -> AbstractContextManager[None]:
        return locating(lambda problem: self._file.locate(self._plan.locate(problem) if self._plan else problem))

    def _make_plan(self, sources: Sources) -> PlannedData:
        self._plan = made = plan(self._manager, self._spec, self.customer_tid or 0, sources, self._now)
        if is_name(self._spec.name):
            made.data["name"] = self._spec.name
        self.access = made.access
        self.remarks = made.remarks
        return made

    def _add_later_errors(self, problems: list[Problem]) -> list[Problem]:
        """Return the errors of the file with those that later steps would find, so that all are reported at once."""
        if self.is_signed or not self._file.has_all_lists:
            return problems
        try:
            made = self._make_plan(replace(self._sources, asks_registries=False))
        except InputError as error:  # a name has no gateway or no port
            return [*problems, *error.errors]
        except WorkloadManagerError:  # such as no capacity; errors in the file come first
            return problems
        return self._add_server_errors([*problems, *self._file.select_further(problems, made.problems)], made)

    def _add_server_errors(self, problems: list[Problem], made: PlannedData) -> list[Problem]:
        """Return some errors with those of a dry run of the reservation without its invalid fields."""
        try:
            sent = {"customer_tid": self.customer_tid, DATA: made.data}
            self._manager.reservation_register(reservation=sent, dry_run=True)
        except InputError as error:
            return [*problems, *self._file.select_further(problems, map(made.locate, error.errors))]
        except WorkloadManagerError:  # it refuses strangers, or cannot be reached
            return problems
        return problems


def _digest(text: str) -> str:
    return hashlib.sha256(text.encode()).hexdigest()


def _stored_id(reservation: Reservation | None) -> int:
    """Return the id of a stored reservation; 0 for a dry run, and for None."""
    found: object = None if reservation is None else reservation.id
    return found if isinstance(found, int) else 0
