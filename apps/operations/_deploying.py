"""`up`: orders a Compose file or an order file, and later changes what runs to what the file says."""

from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import partial

from ... import drafts, rules
from ...client.web_names import web_name
from ...common.words import moment
from ...drafts.backups._snapshots import list_left_points
from ...drafts.backups._ways_back import require_snapshot
from ...drafts.building._key_files import KeyDetector
from ...errors import Conflict, InputError, Unavailable, printable
from ...models.documents import Reservation
from ...models.replies import Status
from ...rules.hosting._signed_text import AWAITS_DATA, append_field, read_awaits_data
from ...rules.validation._moving_in import FILL_FEATURE
from .._app import App, list_own_gwids
from .._context import OperationContext
from .._events import Progress, Question
from .._guards import find_suspension, refuse_expired
from .._planner import DataLossConsent, make_planner
from .._plans import ChangePlan, FurtherPlan, Plan, attach_steps
from .._routes import require_route, require_route_to_new_app
from .._waiting import await_deletion, is_suspended
from ..local._files import File, abridge_notes, describe_note, draft_file, read_project
from ..local._old_project import DockerProject
from ..local._sources import Logins, make_sources, read_backup_choice
from ._app_files import AppFiles
from ._builds import BuiltImages, ProjectBuilds
from ._moving_in import await_images, can_take_over, find_old_project, move_in, plan_wait_for_start, warn_of_space
from ._ordering import PlacementOptions, admit, check_placement, make_order_plan, review_backups
from ._renewing import include_renewal, renew_by_default, sign_included_renewal
from ._updating import await_update
from ._uploading import upload


@dataclass(frozen=True, kw_only=True, repr=False)
class UpOptions:
    """The options of the operation ``up``, which deploys an app: placement, backups, builds and consent to risks."""

    choices: drafts.Choices
    placement: PlacementOptions
    backups: Mapping[str, str]  # as typed, by the names of the settings
    consent: DataLossConsent
    unpublish: Sequence[str]
    take_over: Sequence[str]
    logins: Logins | None
    build: bool
    pull: bool
    force_recreate: bool
    no_start: bool
    renew: bool


def plan_up(context: OperationContext, file: File, options: UpOptions) -> Plan[App]:
    """Plan to change the live reservation of a file, or else to order one."""
    manager = context.manager
    tid = context.customer.tid
    listing = drafts.CustomerReservations(manager, tid)
    given_up = options.consent.delete_data
    files = AppFiles(manager, context.customer, context.keys, listing, given_up, context.check_cancelled)
    project = read_project(file, options.choices, context.variables, files.find_deployed)
    placement = options.placement.with_defaults(project.defaults if project else {})
    requirements = _add_features(placement.read_requirements(manager), options)
    sources = make_sources(file.folder, context.variables, requirements, options.logins)
    sources = replace(sources, key_detector=KeyDetector(manager))
    if project:
        files.pack(project, file, sources.key_detector)
    draft = draft_file(drafts.AppDefinition, manager, file, project, sources, options.choices.name, context.now)
    files.make_room(draft, project)
    if draft.customer_tid:
        context.require_customer(draft.customer_tid)
    builds = None
    if project and project.list_built():
        builds = ProjectBuilds(project, file.folder, sources, options.build, options.pull)
    backups = read_backup_choice(options.backups, context.variables, project.backup if project else None)
    up = _UpRequest(draft, replace(options, take_over=_read_names(options.take_over)), backups, builds, project, files)
    seconds = placement.read_seconds()

    existing = draft.find(tid, listing)
    draft.refuse_unprotected()
    _refuse_empty_passwords(context, project)
    is_live = existing is not None and existing.next_action in rules.LIVE
    if project and existing and is_live:
        context.warn(abridge_notes(draft.notes, _list_new_services(project, draft.status)))
    else:
        context.warn(map(describe_note, draft.notes))
    if project and project.from_docker:
        base = context.read_base(existing.id) if existing and is_live else None
        if base and not read_awaits_data(base.newest.text):
            return plan_wait_for_start(context, base)
        if base and can_take_over(base):
            up = replace(up, options=replace(up.options, force_recreate=True))
        old = find_old_project(context, project, draft.name, file.folder, sources, no_start=options.no_start)
        old.lines += old.describe_networks({status.name for _, status in listing.entries})
        # The old containers have shown which sources are single files.
        draft = draft_file(drafts.AppDefinition, manager, file, project, sources, options.choices.name, context.now)
        draft.find(tid, listing)
        up = replace(up, draft=draft, old=old)
    if existing and is_live:
        check_placement(context, existing, requirements, has_duration=bool(options.placement.duration))
        if backups.settings.to and draft.status and is_suspended(draft.status):
            return up.plan_backups(context, existing.id)
        return up.plan_change(context, existing.id)
    _refuse_removals(options, draft.name)
    return up.plan_order(context, seconds, existing)


