"""Revisions that stop, start, restart or update containers.

See ``docs/deploy.md``, "Stop and start".
"""

from collections.abc import Collection, Iterable, Sequence
from copy import deepcopy
from dataclasses import replace

from ...errors import Conflict, InputError, NotFound, printable
from ...models.manager import Manager
from ...rules import image_form, parse_gwid
from ..backups._lineage import check_sole_writer
from ..inputs._share_syntax import SHARE, is_shared, read_share
from ._base import RevisionBase
from ._edits import Edit, Edits, copy_current, edit
from ._endings import list_reruns
from ._entries import ContainerEntry, ensure_options
from ._propose import Change, label_of, propose
from ._running import add_running, pin_image
from ._sharing import index_services


def find_containers(present: RevisionBase, names: Iterable[str], *, with_dependencies: bool = False) -> set[int]:
    """Return the ids of the containers with some names or ids; of all containers if none is named.

    Raises:
        NotFound: the reservation has no such container.
    """
    containers = present.current.services
    if not containers:
        raise NotFound(f"{present.label} has no containers")
    by_label = {container.name.lower() or str(number): number for number, container in containers.items()}
    known = {str(number): number for number in containers} | by_label
    wanted = list(names)
    found = set[int]()
    while wanted:
        name = wanted.pop()
        number = known.get(name.lower())
        if number is None:
            raise NotFound(f'{present.label} has no service "{printable(name)}"; it has {", ".join(by_label)}')
        if with_dependencies and number not in found:
            wanted += containers[number].options.get("depends_on", ())
        found.add(number)
    return found or set(containers)


def stop_containers(manager: Manager, present: RevisionBase, numbers: Collection[int], now: int) -> Change:
    """Build the revision that stops some containers, until they are started by name.

    Raises:
        Conflict: one runs an earlier version. The revision would replace that by the one which has failed.
    """
    return _stop(manager, present, numbers, present.down - set(numbers), now)


def take_down(manager: Manager, present: RevisionBase, numbers: Collection[int], now: int) -> Change:
    """Build the revision that stops some containers, and records those that ran for the next ``up``.

    Raises:
        Conflict: as for `stop_containers`.
    """
    current = present.current
    return _stop(manager, present, numbers, current.down | (set(numbers) - current.stopped), now)


def _stop(manager: Manager, present: RevisionBase, numbers: Collection[int], down: set[int], now: int) -> Change:
    _refuse_reverted(manager, present, numbers)
    changed = {*_list_differing(present, numbers, stopped=True), *(down ^ present.newest.down).intersection(numbers)}
    edits = {number: Edit(stopped=True) for number in changed}
    return _propose_edits(manager, present, Edits(edits, down=down), now)


def restart_containers(manager: Manager, present: RevisionBase, numbers: Collection[int], now: int) -> Change:
    """Build the revision that replaces some containers by fresh ones. Stopped ones and finished jobs are left out.

    Raises:
        Conflict: as for `stop_containers`.
    """
    _refuse_reverted(manager, present, numbers)
    done = {parse_gwid(status.workload_id).workload_id for status in present.reply.status.workloads if status.done}
    edits = {number: Edit(is_new_attempt=True) for number in set(numbers) - done - present.current.stopped}
    return _propose_edits(manager, present, Edits(edits), now)


def update_containers(manager: Manager, present: RevisionBase, numbers: Collection[int], now: int) -> Change:
    """Build the revision that pulls the tags of some containers again. Flists and digests are left out."""
    edits = {}
    for number in numbers:
        image = present.current.services[number].fields["flist"]
        if image_form(image) == "docker" and "@" not in image:
            edits[number] = Edit(pulls_again=True)
    return _propose_edits(manager, present, Edits(edits), now)


def _refuse_reverted(manager: Manager, present: RevisionBase, numbers: Collection[int]) -> None:
    """Refuse a service that runs another version than its signed one. A rollback that has failed signed the same."""
    running = add_running(manager, present, None, numbers).running
    for workload in present.reply.status.workloads:
        number = parse_gwid(workload.workload_id).workload_id
        if number not in numbers or workload.stopped or not workload.reverted:
            continue
        if not _is_same(present.current.containers[number], running.get(number), workload.image_digest):
            label = label_of(present, number)
            message = f"{label} runs an earlier version, as its change has failed; roll back or correct that first"
            raise Conflict(message, next_step=f"rollback {present.label.argument}")


