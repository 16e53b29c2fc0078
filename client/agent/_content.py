"""Reads the content of a container, as polls and the journal have it."""

from collections.abc import Mapping
from typing import Any

from ...rules.hosting._uploads import is_uploaded
from ._types import revision_of

Content = Mapping[str, Any]


def name_of(content: Content) -> str:
    return str(_options_of(content).get("name", ""))


def needs_of(content: Content) -> Mapping[str, str]:
    return _options_of(content).get("depends_on") or {}


def optional_needs_of(content: Content) -> set[str]:
    return set(_options_of(content).get("optional") or ())


def volumes_of(content: Content) -> set[str]:
    return {mount["volume_id"] for mount in content.get("volumes") or ()}


def single_files_of(content: Content) -> set[str]:
    """Return the volumes of the single files that a container can write to."""
    paths = set(_options_of(content).get("single_files") or ()) - _read_only_of(content)
    return {mount["volume_id"] for mount in content.get("volumes") or () if mount["mountpoint"] in paths}


def shares_of(content: Content) -> set[str]:
    """Return the files and folders of its node that a container can write to."""
    folders = _options_of(content).get("folders") or {}
    return {source for path, source in folders.items() if path not in _read_only_of(content)}


def is_stopped(content: Content) -> bool:
    return bool(_options_of(content).get("stopped"))


def as_stopped(content: Content) -> Content:
    return {**content, "options": {**_options_of(content), "stopped": True}}


def is_backup(content: Content) -> bool:
    return bool(_options_of(content).get("backup"))


def asks_for_restore(content: Content) -> bool:
    """Return whether a version of a backup container came with a restore."""
    restore = _options_of(content).get("restore") or {}
    return restore.get("number") == revision_of(content, "number")


def needs_upload(content: Content) -> bool:
    """Return whether a container has an uploaded image or folder."""
    return is_uploaded(content["flist"]) or bool(_options_of(content).get("uploads"))


def only_stops_or_starts(earlier: Content, later: Content) -> bool:
    """Return whether a version does no more than to stop or to start an earlier one."""
    return is_stopped(earlier) != is_stopped(later) and _settings_of(earlier) == _settings_of(later)


def _settings_of(content: Content) -> tuple[Content, Content]:
    fields = {name: value for name, value in content.items() if name not in ("revision", "hosts", "options")}
    ignored = ("workload_id", "stopped", "attempt", "rerun")
    return fields, {name: value for name, value in _options_of(content).items() if name not in ignored}


def _read_only_of(content: Content) -> set[str]:
    return set(_options_of(content).get("read_only") or ())


def _options_of(content: Content) -> Content:
    return content.get("options") or {}
