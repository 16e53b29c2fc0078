"""`up`: turns a Compose file or an order file into a new reservation, or into the next revision of an existing one.

It keeps no state between runs: the file, the customer's key and the signed JSON on the server are enough.
"""

from collections.abc import Iterable, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace

from ..errors import Conflict, InputError, NotFound, Problem, as_warning
from ..models.replies import FoundNode, ReservationWithStatus
from ..rules import GRACE_FEATURE, options_of, sites_of, workloads_of
from ..rules.hosting._signed_text import LISTED_NAMES
from ..rules.reservation._backups import KEPT_FEATURE
from ..rules.reservation._options import RESTARTS_FEATURE
from ..rules.validation._common_files import refuse_new_rivals
from ._carrying import (
    carry_over_options,
    finish_text,
    keep_secrets,
    list_file_names,
    list_moved_tags,
    prevent_starts,
    record_builds,
    record_sharing,
)
from ._folder_volumes import announce_volumes, list_new_volumes, refuse_partial_conversion
from ._inactive import keep_dependencies, keep_inactive
from ._named_app import NamedApp
from ._new_files import mark_new_files
from ._new_order import NewOrder
from ._plan import PlannedData, RunningReservation, plan
from ._remarks import describe_kept, describe_resealing, select_remarks
from ._restarts import keep_earlier_policies, leave_default_to_other_nodes, restart_dependents
from .backups._container import BackupConfig, add_to_spec
from .backups._folders import check_first_backups
from .backups._revisions import write_backups
from .backups._store import find_store_of
from .building._choice import UPLOAD_FEATURES, BuildTarget, expects_uploads
from .building._code_volume import add_code_volume
from .building._saved import SavedImage
from .compose import Project
from .inputs._defaults import DATA, compute_payment_deadline
from .inputs._sources import Sources
from .inputs._types import Fields
from .placement._duration import DURATION, find_default_duration
from .placement._neighbours import narrow_nodes
from .placement._nodes import can_change
from .placement._place import choose_node
from .revisions._base import Customer, RevisionBase, Version, read_present
from .revisions._code_folders import select_workloads
from .revisions._data import add_data_plan, check_writers
from .revisions._entries import list_revisable_ids
from .revisions._propose import Change, ids_to_delete, json_of, propose
from .revisions._running import add_running
from .revisions._sharing import check_folders
from .revisions._sites import sites_after
from .sealing._kept import make_copies
from .sealing._secret_digests import Entry, is_comparable_on_server

_AS_BEFORE = BackupConfig()


