"""Warnings about what can lose data or end a reservation early (``docs/reference/registration.md``, "Warnings")."""

from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from itertools import islice
from types import MappingProxyType

from ...common.words import brief, moment
from ...errors import printable
from ..hosting._data_copies import (
    list_folders_without_volume,
    list_mounted_files,
    list_written_without_volume,
    name_without,
)
from ..hosting._offers import AVAILABLE, Availability
from ..lifecycle._backing_up import describe_long_pause
from ..reservation._enums import NextAction
from ..reservation._formats import Gwid, format_gwid, read_gwid, read_local_id
from ..reservation._options import FileConflict
from ..reservation._reports import (
    full_volumes,
    is_in_pool,
    list_ending_certificates,
    list_taken_ports,
    list_tls_sites,
    report_of,
)
from ..reservation._state import ReservationState, is_deletion, workloads_of
from ..status._backups import build_backup_status
from ._common_files import list_rivals
from ._known import iter_foreign_mounts, list_foreign_members


class Wording:
    """How warnings about a reservation name its workloads, nodes and people in the API. The dashboard overrides it."""

    def noun(self, word: str) -> str:
        """Return the word for ``container``, ``volume``, ``machine``, ``node`` or ``interactive``."""
        return word

    def label(self, case: ReservationState, workload_id: int) -> str:
        """Return what follows the noun of a workload."""
        return label_of(case, workload_id)

    def disk(self, gwid: Gwid) -> str:
        """Return what follows the noun of a volume."""
        return format_gwid(*gwid)

    def node(self, node_id: str, name: str) -> str:
        """Return what follows the noun of a node. Its name may be empty."""
        return name or node_id

    def person(self, tid: int) -> str:
        """Return what a farmer is called."""
        return f"threebot {tid}"

    def time(self, seconds: int) -> str:
        """Format a Unix time."""
        return moment(seconds)


_PROTOCOL = Wording()
_Lent = Gwid | str  # a volume, or the name of a network


def warnings_of(
    case: ReservationState,
    others: Iterable[ReservationState],
    *,
    nodes: Mapping[str, Availability] = MappingProxyType({}),
    offline: Mapping[str, int] = MappingProxyType({}),
    wording: Wording = _PROTOCOL,
    now: int = 0,
) -> list[str]:
    """Return warnings about what can lose a reservation's data, end it early, or has no effect.

    ``others`` has the customer's reservations on the same nodes that are neither over nor being deleted.
    ``nodes`` has the offers of its nodes, ``offline`` the last poll of those that are offline. ``wording`` says what
    things are called. An overdue backup needs ``now``.
    """
    if case.state > NextAction.deploy:
        return []
    others = list(others)
    warnings = [
        *_warn_of_full_volumes(case, wording),
        *_warn_of_nodes(nodes.values(), wording),
        *_warn_of_shared_volumes(case, others, wording),
        *_warn_of_borrowing(case, others, wording),
        *_warn_of_image_volumes(case, wording),
        *map(str, islice(list_rivals(workloads_of(case.reservation.data_reservation, case.options)), 1)),
        *_warn_of_terminals(case, nodes, wording),
    ]
    if case.terms.backups:
        warnings += _warn_of_backups(case, now, wording)
    for site in list_tls_sites(case):
        advice = "the gateway does that, so publish a port with plain HTTP, or turn TLS off in the app"
        warnings.append(f"visitors of {site.name} get an error, as its port {site.port} speaks TLS; {advice}")
    warnings += warn_of_certificates(case, wording.time)
    warnings += warn_of_taken_ports(case, wording)
    for answer in case.terms.declined:
        reason = f" ({answer.reason})" if answer.reason else ""
        warnings.append(f"{wording.person(answer.tid)} declined the extension{reason}")
    for node, seen in offline.items():
        which = f"{wording.noun('node')} {node}"
        warnings.append(f"{which} has been offline since {wording.time(seen)}; its farmer has to look after it")
    if not case.holds and not case.terms.holds_until:
        warnings.append("it is at a private farm, and holds no capacity, names or ports until the farmer accepts it")
    elif not case.holds:
        warnings.append(
            f"it has held no capacity, names or ports since {wording.time(case.terms.holds_until)}, as it is unpaid: "
            "it can be signed only while they are free"
        )
    return list(dict.fromkeys(warnings))


def label_of(case: ReservationState, workload_id: int) -> str:
    """Return the id of a workload with its name, as ``7-2 (db)``; as ``2 (db)`` before the registration.

    At a private farm, the name is enough.
    """
    number = format_gwid(case.reservation.id, workload_id) if case.reservation.id else str(workload_id)
    name = next((options.name for options in case.options if options.workload_id == workload_id), "")
    if name and case.terms.is_private:
        return name
    return f"{number} ({name})" if name else number


def warn_of_certificates(case: ReservationState, word_time: Callable[[int], str]) -> Iterator[str]:
    """Yield a warning for each public name whose certificate was not renewed in time."""
    for name, end in list_ending_certificates(case).items():
        advice = "check its DNS records; on its gateway, node doctor prints the reason"
        yield f"the certificate of {name} was not renewed, and ends at {word_time(end)}; {advice}"


