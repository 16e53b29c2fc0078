"""``workloadmanager up``: orders a Compose file or an order file, and later changes what runs to what the file says."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial
from time import monotonic, sleep
from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Option

from ....amounts import duration_in
from ....errors import Conflict, InputError, Unavailable, printable
from ....words import date
from ..._command import Timeout, command, naming_option
from ..._entries import StatusReply, offline_warnings
from ..._lazy import drafts, rules
from ..._session import Session
from ..._text import Style, paint
from ...reservations._access import (
    Access,
    NoAccess,
    access_file_of,
    access_folder_problem,
    check_access_file,
    write_access_file,
)
from ...reservations._changing import DeleteData, DryRun, HideData, Run, Yes, confirm
from ...reservations._customer import OwnKey
from ...reservations._ended_access import marked, remove_ended_access
from ...reservations._expiry import say_grace
from ...reservations._money import payments_in, say_costs
from ...reservations._order_file import sources_for
from ...reservations._preview import workload_lines
from ...reservations._registries import RegistryLogins
from ...reservations._sites import Gateway, naming_node_options, say_sites
from ...reservations._waiting import POLL_INTERVAL, say_warnings
from ._up_files import FileName, Name, Owner, by_name, check_file, note_text, open_file

if TYPE_CHECKING:
    from ....models.documents import Data, Reservation

    Connect = Callable[[Reservation], None] | None
    """Writes the file that connects this computer to the network of a reservation."""

DELETION_TIMEOUT = 120  # seconds to wait for the capacity of a reservation that is being deleted

Several = list[str] | None
PULL = "Pull all images again, and recreate their containers."
PUBLISH = "Serve a service over HTTPS, by default under the name of the reservation; can be repeated."
UNPUBLISH = "Remove a name; can be repeated."
TAKE_OVER = "Take a name, with its visitors, from another of your reservations; can be repeated."
PROFILE = "Also run the services of this profile; can be repeated. By default those of COMPOSE_PROFILES."


@command(
    "up",
    "",
    "--publish web=choir",
    "compose.yaml --for 90d --memory db=2GiB --volume-size data=20GiB",
    "--image web=ghcr.io/alice/shop:2 --yes",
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
    duration: Annotated[str, Option("--for", metavar="TIME", help="How long a new one runs; by default 30d.")] = "",
    farm: Annotated[str, Option(metavar="ID|NAME", help="The farm of a new reservation.")] = "",
    node: Annotated[str, Option(metavar="NODE", help="Its node; by default a gateway, or any with capacity.")] = "",
    publish: Annotated[Several, Option(metavar="SERVICE[:PORT][=NAME]", help=PUBLISH)] = None,
    unpublish: Annotated[Several, Option(metavar="NAME", help=UNPUBLISH)] = None,
    take_over: Annotated[Several, Option(metavar="NAME", help=TAKE_OVER)] = None,
    gateway: Gateway = "",
    profile: Annotated[Several, Option(metavar="NAME", help=PROFILE)] = None,
    image: Annotated[Several, Option(metavar="SERVICE=IMAGE", help="The image of a service; can be repeated.")] = None,
    cpu: Annotated[Several, Option(metavar="SERVICE=N", help="Its cores; at first 0.25.")] = None,
    memory: Annotated[Several, Option(metavar="SERVICE=SIZE", help="Its memory; at first 1GiB.")] = None,
    volume_size: Annotated[Several, Option(metavar="VOLUME=SIZE", help="The size of a volume; at first 5GiB.")] = None,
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
    choices = drafts.Choices(
        name=name,
        profiles=profile or (),
        images=by_name("--image", image, "web=nginx:1.27"),
        cpus=by_name("--cpu", cpu, "web=0.5"),
        memory=by_name("--memory", memory, "web=512MiB"),
        volume_sizes=by_name("--volume-size", volume_size, "data=10GiB"),
        publish=publish or (),
    )
    opened = open_file(file)
    if check:
        check_file(session, opened, choices)
        return
    check_access_file(access, no_access=no_access)
    owner = Owner(session, key)
    project = opened.project(choices, owner)
    given = {"for": duration, "farm": farm, "node": node, "gateway": gateway}
    options = {**(project.defaults if project else {}), **{option: text for option, text in given.items() if text}}
    seconds = _seconds(options.get("for", ""))
    requirements = _requirements(session, options, no_access=no_access)
    app = opened.app(session, project, sources_for(opened.folder, registry_login or (), requirements), name)
    run = Run(session, owner.find_customer(app.customer_tid), yes, dry_run, timeout)
    flags = _Flags(delete_data or (), hide_data or (), unpublish or (), _web_names(take_over), pull, bool(duration))
    connect = None if no_access else partial(_keep_access, run, access)
    with naming_node_options(), naming_option("unpublish", "--unpublish"):
        _order_or_change(run, app, seconds, requirements, flags, connect)


class _Flags(NamedTuple):
    """The options that are about what runs already."""

    delete_data: Sequence[str]
    hide_data: Sequence[str]
    unpublish: Sequence[str]
    take_over: Sequence[str]
    pull: bool
    has_duration: bool


def _order_or_change(
    run: Run, app: drafts.App, seconds: int, requirements: drafts.Requirements, flags: _Flags, connect: Connect
) -> None:
    """Change the live reservation of an app, or else order one."""
    found = app.find(run.customer.tid)
    run.remark(map(note_text, app.notes))
    if found is not None and found.next_action in rules.LIVE:
        _check_placement(run, found, requirements, is_for=flags.has_duration)
        revise = partial(app.revise, run.customer, found.id, delete_data=flags.delete_data, take_over=flags.take_over)
        _change(run, revise(unpublish=flags.unpublish, pull=flags.pull), revise, connect, flags.hide_data)
    elif flags.delete_data:
        raise InputError(f"you have no reservation {app.name}, so it has no data", path="--delete-data")
    elif flags.unpublish:
        raise InputError(f"you have no reservation {app.name}, so it has no names", path="--unpublish")
    else:
        _order(run, app.name, _first(run, app, seconds, found, flags.take_over), connect)


def _web_names(texts: Several) -> list[str]:
    try:
        return [drafts.web_name(text) for text in texts or ()]
    except InputError as error:
        raise InputError(error.message, path="--take-over") from error


def _seconds(text: str) -> int:
    seconds = duration_in(text) if text else 0
    if text and not seconds:
        raise InputError(f'"{printable(text)}" is not a duration; examples: 30d, "6 months"', path="--for")
    return seconds or 0


def _requirements(session: Session, options: Mapping[str, str], *, no_access: bool) -> drafts.Requirements:
    farm_id = drafts.farm_of(session.manager, options["farm"]) if "farm" in options else 0
    nodes = [options["node"]] if "node" in options else []
    if farm_id and nodes and _farm_of(session, drafts.node_of(session.manager, nodes[0])) != farm_id:
        raise InputError(f"{printable(nodes[0])} is not in the farm {printable(options['farm'])}", path="--node")
    return drafts.Requirements(
        nodes=nodes, farm_id=farm_id, gateway=options.get("gateway", ""), with_access=not no_access
    )


def _farm_of(session: Session, node_id: str) -> int:
    return session.manager.directory.get_node(node_id).farm_id


def _hosts_in(data: Data) -> list[str]:
    """Return the nodes of a reservation, without a gateway that has only its network."""
    placements = rules.placements_of(data)
    networks = {network.workload_id for network in data.networks}
    own = [placement for placement in placements if placement.workload_id not in networks]
    return list(dict.fromkeys(placement.node_id for placement in own or placements))


def _check_placement(run: Run, reservation: Reservation, requirements: drafts.Requirements, *, is_for: bool) -> None:
    """Refuse another node or farm for a reservation that exists, and say that its end stays."""
    session = run.session
    nodes = _hosts_in(reservation.data_reservation)
    is_elsewhere = requirements.nodes and drafts.node_of(session.manager, requirements.nodes[0]) not in nodes
    if is_elsewhere or (
        requirements.farm_id and requirements.farm_id not in {_farm_of(session, node_id) for node_id in nodes}
    ):
        message = f"reservation {reservation.id} stays on its node; another node needs another reservation, with --name"
        raise InputError(message, path="--node" if is_elsewhere else "--farm")
    if is_for:
        run.remark([f"--for counts only the first time. To move the end: reservation extend {reservation.id}"])


def _first(
    run: Run, app: drafts.App, seconds: int, ending: Reservation | None, take_over: Sequence[str]
) -> drafts.NewOrder:
    """Make a new reservation. An earlier one of that name may hold its capacity or ports until it is deleted."""
    try:
        return app.first(run.customer, seconds, take_over=take_over)
    except (InputError, Unavailable):
        if ending is None or app.has_errors or run.dry_run:
            raise
    run.session.note(f"Waiting until reservation {ending.id}, which had this name, is deleted.")
    deadline = monotonic() + (run.timeout or DELETION_TIMEOUT)
    manager = run.session.manager
    while monotonic() < deadline and manager.reservation_get(reservation_id=ending.id).next_action in rules.OPEN:
        sleep(POLL_INTERVAL)
    return app.first(run.customer, seconds, take_over=take_over)


def _order(run: Run, name: str, order: drafts.NewOrder, connect: Connect) -> None:
    """Show a new reservation, and sign it if the customer agrees."""
    session = run.session
    reservation = order.dry_run.reservation
    data = reservation.data_reservation
    reply = StatusReply(reservation, order.dry_run.status) if order.dry_run.status else None
    node_ids = list(dict.fromkeys(placement.node_id for placement in rules.placements_of(data)))
    nodes = ", ".join(session.manager.directory.names_of(node_ids).get(node_id, node_id) for node_id in _hosts_in(data))
    run.document |= {
        "order": data,
        "prices": reply.status.prices if reply else [],
        "sites": reply.status.sites if reply else [],
    }
    if not session.as_json:
        heading = f"New reservation {name}, on node {nodes}, until {date(data.expiration_reservation)}:"
        session.show(f"{paint(Style.HEADING, printable(heading))}\n{workload_lines(data, reservation.json)}")
    say_sites(session, reply)
    run.remark([*order.remarks, *offline_warnings(session.manager, node_ids)])
    say_warnings(session, reply)
    say_grace(session, reply)
    say_costs(session, payments_in(reply))
    run.say_who_signs(
        [payment.farmer_tid for payment in payments_in(reply) if payment.state == "due"],
        data.signing_request_provision.signers,
    )
    if run.ends_here():
        return
    confirm(session, "Order it?", yes=run.yes)
    signed = run.sign_the_rest(order.sign(session.manager, run.customer))
    if connect:
        connect(signed.reservation)
    run.finish(run.wait(signed))


def _change(
    run: Run, change: drafts.Change, revise: Callable[[], drafts.Change], connect: Connect, hide_data: Sequence[str]
) -> None:
    """Show what differs, and sign it if the customer agrees. A volume that is still mounted goes in a second step.

    ``revise`` makes the revision of that second step.
    """
    run.show(change)
    if run.ends_here(change.present.id):
        return
    drafts.check_hidden_data(change, hide_data)
    if change.text or change.postponed or run.own_tasks(change.present.reply):
        confirm(run.session, "Sign it?", yes=run.yes)
    reply = run.send(change)
    if connect:
        connect(reply.reservation)
    if change.postponed and reply.status.waiting:
        run.remark(["Once this revision runs, give the same command again, to delete the data."])
    reply = run.wait(reply)
    if change.postponed:
        second = revise()
        plan = second.dry_run.plan if second.text and second.dry_run else []
        if second.postponed or any(step.action != "remove" for step in plan):
            message = f"reservation {second.present.id} was changed meanwhile, so no data is deleted; run up again"
            raise Conflict(message, next_step=f"reservation history {second.present.id}")
        run.show(replace(second, remarks=[]))
        reply = run.wait(run.send(second))
    run.finish(reply)


def _keep_access(run: Run, file: str, reservation: Reservation) -> None:
    """Write the file for wg-quick, unless this computer has it. Its key is derived from the customer's."""
    session = run.session
    data = reservation.data_reservation
    if file or not access_file_of(session, data):
        text = drafts.access_of(data, run.customer.seed, session.manager.directory.get_node)
        if not text:
            if file:
                run.remark(["--access writes no file: up did not put your computer into this network."])
        elif file:
            run.remark([write_access_file(session, file, "", text)])
        elif problem := access_folder_problem(session):
            run.remark([f"The file that connects this computer cannot be kept: {problem}; name one with --access."])
        else:
            remove_ended_access(session)
            write_access_file(session, "", data.networks[0].name, marked(text, reservation))
    if path := file or access_file_of(session, data):
        run.document["access"] = str(path)
