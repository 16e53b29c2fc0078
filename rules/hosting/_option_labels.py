"""Describes the options of a container to its signers, in the dashboard and on the command line."""

import shlex
from collections.abc import Iterator, Sequence

from ...errors import printable
from ...schema import brief
from ...words import count
from ..reservation._options import File, Healthcheck, WorkloadOptions
from ..reservation._resources import cores_of

_MAX_CONTENT = 1000  # characters of a file that are shown
_CONDITIONS = {
    "service_started": "has started",
    "service_healthy": "is healthy",
    "service_completed_successfully": "is done",
}
_RESTARTS = {"always": "", "no": "runs once", "on-failure": "runs until it succeeds"}
_TIMES = {
    "interval": "every {:g} s",
    "timeout": "timeout {:g} s",
    "start_period": "{:g} s to start",
    "start_interval": "every {:g} s while it starts",
    "retries": "unhealthy at failure {}",
}


def describe_options(options: WorkloadOptions | None, entrypoint: str = "") -> list[tuple[str, str]]:
    """Return each option but the name, as a label and one printable line: ``("command", "-c 'a b'")``.

    ``entrypoint`` is that of the container's model.
    """
    described = [("entrypoint", entrypoint), *(_described(options) if options else ())]
    return [(label, printable(text)) for label, text in described if text]


def _described(options: WorkloadOptions) -> Iterator[tuple[str, str]]:
    yield "aliases", ", ".join(options.aliases)
    yield "entrypoint", _arguments(options.entrypoint)
    yield "command", _arguments(options.command)
    yield "user", options.user
    yield "working directory", options.working_dir
    yield "init", "an init process runs the program" if options.init else ""
    yield "shared memory", _bytes(options.shm_size) if options.shm_size else ""
    yield from (("tmpfs", each) for each in options.tmpfs)
    yield from (("file", _file(path, file)) for path, file in options.files.items())
    yield "health check", _healthcheck(options.healthcheck) if options.healthcheck else ""
    yield "starts when", ", ".join(f"{name} {_CONDITIONS[each]}" for name, each in options.depends_on.items())
    yield "job", _RESTARTS[options.restart]
    yield "reserves", count(cores_of(options.millicores), "core") if options.millicores else ""
    yield "registry login", options.registry_login.username if options.registry_login else ""
    hidden = "files, commands or a registry login, which only its node can read"
    yield "sealed", hidden if options.sealed else ""


def _arguments(arguments: Sequence[str] | None) -> str:
    return "" if arguments is None else shlex.join(arguments) or "none, not even the image's"


def _bytes(size: int) -> str:
    for unit, length in (("GiB", 2**30), ("MiB", 2**20), ("KiB", 2**10)):
        if size and not size % length:
            return f"{size // length:,} {unit}"
    return count(size, "byte")


def _file(path: str, file: File) -> str:
    about = f"{path} ({_bytes(len(file.content))}, mode {file.mode:o})"
    try:
        return f"{about}: {brief(file.content.decode(), _MAX_CONTENT)}" if file.content else about
    except UnicodeDecodeError:
        return about


def _healthcheck(check: Healthcheck) -> str:
    match check.test:
        case ("NONE",):
            return "none, not even the image's"
        case ("CMD-SHELL", script):
            test = script
        case _:
            test = shlex.join(check.test[1:]) or "the image's"
    times = [form.format(value) for field, form in _TIMES.items() if (value := getattr(check, field))]
    return f"{test} ({', '.join(times)})" if times else test
