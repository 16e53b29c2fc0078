"""``workloadmanager up``: orders a Compose file or an order file, and later changes what runs to what the file says."""

from __future__ import annotations

from collections.abc import Callable, Sequence
from dataclasses import replace
from functools import partial
from time import monotonic, sleep
from typing import TYPE_CHECKING, Annotated, NamedTuple, TypeVar

from typer import Option

from ....errors import Conflict, InputError, Unavailable
from ..._command import Timeout, command, naming_option
from ..._lazy import drafts, rules
from ..._session import Session
from ...reservations._access import (
    Access,
    NoAccess,
    check_access_file,
)
from ...reservations._backups import read_choice
from ...reservations._changing import DeleteData, DryRun, HideData, Run, Yes, confirm
from ...reservations._customer import OwnKey
from ...reservations._expiry import refuse_expired
from ...reservations._order_file import sources_for
from ...reservations._ordering import (
    Duration,
    Farm,
    add_backup_remarks,
    admit,
    check_placement,
    keep_access,
    read_duration,
    read_requirements,
    show_order,
)
from ...reservations._registries import RegistryLogins
from ...reservations._sites import Gateway, naming_node_options
from ...reservations._waiting import POLL_INTERVAL
from ._up_builds import Builds
from ._up_files import FileName, Name, Owner, ask_for_passwords, by_name, check_file, note_text, open_file
from ._workload_tools import list_written

if TYPE_CHECKING:
    from ....models.documents import Reservation

DELETION_TIMEOUT = 120  # seconds to wait for the capacity of a reservation that is being deleted

Made = TypeVar("Made")
Several = list[str] | None
BACKUP = "Back up its volumes to a store of yours, or to a URL that begins with s3: or rest:."
PULL = "Pull all images again, also the bases of built ones, and recreate their containers."
BUILD = "Build each service that has build, even if its code is unchanged or its image can be pulled."
REGISTRY = "Where to push the images that it builds, as ghcr.io/alice; by default where image says."
PUBLISH = "Serve a service over HTTPS, by default under the name of the reservation; can be repeated."
UNPUBLISH = "Remove a name; can be repeated."
TAKE_OVER = "Take a name, with its visitors, from another of your reservations; can be repeated."
PROFILE = "Also run the services of this profile; can be repeated. By default those of COMPOSE_PROFILES."


