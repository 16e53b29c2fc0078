"""Words what a change does to the logs of databases (``docs/data.md``, "Database files").

Only a node sees whether a program leaves a log behind. Its failure is a message, so this module also reads that.
"""

import re
import shlex
from collections.abc import Iterable, Sequence

from ...common.words import brief
from ...errors import printable
from ...models.documents import Result
from ...rules.hosting._data_layout import LOG_SUFFIXES
from ...rules.hosting._signed_text import read_deleted_logs
from ...rules.reservation._reports import report_of

LOG_STAYS_BEHIND = (
    "lacks its latest rows, if it is a database that its program does not close. The node keeps that log, "
    "and gives it to the next service that mounts this file"
)
_REFUSAL_START = "its program has left "
_FLAG = re.compile(r"--delete-data ((?:[^\s'\";]+|'[^']*'|\"'\")+)")  # with a label as `shlex.quote` writes it
_MAX_LABEL_LENGTH = 200


def is_log_label(text: str) -> bool:
    """Return whether an entry of ``--delete-data`` names a log, as ``SERVICE:PATH``."""
    return ":/" in text and text.endswith(LOG_SUFFIXES)


def describe_left_logs(service: str, logs: Sequence[str]) -> str:
    """Return the message with which a node refuses a change that would lose some logs."""
    flags = " ".join(f"--delete-data {shlex.quote(f'{service}:{log}')}" for log in logs)
    return (
        f"{_REFUSAL_START}{' and '.join(logs)} with the latest rows of a database, and this change "
        "would lose them; to keep them, empty that log while the app is idle, as with SQLite's "
        f"pragma wal_checkpoint(truncate), and try again; to go on without them, give {flags}"
    )


def read_left_logs(message: str) -> list[str]:
    """Return the logs that a message of `describe_left_logs` names, as ``SERVICE:PATH``; none for any other message."""
    if not message.startswith(_REFUSAL_START):
        return []
    labels = [shlex.split(quoted)[0] for quoted in _FLAG.findall(message)]
    return [label for label in labels if is_log_label(label)]


def list_log_losses(json: str) -> list[str]:
    """Return a line for each log that a signed text lets its node delete."""
    labels = [printable(brief(label, _MAX_LABEL_LENGTH)) for label in read_deleted_logs(json)]
    return [f"the log {label}, with the latest rows of its database" for label in labels]


def warn_of_shared_logs(results: Iterable[Result]) -> list[str]:
    """Return a warning for each shared file whose log stays on its node when an app is deleted."""
    files = {path for result in results for path in report_of(result).shared_files}
    return [f"The shared file {printable(path)} {LOG_STAYS_BEHIND}." for path in sorted(files)]
