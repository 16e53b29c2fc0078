"""Reads Compose files (``docs/compose.md``). It needs no server and no key, and reads only what it is given."""

from ._folder import Folder, compose_file_in, folder_at, folder_of
from ._pasted import Pasted, read_pasted
from ._project import Choices, Project, Reading, Service, Volume
from ._reading import is_compose, read_compose, reservation_name

__all__ = ["Choices", "Folder", "Project", "Reading", "Service", "Volume"]
__all__ += ["compose_file_in", "folder_at", "folder_of", "is_compose", "read_compose", "reservation_name"]
__all__ += ["Pasted", "read_pasted"]
