"""Moves a folder's data when a version of a container gives it another home (``docs/data.md``).

``homes.json`` beside the container's disk says where its data is now, whichever version has put it there. It changes
only after all copies are complete, and their sources go only after that. So a failure or a crash loses nothing.
"""

from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

import msgspec

from ...common.private_files import replace_private_file
from ...rules import DataLocation, DataMove, list_moves, merge_layouts
from ...rules.hosting._data_layout import locate
from ..system._workload import LocalWorkload, VersionRecord
from . import _volume_anonymous as anonymous
from ._arguments import list_single_files, normal_path
from ._volume_copy import NO_DATA, empty_folder, fingerprint, list_entries, publish, stage_copy
from ._volume_populate import make_folder, open_folder

_FILE = "homes.json"
_MAX_COPIES = 64
_ROOT = "/"  # the home of a copied folder that has no other: the root file system of its version


class _Copy(msgspec.Struct, frozen=True):
    """A record of the last copy of a container's data between two folders, with the fingerprint of each.

    The last copy between two places. One that still has its fingerprint has no data of its own.
    """

    places: tuple[DataLocation, DataLocation]
    fingerprints: tuple[str, str]


class _State(msgspec.Struct, omit_defaults=True):
    """The stored record of which volume or disk holds the data of each folder of a container.

    The content of ``homes.json``: do not rename its fields.
    """

    layout: dict[str, str] = {}
    copies: list[_Copy] = []
    of_image: dict[str, str] = {}  # the fingerprint of each kept folder as its image filled it
    unfinished: DataLocation | None = None  # the target of a copy while it is neither what it was nor complete
    leftovers: list[DataLocation] = []  # kept folders whose data has moved, until they are removed


def adopt_homes(workload: LocalWorkload, record: VersionRecord) -> None:
    """Record the homes of a container that a release up to 0.10 has started, from the version that it has."""
    if not record.is_prepared or not record.image or (workload.folder / _FILE).exists():
        return
    kept = anonymous.unmounted_volumes(workload, record.image)
    _save(workload, _State(_layout_of(workload, kept)))


def list_volumes_with_data(workload: LocalWorkload) -> set[str]:
    """Return the ids of the volumes in which a container's data is now."""
    return {home for home in _load(workload).layout.values() if not DataLocation(home, "/").is_kept}


def read_layout(workload: LocalWorkload) -> dict[str, str]:
    """Return the present homes of a container. Its kept folders need not exist."""
    return _load(workload).layout


def record_kept_folder(workload: LocalWorkload, path: str, *, exists: bool) -> None:
    """Record that a restore has given a stopped container a kept folder, or has taken that back."""
    state = _load(workload)
    state.layout.pop(path, None)
    if exists:
        state.layout[path] = path
    _save(workload, state)


def is_half_moved(workload: LocalWorkload) -> bool:
    """Return whether a volume, or a kept folder in use, has only a part of the data that a container moves there."""
    state = _load(workload)
    place = state.unfinished
    return place is not None and (not place.is_kept or place.home in state.layout)


