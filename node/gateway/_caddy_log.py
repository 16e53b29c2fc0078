"""Reads from Caddy's log why a name has no certificate."""

import os
import re
from collections.abc import Iterator
from contextlib import suppress
from pathlib import Path

import msgspec

_ACME_ERROR = "urn:ietf:params:acme:error:"
_ADVICE = {
    "rateLimited": "wait until the time that it names",
    "caa": "allow this authority in the CAA record of the domain",
    "dns": "correct the DNS of the domain",
    "rejectedIdentifier": "choose another name",
}
"""What helps, by the type of an error in RFC 8555. Most others mean that the authority did not reach Caddy."""
_MAX_REASON_LENGTH = 300  # characters
_UNPAUSE_LINK = re.compile(r"https://[^\s\"']{1,100}/unpause\?[\w=.&%-]+")
"""After many failures in a row, Let's Encrypt pauses a name until somebody opens such a link."""
_BEGINNINGS = ("obtaining certificate", "renewing certificate")


class _Entry(msgspec.Struct):
    """A parsed line of Caddy's log about the TLS certificate of a host name."""

    ts: float
    identifier: str
    logger: str = ""
    msg: str = ""
    error: str = ""


class CaddyLog:
    """Reads Caddy's log, to find why a certificate was not issued."""

    def __init__(self, home: Path) -> None:
        self._file = home / "caddy.log"
        self._inode = 0
        self._offset = 0  # how far `find_last_panic` has read
        self._attempts: set[str] = set()  # the names whose attempts have no outcome yet
        self._last_panic = 0.0

    def find_refusal(self, name: str, since: float) -> str:
        """Return the latest reason that the authority gave against a certificate after a Unix time, or "".

        An authority that is busy or down has refused nothing, and counts no failure.
        """
        latest = ""
        with suppress(FileNotFoundError):
            for entry in _read_entries(self._file.read_bytes()):
                status, _, reason = entry.error.partition(_ACME_ERROR)
                if reason and entry.identifier == name and entry.ts >= since and "HTTP 5" not in status:
                    latest = _shorten(reason)
        return latest

    def find_last_panic(self) -> float:
        """Return when an attempt last ended with neither a certificate nor an error, or 0. Call this from one thread.

        That is the only trace that a panic leaves in this log.
        """
        for entry in _read_entries(self._read_new_lines()):
            if entry.logger not in ("tls.obtain", "tls.renew"):
                continue
            if entry.msg == "releasing lock" and entry.identifier in self._attempts:
                self._last_panic = entry.ts
            if entry.msg in _BEGINNINGS:
                self._attempts.add(entry.identifier)
            elif entry.msg != "acquiring lock":  # that is another attempt, which has to wait
                self._attempts.discard(entry.identifier)
        return self._last_panic

    def _read_new_lines(self) -> bytes:
        with suppress(FileNotFoundError), self._file.open("rb") as log:
            status = os.fstat(log.fileno())
            if self._inode != status.st_ino or self._offset > status.st_size:  # it was rotated
                self._inode = status.st_ino
                self._offset = 0
            log.seek(self._offset)
            lines = log.read().rpartition(b"\n")[0]
            self._offset += len(lines)
            return lines
        return b""


def _read_entries(lines: bytes) -> Iterator[_Entry]:
    for line in lines.splitlines():
        if b'"identifier"' in line:
            with suppress(ValueError):  # it is of another kind, or still being written
                yield msgspec.json.decode(line, type=_Entry)


def _shorten(reason: str) -> str:
    """Cut a reason, but not the link that ends a pause."""
    if link := _UNPAUSE_LINK.search(reason):
        return f"{reason.partition(' ')[0]} - the name is paused until somebody opens {link[0]} in a browser"
    return reason[:_MAX_REASON_LENGTH]


def is_pause(reason: str) -> bool:
    """Return whether a reason lasts until somebody opens its link."""
    return bool(_UNPAUSE_LINK.search(reason))


def advise_on_refusal(reason: str) -> str:
    """Return what to do about a reason of the authority, or about its silence."""
    if is_pause(reason):
        return "correct the DNS of the domain if it is wrong, and then open that link"
    known = (advice for kind, advice in _ADVICE.items() if reason.startswith(kind))
    return next(known, "open TCP 80 and 443 in the firewall of your provider")
