"""Keeps the passphrases of logins in the system's key chain, by the public keys that they open.

The file of logins lists these keys. So nobody who has not agreed is ever asked to unlock a key chain.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from typing import TYPE_CHECKING

from ..client.key_files import KeyFile
from ..errors import PermissionDenied, Unavailable, WorkloadManagerError, in_words
from ._files import read_logins, write_logins
from ._key_files import ask_passphrase, find_given_passphrase
from ._lazy import signing

if TYPE_CHECKING:
    from keyring.backend import KeyringBackend

_SERVICE = "workloadmanager"
_SYSTEM_BACKENDS = {f"keyring.backends.{name}" for name in ("macOS", "SecretService", "libsecret", "kwallet")}
"""Plugins of keyring can write passphrases to files."""


class KeyChain:
    """Unlocks key files for one command, with passphrases that are typed or kept in the system's key chain.

    Opens the keys of one command, and asks for each passphrase at most once.

    Attributes:
        typed: the passphrases that were typed and are not in the key chain, by their public keys.
    """

    def __init__(self, logins: Path) -> None:
        self._logins = logins
        self._opened: dict[KeyFile, signing.Key] = {}
        self.typed: dict[str, str] = {}

    @staticmethod
    def exists() -> bool:
        """Return whether this system has a key chain."""
        return _find_backend() is not None

    def open(self, file: KeyFile, name: str) -> signing.Key:
        """Return the key pair in a file."""
        if file not in self._opened:
            self._opened[file] = self._unlock(file, name) if file.lock else file.open()
        return self._opened[file]

    def note_new_key(self, file: KeyFile, key: signing.Key, passphrase: str) -> None:
        """Take a key whose passphrase was just chosen."""
        self._opened[file] = key
        if passphrase and find_given_passphrase() is None:
            self.typed[file.public_key] = passphrase

    def keep(self, public_key: str) -> None:
        """Put a typed passphrase into the key chain. Raise `Unavailable` if that refuses."""
        from keyring.errors import KeyringError

        self._write_kept({*self.list_kept(), public_key})
        try:
            _require_backend().set_password(_SERVICE, public_key, self.typed.pop(public_key))
        except (KeyringError, OSError, UnicodeError) as error:
            self._write_kept(set(self.list_kept()) - {public_key})
            raise Unavailable(f"the key chain does not take the passphrase: {in_words(error)}") from error

    def forget(self, public_key: str) -> None:
        """Take a passphrase out of the key chain. Raise `Unavailable` if that refuses."""
        _delete(public_key)
        self._write_kept(set(self.list_kept()) - {public_key})

    @staticmethod
    def forget_all(public_keys: Collection[str]) -> None:
        """Take out all passphrases without the file of logins. Raise `Unavailable` if the key chain refuses.

        Not every key chain can be searched, so ``public_keys`` names those that it may have.
        """
        for public_key in public_keys:
            _delete(public_key)
        backend = _find_backend()
        with _translating_refusal():
            while backend and (entry := backend.get_credential(_SERVICE, None)):
                backend.delete_password(_SERVICE, entry.username)

    def list_kept(self) -> list[str]:
        """Return the public keys whose passphrases are in the key chain."""
        with suppress(WorkloadManagerError):  # the commands that need a login report a damaged file
            return read_logins(self._logins).get("key_chain", [])
        return []

    def _write_kept(self, public_keys: Collection[str]) -> None:
        write_logins(self._logins, {**read_logins(self._logins), "key_chain": sorted(public_keys)})

    def _unlock(self, file: KeyFile, name: str) -> signing.Key:
        given = find_given_passphrase()
        if given is not None:
            return file.open(given)
        recalled = _recall(file.public_key) if file.public_key in self.list_kept() else None
        if recalled:
            with suppress(PermissionDenied):  # the user has changed it since
                return file.open(recalled)
        passphrase = ask_passphrase(name)
        key = file.open(passphrase)
        self.typed[file.public_key] = passphrase
        if recalled:
            with suppress(Unavailable):  # the next command asks again
                self.keep(file.public_key)
        return key


def _delete(public_key: str) -> None:
    backend = _require_backend()
    with _translating_refusal():
        if backend.get_password(_SERVICE, public_key) is not None:
            backend.delete_password(_SERVICE, public_key)


@contextmanager
def _translating_refusal() -> Iterator[None]:
    from keyring.errors import KeyringError

    try:
        yield
    except (KeyringError, OSError) as error:
        raise Unavailable(f"the key chain refuses: {in_words(error)}") from error


def _recall(public_key: str) -> str | None:
    from keyring.errors import KeyringError

    with suppress(Unavailable, KeyringError, OSError):  # it is locked, or this is a session over SSH
        return _require_backend().get_password(_SERVICE, public_key)
    return None


def _require_backend() -> KeyringBackend:
    backend = _find_backend()
    if backend is None:
        raise Unavailable("no key chain can be reached from this terminal")
    return backend


def _find_backend() -> KeyringBackend | None:
    import keyring  # slow to load

    with suppress(RuntimeError, ImportError):  # the user's settings name one that does not work here
        chosen = keyring.get_keyring()
        candidates: list[KeyringBackend] = getattr(chosen, "backends", [chosen])
        return next((backend for backend in candidates if type(backend).__module__ in _SYSTEM_BACKENDS), None)
    return None