class DataLocations:
    """Moves a stopped container's data between its volumes and its own disk.

    ``volumes`` has the mounted ones of both layouts, by id.

    Hold their locks while it is used, so that two containers do not both find a volume empty.
    """

    def __init__(self, workload: LocalWorkload, kept: list[str], volumes: Mapping[str, Path]) -> None:
        self._workload = workload
        self._volumes = volumes
        self._root: Path | None = None  # while data moves from or to it
        self._wanted = _layout_of(workload, kept)
        self._state = _load(workload)

    @property
    def moves(self) -> list[DataMove]:
        """What has to move before this version starts. A volume that was deleted has nothing to give."""
        moves = list_moves(self._state.layout, self._wanted)
        return [each for each in moves if each.source.is_kept or each.source.home in self._volumes]

    @property
    def moves_from_root(self) -> list[DataMove]:
        """The folders of the last root file system at which this version has a volume."""
        moves = list_moves({_ROOT: _ROOT, **self._state.layout}, self._wanted)
        return [move for move in moves if move.source.home == _ROOT and not move.target.is_kept]

    @property
    def moves_to_root(self) -> list[DataMove]:
        """The folders of this root file system at which the last version had a volume."""
        moves = list_moves(self._state.layout, {_ROOT: _ROOT, **self._wanted})
        return [move for move in moves if move.target.home == _ROOT and move.source.home in self._volumes]

    def is_on_volume(self, path: str) -> bool:
        """Return whether the present home of a path is a volume."""
        place = locate(self._state.layout, path)
        return place is not None and not place.is_kept

    def is_vacant(self, move: DataMove, root: Path) -> bool:
        """Return whether the target of a move has no files but those of the image."""
        return self._fingerprint(move.target) in (NO_DATA, _fingerprint_at(root, move.path))

    def was_copied(self, move: DataMove) -> bool:
        """Return whether the target of a move is as the last copy between its places has left it."""
        return self._fingerprint(move.target) == self._fingerprint_after_copy(move, move.target)

    def recover(self, shared: Collection[Path]) -> None:
        """Undo a copy that a crash interrupted, and take stale kept folders out of the way.

        Other services have joined the ``shared`` volumes, so these are not emptied.
        """
        if unfinished := self._state.unfinished:
            if self._volumes.get(unfinished.home) not in shared:
                self._empty(unfinished)
            self._mark_unfinished(None)
        self._remove_leftovers()
        copied = {place.home for copy in self._state.copies for place in copy.places}
        known = {*self._state.layout.values(), *self._state.of_image, *copied}
        for move in self.moves:
            if move.target.is_kept and move.target.home not in known:
                anonymous.set_aside(self.root_of(move.target))

    def note_filled(self, mountpoint: str) -> None:
        """Remember a kept folder as its image has just filled it."""
        self._state.of_image[mountpoint] = self._fingerprint(DataLocation(mountpoint, "/"))
        _save(self._workload, self._state)

    def move_data(self, moves: Iterable[DataMove], root: Path) -> None:
        """Copy the data of some `moves`. ``root`` is the version's root file system. A conflict changes nothing."""
        self._copy_all([move for move in moves if self._needs_copy(move, root)])

    def move_from_root(self, move: DataMove, earlier_root: Path, root: Path) -> None:
        """Copy the data of one of `moves_from_root`, as `move_data` does."""
        self._root = earlier_root
        if self._needs_copy(move, root):
            self._copy_all([move])

    def move_to_root(self, move: DataMove, root: Path) -> None:
        """Replace a folder by what it has become on a volume, for one of `moves_to_root`."""
        self._root = root
        self._copy_all([move])

    def _copy_all(self, needed: list[DataMove]) -> None:
        for done, move in enumerate(needed, 1):
            with explaining_failure(move):
                self._copy(move, needed[:done])

    def switch(self) -> None:
        """Make this version's homes the present ones, after `move_data`."""
        layout = merge_layouts(self._state.layout, self._wanted)
        if layout != self._state.layout or not (self._workload.folder / _FILE).exists():
            self._state.leftovers = [move.source for move in self.moves if move.source.is_kept]
            self._state.layout = layout
            _save(self._workload, self._state)
            self._remove_leftovers()

    def _needs_copy(self, move: DataMove, root: Path) -> bool:
        """Return whether the source replaces the target. Raise if both have data of their own."""
        target = self._fingerprint(move.target)
        if target == self._fingerprint_after_copy(move, move.target):
            return self._exists(move.source)
        if not self._has_entries(move.source):
            return False
        of_image = _fingerprint_at(root, move.path)
        if target in (NO_DATA, of_image, self._fingerprint_when_filled(move.target)):
            return True
        unchanged = (self._fingerprint_after_copy(move, move.source), self._fingerprint_when_filled(move.source))
        if self._fingerprint(move.source) in (NO_DATA, of_image, target, *unchanged):
            return False
        homes = f"both on {move.source.describe()} and on {move.target.describe()}"
        raise RuntimeError(f"{move.path} has data {homes}, and one would hide the other; export one, and empty it")

    def _copy(self, move: DataMove, done: list[DataMove]) -> None:
        """Replace the target by a copy of the source. ``done`` has the moves up to this one."""
        root = self.root_of(move.target)
        with ExitStack() as stack:
            make_folder(root, move.target.folder, self._workload.uid_base)
            source = stack.enter_context(self._open(move.source))
            target = stack.enter_context(self._open(move.target))
            self._mark_unfinished(move.target)
            empty_folder(target, keeps_record=True)
            self._mark_unfinished(None)
            staging = stack.enter_context(stage_copy(source, target, move.others))
            if list_entries(target):
                raise RuntimeError("another container writes there; stop that one first")
            self._mark_unfinished(move.target)
            publish(staging, source, target)
            for each in done:  # an outer folder has changed, too
                self._remember_copy(each)
            self._mark_unfinished(None)

    def _remember_copy(self, move: DataMove) -> None:
        places = (move.source, move.target)
        others = [each for each in self._state.copies if set(each.places) != set(places)]
        copy = _Copy(places, (self._fingerprint(move.source), self._fingerprint(move.target)))
        self._state.copies = [*others, copy][-_MAX_COPIES:]

    def _fingerprint_after_copy(self, move: DataMove, place: DataLocation) -> str | None:
        """Return what one of the places of a move had after the last copy between them, if there was one."""
        for copy in self._state.copies:
            if set(copy.places) == {move.source, move.target}:
                return copy.fingerprints[copy.places.index(place)]
        return None

    def _fingerprint_when_filled(self, place: DataLocation) -> str | None:
        return self._state.of_image.get(place.home) if place.folder == "/" else None

    def _mark_unfinished(self, place: DataLocation | None) -> None:
        self._state.unfinished = place
        _save(self._workload, self._state)

    def _remove_leftovers(self) -> None:
        if not self._state.leftovers:
            return
        for place in self._state.leftovers:
            self._empty(place)
            if place.home not in self._state.layout:
                anonymous.remove_folder(self._workload.folder / "disk", place.home)
                self._state.of_image.pop(place.home, None)
        self._state.leftovers = []
        _save(self._workload, self._state)

    def _empty(self, place: DataLocation) -> None:
        if place.is_kept or place.home in self._volumes:
            with suppress(FileNotFoundError, NotADirectoryError), self._open(place) as folder:
                empty_folder(folder, keeps_record=True)

    def _exists(self, place: DataLocation) -> bool:
        with suppress(FileNotFoundError, NotADirectoryError), self._open(place):
            return True
        return False

    def _has_entries(self, place: DataLocation) -> bool:
        with suppress(FileNotFoundError, NotADirectoryError), self._open(place) as folder:
            return bool(list_entries(folder))
        return False

    def _fingerprint(self, place: DataLocation) -> str:
        return _fingerprint_at(self.root_of(place), place.folder)

    @contextmanager
    def _open(self, place: DataLocation) -> Iterator[int]:
        with open_folder(self.root_of(place), place.folder) as folder:
            yield folder

    def root_of(self, place: DataLocation) -> Path:
        """Return the host path of the home of a place."""
        if place.home == _ROOT and self._root:
            return self._root
        if place.is_kept:
            return anonymous.path_of(self._workload.folder / "disk", place.home)
        return self._volumes[place.home]


