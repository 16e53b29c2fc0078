"""Replaces no container only to give it ``dns``, ``dns_search`` or ``dns_opt``.

Up to version 0.21, these keys were ignored, and an unchanged file must not restart what it has started.
"""

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace

from ..errors import InputError
from ..models.manager import Manager
from .compose import Project
from .compose._project import RESOLV_CONF
from .finishing._secret_digests import Entry
from .revisions._base import RevisionBase, Version
from .revisions._propose import Change

_LABEL = f"files.{RESOLV_CONF}"
_WARNING = "Warning: {} gets its DNS settings only with its next change, or --force-recreate."


def postpone_dns(
    manager: Manager, present: RevisionBase, plan: Callable[[Project], Change], project: Project
) -> Change:
    """Return the revision in which only those services get their first DNS settings that change anyway."""
    running = _index_services(present.current)
    versions = [*running.items(), *_index_services(present.newest).items()]
    equipped = {name for name, container in versions if _LABEL in container.digests}
    wanting = {service.name for service in project.services.values() if service.has_dns}
    lacking = (wanting & running.keys()) - equipped
    if not lacking:
        return plan(project)
    change = plan(project.without_dns(lacking))
    planned = _index_services(Version.read(manager, change.text)) if change.text else running
    unchanged = {name for name in lacking if _describe(planned[name]) == _describe(running[name])}
    if unchanged != lacking:
        with suppress(InputError):  # this computer lacks what is sealed together with them
            return _warn(plan(project.without_dns(unchanged)), unchanged)
    return _warn(change, lacking)


def _warn(change: Change, names: set[str]) -> Change:
    return replace(change, remarks=[*change.remarks, *map(_WARNING.format, sorted(names))])


def _index_services(version: Version) -> dict[str, Entry]:
    return {container.options.get("name", ""): container for container in version.services.values()}


def _describe(container: Entry) -> object:
    """Return what decides whether it is replaced. A stop or a start replaces nothing."""
    return Entry(container.fields, {**container.options, "stopped": False}).orders()