def warn_of_taken_ports(case: ReservationState, wording: Wording = _PROTOCOL) -> Iterator[str]:
    """Yield a warning for each open port at which another program listens by now."""
    for workload_id, port, program in list_taken_ports(case):
        rival = f"the program {printable(brief(program, 40))}" if program else "another program"
        who = f"{wording.noun('container')} {wording.label(case, workload_id)}"
        yield f"{who} has lost its port {port}, as {rival} listens there; stop that program, or open another port"


def _warn_of_nodes(nodes: Iterable[Availability], wording: Wording) -> Iterator[str]:
    """Yield a warning for each resource that the apps on a node have nearly used up together, or have lost."""
    noun = wording.noun("node")
    for node in nodes:
        for part in ("pool", "memory"):
            if part in node.warnings:
                yield f"the {part} of its {noun} is nearly full; the page of that {noun} shows what each app uses"
        for warning, part in (("images", "space for images"), ("run", "folder /run")):
            if warning in node.warnings:
                yield f"the {part} of its {noun} is nearly full; on that machine, node doctor prints the fix"
        if "names" in node.warnings:
            yield f"no name server of its {noun} answers; on that machine, node doctor prints the fix"


def _warn_of_full_volumes(case: ReservationState, wording: Wording) -> Iterator[str]:
    """Yield a warning for each volume that is nearly full."""
    for workload_id, used_up in full_volumes(case).items():
        volume = f"{wording.noun('volume')} {wording.label(case, workload_id)}"
        problem = "is nearly full" if used_up == "bytes" else "holds nearly as many files as it can"
        yield f"{volume} {problem}; make it larger, or delete files"


def _warn_of_backups(case: ReservationState, now: int, wording: Wording) -> Iterator[str]:
    """Yield a warning if the backup is overdue, if the latest has failed, and if its pause nears the limit."""
    backup = build_backup_status(case, now)
    if backup.overdue:
        last = f"the last good one is from {wording.time(backup.last)}" if backup.last else "there is no good one yet"
        yield f"its backup is overdue: {last}"
    if backup.failure:
        yield f"its latest backup failed: {backup.failure}"
    if long_pause := describe_long_pause(case):
        yield f"{long_pause}; allow a longer pause, with up --max-pause or in the settings of its backups"


def _warn_of_shared_volumes(
    case: ReservationState, others: Sequence[ReservationState], wording: Wording
) -> Iterator[str]:
    """Yield a warning for each container that mounts a volume which a container of another reservation mounts."""
    theirs = {volume: (other, workload_id) for other in others for volume, workload_id in _iter_writers(other)}
    if not theirs:
        return
    for volume, workload_id in _iter_writers(case):
        if volume in theirs:
            labels = f"{wording.label(case, workload_id)} and {wording.label(*theirs[volume])}"
            both = f"{wording.noun('container')}s {labels}"
            noun = wording.noun("volume")
            yield f"{both} both write to {noun} {wording.disk(volume)}; two databases on one {noun} lose data"


def _iter_writers(case: ReservationState) -> Iterator[tuple[Gwid, int]]:
    """Yield the volumes that services mount, each with the id of the container, unless it is done or deleted."""
    ended = {
        placement.workload_id for placement, result in case.reports() if is_deletion(result) or report_of(result).done
    }
    backups = {options.workload_id for options in case.options if options.backup}
    for container in case.reservation.data_reservation.containers:
        if container.workload_id in ended or container.workload_id in backups:
            continue
        for mount in container.volumes:
            local_id = read_local_id(mount.volume_id)
            volume = Gwid(case.reservation.id, local_id) if local_id else read_gwid(mount.volume_id)
            if volume:
                yield volume, container.workload_id


def _warn_of_image_volumes(case: ReservationState, wording: Wording) -> Iterator[str]:
    """Yield a warning for each container whose image or program keeps data outside of its volumes."""
    if not case.reservation.results:
        return
    noun = wording.noun("container")
    containers = {container.workload_id: container for container in case.reservation.data_reservation.containers}
    for placement, result in case.reports():
        if result is None or placement.workload_id not in containers or placement.workload_id in case.removed:
            continue
        report = report_of(result)
        folders = list_folders_without_volume(containers[placement.workload_id], report)
        folders = [folder for folder in folders if folder not in report.unused_folders]
        if folders and not (report.saves_folders and is_in_pool(result)):
            who = wording.label(case, placement.workload_id)
            own = [options for options in case.options if options.workload_id == placement.workload_id]
            files = [path for options in own for path in list_mounted_files(options)]
            where = brief(", ".join(name_without(folder, files) for folder in folders), 200)
            risks = [] if is_in_pool(result) else ["there is little space for it"]
            if not report.saves_folders:
                risks.append(f"it is in no backup, and is deleted with the {noun}")
            risk = ", and ".join(risks)
            yield f"{noun} {who} has no {wording.noun('volume')} at {where}, where its image keeps data: {risk}"
        if written := list_written_without_volume(containers[placement.workload_id], report):
            yield (
                f"{noun} {wording.label(case, placement.workload_id)} has written to {brief(', '.join(written), 200)}, "
                f"which is a copy, and in no backup; if that is data, make its folder a {wording.noun('volume')}"
            )
        for conflict in report.conflicts:
            yield _describe_conflict(f"{noun} {wording.label(case, placement.workload_id)}", conflict)
        if beside := report.unsaved_beside:
            yield describe_files_beside(f"{noun} {wording.label(case, placement.workload_id)}", beside)
        if lost := report.lost_logs:
            yield (
                f"{printable(brief(', '.join(lost), 200))} of {noun} {wording.label(case, placement.workload_id)} "
                "may lack rows: it was written to without one of its logs, so its node has set that log aside"
            )


