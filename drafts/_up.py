"""`up`: turns a Compose file or an order file into a new reservation, or into the next revision of an existing one.

It keeps no state between runs: the file, the customer's key and the signed JSON on the server are enough.
"""

from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace

from ..errors import Conflict, InputError, NotFound, Problem, Unavailable
from ..models.documents import Reservation
from ..models.manager import Manager
from ..models.replies import ReservationWithStatus, Status
from ..rules import LIVE, OPTION_FEATURES, check_name, image_form, registry_of, sites_of
from ..signing import sign
from ..words import DAY, date
from ._identity import Listing, check_new_names, describe_mismatch, list_reservations, make_outline, outline_reservation
from .compose import Project, reservation_name
from .finishing._build import Finished, Sources, finish, refuse_old_server
from .finishing._compose_adapter import ProjectFile
from .finishing._images import ImageSettings, StoredLogins
from .finishing._sealing import Secrets
from .finishing._secret_digests import Entry, Keeper, Need, variables_set
from .inputs._defaults import DATA, PAYING, complete
from .inputs._options import WrittenOptions
from .inputs._order_file import OrderFile, own_registry
from .inputs._types import Fields
from .placement._nodes import can_change
from .placement._place import place_workloads
from .placement._sites import Defaults
from .revisions._base import Customer, Present, Version, read_present
from .revisions._data import add_data_plan
from .revisions._matching import FIXED_KINDS, Matching
from .revisions._propose import Change, ids_to_delete, json_of, propose
from .revisions._sites import republish, sites_after
from .revisions._stopping import stays_stopped

DURATION = 30 * DAY
_OLD_SERVER = "this server is an earlier version, which cannot change what runs"


@dataclass(frozen=True)
class DryRunWithoutStatus:
    """The dry run of a registration at an older server, which sends no status."""

    reservation: Reservation
    status: None = None


@dataclass(frozen=True)
class NewOrder:
    """A reservation before it is registered."""

    dry_run: ReservationWithStatus | DryRunWithoutStatus
    remarks: list[str]  # notes and warnings for the customer
    metadata: str = ""

    def sign(self, manager: Manager, customer: Customer) -> int:
        """Register exactly the JSON of the dry run, sign it as the customer, and return the id."""
        text = self.dry_run.reservation.json
        fields = {"customer_tid": customer.tid, "json": text} | ({"metadata": self.metadata} if self.metadata else {})
        number = manager.reservation_register(reservation=fields).id
        signature = sign(customer.key, "customer", json=text, reservation_id=number, tid=customer.tid)
        manager.sign_customer(reservation_id=number, signature=signature)
        return number


def check_order_file(text: str, source: str, now: int, sources: Sources) -> Fields:
    """Read an order file without a server, and return its data. Raise `InputError` if it is malformed."""
    file = OrderFile(None, text, source, now)
    with file.locating():
        data: Fields = {} if file.is_signed else complete(own_registry(), file.fields, now)[DATA]
        Secrets(file, data, sources.variables, sources.read_file)
        InputError.raise_if_any(file.problems)
    return data