@command(
    "up",
    "",
    "--publish web=choir --backup vault",
    "compose.yaml --for 90d --memory db=2GiB --volume-size data=20GiB",
    "--registry ghcr.io/alice --publish web",
    "--image web=ghcr.io/alice/shop:2 --yes",
    "-f compose.yaml -f compose.prod.yaml",
    "order.yaml --dry-run",
)
def up(
    session: Session,
    file: FileName = "",
    *,
    yes: Yes = False,
    dry_run: DryRun = False,
    check: Annotated[bool, Option("--check", help="Only read the file; this needs no server and no key.")] = False,
    key: OwnKey = "",
    name: Name = "",
    duration: Duration = "",
    farm: Farm = "",
    node: Annotated[str, Option(metavar="NODE", help="Its node; by default a gateway, or any with capacity.")] = "",
    publish: Annotated[Several, Option(metavar="SERVICE[:PORT][=NAME]", help=PUBLISH)] = None,
    unpublish: Annotated[Several, Option(metavar="NAME", help=UNPUBLISH)] = None,
    take_over: Annotated[Several, Option(metavar="NAME", help=TAKE_OVER)] = None,
    gateway: Gateway = "",
    profile: Annotated[Several, Option(metavar="NAME", help=PROFILE)] = None,
    image: Annotated[Several, Option(metavar="SERVICE=IMAGE", help="The image of a service; can be repeated.")] = None,
    build: Annotated[bool, Option("--build", help=BUILD)] = False,
    registry: Annotated[str, Option(metavar="HOST/NAMESPACE", help=REGISTRY)] = "",
    cpu: Annotated[Several, Option(metavar="SERVICE=N", help="Its cores; at first 0.25.")] = None,
    memory: Annotated[Several, Option(metavar="SERVICE=SIZE", help="Its memory; at first 1GiB.")] = None,
    volume_size: Annotated[Several, Option(metavar="VOLUME=SIZE", help="The size of a volume; at first 5GiB.")] = None,
    backup: Annotated[str, Option(metavar="STORE|URL|none", help=BACKUP)] = "",
    backup_every: Annotated[str, Option(metavar="TIME", help="The time between two backups; at first 1h.")] = "",
    max_pause: Annotated[str, Option(metavar="TIME", help="How long a backup may pause writes; at first 30s.")] = "",
    backup_keep: Annotated[str, Option(metavar="TIME", help="How far snapshots reach back; by default 30d.")] = "",
    backup_memory: Annotated[str, Option(metavar="SIZE", help="The memory for backups; by default 512MiB.")] = "",
    backup_image: Annotated[str, Option(metavar="IMAGE", help="Another image than restic/restic:0.18.0.")] = "",
    pull: Annotated[bool, Option("--pull", help=PULL)] = False,
    delete_data: DeleteData = None,
    hide_data: HideData = None,
    timeout: Timeout = 0,
    access: Access = "",
    no_access: NoAccess = False,
    registry_login: RegistryLogins = None,
) -> None:
    """It shows the plan and the price, asks, signs, and waits. What the file and the options leave out stays.

    The exit status is 0 if it runs, 1 if it is refused, fails or is reverted, and 3 if others have to sign first.
    """
    choices = _read_choices(name, profile, publish, registry, image, cpu, memory, volume_size)
    opened = open_file(session, file)
    if check:
        check_file(session, opened, choices, build=build)
        return
    check_access_file(access, no_access=no_access)
    owner = Owner(session, key)
    project = ask_for_passwords(opened, choices, owner, may_ask=not (yes or dry_run))
    options = _merge_defaults(project, {"for": duration, "farm": farm, "node": node, "gateway": gateway})
    requirements = read_requirements(session, options, no_access=no_access)
    sources = sources_for(opened.folder, registry_login or (), requirements)
    app = opened.app(session, project, sources, name)
    builds = Builds(project, opened.folder, sources, build, pull) if project and project.list_built() else None
    run = Run(session, owner.find_customer(app.customer_tid), yes, dry_run, timeout)
    backups = _read_backups(project, backup, backup_every, max_pause, backup_keep, backup_memory, backup_image)
    flags = _Flags(delete_data or (), hide_data or (), unpublish or (), _web_names(take_over), pull, bool(duration))
    steps = _Steps(backups, builds, owner, None if no_access else partial(keep_access, run, access))
    with naming_node_options(), naming_option("unpublish", "--unpublish"):
        _order_or_change(run, app, read_duration(options.get("for", "")), requirements, flags, steps)


def _read_choices(
    name: str,
    profiles: Several,
    publish: Several,
    registry: str,
    images: Several,
    cpus: Several,
    memory: Several,
    volume_sizes: Several,
) -> drafts.Choices:
    return drafts.Choices(
        name=name,
        profiles=profiles or (),
        publish=publish or (),
        registry=registry,
        images=by_name("--image", images, "web=nginx:1.27"),
        cpus=by_name("--cpu", cpus, "web=0.5"),
        memory=by_name("--memory", memory, "web=512MiB"),
        volume_sizes=by_name("--volume-size", volume_sizes, "data=10GiB"),
    )


def _read_backups(
    project: drafts.Project | None, to: str, every: str, max_pause: str, keep: str, memory: str, image: str
) -> drafts.BackupChoice:
    typed = {"to": to, "every": every, "max_pause": max_pause, "keep": keep, "memory": memory, "image": image}
    return read_choice(typed, project.backup if project else None)


def _merge_defaults(project: drafts.Project | None, typed: dict[str, str]) -> dict[str, str]:
    """Return the options that are typed, and the others as ``x-workloadmanager`` has them."""
    defaults = project.defaults if project else {}
    return defaults | {option: text for option, text in typed.items() if text}


class _Flags(NamedTuple):
    """The options that are not in the app."""

    delete_data: Sequence[str]
    hide_data: Sequence[str]
    unpublish: Sequence[str]
    take_over: Sequence[str]
    pull: bool
    has_duration: bool


class _Steps(NamedTuple):
    """What happens around the order itself."""

    backups: drafts.BackupChoice
    builds: Builds | None
    owner: Owner  # who asks the node about files beside the code
    connect: Callable[[Reservation], None] | None  # writes the file that connects this computer to its network


