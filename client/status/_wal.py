"""Words what a change does to the write-ahead logs of databases (``docs/data.md``, "Database files")."""

from collections.abc import Iterable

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
_MAX_LABEL_LENGTH = 200


def is_log_label(text: str) -> bool:
    """Return whether an entry of ``--delete-data`` names a log, as ``SERVICE:PATH``."""
    return ":/" in text and text.endswith(LOG_SUFFIXES)


def list_log_losses(json: str) -> list[str]:
    """Return a line for each log that a signed text lets its node delete."""
    labels = [printable(brief(label, _MAX_LABEL_LENGTH)) for label in read_deleted_logs(json)]
    return [f"the log {label}, with the latest rows of its database" for label in labels]


def warn_of_shared_logs(results: Iterable[Result]) -> list[str]:
    """Return a warning for each shared file whose log stays on its node when an app is deleted."""
    files = {path for result in results for path in report_of(result).shared_files}
    return [f"The shared file {printable(path)} {LOG_STAYS_BEHIND}." for path in sorted(files)]
