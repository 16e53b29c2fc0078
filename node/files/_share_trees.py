"""Builds the mounts of shared folders. The kernel maps each file system that it can, and the others get a mirror."""

import logging
import os
from contextlib import ExitStack, suppress
from pathlib import Path

from ...rules.validation._folders import describe_unwritable
from ..system._mounts import clone_mounts, restrict_mounts
from ._file_systems import (
    find_lack,
    find_mount,
    find_path,
    find_write_obstacle,
    ignores_modes,
    list_mountpoints_below,
    open_inside,
)
from ._mirrors import BindfsMounts
from ._owners import try_to_map
from ._staging_mounts import join_trees

logger = logging.getLogger(__name__)


class ShareMounts:
    """Builds the ID-mapped mounts of the host's shared folders for one container. ``stack`` closes them."""

    def __init__(self, stack: ExitStack, node_folder: Path, first_id: int) -> None:
        self.mirrors = BindfsMounts(stack, node_folder, first_id)
        self._stack = stack
        self._node_folder = node_folder
        self._first_id = first_id

    def clone(self, share: Path, opened: int, *, is_read_only: bool) -> int:
        """Return a new mount of an open path in a share, with all mounts below it."""
        tree = self._close_later(clone_mounts(opened))
        if try_to_map(tree, self._first_id, is_read_only=is_read_only):
            return tree
        try:
            return self._clone_each(share, opened, is_read_only=is_read_only)
        except (OSError, RuntimeError) as error:
            if not is_read_only:
                raise
            logger.warning("in %s, apps can read only what everybody may read: %s", find_path(opened), error)
        restrict_mounts(tree, None, is_read_only=True)
        return tree

    def _clone_each(self, share: Path, opened: int, *, is_read_only: bool) -> int:
        source = find_path(opened)
        top = self._clone_one(share, opened, is_read_only=is_read_only)
        below = {}
        for path in list_mountpoints_below(source):
            with suppress(FileNotFoundError), open_inside(share, path) as inner:
                if find_mount(inner).path == path:  # otherwise a later mount hides it
                    below[path.relative_to(source)] = self._clone_one(share, inner, is_read_only=is_read_only)
        return self._close_later(join_trees(self._node_folder, top, below)) if below else top

    def _clone_one(self, share: Path, opened: int, *, is_read_only: bool) -> int:
        tree = self._close_later(clone_mounts(opened, is_recursive=False))
        if try_to_map(tree, self._first_id, is_read_only=is_read_only):
            return tree
        if not (is_read_only and (find_lack(self._first_id) or ignores_modes(opened, self._first_id))):
            tree = self._clone_mirrored(share, opened, is_read_only=is_read_only)
        restrict_mounts(tree, None, is_read_only=is_read_only)
        return tree

    def _clone_mirrored(self, share: Path, opened: int, *, is_read_only: bool) -> int:
        """Return a mount from the mirror that has all of a file system within a share."""
        path = find_path(opened)
        top = max(share, find_mount(opened).path)
        if not (path.is_relative_to(top) and top.is_relative_to(share)):
            raise RuntimeError(f"a folder has just been moved out of {share} on its server")
        with open_inside(share, top) as root:
            if not is_read_only and (cause := find_write_obstacle(root, self._first_id)):
                raise RuntimeError(describe_unwritable(str(top), cause))
            return self._close_later(self.mirrors.clone(root, path.relative_to(top)))

    def _close_later(self, tree: int) -> int:
        self._stack.callback(os.close, tree)
        return tree