def _refuse_empty_passwords(context: OperationContext, project: drafts.Project | None) -> None:
    if project and project.unset_passwords and not context.dry_run:
        names = [printable(name) for name in project.unset_passwords]
        reason = f"the file reads passwords that are not set: {', '.join(names)}"
        advice = f"set each in .env or in the shell, or if it is to be empty, write {names[0]}="
        first = next(reading for reading in project.readings if project.unset_passwords[0] in reading.unset)
        path = f"services.{first.service}.{first.field}.{first.name}".removesuffix(".")
        raise InputError(f"{reason}; {advice}", path=path)


def _confirm_unlisted_names(context: OperationContext, names: Sequence[str]) -> None:
    """Let the customer decide on the public names that the file's list lacks, and that she may have given by a flag."""
    if not names:
        return
    fact = f"{' and '.join(names)} {'is' if len(names) == 1 else 'are'} public, but not in the list publish"
    flags = " ".join(f"--unpublish {name}" for name in names)
    refusal = f"{fact}; add what is to stay to that list, or give {flags}"
    if context.dry_run or not context.interactive:
        raise Conflict(refusal)
    context.on_event(Question(f"{fact}. Take that away?", refusal))


def _list_new_services(project: drafts.Project, status: Status | None) -> set[str]:
    return project.services.keys() - {workload.name for workload in (status.workloads if status else ())}


def _add_features(requirements: drafts.Requirements, options: UpOptions) -> drafts.Requirements:
    """Return the requirements with what a node needs to keep an app stopped, and to take its data from Docker."""
    choices = options.choices
    if options.no_start:
        requirements = replace(requirements, features=requirements.features | {rules.OPTION_FEATURES["stopped"]})
    if not choices.from_docker:
        return requirements
    if choices.services:
        raise InputError("brings a whole app; name no services", path="--from-docker")
    return replace(requirements, features=requirements.features | {FILL_FEATURE})


def _mention_left_snapshots(context: OperationContext, name: str) -> list[str]:
    """Return a line for the plan of a new app, if an ended one with its name has left backups."""
    points = list_left_points(context.manager, context.customer.tid, name)
    if not points:
        return []
    last = points[-1]
    fact = f"It starts empty. An earlier {name} has left snapshots, the last of {moment(last.snapshot.time)}."
    return [f"{fact} To get that data: workloadmanager restore {name} --from {last.reservation_id}"]


def _refuse_removals(options: UpOptions, name: str) -> None:
    if options.consent.delete_data:
        raise InputError(f"you have no reservation {name}, so it has no data", path="--delete-data")
    if options.unpublish:
        raise InputError(f"you have no reservation {name}, so it has no names", path="--unpublish")


def _read_names(texts: Sequence[str]) -> list[str]:
    try:
        return [web_name(text) for text in texts]
    except InputError as error:
        raise InputError(error.message, path="--take-over") from error


