"""``volumes``, ``tmpfs``, ``configs`` and ``secrets`` of a Compose file. Begin with `_mounts`.

_mounts   reads each mount, and decides whether it is a volume, a copy or shared
_syntax   the two ways to write one
_copies   the files of copies, configs and secrets
_bind     one mount of a local file or folder
_filled   which volumes get the project's files
_uploads  which of them are too large to be sealed
_ignored_files  what becomes of the files that git ignores
_empty_folders  the empty folders among those files
_private_files  what a mounted folder leaves out, such as ``.git``
_volumes  which volume a mount gets: the one that it has already, that of the same folder, or a new one
_shares   which mounts get the real folders of the customer's own server
_resolv_conf  the file that ``dns``, ``dns_search`` and ``dns_opt`` make
_names    what follows from the name of a path
"""

from ._mounts import MountReader

__all__ = ["MountReader"]