@contextmanager
def explaining_failure(move: DataMove) -> Iterator[None]:
    """Name a move in the error that ends it."""
    try:
        yield
    except (RuntimeError, OSError) as error:
        reason = error.strerror if isinstance(error, OSError) else error
        raise RuntimeError(f"the files in {move.path} cannot move to {move.target.describe()}: {reason}") from error


def _fingerprint_at(root: Path, path: str) -> str:
    with suppress(FileNotFoundError, NotADirectoryError), open_folder(root, path) as folder:
        return fingerprint(folder)
    return NO_DATA


def _layout_of(workload: LocalWorkload, kept: list[str]) -> dict[str, str]:
    volumes = {normal_path(each["mountpoint"]): each["volume_id"] for each in workload.spec["volumes"]}
    files = list_single_files(workload.options)  # their data never moves
    return {path: path for path in kept} | {path: gwid for path, gwid in volumes.items() if path not in files}


def _load(workload: LocalWorkload) -> _State:
    """Read the state. Without one, data can only be in the kept folders of versions that failed from their start."""
    try:
        return msgspec.json.decode((workload.folder / _FILE).read_bytes(), type=_State)
    except FileNotFoundError:
        images = [record.image for record in workload.records().values() if record.image and record.is_prepared]
        paths = {normal_path(path) for image in images for path in image.volumes}
        return _State({path: path for path in paths})


def _save(workload: LocalWorkload, state: _State) -> None:
    replace_private_file(workload.folder / _FILE, msgspec.json.encode(state))
