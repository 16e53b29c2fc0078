"""The keys with which a service gives up rights, or limits itself."""

import re

from ...common.words import brief
from ...rules.reservation._options import CAPABILITIES, MAX_PROCESSES
from . import _keys as keys
from ._project import Service
from ._reader import ComposeReader
from ._tree import SourceValue

_SWITCHED_OFF = re.compile(r"[:=]\s*(false|f|0)$", re.IGNORECASE)
_OPTIONAL_CAPABILITIES = {"SYS_NICE", "IPC_LOCK", "SYS_RESOURCE"}  # programs only use them to run faster
_LOCAL_LOG_DRIVERS = ("", "json-file", "local", "journald")


def read_protections(reader: ComposeReader, service: Service) -> None:
    """Add them to the settings of a service."""
    part = service.part
    for option, key, read in (
        ("read_only_root", part.get("read_only"), ComposeReader.truth),
        ("no_new_privileges", part.get("security_opt"), _read_security_options),
        ("pids_limit", part.get("pids_limit"), _read_process_limit),
        ("pids_limit", part.get("deploy").get("resources").get("limits").get("pids"), _read_process_limit),
        ("ulimits", part.get("ulimits"), _read_ulimits),
        ("discards_logs", part.get("logging"), _read_logging),
    ):
        with reader.at(key):
            if value := read(reader, key):
                service.settings[option] = value
    with reader.at(part):
        if dropped := _read_dropped_capabilities(reader, part.get("cap_add"), part.get("cap_drop")):
            service.settings["cap_drop"] = dropped


def _read_dropped_capabilities(reader: ComposeReader, add: SourceValue, drop: SourceValue) -> list[str]:
    added, dropped = ({reader.text(each).upper().removeprefix("CAP_") for each in key.items()} for key in (add, drop))
    further = added.difference(CAPABILITIES)
    if refused := further - _OPTIONAL_CAPABILITIES:
        raise add.error(f"{brief(', '.join(sorted(refused)))}: {keys.SHARED}")
    if further:
        reader.note(add, f"{', '.join(sorted(further))} is ignored: no container gets more than Docker's capabilities")
    if unknown := dropped - {"ALL", "", *CAPABILITIES, *keys.OTHER_CAPABILITIES}:
        raise drop.error(f"{brief(', '.join(sorted(unknown)))} is no capability; check its spelling")
    return [name for name in CAPABILITIES if dropped & {"ALL", name} and name not in added]


def _read_security_options(reader: ComposeReader, part: SourceValue) -> bool:
    texts = [reader.text(each) for each in part.items()]
    if not all(text.startswith("no-new-privileges") for text in texts):
        raise part.error(keys.SHARED)
    return bool(texts) and not _SWITCHED_OFF.search(texts[-1])


def _read_process_limit(reader: ComposeReader, part: SourceValue) -> int:
    limit = _read_limit(reader, part)
    if limit > MAX_PROCESSES:
        reader.note(part, f"is cut to {MAX_PROCESSES}, the most that a container can have")
    return limit if 0 < limit < MAX_PROCESSES else 0


def _read_ulimits(reader: ComposeReader, part: SourceValue) -> dict[str, list[int]]:
    limits = {}
    for name, each in part.fields().items():
        pair = [each, each]
        if isinstance(each.content, dict):
            if reader.table(each, keys.ULIMIT).keys() != {"soft", "hard"}:
                raise each.error("needs a number, or both soft and hard")
            pair = [each.get("soft"), each.get("hard")]
        limits[name] = [_read_limit(reader, limit) for limit in pair]
    return limits


def _read_limit(reader: ComposeReader, part: SourceValue) -> int:
    """Return a number, or -1 for no limit."""
    text = reader.text(part)
    if not re.fullmatch("-1|[0-9]{0,18}", text):
        raise part.error("must be a whole number, or -1 for no limit")
    return int(text or -1)


def _read_logging(reader: ComposeReader, part: SourceValue) -> bool:
    """Return whether the output of a service is not to be kept."""
    reader.table(part, keys.LOGGING)
    driver = reader.text(part.get("driver"))
    if driver not in (*_LOCAL_LOG_DRIVERS, "none"):
        raise part.get("driver").error("a node sends logs nowhere; leave logging out, and read them with logs")
    return driver == "none"
