"""Makes the `Spec` of a Compose project, which names no customer, expiry, node or network."""

from collections.abc import Iterator

from ...common.words import brief
from ...errors import UP, Message, Problem
from ...rules.hosting._signed_text import SharedFolders
from ..inputs._options import WrittenOptions
from ..inputs._spec import LEAST_SIZE, LocalInput, Spec, WorkloadSpec, describe_sealed
from ._project import LocalDependency, Project, Service, Volume


def read_project_spec(project: Project) -> Spec:
    """Return what a project orders."""
    containers = [_read_service(project, index, service) for index, service in enumerate(project.services.values())]
    volumes = [_read_volume(index, volume) for index, volume in enumerate(project.volumes.values())]
    return Spec(
        workloads=[*containers, *volumes],
        name=project.name,
        problems=list(_find_unpacked(project)),
        sharing=None if project.share is None else SharedFolders(project.share),
        lists_names=project.lists_names,
        sealed=describe_sealed(project.shell_variables, project.files),
        locate=project.located,
    )


def _find_unpacked(project: Project) -> Iterator[Problem]:
    for service in project.services.values():
        for target in service.uploads.keys() - service.settings.get("uploads", {}).keys():
            message = Message(t"{brief(service.uploads[target].written)} has to be uploaded; deploy it with {UP}")
            yield service.part.get("volumes").problem(message)


def _read_service(project: Project, index: int, service: Service) -> WorkloadSpec:
    fields = service.container()
    secrets = fields["secret_environment"]
    options = service.options()
    if project.from_docker:
        options.public["stopped"] = True
    return WorkloadSpec(
        "containers",
        index,
        {**fields, "secret_environment": dict.fromkeys(secrets, "")},
        names=[service.name],
        stated=service.stated,
        options=options,
        secrets=secrets,
        needs=[_read_need(reading) for reading in project.readings if reading.service == service.name],
    )


def _read_volume(index: int, volume: Volume) -> WorkloadSpec:
    return WorkloadSpec(
        "volumes",
        index,
        {"size": volume.size},
        names=[name for name in (volume.name, volume.other_name) if name],
        stated=["size"] if volume.is_stated else [LEAST_SIZE] if volume.is_uploaded else [],
        options=WrittenOptions({"name": volume.name} | ({"gets_files": True} if volume.gets_files else {})),
    )


def _read_need(reading: LocalDependency) -> LocalInput:
    label = f"{reading.field}.{reading.name}" if reading.name else reading.field
    return LocalInput(label, reading.written, reading.given, reading.unset, reading.refusal)