def _order_or_change(
    run: Run, app: drafts.App, seconds: int, requirements: drafts.Requirements, flags: _Flags, steps: _Steps
) -> None:
    """Change the live reservation of an app, or else order one."""
    found = app.find(run.customer.tid)
    run.remark(map(note_text, app.notes))
    if found is not None and found.next_action in rules.LIVE:
        check_placement(run, found, requirements, is_for=flags.has_duration)
        _change(run, app, found.id, flags, steps)
    elif flags.delete_data:
        raise InputError(f"you have no reservation {app.name}, so it has no data", path="--delete-data")
    elif flags.unpublish:
        raise InputError(f"you have no reservation {app.name}, so it has no names", path="--unpublish")
    else:
        _order(run, app, seconds, found, flags, steps)


def _web_names(texts: Several) -> list[str]:
    try:
        return [drafts.web_name(text) for text in texts or ()]
    except InputError as error:
        raise InputError(error.message, path="--take-over") from error


def _order(run: Run, app: drafts.App, seconds: int, ending: Reservation | None, flags: _Flags, steps: _Steps) -> None:
    """Show a new reservation, and sign it if the customer agrees."""
    session = run.session
    backups, admission = steps.backups.resolve(session.manager, run.customer, app.name)
    container = backups.apply(None) if backups and backups.repository else None
    if steps.builds:
        host = _place(run, app, partial(app.choose_host, run.customer, container), ending)
        steps.builds.provide(run, app, host)
    draft = partial(app.plan_order, run.customer, seconds, take_over=flags.take_over, backup=container)
    order = add_backup_remarks(run, _place(run, app, draft, ending))
    show_order(run, app.name, order)
    if run.ends_here():
        return
    confirm(session, "Order it?", yes=run.yes)
    admit(run, admission)
    signed = run.sign_the_rest(order.sign(session.manager, run.customer))
    if steps.connect:
        steps.connect(signed.reservation)
    run.finish(run.wait(signed))


def _place(run: Run, app: drafts.App, draft: Callable[[], Made], ending: Reservation | None) -> Made:
    """Place a new reservation. An earlier one of that name may hold its capacity or ports until it is deleted."""
    try:
        return draft()
    except (InputError, Unavailable):
        if ending is None or app.has_errors or run.dry_run:
            raise
    run.session.note(f"Waiting until reservation {ending.id}, which had this name, is deleted.")
    deadline = monotonic() + (run.timeout or DELETION_TIMEOUT)
    manager = run.session.manager
    while monotonic() < deadline and manager.reservation_get(reservation_id=ending.id).next_action in rules.OPEN:
        sleep(POLL_INTERVAL)
    return draft()


def _change(run: Run, app: drafts.App, reservation_id: int, flags: _Flags, steps: _Steps) -> None:
    """Show what differs, and sign it if the customer agrees. A volume that is still mounted goes in a second step."""
    manager = run.session.manager
    backups, admission = steps.backups.resolve(manager, run.customer, app.name, reservation_id)
    if steps.builds:
        present = drafts.read_present(manager, reservation_id, run.customer)
        refuse_expired(present.reply)
        steps.builds.provide(run, app, drafts.find_host(manager, present))
    revise = partial(app.revise, run.customer, reservation_id, delete_data=flags.delete_data, take_over=flags.take_over)
    change = drafts.add_review(manager, revise(unpublish=flags.unpublish, pull=flags.pull, backups=backups))
    change = drafts.inspect_code_folders(change, partial(list_written, run.session, steps.owner.key))
    run.show(change)
    if run.ends_here(change.present.id):
        return
    drafts.check_hidden_data(change, flags.hide_data)
    drafts.check_code_folders(change, flags.delete_data)
    if change.text or change.postponed or run.own_tasks(change.present.reply):
        confirm(run.session, "Sign it?", yes=run.yes)
    admit(run, admission)
    reply = run.send(change)
    if steps.connect:
        steps.connect(reply.reservation)
    if change.postponed and reply.status.waiting:
        run.remark(["Once this revision runs, give the same command again, to delete the data."])
    reply = run.wait(reply)
    if change.postponed:
        second = revise()
        if not _only_deletes(second):
            message = f"reservation {second.present.id} was changed meanwhile, so no data is deleted; run up again"
            raise Conflict(message, next_step=f"reservation history {second.present.id}")
        run.show(replace(second, remarks=[]))
        reply = run.wait(run.send(second))
    run.finish(reply)


def _only_deletes(change: drafts.Change) -> bool:
    """Return whether a revision does no more than to delete volumes, and to take them out of the backups."""
    plan = change.dry_run.plan if change.text and change.dry_run else []
    services = change.present.current.services
    others = [step for step in plan if step.action != "remove"]
    is_for_backups = all(step.fields == ["volumes"] and step.workload_id not in services for step in others)
    return is_for_backups and not change.postponed
