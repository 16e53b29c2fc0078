"""Protects the files that an app has written beside its code (``docs/build.md``, "Data beside the code").

Under Docker, a mount such as ``.:/app`` keeps them. `up` leaves that mount out, so they go with their container.
So do the files that an app has made in a copied folder.
"""

from collections.abc import Callable, Iterable, Sequence
from dataclasses import replace
from shlex import quote

from ...client.status._wal import is_log_label
from ...common.words import brief
from ...errors import Conflict, WorkloadManagerError, printable
from ...rules import format_gwid, report_of
from ...rules.hosting._data_copies import HOW_TO_KEEP
from ...rules.hosting._signed_text import DELETE_LOGS, append_field
from ._data_plan import DataChange
from ._propose import DELETE_DATA, Change

_NO_DATA = ("__pycache__", "node_modules", ".venv", ".next", ".nuxt", ".cache", ".pyc", ".pid")

ListWritten = Callable[[str, str, tuple[str, ...]], Sequence[str]]
"""Asks a node what a container has written. It takes the global id, a folder, and the endings of names to ignore."""


def select_workloads(delete_data: Iterable[str]) -> list[str]:
    """Return the entries that name a whole workload, and not ``SERVICE:FOLDER``."""
    return [text for text in delete_data if ":/" not in text]


def allow_deleting_logs(change: Change, delete_data: Iterable[str]) -> Change:
    """Return a change that tells its node which logs can go. Only that sees whether a program leaves one behind."""
    labels = sorted({text.strip() for text in delete_data if is_log_label(text.strip())})
    return replace(change, text=append_field(change.text, DELETE_LOGS, labels)) if change.text else change


def inspect_code_folders(change: Change, list_written: ListWritten) -> Change:
    """Return a change that names the files which are lost, and omits the code folders that have none."""
    data = []
    for folder in change.data:
        if folder.fate != "discarded":
            data.append(folder)
        elif reason := _describe_loss(change, folder, list_written):
            data.append(folder._replace(reason=reason))
    return replace(change, data=data)


def _describe_loss(change: Change, folder: DataChange, list_written: ListWritten) -> str:
    try:
        files = list_written(format_gwid(change.present.id, folder.workload_id), folder.path, _NO_DATA)
    except WorkloadManagerError as error:
        return f"{folder.reason}. That is not known, because {error.message}"
    if not files:
        return ""
    return f"is lost with its container. The app has written files there, such as {brief(', '.join(files), 400)}"


def check_code_folders(change: Change, delete_data: Iterable[str]) -> None:
    """Raise `Conflict` if a change discards a code folder that ``delete_data`` does not name as ``SERVICE:FOLDER``."""
    agreed = {text.strip().rstrip("/").lower() for text in delete_data}
    discarded = [f"{folder.service}:{folder.path}" for folder in change.data if folder.fate == "discarded"]
    missing = [label for label in discarded if label.lower() not in agreed]
    if not missing:
        return
    flags = " ".join(f"{DELETE_DATA} {quote(label)}" for label in missing)
    message = f"what the app has written to {' and '.join(missing)} would be lost, so nothing is signed"
    error = Conflict(printable(f"{message}; to go on without it, give {flags}"))
    reports = map(report_of, change.present.reply.reservation.results)
    copied = tuple(f":{folder}" for report in reports for folder in report.written_folders)
    if all(label.endswith(copied) for label in missing):
        error.add_note(f"{HOW_TO_KEEP}. Until then, workload export saves the folder, and workload import restores it.")
        raise error
    error.add_note(
        "To keep a folder: save it with workload export, mount a volume there, run up with that flag, "
        "and put it back with workload import."
    )
    error.add_note(
        "If the app never keeps data there, also list that mount, as in x-workloadmanager: {skip_mounts: [.]}"
    )
    raise error