def _describe_conflict(who: str, conflict: FileConflict) -> str:
    """Return the warning about a file of a volume that had two versions."""
    path = printable(brief(conflict.path, 200))
    aside = describe_aside(conflict)
    match conflict.cause:
        case "edit":
            return f"both you and {who} have changed {path}; yours is used, and the other {aside}"
        case "rollback":
            return f"{who} has its own earlier {path} back; the later one {aside}"
        case "database":
            return f"{who} has written to the database {path}, so yours is not used"
    return f"{who} had a {path} of its own, and its volume another; one of them {aside}"


def describe_aside(conflict: FileConflict) -> str:
    """Return the end of each warning about a file that was set aside."""
    if not conflict.aside:  # that of a single file is out of sight
        return "is set aside, and comes back with a rollback"
    return f"is set aside as {printable(brief(conflict.aside, 200))}, where cp gets it"


def describe_files_beside(who: str, files: Sequence[str]) -> str:
    """Return the warning about the files that a container keeps beside its single files."""
    listed = printable(brief(", ".join(files), 200))
    return f"{who} keeps {listed} beside a mounted file, and in no backup; if that is data, put it on a volume"


def _warn_of_terminals(case: ReservationState, nodes: Mapping[str, Availability], wording: Wording) -> Iterator[str]:
    """Yield one warning for the containers that ask for a terminal, as the model does by default, and get none."""
    labels = [
        wording.label(case, container.workload_id)
        for container in case.reservation.data_reservation.containers
        if container.interactive and nodes.get(container.node_id, AVAILABLE).images == ("docker",)
        if "ssh" not in nodes[container.node_id].features
    ]
    if labels:
        noun = wording.noun("container")
        if len(labels) > 1:
            noun += "s"
        who = f"{noun} {brief(', '.join(labels), 200)}"
        field = wording.noun("interactive")
        yield f"{field} gives {who} no terminal: the image's program runs as usual, and you can read its logs"


def _warn_of_borrowing(case: ReservationState, others: Sequence[ReservationState], wording: Wording) -> Iterator[str]:
    """Yield who uses a reservation's volumes and networks, and which borrowed ones end before it does."""
    lent = set(_iter_lendable(case)) if others else set()
    ends: dict[tuple[_Lent, str], int] = {}
    for other in others:
        for kind, number, what, node_id in _iter_borrowed(other):
            if (what, node_id) in lent:
                yield f"{wording.noun(kind)} {wording.label(other, number)} uses its {_format_lent(what, wording)}"
        for what, node_id in _iter_lendable(other):
            ends[what, node_id] = max(ends.get((what, node_id), 0), other.end_of(other.owner_of(node_id)))
    for kind, number, what, node_id in _iter_borrowed(case):
        end = ends.get((what, node_id), 0)
        if end < case.end_of(case.owner_of(node_id)):
            fate = f"ends before it, at {wording.time(end)}" if end else "is deleted"
            yield f"{wording.noun(kind)} {wording.label(case, number)} uses {_format_lent(what, wording)}, which {fate}"


def _format_lent(lent: _Lent, wording: Wording) -> str:
    """Return what a warning calls a network or a volume."""
    return f"network {lent}" if isinstance(lent, str) else f"{wording.noun('volume')} {wording.disk(lent)}"


def _iter_lendable(case: ReservationState) -> Iterator[tuple[_Lent, str]]:
    """Yield the volumes and networks of a reservation, each with its node."""
    data = case.reservation.data_reservation
    for volume in data.volumes:
        yield Gwid(case.reservation.id, volume.workload_id), volume.node_id
    for network in data.networks:
        for resource in network.network_resources:
            yield network.name, resource.node_id


def _iter_borrowed(case: ReservationState) -> Iterator[tuple[str, int, _Lent, str]]:
    """Yield each use of another reservation's volume or network: the user's kind and id, what it uses, the node."""
    data = case.reservation.data_reservation
    for _, container, gwid in iter_foreign_mounts(data):
        yield "container", container.workload_id, gwid, container.node_id
    for member in list_foreign_members(data):
        yield member.kind, member.workload_id, member.network_id, member.node_id
