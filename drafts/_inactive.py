"""Keeps the running services that an `up` does not read, as those of another profile, exactly as they are signed."""

from collections.abc import Collection
from copy import deepcopy

import msgspec

from ..errors import Conflict
from ._plan import PlannedData
from .compose import Project
from .revisions._base import RevisionBase
from .revisions._entries import ContainerEntry
from .revisions._stopping import stays_stopped


def keep_inactive(made: PlannedData, present: RevisionBase, project: Project, *, no_start: bool) -> None:
    """Add the inactive services to a plan, with their volumes and public names.

    Raises:
        Conflict: one depends on a service that the plan removes.
    """
    services = _select_inactive(present, project)
    data = made.data
    for service in services:
        options = deepcopy(service.listed_options)
        options.pop("stopped", None)
        if stays_stopped(present, service.id, is_up=not (project.selected or no_start)):
            options["stopped"] = True
        data["containers"].append(deepcopy(service.fields))
        data["options"].append(options)
    mounted = {mount["volume_id"] for service in services for mount in service.fields["volumes"]}
    mounted -= {f"-{volume['workload_id']}" for volume in data["volumes"]}
    for volume in (present.current.volumes | present.newest.volumes).values():
        if f"-{volume.id}" in mounted:
            data["volumes"].append(deepcopy(volume.fields))
            data["options"].append(deepcopy(volume.listed_options))
    ids = {service.id for service in services}
    taken = {*made.unpublished.names, *(site["name"] for site in data.get("publish", ()))}
    if sites := [site for site in present.latest_sites() if site.workload_id in ids and site.name not in taken]:
        data["publish"] = [*data.get("publish", ()), *msgspec.to_builtins(sites)]
    _refuse_lost_dependencies(services, {options.get("name", "") for options in data["options"]})


def keep_dependencies(made: PlannedData, present: RevisionBase, project: Project) -> None:
    """Keep what the other services have because of inactive ones. Dropping that would restart them.

    That is a dependency with ``required: false``, and the policy of a job that an inactive service waits for.
    """
    services = _select_inactive(present, project)
    inactive = {service.name for service in services}
    needs = [need for service in services for need in service.options.get("depends_on", {}).items()]
    listed = {options["workload_id"]: options for options in made.data["options"]}
    for old in made.earlier.values():
        options = listed[old.id]
        is_awaited = (old.name, "service_completed_successfully") in needs
        if is_awaited and options.get("restart") in (None, "unless-done"):
            options["restart"] = old.options.get("restart", "no")
        service = project.services.get(options.get("name", ""))
        for name, condition in service.absent_dependencies.items() if service else ():
            if name in inactive and old.options.get("depends_on", {}).get(name) == condition:
                options["depends_on"] = {**options.get("depends_on", {}), name: condition}
                options["optional"] = sorted([*options.get("optional", ()), name])


def _select_inactive(present: RevisionBase, project: Project) -> list[ContainerEntry]:
    services = present.current.services | present.newest.services
    return [service for service in services.values() if service.name.lower() in project.inactive]


def _refuse_lost_dependencies(services: Collection[ContainerEntry], names: Collection[str]) -> None:
    for service in services:
        if lost := [name for name in service.options.get("depends_on", ()) if name not in names]:
            reason = f"{service.name} stays as it runs, and depends on {', '.join(lost)}, which this would remove"
            raise Conflict(f"{reason}; choose its profile too, or take it out of the file")
