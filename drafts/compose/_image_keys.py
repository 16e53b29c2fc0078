"""``image`` and ``build``, and the mounts with which files for development replace the code of a built image."""

import posixpath
import re
from contextlib import suppress
from dataclasses import replace
from pathlib import PurePosixPath

from ...common.words import brief
from ...errors import InputError
from ...rules import find_mountpoint
from ..building._dockerfile import DOCKERFILES, Dockerfile
from ..building._ignore_file import IGNORE_FILES, IgnoreFile
from ..building._names import name_repository
from ..inputs._requirements import image_address
from . import _keys as keys
from ._folder import joined
from ._project import Build, LocalDependency, Service
from ._reader import ComposeReader
from ._service_keys import read_extra_hosts
from ._tree import MAX_FILE_SIZE, SourceValue

_BUILD_TEXTS = ("context", "dockerfile", "target", "network", "shm_size")
_URL = re.compile(r"\w+://|git@|github\.com/")
_CODE_FILE = re.compile(
    r".*\.(?:py|rb|erb|php|[cm]?[jt]sx?|vue|svelte|astro|s?css|html|go|rs|java|kt|scala|clj|cs|exs?|c|cpp|swift|dart"
    r"|lua|pl|sh)|(?:.*/)?(?:(?:package|package-lock|npm-shrinkwrap)\.json|pnpm-lock\.yaml|go\.sum"
    r"|(?:yarn|bun|deno|poetry|uv|pdm|pipfile|gemfile|composer|cargo|mix|pubspec)\.lockb?)"
)
"""Source code, and the lock files of package managers."""
_DATA_FOLDERS = ("data", "files", "instance", "log", "logs", "media", "storage", "uploads", "var", "wp-content")
"""Programs keep data in these, even if they have some code, too."""


def read_builds(reader: ComposeReader) -> None:
    """Read the ``build`` of each service. One that names the image of another's build gets that build, too."""
    services = reader.project.services.values()
    by_image = dict[str, Build]()
    for service in services:
        if service.part.get("build").content is not None:
            service.build = _read_build(reader, service)
            by_image.setdefault(_get_written_image(service), service.build)
    for service in services:
        if not service.build and (image := _get_written_image(service)):
            service.build = by_image.get(image)
        _read_pull_policy(reader, service)


def _read_pull_policy(reader: ComposeReader, service: Service) -> None:
    part = service.part.get("pull_policy")
    with reader.at(part):
        policy = reader.text(part)
        if policy == "never" and not service.build:
            raise part.error("a node has only what it pulls; leave this out, or give the service a build")
        if service.build:
            service.build.is_required = service.build.is_required or policy in ("build", "never")
        else:
            service.pulls_always = policy in ("always", "daily", "weekly") or policy.startswith("every_")


def _get_written_image(service: Service) -> str:
    written = service.part.get("image").content
    return written.removesuffix(":latest") if isinstance(written, str) else ""


def _read_build(reader: ComposeReader, service: Service) -> Build:
    """Read ``build``. Its errors, notes and variables count only if the image is built."""
    part = service.part.get("build")
    build = Build(name_repository(reader.name, service.name), part)
    with reader.aside() as own, own.at(part):
        table = {"context": part} if isinstance(part.content, str) else own.table(part, keys.BUILD)
        texts = {key: own.text(value) for key, value in table.items() if key in _BUILD_TEXTS}
        build.context = texts.get("context", "").replace("\\", "/") or "."
        build.dockerfile = texts.get("dockerfile", "").replace("\\", "/")
        build.target = texts.get("target", "")
        if _URL.match(build.context):
            own.refuse(table["context"], "is a URL; clone that repository into the project, and name its folder")
        build.args = _read_args(own, part.get("args"))
        build.flags = [f"--{key.replace('_', '-')}={texts[key]}" for key in ("network", "shm_size") if texts.get(key)]
        hosts = read_extra_hosts(own, part.get("extra_hosts"))
        build.flags += [f"--add-host={name}:{address}" for name in hosts for address in hosts[name]]
        build.no_cache = own.truth(part.get("no_cache")) or bool(part.get("no_cache_filter").content)
        build.pull = own.truth(part.get("pull"))
    own.note_unset()
    values = {name: own.variable(name) for name in own.uses}
    build.variables = [name for name, value in values.items() if value and value.text]
    build.unset_variables = [name for name, value in values.items() if value is None]
    if defaults := [name for name in build.unset_variables if name not in own.empty]:
        own.note(part, f"takes the defaults for these variables, which are not set: {', '.join(defaults)}")
    variables = sorted(set(own.project.shell_variables))
    return replace(build, problems=own.problems, notes=own.project.notes, shell_variables=variables)