class AppDefinition(NamedApp):
    """Turns an app's Compose file or order file into a new reservation, or into a revision of an existing one.

    Call `find`, and then `plan_order` or `revise`.
    """

    _built_for = 0
    _upload_size: int | None = None  # bytes; None without a code volume

    @property
    def has_errors(self) -> bool:
        """Whether the file is invalid as a new reservation, regardless of free capacity."""
        return bool(self._spec.problems or self._hide_built_images().list_missing())

    @property
    def has_end(self) -> bool:
        """Whether the file says when it expires."""
        return bool(self._spec.terms.get("expiration_reservation"))

    @property
    def notes(self) -> list[Problem]:
        """The differences from Docker. After `find`, the ports of published services get no note."""
        return self._project.notes_without_ports(self._published) if self._project else []

    def refuse_unprotected(self) -> None:
        """After `find`, raise `InputError` if it newly publishes a service without the protection of its file."""
        if self._project:
            self._project.refuse_unprotected(self._published)

    def choose_host(self, customer: Customer, backup: Entry | None = None) -> BuildTarget:
        """Choose the node of a new reservation ahead of `plan_order`, so that images can be built for it."""
        node = self._choose_node(customer, backup)
        self._sources = replace(self._sources, requirements=replace(self._sources.requirements, nodes=[node.node_id]))
        return BuildTarget(node, {})

    def _choose_node(self, customer: Customer, backup: Entry | None) -> FoundNode:
        spec = self._hide_built_images()
        requirements = self._add_preferences(customer, backup).requirements
        if backup:
            spec = add_to_spec(spec, self._model, backup)
        if self._project and expects_uploads(self._project):
            spec = add_code_volume(spec, self._upload_size or 0)
            requirements = replace(requirements, preferences=[UPLOAD_FEATURES, *requirements.preferences])
        with spec.locating():
            InputError.raise_if_any([*spec.problems, *spec.list_missing()])
            model = spec.with_defaults(self._manager.registry, self._now)
            return choose_node(self._manager, spec, model, requirements)

    def set_images(self, images: Mapping[str, str], now: int, revision: int = 0) -> None:
        """Give services their images. ``now`` is the time after their builds.

        ``revision`` was the next one when the builds began. If another has got that number since, `revise` refuses.
        """
        self._built_for = revision
        self._spec = self._spec.with_images(images)
        self._now = now

    def add_uploads(self, size: int, saved: Mapping[str, SavedImage] | None = None) -> None:
        """Make room for ``size`` more bytes in its code volume. ``saved`` has the images among them, by address."""
        self._upload_size = (self._upload_size or 0) + size
        self._spec = add_code_volume(self._spec, self._upload_size)
        self._model = self._spec.with_defaults(self._manager.registry, self._now)
        self._sources = replace(self._sources, saved=saved or {})

    def plan_order(
        self,
        customer: Customer,
        duration: int = 0,
        *,
        take_over: Sequence[str] = (),
        backup: Entry | None = None,
        default_duration: int = DURATION,
        no_start: bool = False,
    ) -> NewOrder:
        """Build a new reservation, if `find` found none.

        ``duration``, in seconds, overrides the file's expiry. ``take_over`` lists the public names that it may take
        from the customer's other reservations. ``backup`` is the container that takes its backups. Without any
        expiry, it runs for ``default_duration``, or at private farms for as long as the server allows. With
        ``no_start``, its services are stopped.
        """
        order = self._write_order(customer, duration, take_over, backup, default_duration, no_start=no_start)
        return announce_volumes(order, list_new_volumes(self._project or Project()))

    def _write_order(
        self,
        customer: Customer,
        duration: int,
        take_over: Sequence[str],
        backup: Entry | None,
        default_duration: int,
        *,
        no_start: bool,
    ) -> NewOrder:
        manager = self._manager
        spec = add_to_spec(self._spec, self._model, backup) if backup else self._spec
        lacks_end = not (duration or self.has_end)
        if duration or lacks_end:
            end = self._now + (duration or default_duration)
            spec = replace(spec, terms={**spec.terms, "expiration_reservation": end})
        with spec.locating():
            InputError.raise_if_any([*spec.problems, *spec.list_missing()])
            made = plan(manager, spec, customer.tid, self._add_preferences(customer, backup), self._now)
            InputError.raise_if_any(made.problems)
            if self._project:
                leave_default_to_other_nodes(manager, made)
            data = made.data
            if spec.replaces:
                data["replaces"] = spec.replaces
            remarks = [*made.remarks, *self._prepare_revisions(customer, made)]
            if no_start:
                prevent_starts(made, None)
            with made.locating():
                dry_run = self._dry_run(customer.tid, data)
                if lacks_end and dry_run.status.private:
                    farm_id = manager.directory.get_node(dry_run.status.workloads[0].node_id).farm_id
                    data["expiration_reservation"] = self._now + find_default_duration(manager, farm_id)
                    dry_run = self._dry_run(customer.tid, data)
                if dry_run.status.prices and "expiration_provisioning" not in spec.terms:
                    expiry = data["expiration_reservation"]
                    data["expiration_provisioning"] = compute_payment_deadline(self._now, expiry)
                    dry_run = self._dry_run(customer.tid, data)
        texts = (dry_run.reservation.json, json_of(data))
        if Version.read(manager, texts[0]).orders() != Version.read(manager, texts[1]).orders():
            raise Conflict("the server answers with a reservation that differs from the file; nothing is signed")
        if self._project:
            refuse_new_rivals(workloads_of(dry_run.reservation.data_reservation, options_of(texts[0])))
        if backup and "restore" not in backup.options:
            check_first_backups(manager, Version.read(manager, texts[0]), self._sources)
        remarks += self._list_reservations(customer.tid).check_new_names(
            (site.name for site in sites_of(texts[0])), take_over
        )
        remarks += check_folders(manager, customer.tid, Version.read(manager, texts[0]))
        dry_run.reservation.json = finish_text(customer, made, texts[0])
        return NewOrder(dry_run, remarks, spec.metadata)

    def _prepare_revisions(self, customer: Customer, made: PlannedData) -> list[str]:
        """Give a new reservation its name and the digests of its secrets. Return warnings if it cannot change later."""
        made.data["name"] = self.name
        nodes = sorted({container["node_id"] for container in made.data["containers"]} - {""})
        is_old_node = not self._changes_later(nodes)
        keep_secrets(customer, made, None, only_with_options=is_old_node)
        record_builds(made, None, self._project)
        return [as_warning("its node cannot change what runs until its farmer upgrades it.")] if is_old_node else []

    def _changes_later(self, node_ids: list[str]) -> bool:
        with suppress(NotFound):  # the registration reports it
            return can_change(self._manager, node_ids)
        return True

    def _add_preferences(self, customer: Customer, backup: Entry | None) -> Sources:
        """Return the sources for a new app. Its node should support revisions, and best a grace period."""
        preferences = [frozenset({"change", GRACE_FEATURE}), frozenset({"change"})]
        if backup:
            preferences.insert(0, preferences[0] | {KEPT_FEATURE})
        if self._project:  # nearly each Compose file needs that feature
            preferences = [*(features | {RESTARTS_FEATURE} for features in preferences), *preferences]
        requirements = replace(
            self._sources.requirements, network=self.name, seed=customer.seed, preferences=preferences
        )
        if backup and (store := find_store_of(self._manager, customer.tid, backup.options["backup"]["to"])):
            requirements = replace(requirements, avoided=requirements.avoided | store.node_ids)
        apps = self._list_reservations(customer.tid)
        requirements = narrow_nodes(self._manager, customer.tid, self._spec, apps.list_connected, requirements)
        return replace(self._sources, requirements=requirements)

    def _dry_run(self, tid: int, data: Fields) -> ReservationWithStatus:
        fields = {
            "customer_tid": tid,
            DATA: {name: value for name, value in data.items() if value or name != "options"},
        }
        return self._manager.reservation_register(reservation=fields, dry_run=True, status=True)

    def revise(
        self,
        customer: Customer | None,
        reservation_id: int,
        *,
        delete_data: Iterable[str] = (),
        unpublish: Sequence[str] = (),
        pull: bool = False,
        recreate: bool = False,
        no_start: bool = False,
        take_over: Sequence[str] = (),
        backups: BackupConfig | None = _AS_BEFORE,
    ) -> Change:
        """Build the revision that makes a reservation match the file. Fields that the file omits keep their values.

        ``delete_data`` lists volumes to delete, and ``unpublish`` names to remove. ``pull`` resolves tags again.
        ``take_over`` is as for `plan_order`. None for ``backups`` turns them off. Without ``customer``, as on the
        server, only the values that were sealed with the same `Sources.digest_key` are recognised. ``recreate`` also
        replaces unchanged containers. With ``no_start``, each service that would start is stopped instead.
        """
        manager = self._manager
        present = self._read_base(customer, reservation_id)
        project = self._project or Project()
        volumes = list_new_volumes(project, present)
        refuse_partial_conversion(project, volumes)
        change = self._write_revision(
            customer,
            present,
            delete_data=list(delete_data),
            unpublish=unpublish,
            pull=pull,
            recreate=recreate,
            no_start=no_start,
            backups=backups,
        )
        change = announce_volumes(change, volumes)
        self._refuse_overtaken(change)
        sites = sites_after(manager, change)
        added = {site.name for site in sites} - {site.name for site in present.latest_sites()}
        others = self._list_reservations(present.reply.reservation.customer_tid)
        remarks = [*change.remarks, *others.check_new_names(added, take_over)]
        return replace(change, remarks=remarks, sites=sites)

    def _write_revision(
        self,
        customer: Customer | None,
        present: RevisionBase,
        *,
        delete_data: Sequence[str],
        unpublish: Sequence[str],
        pull: bool,
        recreate: bool,
        no_start: bool,
        backups: BackupConfig | None,
    ) -> Change:
        manager = self._manager
        tid = customer.tid if customer else present.reply.reservation.customer_tid
        public_key = customer.key.public_key if customer else manager.phonebook.get(tid).pubkey
        with self._spec.locating():
            InputError.raise_if_any(self._spec.problems)
            made = plan(manager, self._spec, tid, self._sources, self._now, RunningReservation(present, unpublish))
            InputError.raise_if_any(made.problems)
            if self._project:
                leave_default_to_other_nodes(manager, made)
            has_backups = bool(backups and (backups.repository or present.current.backup))
            digest_key = self._sources.digest_key
            project = self._project or Project()
            moved = list_moved_tags(made, present, project)
            with_secrets = keep_secrets(
                customer, made, present, pull=pull or bool(moved), copies_reused=has_backups, digest_key=digest_key
            )
            keep_dependencies(made, present, project)
            mark_new_files(made, present, project)
            carry_over_options(made, present, project, pull=pull, recreate=recreate, moved=moved)
            if self._project:
                keep_earlier_policies(made, present, project)
                restart_dependents(made, present, project)
            if no_start:
                prevent_starts(made, present)
            record_builds(made, present, self._project)
            record_sharing(made, present)
            if names := list_file_names(made):
                made.data[LISTED_NAMES] = names
            keep_inactive(made, present, project, no_start=no_start)
            data = made.as_revision()
            data["zdbs"] = present.current.data["zdbs"]
            data["kubernetes"] = present.current.data["kubernetes"]
            data["kept"] = {**present.running_kept, **make_copies(public_key, made.plaintexts)}
            data = write_backups(manager, present, customer, data, backups, self._now)
            staying = list_revisable_ids(data)
            with made.locating():
                deleted = ids_to_delete(present, select_workloads(delete_data), staying)
                change = propose(manager, present, data, deleted, self._now)
        check_writers(manager, change)
        change = add_data_plan(manager, change, made.images.find_folders, is_from_file=True)
        if customer:
            local = describe_kept(self._spec, present, with_secrets)
        else:
            has_compared = bool(digest_key) and all(map(is_comparable_on_server, present.latest_services().values()))
            local = describe_resealing(made, with_secrets, has_compared=has_compared)
        remarks = [*select_remarks(made, change), *local, *change.remarks]
        return replace(change, remarks=remarks, unlisted_names=sorted(made.unpublished.unasked))

    def _read_base(self, customer: Customer | None, reservation_id: int) -> RevisionBase:
        """Return the reservation, with the selected services as they run."""
        present = read_present(self._manager, reservation_id, customer)
        if not present.reply.reservation.customer_signature:  # anybody can register an unsigned one
            message = f"reservation {reservation_id} is {self.name}, and you have not signed it; check it, then sign it"
            raise Conflict(f"{message}, or take it back with down", next_step=f"reservation get {reservation_id}")
        project = self._project or Project()
        selected = [service.id for service in present.current.services.values() if project.is_selected(service.name)]
        return add_running(self._manager, present, customer, selected)

    def _refuse_overtaken(self, change: Change) -> None:
        """Refuse the first change after a build if the app has got another one meanwhile, which may have newer code."""
        present = change.present
        if self._built_for and self._built_for != present.next and change.text:
            message = f"{present.label} has got revision {present.next - 1} during this build"
            advice = "if the code here is the newest, run up again"
            history = f"reservation history {present.label.argument}"
            raise Conflict(f"{message}, so nothing is signed; {advice}", next_step=history)
        self._built_for = 0
