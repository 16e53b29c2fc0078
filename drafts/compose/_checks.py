"""Checks a project as a server and a node will, so that each mistake has its line before anybody signs."""

from collections.abc import Iterator

import msgspec

from ...errors import InputError, Problem
from ...rules import Settings, read_options, unseal_options
from ._project import Project, Service

_LIMITS = Settings()
_RESOLVER = "127.0.0.11"
_NO_RESOLVER = f"asks Docker's name server, {_RESOLVER}, which nodes lack; use the names of services without a resolver"
_BOX = 48  # the bytes that sealing adds
_DIGEST, _MAX_DIGESTS = 80, 512  # the bytes of an entry of the option ``secrets``, and how many that can have
_FRAME = 1500  # about what a workload takes of a reservation without its settings, in bytes


def check_project(project: Project) -> Iterator[Problem]:
    """Yield what a server or a node would refuse, and what would not work there."""
    size = _FRAME * (len(project.volumes) + 1)
    for position, service in enumerate(project.services.values()):
        options = service.options()
        public, secret = ({"workload_id": 1, **options.public}, msgspec.json.encode(options.secret).decode())
        for problem in _refusals(service, public, secret):
            path = f"data_reservation.containers[{position}]{problem.path.removeprefix('sealed')}"
            about = problem.path.removeprefix("sealed.files.") if problem.path.startswith("sealed.files.") else ""
            yield project.placed(Problem(f"{about}: {problem.message}".removeprefix(": "), path))
        yield from _resolver(service)
        labels = _labels(project, service)
        if len(labels) > _MAX_DIGESTS:
            message = f"has and reads {len(labels)} variables and files; the most is {_MAX_DIGESTS}"
            yield service.part.problem(f"{message}: mount some variables as a file")
        # A reservation has each variable twice, in its data and in its signed text, and sealed bytes in hex.
        size += sum(2 * len(name) + 4 * (len(value.encode()) + _BOX) for name, value in service.environment.items())
        size += _FRAME + len(msgspec.json.encode([public, labels])) + 2 * len(secret.encode()) + _DIGEST * len(labels)
        if size > (most := _LIMITS.maximum_document_bytes):
            message = f"sealed, the services up to here have more than {most // 2**20} MiB; split the project"
            yield service.part.problem(message)
            return


def _labels(project: Project, service: Service) -> list[str]:
    """Return the names of all that gets a digest, by which a later revision recognises it."""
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
        if _RESOLVER in value.replace(",", " ").replace(":", " ").split():
            yield service.part.get("environment").problem(f"{name} {_NO_RESOLVER}")
    for target, file in service.files.items():
        lines = (line.partition(b"#")[0] for line in file.content.splitlines())
        if any(_RESOLVER.encode() in line.replace(b";", b" ").replace(b":", b" ").split() for line in lines):
            yield service.part.get("volumes").problem(f"{target} {_NO_RESOLVER}")