def _read_args(reader: ComposeReader, listed: SourceValue) -> dict[str, str]:
    """Return the build arguments. One without a value is passed on if it is set, or else keeps its default."""
    args = {}
    for name, part in listed.named().items():
        if not name.isprintable() or not re.fullmatch(r"[^\s=]+", name):
            raise part.error("is not an argument: write NAME=VALUE after a dash, or NAME: VALUE")
        value = reader.passed_on(part, name) if part.content is None else reader.value(part)
        if value.demand:
            raise part.error(value.demand)
        if part.content is not None or name in value.given:
            args[name] = value.text
    return args


def read_image(reader: ComposeReader, service: Service) -> None:
    """Set the image that a service names. Without one, it lacks an image until that is built."""
    image = service.part.get("image")
    if image.content is not None:
        try:
            service.image = _read_address(reader, image)
        except InputError as error:
            if not service.build:
                raise
            _lack_image(reader, service, service.build, error)
    elif service.build:
        _lack_image(reader, service, service.build)
    elif not service.part.get("extends").content:
        raise service.part.error("has no image; add one, as in image: nginx:1.27")


def _read_address(reader: ComposeReader, image: SourceValue) -> str:
    value = reader.value(image)
    try:
        return image_address(reader.text(image))
    except InputError as error:
        if unset := [name for name, has_default in value.unset.items() if not has_default]:
            raise image.error(f"needs the variable {unset[0]}; {reader.advice.set_variable}") from None
        raise (error if error.errors else image.error(error.message)) from None


def _lack_image(reader: ComposeReader, service: Service, build: Build, error: InputError | None = None) -> None:
    """Record that a service has no valid ``image``. An invalid one matters only if it has to name the registry."""
    reading = LocalDependency(service.name, "image", unset=("--image",))
    if reader.project.registry or error is None:
        refusal = build.part.problem("is not built yet; workloadmanager up does that")
        reader.project.readings.append(replace(reading, refusal=refusal))
    else:
        reader.lacks(reading, error.errors[0])


def is_built_in(reader: ComposeReader, service: Service, source: str, target: str) -> bool:
    """Return whether a mounted folder is the context of a build whose Dockerfile copies it to the same path.

    A pasted Compose file has no Dockerfile. There, each mount stays out that the running service has left out.
    """
    build = service.build
    if build is None:
        return False
    deployed = reader.deployed
    was_code = any(target in paths.get(service.name, ()) for paths in (deployed.code_folders, deployed.fixed_code))
    was_left_out = was_code and not _runs_with_copies(reader, service, target)
    if _name_in_context(build, source) != ".":
        return was_left_out and not _find_dockerfile(reader, build)
    dockerfile = _find_dockerfile(reader, build)
    name = dockerfile or build.dockerfile or "Dockerfile"
    if joined(target, name) in deployed.files.get(service.name, ()):  # it runs with a copy, which stays
        return False
    if reader.folder.inside(joined(build.context, name)) is None:  # such a folder cannot be copied
        return True
    if not dockerfile:
        return was_left_out
    return _has_context_at(reader, build, dockerfile, target)


def _has_context_at(reader: ComposeReader, build: Build, dockerfile: str, target: str) -> bool:
    return Dockerfile(_read_build_file(reader, build, dockerfile)).read_stage(build.target).has_code_at(target)


def is_built_code(reader: ComposeReader, service: Service, source: str, target: str) -> bool:
    """Return whether a mounted folder is code that the built image of a service has, and does not look like data."""
    try:
        if not is_built_in(reader, service, source, target):
            require_code_in_image(reader, service, source, target, "")
    except InputError:
        return False
    return True


