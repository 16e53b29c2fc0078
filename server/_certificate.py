"""The TLS certificate of a server, which is reloaded when its files change."""

import contextlib
import logging
import os
import ssl
import stat
from functools import cache
from pathlib import Path

from ..common.certificates import read_validity
from ..common.private_files import is_open_to_others
from ..common.words import brief
from ..errors import InputError
from ..host import CheckState, certificate_check
from ._options import Gedis

logger = logging.getLogger(__name__)


class Certificate:
    """The TLS certificate of a server, if it has one. If its files change, new connections get the new one."""

    context: ssl.SSLContext | None = None
    until = 0  # when it expires, in Unix time
    problem = ""  # why the changed files cannot be loaded; the earlier certificate stays in use

    def __init__(self, options: Gedis) -> None:
        self._files = [Path(each) for each in (options.tls_certificate, options.tls_key) if each is not None]
        self._loaded = self._seen = self._versions()
        if self._files:
            self.context, self.until = _load_certificate(*self._files)

    def refresh(self) -> None:
        """Reload changed files once they are stable for two calls: certificate and key are written separately."""
        before = self._seen
        self._seen = self._versions()
        if self._seen == self._loaded or self._seen != before:
            return
        self._loaded = self._seen
        self.problem = ""
        try:
            self.context, self.until = _load_certificate(*self._files)
            logger.info("new connections get the renewed TLS certificate")
        except InputError as error:
            self.problem = error.message
            logger.error("the renewed TLS certificate is not used: %s", error.message)

    def warn(self, now: int) -> None:
        """Log a warning, once a day, if it has expired or soon expires."""
        found = certificate_check(self.until, now)
        if self.until and found.state is not CheckState.ok:
            _warn_once(f"{found.sentence}; {found.next}")

    def _versions(self) -> object:
        """Return the inode and mtime of each file; None while one is missing."""
        with contextlib.suppress(OSError, ValueError):
            return [(status.st_ino, status.st_mtime_ns) for status in map(os.stat, self._files)]
        return None


def _load_certificate(certificate: Path, key: Path | None = None) -> tuple[ssl.SSLContext, int]:
    """Return the context for TLS 1.2 and newer, and the certificate's expiry. The key can be in the same file.

    Raises:
        InputError: a file cannot be read, the two do not match, or the key has a passphrase, which nobody can type.
    """
    key = key or certificate
    for file, what in ((certificate, "certificate"), (key, "key")):
        try:
            file.open("rb").close()
        except (OSError, ValueError) as error:
            reason = error.strerror if isinstance(error, OSError) else "invalid file name"
            message = f"the {what} {brief(str(file))} cannot be read: {reason}"
            raise InputError(message, path=f"gedis.tls_{what}") from error
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.minimum_version = ssl.TLSVersion.TLSv1_2
    try:
        context.load_cert_chain(certificate, key, password=lambda: b"")
        if _is_exposed(key.stat()):
            _warn_once(f"other users can read the TLS key: chmod 600 {key}")
        validity = read_validity(certificate.read_text(encoding="ascii", errors="replace"))
        return context, int(validity[1].timestamp()) if validity else 0
    except (OSError, ValueError) as error:
        files = f"the certificate {brief(str(certificate))} with the key {brief(str(key))}"
        message = f"cannot load {files}: both must be PEM files that match, and the key must have no passphrase"
        raise InputError(message, path="gedis.tls_certificate") from error


def _is_exposed(key: os.stat_result) -> bool:
    """Return whether a key is open to other users. Root can hand one to a service through a group."""
    is_for_a_service = key.st_uid == 0 and stat.S_IMODE(key.st_mode) == 0o640
    return is_open_to_others(key) and not is_for_a_service


@cache  # `check` and the server both warn; the expiry warning repeats daily, as it counts the days
def _warn_once(sentence: str) -> None:
    logger.warning("%s", sentence)
