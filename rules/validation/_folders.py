"""Which folders of its machine a node can share (``docs/shared-folders.md``)."""

from collections.abc import Iterable
from pathlib import PurePosixPath

_OF_THE_SYSTEM = (
    *("/bin", "/boot", "/dev", "/etc", "/lib", "/lib32", "/lib64", "/proc", "/run", "/sbin", "/snap", "/sys", "/usr"),
    *("/var/backups", "/var/cache", "/var/lib", "/var/log", "/var/spool"),
)

MIRRORS_FEATURE = "mirrors"
"""The feature of a node that can write to file systems which cannot map users, and that reports where it cannot."""

NO_BINDFS = "no_bindfs"
NO_FUSE = "no_fuse"
IDS_REFUSED = "ids_refused"
ROOT_REFUSED = "root_refused"
EARLIER_BINDFS = "install one before 1.17.6, such as Debian 13's"
_CAUSES = {
    NO_BINDFS: "needs bindfs to map users; on the server, run sudo apt-get install bindfs",
    NO_FUSE: "needs FUSE to map users; on the server, run sudo modprobe fuse",
    IDS_REFUSED: f"needs a bindfs that takes the user ids of its node; on the server, {EARLIER_BINDFS}",
    ROOT_REFUSED: "turns root away; give it no_root_squash for NFS or allow_other for FUSE",
}


def describe_unwritable(folder: str, cause: str) -> str:
    """Return why no app can write to a shared folder, and the ways on. A later node can have other causes."""
    problem = _CAUSES.get(cause, "does not allow it; use another folder")
    return f"no app can write to {folder}, whose file system {problem}, or mount it with :ro"


def describe_danger(folder: str, also_closed: Iterable[str] = ()) -> str:
    """Return why no node shares an absolute path, as the end of a sentence; empty if a node can."""
    path = PurePosixPath(folder)
    for closed in map(PurePosixPath, (*also_closed, *_OF_THE_SYSTEM)):
        if path.is_relative_to(closed) or closed.is_relative_to(path):
            return f"would let apps into {closed}"
    if _has_logins(path):
        return "would let apps log in as its user"
    return ""


def _has_logins(path: PurePosixPath) -> bool:
    """Return whether a path is a home folder, or a hidden part of one. Those have keys and start-up files."""
    top, *below = path.parts[1:] or ("",)
    if top not in ("home", "root"):
        return False
    in_home = below[1:] if top == "home" else below
    return not in_home or in_home[0].startswith(".")
