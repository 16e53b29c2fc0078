"""The volumes that mounted folders become (``docs/reference/compose-keys.md``)."""

from collections.abc import Iterable
from dataclasses import replace

from ..common.words import brief
from ..errors import Conflict
from ._new_order import NewOrder
from .compose import Project, Volume
from .revisions._base import RevisionBase
from .revisions._propose import Change


def list_new_volumes(project: Project, present: RevisionBase | None = None) -> list[Volume]:
    """Return the volumes with its files that a project adds to its app."""
    versions = (present.current, present.newest) if present else ()
    known = {volume.name for version in versions for volume in version.volumes.values()}
    return [volume for volume in project.volumes.values() if volume.gets_files and volume.name not in known]


def refuse_partial_conversion(project: Project, volumes: Iterable[Volume]) -> None:
    """Refuse to give a volume to a folder of which a service that must not change still has a copy."""
    copies = {volume.name: volume for volume in volumes if volume.has_been_copy}
    for service in project.services.values():
        for name in () if project.is_selected(service.name) else copies.keys() & service.volumes.values():
            folder = brief(copies[name].written)
            raise Conflict(f"{folder} of {service.name} has to become a volume first: run up without naming a service")


def announce_volumes[Planned: NewOrder | Change](planned: Planned, volumes: Iterable[Volume]) -> Planned:
    """Return a plan with a remark on each new volume."""
    remark = "{} becomes the volume {}, which gets your files and keeps what the app writes."
    remarks = [remark.format(brief(volume.written), volume.name) for volume in volumes]
    return replace(planned, remarks=[*remarks, *planned.remarks])
