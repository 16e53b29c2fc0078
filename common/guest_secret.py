"""The secret with which a user's own programs get into the servers that she runs on this machine.

It stays over restarts, so that her browser's link does. Her clients send it only to an address whose file a running
server has locked. So a program of another user that takes the port later learns nothing.
"""

import fcntl
import secrets
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path

from .private_files import new_private_file, read_private, write_private_file


def locate_guest_secret() -> Path:
    """Return the file with the secret."""
    import platformdirs  # slow to load, and clients of other machines do not need it

    return platformdirs.user_state_path("workloadmanager", appauthor=False) / "guest-secret"


def provide_guest_secret() -> str:
    """Return the secret. The first call makes it."""
    path = locate_guest_secret()
    if not path.exists():
        path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
        secret = secrets.token_urlsafe(32)
        draft = path.with_name(f"{path.name}.{secrets.token_hex(8)}")
        write_private_file(draft, secret.encode())
        with suppress(FileExistsError):  # another server has been faster
            path.hardlink_to(draft)
        draft.unlink()
    return read_private(path).decode().strip()


def _locate_lock(host: str, port: int) -> Path:
    return locate_guest_secret().with_name(f"serving-{host}-{port}")


@contextmanager
def announcing(host: str, port: int) -> Iterator[None]:
    """Tell this user's clients, for a ``with`` block, that her server has bound an IP address."""
    path = _locate_lock(host, port)
    path.unlink(missing_ok=True)
    with new_private_file(path) as file:
        fcntl.flock(file, fcntl.LOCK_EX)
        try:
            yield
        finally:
            path.unlink(missing_ok=True)


def find_guest_secret(host: str, port: int) -> str:
    """Return the secret if a server of this user runs at an IP address, and else an empty string."""
    with suppress(OSError), _locate_lock(host, port).open("rb") as file:
        try:
            fcntl.flock(file, fcntl.LOCK_SH | fcntl.LOCK_NB)
        except BlockingIOError:
            return locate_guest_secret().read_text("ascii").strip()
    return ""
