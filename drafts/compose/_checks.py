"""Checks a project as the server and the node will, so that each error has its line before anybody signs."""

from collections.abc import Iterator

import msgspec

from ...errors import InputError, Problem
from ...rules import Settings, read_options, unseal_options
from ._project import DOCKERS_RESOLVER, SEAL_OVERHEAD, Project, Service

_LIMITS = Settings()
_NO_RESOLVER = (
    f"asks Docker's name server, {DOCKERS_RESOLVER}, which nodes lack; use the names of services without a resolver"
)
_DIGEST_BYTES = 80  # of an entry in the option ``secrets``
_MAX_DIGESTS = 512  # entries in that option
_WORKLOAD_BYTES = 1500  # the approximate size of a workload without its settings


def check_project(project: Project) -> Iterator[Problem]:
    """Yield what a server or a node would refuse, and what would not work there."""
    size = _WORKLOAD_BYTES * (len(project.volumes) + 1)
    for position, service in enumerate(project.services.values()):
        options = service.options()
        public = {"workload_id": 1, **options.public}
        secret = msgspec.json.encode(options.secret).decode()
        for problem in _refusals(service, public, secret):
            path = f"data_reservation.containers[{position}]{problem.path.removeprefix('sealed')}"
            about = problem.path.removeprefix("sealed.files.") if problem.path.startswith("sealed.files.") else ""
            yield project.located(Problem(f"{about}: {problem.message}".removeprefix(": "), path))
        yield from _resolver(service)
        labels = _labels(project, service)
        if len(labels) > _MAX_DIGESTS:
            message = f"has and reads {len(labels)} variables and files; the maximum is {_MAX_DIGESTS}"
            yield service.part.problem(f"{message}: mount some variables as a file")
        # A reservation has each variable twice, in its data and in its signed text, and sealed bytes in hex.
        size += sum(
            2 * len(name) + 4 * (len(value.encode()) + SEAL_OVERHEAD) for name, value in service.environment.items()
        )
        size += (
            _WORKLOAD_BYTES
            + len(msgspec.json.encode([public, labels]))
            + 2 * len(secret.encode())
            + _DIGEST_BYTES * len(labels)
        )
        if size > (limit := _LIMITS.maximum_document_bytes):
            message = f"sealed, the services up to here have more than {limit // 2**20} MiB; split the project"
            yield service.part.problem(message)
            return


def _labels(project: Project, service: Service) -> list[str]:
    """Return the labels of everything that gets a digest in the option ``secrets``."""
    variables = {name for each in project.readings if each.service == service.name for name in each.given}
    return [*service.environment, *service.files, *service.outline, *variables]


def _refusals(service: Service, public: dict[str, object], secret: str) -> tuple[Problem, ...]:
    (options,), _ = read_options([{**public, "sealed": "-"}])
    try:
        unseal_options(options, lambda _: secret, service.container())
    except InputError as error:
        return error.problems
    return ()


def _resolver(service: Service) -> Iterator[Problem]:
    """Find the address of Docker's name server in the settings of a service."""
    for name, value in service.environment.items():
        if DOCKERS_RESOLVER in value.replace(",", " ").replace(":", " ").split():
            yield service.part.get("environment").problem(f"{name} {_NO_RESOLVER}")
    for target, file in service.files.items():
        lines = (line.partition(b"#")[0] for line in file.content.splitlines())
        if any(DOCKERS_RESOLVER.encode() in line.replace(b";", b" ").replace(b":", b" ").split() for line in lines):
            yield service.part.get("volumes").problem(f"{target} {_NO_RESOLVER}")