class App:
    """A Compose project, or the content of the order file ``source``, on its way to a reservation.

    Call `find`, and then `first` or `revise`. The reservation's name is the first of these: ``name``, the name in
    the file, the name of the file's network, a name derived from ``folder``.

    Attributes:
        name: the name of the reservation.
        customer_tid: the customer that the file names; 0 if it names none.
    """

    def __init__(
        self, manager: Manager, file: Project | str, source: str, now: int, sources: Sources, name: str, folder: str
    ) -> None:
        self._manager = manager
        self._now = now
        self._sources = sources
        self._file = OrderFile(manager, file, source, now) if isinstance(file, str) else ProjectFile(file)
        if self._file.is_signed:
            raise InputError(f"{source} has json, a text that is signed already", next_step="reservation register FILE")
        with self._file.locating():
            self._with_defaults = complete(manager.registry, self._file.fields, now)[DATA]
            self._secrets = Secrets(
                self._file, self._with_defaults, sources.variables, sources.read_file, may_keep=True
            )
        self.customer_tid = int(self._file.fields.get("customer_tid") or 0)
        InputError.raise_if_any(check_name(name, "--name") if name else ())
        network = next((each["name"] for each in self._with_defaults["networks"]), "")
        self.name = name or self._file.name or reservation_name(network) or reservation_name(folder)
        self._is_guessed = not (self._file.name or name)
        self._network = network or (folder if self._is_guessed else self.name)
        self._listing = Listing([], has_names=True)
        self._published = set[str]()
        self._images = ImageSettings(manager, sources.logins, asks=sources.asks_registries)
        self._defaults = Defaults(self.name, self._images.find_ports)
        if not self.name:
            raise InputError("is needed, as the file has no name, and its folder gives none", path="--name")

    @property
    def has_errors(self) -> bool:
        """Whether the file is invalid as a new reservation, regardless of free capacity."""
        return bool(self._file.problems or self._secrets.refusals())

    @property
    def notes(self) -> list[Problem]:
        """The differences from Docker. After `find`, the ports of published services get no note."""
        return self._file.project.notes_without_ports(self._published) if isinstance(self._file, ProjectFile) else []

    def find(self, tid: int) -> Reservation | None:
        """Return the customer's reservation with this name, or None. A live one wins over one that is being deleted.

        A reservation without a name is found by the name of its network.

        Raises:
            Conflict: the name was only guessed, and services, images or volumes say that this is another project.
        """
        self._listing = list_reservations(self._manager, tid)
        found = self._listing.find_named(self.name, (self.name, self._network))
        live = [(reservation, status) for reservation, status in found if reservation.next_action in LIVE]
        if not live:
            return found[-1][0] if found else None
        reservation, status = live[0]
        sites = {site.workload_id for site in status.sites}
        self._published = {workload.name for workload in status.workloads if workload.workload_id in sites}
        if self._is_guessed:
            self._refuse_other_project(reservation, status)
        return reservation

    def _refuse_other_project(self, reservation: Reservation, status: Status) -> None:
        file = self._file
        containers = self._with_defaults["containers"]
        positions = range(len(self._with_defaults["volumes"]))
        own = make_outline(
            [(name, fields) for at, fields in enumerate(containers) for name in file.names_of("containers", at)[:1]],
            [name for at in positions for name in file.names_of("volumes", at)],
        )
        reserved = outline_reservation(reservation, status)
        can_compare = isinstance(file, ProjectFile) or (own.services and reserved.services)
        if can_compare and (reason := describe_mismatch(own, reserved)):
            message = (
                f"reservation {reservation.id} has the name {self.name}, but seems to be another project: {reason}"
            )
            raise Conflict(f"{message}; give another name with --name, or to mean that one, give --name {self.name}")

    def first(self, customer: Customer, duration: int = 0, *, take_over: Sequence[str] = ()) -> NewOrder:
        """Build a new reservation, if `find` found none.

        ``duration``, in seconds, overrides the file's expiry. ``take_over`` lists the public names that it may take
        from the customer's other reservations.
        """
        file = self._file
        manager = self._manager
        written = dict(self._file.fields[DATA])
        if duration or not written.get("expiration_reservation"):
            written["expiration_reservation"] = self._now + (duration or DURATION)
        if not self._listing.has_names:
            self._check_old_server(customer.tid)
        with file.locating():
            InputError.raise_if_any([*file.problems, *self._secrets.refusals()])
            placed, remarks = self._place_workloads(customer, written)
            made = finish(manager, file, self._secrets, placed, self._sources, self._now)
            data = made.reservation[DATA]
            InputError.raise_if_any(made.problems)
            nodes = sorted({container["node_id"] for container in data["containers"]} - {""})
            if not self._listing.has_names:
                remarks.append(f"Warning: {_OLD_SERVER}. To change it, you will have to delete it, with its data.")
                if not data["networks"]:
                    remarks.append("Without a network, up does not find it again there.")
            else:
                data["name"] = self.name
                is_old_node = not self._changes_later(nodes)
                if is_old_node:
                    remarks.append("Warning: its node cannot change what runs until its farmer upgrades it.")
                self._keep_secrets(customer, made, None, only_with_options=is_old_node)
            dry_run = self._dry_run(customer.tid, data)
            if dry_run.status and dry_run.status.prices and not file.has(f"{DATA}.expiration_provisioning"):
                data["expiration_provisioning"] = min(self._now + PAYING, data["expiration_reservation"])  # time to pay
                dry_run = self._dry_run(customer.tid, data)
        texts = (dry_run.reservation.json, json_of(data))
        if Version.read(manager, texts[0]).orders() != Version.read(manager, texts[1]).orders():
            raise Conflict("the server answers with a reservation that differs from the file; nothing is signed")
        remarks += check_new_names(self._listing, (site.name for site in sites_of(texts[0])), take_over)
        return NewOrder(dry_run, [*made.remarks, *remarks], file.fields.get("metadata") or "")

    def _check_old_server(self, tid: int) -> None:
        """Refuse what a server without reservation names cannot take: options, or a network name in use."""
        if self._secrets.options:
            refuse_old_server(self._manager, tid)
        for reservation, _ in self._listing.find_named(self.name, (self.name, self._network)):
            raise Unavailable(f"reservation {reservation.id} has the network {self.name} until it is deleted")

    def _changes_later(self, node_ids: list[str]) -> bool:
        with suppress(NotFound):  # the registration reports it
            return can_change(self._manager, node_ids)
        return True

    def _place_workloads(self, customer: Customer, written: Fields) -> tuple[Fields, list[str]]:
        """Choose a node and create a network. Prefer a node that supports revisions, and all options of the file."""
        requirements = replace(self._sources.requirements, network=self.name, seed=customer.seed)
        about = self._manager, customer.tid, written, self._with_defaults, self._secrets.options
        given = {name for each in self._secrets.options.values() for name in each.public}
        wanted = {feature for name, feature in OPTION_FEATURES.items() if name in given}
        for features in dict.fromkeys((frozenset({"change", *wanted}), frozenset({"change"}))):
            with suppress(Unavailable):
                draft = place_workloads(*about, replace(requirements, features=features), self._defaults)
                return draft.data, draft.remarks
        draft = place_workloads(*about, requirements, self._defaults)
        return draft.data, draft.remarks

    def _dry_run(self, tid: int, data: Fields) -> ReservationWithStatus | DryRunWithoutStatus:
        fields = {
            "customer_tid": tid,
            DATA: {name: value for name, value in data.items() if value or name != "options"},
        }
        try:
            return self._manager.reservation_register(reservation=fields, dry_run=True, status=True)
        except InputError as error:
            if all(problem.path != "status" for problem in error.problems):  # older servers do not know this argument
                raise
        return DryRunWithoutStatus(self._manager.reservation_register(reservation=fields, dry_run=True))

    def revise(
        self,
        customer: Customer,
        reservation_id: int,
        *,
        delete_data: Iterable[str] = (),
        unpublish: Sequence[str] = (),
        pull: bool = False,
        take_over: Sequence[str] = (),
    ) -> Change:
        """Build the revision that makes a reservation match the file. Fields that the file omits keep their values.

        ``delete_data`` lists volumes to delete, and ``unpublish`` names to remove. ``pull`` resolves tags again.
        ``take_over`` is as for `first`.
        """
        manager = self._manager
        file = self._file
        if not self._listing.has_names:
            message = f"reservation {reservation_id} is {self.name}, and {_OLD_SERVER}: ask its operator to upgrade it"
            raise Unavailable(f"{message}, or delete the reservation and its data with down, and order it again")
        present = read_present(manager, reservation_id, customer)
        if not present.reply.reservation.customer_signature:  # anybody can register an unsigned one
            message = f"reservation {reservation_id} is {self.name}, and you have not signed it; check it, then sign it"
            raise Conflict(f"{message}, or take it back with down", next_step=f"reservation get {reservation_id}")
        with file.locating():
            InputError.raise_if_any(file.problems)
            matching = Matching(manager, file, self._with_defaults, present)
            InputError.raise_if_any([*matching.problems, *self._missing_images(matching)])
            containers = matching.data["containers"]
            republish(manager, present, containers, self._sources.requirements.gateway, self._defaults, unpublish)
            needs = self._logins(matching)
            known = {each.fields["flist"] for each in present.current.of("containers").values()}
            asks = self._sources.asks_registries and any(each["flist"] not in known for each in containers)
            sources = replace(self._sources, asks_registries=asks)
            made = finish(manager, file, self._secrets, matching.data, sources, self._now, taken=present.addresses)
            InputError.raise_if_any(made.problems)
            data = made.reservation[DATA] | {kind: present.current.data[kind] for kind in FIXED_KINDS}
            kept = self._keep_secrets(customer, made, present, more=needs, pull=pull)
            data["options"] = made.reservation[DATA]["options"]
            self._carry_over_options(data, matching, present, pull=pull)
            staying = {each["workload_id"] for kind in ("containers", "volumes") for each in data[kind]}
            change = propose(manager, present, data, ids_to_delete(present, delete_data, staying), self._now)
        change = add_data_plan(manager, change, self._images.find_folders, is_from_file=True)
        remarks = [*(made.remarks if change.text else ()), *self._remarks(present, kept), *change.remarks]
        sites = sites_after(manager, change)
        added = {site.name for site in sites} - {site.name for site in present.latest_sites()}
        remarks += check_new_names(self._listing, added, take_over)
        return replace(change, remarks=remarks, sites=sites)

    def _missing_images(self, matching: Matching) -> Iterator[Problem]:
        for at, container in enumerate(matching.data["containers"]):
            needs = () if container.get("flist") else self._secrets.needs["containers", at]
            yield from (each.refusal for each in needs if each.label == "image" and each.refusal)

    def _logins(self, matching: Matching) -> dict[int, list[Need]]:
        """Keep the registry logins of containers. Return a `Need` for each login that this computer lacks."""
        needs = {}
        logins = self._sources.logins
        for (kind, at), old in matching.pairs.items():
            image = matching.data[kind][at].get("flist", "")
            if "registry_login" in old.digests and registry_of(image) == registry_of(old.fields["flist"]):
                own = self._secrets.options.setdefault((kind, at), WrittenOptions())
                is_written = any(each.label == "registry_login" for each in self._secrets.needs[kind, at])
                if own.outline.get("registry_login") is not False and not is_written:
                    own.sends_login = bool(registry_of(image) in logins.given or StoredLogins(logins).find(image))
                    lacking = f"your login at {registry_of(image)}"
                    needs[at] = [] if own.sends_login else [Need("registry_login", lacking, {}, (lacking,))]
        return needs

    def _keep_secrets(
        self,
        customer: Customer,
        made: Finished,
        present: Present | None,
        *,
        more: dict[int, list[Need]] | None = None,
        only_with_options: bool = False,
        pull: bool = False,
    ) -> list[str]:
        """Add the digests of secrets, and reuse sealed values. Return the missing inputs whose values were kept."""
        data = made.reservation[DATA]
        kept = list[str]()
        problems = list[Problem]()
        were_set = variables_set([each.options for each in present.latest("containers").values()] if present else ())
        listed = {each.get("workload_id"): each for each in data.get("options", ())}
        for at, container in enumerate(data["containers"]):
            number = container["workload_id"]
            if number in listed or not only_with_options:
                new = Entry(container, listed.setdefault(number, {"workload_id": number}))
                earlier = present.versions_of(number) if present else []
                keeper = Keeper(customer.key, new, earlier, f"{DATA}.containers[{at}]")
                needs = [*self._secrets.needs["containers", at], *(more or {}).get(at, ())]
                may_pull = pull or (present is not None and number in present.unsuccessful())
                keeper.keep(self._secrets.open_values(at, made.logins.get(at)), needs, were_set, may_pull=may_pull)
                kept = kept + keeper.kept
                problems = problems + keeper.problems
        InputError.raise_if_any(problems)
        data["options"] = [each for each in listed.values() if present or len(each) > 1]
        return list(dict.fromkeys(kept))

    def _carry_over_options(self, data: Fields, matching: Matching, present: Present, *, pull: bool) -> None:
        """Copy the options that no file can set. Retry a failed container that is otherwise unchanged."""
        listed = {each["workload_id"]: each for each in data["options"]}
        current = present.current.of("containers")
        for at, container in enumerate(data["containers"]):
            number = container["workload_id"]
            options = listed[number]
            if stays_stopped(present, number):
                options["stopped"] = True
            if (latest := matching.pairs.get(("containers", at))) is None:
                continue
            old = current.get(number, latest)
            kept = {"pull": latest.options.get("pull"), "attempt": old.options.get("attempt")}
            if _ran_without_its_hostname(latest, options):
                del options["hostname"]
            if not self._file.states("containers", at, "cpu"):
                options.pop("millicores", None)
                kept["millicores"] = latest.options.get("millicores")
            if pull and number in current and image_form(container["flist"]) == "docker":
                kept["pull"] = old.options.get("pull", 0) + 1
            options |= {name: value for name, value in kept.items() if value}
            if number in present.unsuccessful() and Entry(container, options).orders() == old.orders():
                options["attempt"] = options.get("attempt", 0) + 1

    def _remarks(self, present: Present, kept: list[str]) -> Iterator[str]:
        if kept:
            yield f"This computer lacks {', '.join(kept)}: the reservation keeps what it has."
            if variables := [name for name in kept if name.isidentifier()]:
                yield f"To drop the value of a variable, and get its default, set it to nothing: {variables[0]}="
        end = self._file.fields[DATA].get("expiration_reservation")
        first = present.current.data["expiration_reservation"]
        if isinstance(end, int) and end not in (first, present.reply.status.ends):
            yield f"It runs until {date(present.reply.status.ends)}: only reservation extend moves its end."


def _ran_without_its_hostname(old: Entry, options: Fields) -> bool:
    """Return whether a container had its ``hostname`` only as a name in the network, as on a node without that feature.

    It then keeps the host name that it has: programs such as RabbitMQ look for their data in a folder of that name.
    """
    names = (old.options.get("name"), *old.options.get("aliases", ()))
    return "hostname" in options and "hostname" not in old.options and options["hostname"] in names