def _is_same(signed: ContainerEntry, running: ContainerEntry | None, digest: str) -> bool:
    """Return whether a version is the one that runs, also if it names that image by its digest."""
    if running is None:
        return False
    pinned = deepcopy(running)
    pinned.fields["flist"] = pin_image(running.fields["flist"], digest)
    return signed.orders() in (running.orders(), pinned.orders())


def start_containers(
    manager: Manager,
    present: RevisionBase,
    numbers: Collection[int],
    now: int,
    share: Sequence[str] = (),
    named: Collection[int] = (),
) -> Change:
    """Build the revision that starts some containers. One whose last start has failed gets a new attempt.

    A server that has ended runs again, and so does a job with ``unless-done`` that the customer has ``named``.
    ``share`` has the values of ``--share``. They give a moved or restored app the folders that it lacks.

    Raises:
        Conflict: another reservation of the same app is not stopped; or it lacks folders, and ``share`` is empty.
    """
    check_sole_writer(manager, present)
    edits = {number: Edit(stopped=False) for number in _list_differing(present, numbers, stopped=False)}
    for workload in present.reply.status.workloads:
        number = parse_gwid(workload.workload_id).workload_id
        if number in numbers and workload.stopped:
            edits.setdefault(number, Edit(is_new_attempt=True))
    for number in list_reruns(present, named).intersection(numbers):
        edits.setdefault(number, Edit()).is_rerun = True
    if not share:
        return _propose_edits(manager, present, Edits(edits), now)
    shares = sorted({read_share(text, is_alone=len(share) == 1, path=SHARE) for text in share} - {""})
    if not present.current.sharing.missing_folders:
        change = _propose_edits(manager, present, Edits(edits), now)
        return replace(change, remarks=[*change.remarks, f"It lacks no folders, so {SHARE} is ignored; up takes it."])
    for number, folders in _select_missing(present, shares).items():
        edits.setdefault(number, Edit()).folders = folders
    return _propose_edits(manager, present, Edits(edits, share=shares), now)


def _select_missing(present: RevisionBase, shares: Sequence[str]) -> dict[int, dict[str, str]]:
    """Return the missing folders of each service that lie in some shares. Refuse a share that has none of them."""
    sharing = present.current.sharing
    missing = sharing.list_missing()
    for share in shares:
        if not any(is_shared(folder, [share]) for folder in missing):
            problem = printable(f"{share} has none of the folders that it lacks: {', '.join(missing)}")
            raise InputError(f"{problem}; for another path, change the file, and run up {SHARE}", path=SHARE)
    selected = {}
    for name, service in index_services(present.current).items():
        folders = sharing.missing_folders.get(name, {})
        selected[service.id] = {target: folder for target, folder in folders.items() if is_shared(folder, shares)}
    return selected


def start_with_data(manager: Manager, present: RevisionBase, now: int) -> Change:
    """Build the revision that starts an app for the first time, now that it has all of the data that it awaited."""
    data = copy_current(present)
    data["awaits_data"] = False
    for workload_id in present.current.services:
        ensure_options(data, workload_id)["stopped"] = False
    return propose(manager, present, data, (), now)


def stays_stopped(present: RevisionBase, number: int, *, is_up: bool = False) -> bool:
    """Return whether a container is stopped after any other revision. A new one is, if all that exist are.

    ``is_up`` says that the revision is an ``up`` of the whole app, which starts what is down.
    """
    stopped = present.newest.stopped
    if is_up:
        stopped -= present.newest.down
    containers = present.newest.services
    if number in containers:
        return number in stopped
    return bool(stopped) and stopped == containers.keys()


def _list_differing(present: RevisionBase, numbers: Iterable[int], *, stopped: bool) -> list[int]:
    """Return the containers whose option ``stopped`` has another value in the current or the waiting revision."""
    versions = [version.stopped for version in (present.current, present.waiting) if version]
    return [number for number in numbers if any((number in version) != stopped for version in versions)]


def _propose_edits(manager: Manager, present: RevisionBase, edits: Edits, now: int) -> Change:
    if not present.runs:
        message = f"{present.label} is not deployed: it {present.reply.status.summary}"
        raise Conflict(message, next_step=present.label.status_command)
    if not edits.containers:  # an empty revision would take back the one that waits
        return Change(present)
    return edit(manager, present, edits, now)
