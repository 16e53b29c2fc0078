"""The mount of a file or a folder of this computer."""

import posixpath
from collections.abc import Sequence
from contextlib import suppress
from typing import NamedTuple

from ....errors import InputError
from .._folder import Folder, Kind, joined
from .._project import Service
from .._tree import SourceValue


class BindMount(NamedTuple):
    """One entry of a service's ``volumes`` in a Compose file."""

    service: Service
    part: SourceValue
    target: str
    name: str | None  # of its source in the project's folder; None if that is outside
    written: str  # the usual spelling of its source
    sent: Sequence[str]  # the paths of the sealed files that it has brought to the running service
    is_read_only: bool

    def find_kind(self, folder: Folder) -> Kind:
        """Return what its source is. An error is reported when the mount is added."""
        with suppress(InputError):
            return folder.kind(self.name) if self.name else "missing"
        return "missing"

    def find_name(self, path: str) -> str:
        """Return the name in the project for a path in the container."""
        return joined(self.name or "", posixpath.relpath(path, self.target))