def copies_built_code(reader: ComposeReader, service: Service, source: str, target: str) -> bool:
    """Return whether a folder is code that the built image has. A volume there would hide what the build adds.

    Without a Dockerfile, as in a pasted file, each folder in the context that runs as a copy may be such code.
    """
    build = service.build
    if build is None:
        return False
    dockerfile = _find_dockerfile(reader, build)
    if not dockerfile:
        return _name_in_context(build, source) is not None and _runs_with_copies(reader, service, target)
    if _name_in_context(build, source) == "." and _has_context_at(reader, build, dockerfile, target):
        return True
    try:
        _require_code(reader, service, source, target, "")
    except InputError:
        return False
    return True


def require_code_in_image(reader: ComposeReader, service: Service, source: str, target: str, reason: str) -> None:
    """Raise `InputError` unless the built image can replace a mount that cannot be copied for some ``reason``."""
    _require_code(reader, service, source, target, reason)
    if _runs_with_copies(reader, service, target):  # its program may have written to these
        raise InputError(reason + advise_on_code(service, source))


def _runs_with_copies(reader: ComposeReader, service: Service, target: str) -> bool:
    return any(path.startswith(f"{target}/") for path in reader.deployed.files.get(service.name, ()))


def _require_code(reader: ComposeReader, service: Service, source: str, target: str, reason: str) -> None:
    """Raise `InputError` unless the built image has the files of a mount, and they do not look like data."""
    build = service.build
    if build is None:
        raise InputError(reason)
    dockerfile = _find_dockerfile(reader, build)
    if not dockerfile:
        raise InputError(reason + advise_on_code(service, source))
    name = posixpath.normpath(source)
    files = list(reader.folder.sample_files(name))
    reader.spend(build.part, 64 * len(files))
    code = [file for file in files if _CODE_FILE.fullmatch(file.lower())]
    may_be_data = not code or any(posixpath.basename(path).lower() in _DATA_FOLDERS for path in (name, target))
    if not _has_in_image(reader, build, name, target, code or files):
        raise InputError(reason)
    if find_mountpoint(service.volumes, target):  # the container would see that volume, and not the image
        raise InputError(reason)
    if may_be_data:
        raise InputError(reason + advise_on_code(service, source))


def advise_on_code(service: Service, written: str) -> str:
    """Return how a message about a mounted folder ends, if that may be the code of a built image."""
    if service.build is None or _name_in_context(service.build, written) is None:
        return ""
    return f"; if the image has this code, add x-workloadmanager: {{skip_mounts: [{brief(written)}]}}"


def _has_in_image(reader: ComposeReader, build: Build, name: str, target: str, files: list[str]) -> bool:
    """Return whether a build copies a file, or a folder with some ``files``, to a path of its image."""
    dockerfile = _find_dockerfile(reader, build)
    part = _name_in_context(build, name)
    if part is None:
        return False
    instructions = Dockerfile(_read_build_file(reader, build, dockerfile))
    if not instructions.read_stage(build.target, part, is_file=files == [name]).has_part_at(target):
        return False
    names = [_name_in_context(build, file) or file for file in files]
    sources = (f"{dockerfile}.dockerignore", *IGNORE_FILES)
    ignore_files = (IgnoreFile(source, _read_build_file(reader, build, source)) for source in sources)
    return not (names and any(all(map(ignore_file.ignores, names)) for ignore_file in ignore_files))


def _name_in_context(build: Build, path: str) -> str | None:
    """Return the name that a path of the project has in the context of a build, or None if it is outside."""
    mounted = PurePosixPath(posixpath.normpath(path))
    context = posixpath.normpath(build.context)
    if not mounted.is_relative_to(context):
        return None
    name = mounted.relative_to(context)
    return None if {"..", "~"} & set(name.parts) else str(name)


def _find_dockerfile(reader: ComposeReader, build: Build) -> str:
    """Return the name of the Dockerfile in the context; empty if the project's folder does not have it."""
    names = [build.dockerfile] if build.dockerfile else DOCKERFILES
    return next((name for name in names if _read_build_file(reader, build, name)), "")


def _read_build_file(reader: ComposeReader, build: Build, name: str) -> bytes:
    """Return the content of a file in the context; nothing if it cannot be read, which the build reports."""
    path = reader.folder.inside(joined(build.context, name))
    with suppress(InputError):
        if path and reader.folder.kind(path) == "file":
            content = reader.folder.read(path, MAX_FILE_SIZE).content
            reader.spend(build.part, len(content))
            return content
    return b""