@dataclass(frozen=True)
class _UpRequest:
    """The inputs of one ``up`` (the app's file and the options), which it plans as an order or a revision."""

    draft: drafts.AppDefinition
    options: UpOptions
    backups: drafts.BackupChoice
    builds: ProjectBuilds | None
    project: drafts.Project | None
    files: AppFiles
    old: DockerProject | None = None  # from which it gets its data

    def plan_order(self, context: OperationContext, seconds: int, ending: Reservation | None) -> Plan[App]:
        """Plan a new reservation. ``ending`` is an earlier one of that name, which is being deleted."""
        draft = self.draft
        customer = context.customer
        backups, admission = self.backups.resolve(context.manager, customer, draft.name)
        container = backups.apply(None) if backups and backups.repository else None
        built = BuiltImages()
        if self.builds:
            host = self._place(context, partial(draft.choose_host, customer, container), ending)
            check_route = partial(require_route_to_new_app, context.manager, customer.tid, host.node)
            built = self.builds.provide(context, draft, host, check_route)
        make_order = partial(draft.plan_order, customer, seconds, take_over=self.options.take_over, backup=container)
        order = self._place(context, partial(make_order, no_start=self.options.no_start), ending)
        if not (seconds or draft.has_end or self.options.renew):
            order = renew_by_default(context, order)
        if self.old:
            order.dry_run.reservation.json = append_field(order.dry_run.reservation.json, AWAITS_DATA, value=True)
        plan = make_order_plan(context, draft.name, order)
        if self.old and self.project:
            plan.warnings += self.old.lines
            plan.warnings += warn_of_space(context.manager, order.dry_run.reservation, self.project, self.old)
        backup_lines = review_backups(context.manager, order)
        plan.warnings = [*plan.warnings, *backup_lines] if container else [*backup_lines, *plan.warnings]
        if not self.old:
            plan.warnings += _mention_left_snapshots(context, draft.name)
        plan.built = built.names
        plan.warnings += self.files.describe(self.project) if self.project else ()
        if built.uploads or self.files.packed or self.old:
            require_route(context.manager, order.dry_run.reservation, is_for_code=bool(built.uploads and not self.old))
        if self.options.renew:
            include_renewal(plan, order.dry_run.status)

        def carry_out(context: OperationContext) -> App:
            admit(context, admission)
            app = sign_included_renewal(context, plan, context.sign_order(order))
            upload(context, app, built.uploads, self.files.list_missing())
            if self.old:
                return self._move_in(context, app, self.old)
            return context.wait(app, only=list_own_gwids(app) if self.options.no_start else ())

        return attach_steps(plan, context, carry_out)

    def _move_in(self, context: OperationContext, app: App, old: DockerProject) -> App:
        return await_images(context, app) if self.options.no_start else move_in(context, app, old)

    def _place[Placed](
        self, context: OperationContext, place: Callable[[], Placed], ending: Reservation | None
    ) -> Placed:
        """Place a new reservation. An earlier one of that name may hold its capacity or ports until it is deleted."""
        try:
            return place()
        except InputError, Unavailable:
            if ending is None or self.draft.has_errors or context.dry_run:
                raise
        context.on_event(Progress(f"Waiting until the earlier {self.draft.name} is deleted."))
        await_deletion(context.manager, ending.id, context.timeout)
        return place()

    def plan_change(self, context: OperationContext, reservation_id: int) -> Plan[App]:
        """Plan the revision that makes a reservation match the file."""
        manager = context.manager
        options = self.options
        backups, admission = self.backups.resolve(manager, context.customer, self.draft.name, reservation_id)
        built = BuiltImages()
        if self.builds:
            base = context.read_base(reservation_id)
            if not find_suspension(base.reply):  # it can still get backups
                refuse_expired(base.reply)
            check_route = partial(require_route, manager, base.reply.reservation)
            built = self.builds.provide(context, self.draft, drafts.find_host(manager, base), check_route)
        change = self.draft.revise(
            context.customer,
            reservation_id,
            delete_data=options.consent.delete_data,
            take_over=options.take_over,
            unpublish=options.unpublish,
            pull=options.pull,
            recreate=options.force_recreate,
            no_start=options.no_start,
            backups=backups,
        )
        if self.project:
            _refuse_other_services(change, self.project)
        _confirm_unlisted_names(context, change.unlisted_names)
        self._check_start(context, change)
        uploading = {*(built.names or ()), *(folder.service for folder in self.files.packed)}
        planner = replace(make_planner(context, change.present, options.consent), uploading=uploading)
        change = require_snapshot(change) if context.interactive else change
        plan = planner.plan(drafts.add_review(manager, change))
        plan.built = built.names
        if self.old:
            plan.warnings += self.old.lines
            plan.needs_confirmation = True
            plan.summary = f"{change.present.label.title} still awaits its data"
        elif self.project:
            self._review_files(context, plan, self.project)
        if options.renew:
            include_renewal(plan, change.present.reply.status)

        def carry_out(context: OperationContext) -> App:
            self._check_start(context, change)  # another copy may have started since the plan was made
            admit(context, admission)
            app = sign_included_renewal(context, plan, context.sign_planned(plan.change))
            upload(context, app, built.uploads, self.files.list_missing())
            if self.old:
                return self._move_in(context, app, self.old)
            if change.postponed:
                return self._delete_volumes(context, app, plan.change)
            return await_update(context, app, plan.change)

        return attach_steps(plan, context, carry_out)

    def _review_files(self, context: OperationContext, plan: ChangePlan, project: drafts.Project) -> None:
        change = plan.change
        if change.text:
            plan.warnings += self.files.describe(project)
            plan.objection = plan.objection or self.files.find_clashes(change, project)
        if self.files.list_missing():
            require_route(context.manager, change.present.reply.reservation, is_for_code=False)

    def plan_backups(self, context: OperationContext, reservation_id: int) -> Plan[App]:
        """Plan only to turn the backups of a suspended app on or off, whatever else its file says by now."""
        manager = context.manager
        backups, admission = self.backups.resolve(manager, context.customer, self.draft.name, reservation_id)
        base = context.read_base(reservation_id)
        if not base.is_own:  # only the file says what the customer would sign
            return self.plan_change(context, reservation_id)
        change = drafts.set_backups(manager, base, backups, context.now, context.customer)
        plan = make_planner(context, base).plan(change)
        plan.warnings.append("It is suspended, so only its backups change, and the rest of the file is ignored.")

        def carry_out(context: OperationContext) -> App:
            admit(context, admission)
            return context.wait(context.sign_planned(plan.change))

        return attach_steps(plan, context, carry_out)

    def _check_start(self, context: OperationContext, change: drafts.Change) -> None:
        """Refuse to start services while another copy of their app runs."""
        base = change.present
        if self.options.no_start:
            return
        names_services = self.project and self.project.named
        if base.down or (names_services and (base.current.stopped or base.newest.stopped)):
            drafts.check_sole_writer(context.manager, base)

    def _delete_volumes(self, context: OperationContext, app: App, unmounting: drafts.Change) -> App:
        """Wait for the revision that unmounts some volumes, and then delete them by a second one."""
        if app.status.waiting:
            context.warn(["Once this revision runs, give the same command again, to delete the data."])
        await_update(context, app, unmounting)
        change = self.draft.revise(
            context.customer, app.id, delete_data=self.options.consent.delete_data, take_over=self.options.take_over
        )
        if not _only_deletes(change):
            message = f"{change.present.label} was changed meanwhile, so no data is deleted; run up again"
            raise Conflict(message, next_step=f"reservation history {change.present.label.argument}")
        plan = make_planner(context, change.present).plan(replace(change, remarks=[]))
        context.on_event(FurtherPlan(plan.summary, plan))
        return context.wait(context.sign_change(plan.change))


def _refuse_other_services(change: drafts.Change, project: drafts.Project) -> None:
    """Refuse a revision that touches a service beyond those that were named, and those that they depend on."""
    if change.dry_run is None:
        return
    services = change.present.current.services
    touched = [step.name for step in change.dry_run.plan if step.workload_id in services]
    if others := [name for name in touched if not project.is_selected(name)]:
        reason = f"the file also changes {', '.join(others)}, and a revision applies all of it"
        error = Conflict(f"{reason}; run up without services, or undo that change")
        if any({"ports", "shared_networks"} & set(step.fields) for step in change.dry_run.plan):
            error.add_note("--open and --join are the whole list, also for the services that are not named.")
        raise error


def _only_deletes(change: drafts.Change) -> bool:
    """Return whether a revision does no more than to delete volumes, and to take them out of the backups."""
    if change.postponed:
        return False
    if change.dry_run is None:
        return True
    services = change.present.current.services
    other_steps = [step for step in change.dry_run.plan if step.action != "remove"]
    return all(step.fields == ["volumes"] and step.workload_id not in services for step in other_steps)
