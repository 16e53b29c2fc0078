"""Words the failures of restic for the customer, without her passwords."""

import json
import re
from collections.abc import Mapping
from contextlib import suppress

from ...common.words import brief
from ...errors import InputError, in_words
from ...rules.reservation._backups import DAMAGED
from ._scratch import SPARE_CACHE

# Exit statuses of restic.
CRASHED = 2
INCOMPLETE = 3
NO_REPOSITORY = 10
LOCKED = 11

UNREACHABLE = "the repository cannot be reached"

_LEFT_UNDONE = {"backup": "some files cannot be read", "forget": "some old snapshots cannot be removed"}
"""What `INCOMPLETE` means, by command."""
_MEANINGS = {
    NO_REPOSITORY: "there is no repository at this URL",
    LOCKED: "another restic has locked the repository; if that has died, its lock ends within half an hour",
    12: "the password does not open the repository",
    127: "its image has no restic",
    137: "restic was killed, probably because it ran out of memory; up --backup-memory gives it more",
}
_CAUSES = {
    r"storage cap exceeded": "the repository is full",
    r"cap exceeded": "the bucket has reached its daily cap; raise that at its provider",
    r"\(40[13]\)|Access Denied|Access Key|signature we calculated": "the repository's server refuses the login",
    r"token has expired|ExpiredToken": "the session token has expired; give up --backup a new login",
    r"x509:|tls:": "the certificate of the repository's server is not accepted",
    r"\((507|413)\)|Insufficient Storage|[Qq]uota|minimum free": "the repository is full",
    r"dial tcp|connection reset|i/o timeout|\(50[234]\)": UNREACHABLE,
    f" {SPARE_CACHE}/.*no space left": "the pool and restic's cache are full; up --backup-memory enlarges the cache",
    r"no space left on device": "there is not enough space",
}
_DAMAGE = re.compile(
    r"verification failed|invalid data|contains errors|not found in|<data/.*not exist"
    r"|missing in repo|index is not complete"
)
_SECRET = re.compile("PASSWORD|SECRET|TOKEN|KEY")
_NOISE = re.compile(r"Fatal: | returned error, retrying after [^:]*|(?<=://)[^/@\s]*@")
_MAX_QUOTED = 300  # characters


class Interrupted(Exception):
    """Raised when an app's update or more urgent work interrupts a backup or a prune. This is not a failure."""


class PauseTooLong(RuntimeError):
    """Raised when an app's frozen volumes thaw at their time limit, before the backup's final pass has ended."""


class Stalled(RuntimeError):
    """Raised when restic has waited too long for its repository, or has done nothing for too long."""


class ResticError(RuntimeError):
    """Raised when a restic command fails. ``status`` is None if the node has given up on the command."""

    def __init__(
        self, status: int | None, output: bytes, errors: bytes, variables: Mapping[str, str], command: str = "backup"
    ) -> None:
        text = "\n".join(map(_unwrap, errors.decode(errors="replace").splitlines()))
        for name, value in variables.items():
            if value and _SECRET.search(name):
                text = text.replace(value, "***")
        lines = [line for line in text.splitlines() if line.strip()]
        explanation = _explain(command, status, lines)
        damage = list(filter(_DAMAGE.search, lines))
        self.is_damage = bool(damage) and not explanation
        if self.is_damage:
            explanation = _quote(DAMAGED, damage)
        fatal = [line for line in lines if line.startswith("Fatal")]
        super().__init__(explanation or _quote("restic has failed", fatal or lines))
        self.status = status
        self.output = output
        self.errors = text


def is_damage(error: BaseException | None) -> bool:
    """Return whether an error, or one that has caused it, shows that a repository has lost data."""
    if isinstance(error, ResticError):
        return error.is_damage
    return error is not None and is_damage(error.__cause__)


def describe_error(error: Exception) -> str:
    return str(error) if isinstance(error, RuntimeError | InputError) else in_words(error)


def _unwrap(line: str) -> str:
    """Return the text of an error that restic has printed as JSON."""
    with suppress(ValueError, RecursionError, LookupError, TypeError, AttributeError):
        message = json.loads(line)
        return str(message.get("error", message)["message"])
    return line


def _explain(command: str, status: int | None, lines: list[str]) -> str:
    """Return a known cause of a failure, other than damage; otherwise an empty string."""
    if status == INCOMPLETE and command in _LEFT_UNDONE:
        return _quote(_LEFT_UNDONE[command], lines[:1])
    if status in _MEANINGS:
        return _quote(_MEANINGS[status], lines[:1])
    for pattern, cause in _CAUSES.items():
        if found := [line for line in lines if re.search(pattern, line)]:
            return _quote(cause, found)
    return ""


def _quote(cause: str, lines: list[str]) -> str:
    return f"{cause} ({brief(_NOISE.sub('', lines[-1]).strip(), _MAX_QUOTED)})" if lines else cause
