"""Writes and encrypts the answer to a grant. ``server/dashboard/static/logs.js`` reads it."""

import base64
import re
from contextlib import closing
from itertools import takewhile
from pathlib import Path

import msgspec

from ...errors import printable
from ...rules.hosting._grants import NodeQueryGrant
from ..system._logs import follow, time_of
from ..system._workload import LocalWorkload
from ._samples import read_samples

_MAX_LINES = 200
_MAX_LINE_LENGTH = 2000  # characters
_MAX_LOG_BYTES = 65_536  # of all lines as JSON
_COLOURS = re.compile(r"\x1b\[[0-9;]*[mK]")


class LogTail(msgspec.Struct):
    """The newest lines of a log."""

    version: str  # changes when the log does
    lines: list[tuple[str, str]]  # the time and the text of each
    is_cut: bool  # whether lines before these can be missing


def write_answer(grant: NodeQueryGrant, workload: LocalWorkload, log: Path | None, now: int) -> bytes:
    """Return the JSON with what the customer does not have yet."""
    limits = workload.limits
    answer = {
        "now": now,
        "log": read_log(log, grant) if log else None,
        "samples": [each for each in read_samples(workload.folder, now) if each.time > grant.samples_after],
        "memory": limits.memory * 1024,
        "millicores": round(limits.cpu * 1000),
    }
    return msgspec.json.encode(answer)


def read_log(path: Path, grant: NodeQueryGrant) -> LogTail | None:
    """Return the lines that a grant asks for, or None if the log has not changed.

    The customer gets her last line again, because the program may have continued it.
    """
    status = path.stat()
    version = f"{status.st_mtime_ns}-{status.st_size}"
    if version == grant.log_version:
        return None
    since = time_of(f"{grant.lines_since} ".encode())
    with closing(follow(path, _MAX_LINES, since=since, timestamps=True)) as pieces:
        written = list(filter(None, b"".join(takewhile(bool, pieces)).split(b"\n")))
    lines = []
    size = 0
    for line in map(_split_line, reversed(written[-_MAX_LINES:])):
        size += len(msgspec.json.encode(line)) + 1
        if size > _MAX_LOG_BYTES:
            break
        lines.append(line)
    return LogTail(version, lines[::-1], is_cut=len(lines) < len(written) or len(lines) == _MAX_LINES)


def _split_line(line: bytes) -> tuple[str, str]:
    """Return the time of a line, and its text without colours and control characters."""
    time, _, text = line.decode(errors="replace").partition(" ")
    if len(text) > _MAX_LINE_LENGTH:
        text = f"{text[:_MAX_LINE_LENGTH]}…"
    return time, printable(_COLOURS.sub("", text).rstrip("\r").expandtabs())


def encrypt_answer(recipient: str, answer: bytes) -> str:
    """Encrypt to an X25519 key, with algorithms that browsers have. Raise `ValueError` for an unusable key."""
    # Imported late, so that an agent whom nobody asks saves the memory.
    from cryptography.hazmat.primitives.asymmetric.x25519 import X25519PrivateKey, X25519PublicKey
    from cryptography.hazmat.primitives.ciphers.aead import AESGCM
    from cryptography.hazmat.primitives.hashes import SHA256
    from cryptography.hazmat.primitives.kdf.hkdf import HKDF

    own = X25519PrivateKey.generate()
    public = own.public_key().public_bytes_raw()
    secret = own.exchange(X25519PublicKey.from_public_bytes(bytes.fromhex(recipient)))
    key = HKDF(SHA256(), 32, salt=public, info=b"tfgrid.tools/1").derive(secret)
    nonce = bytes(12)  # each key encrypts only one message
    return base64.b64encode(public + AESGCM(key).encrypt(nonce, answer, None)).decode()
