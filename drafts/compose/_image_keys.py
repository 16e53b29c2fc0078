"""``image`` and ``build``, and the mounts with which files for development replace the code of a built image."""

import posixpath
import re
from contextlib import suppress
from dataclasses import replace

from ...errors import InputError
from ...schema import brief
from ..building._dockerfile import Dockerfile
from ..building._names import name_repository
from ..inputs._requirements import image_address
from . import _keys as keys
from ._folder import joined
from ._project import Build, Reading, Service
from ._reader import Reader
from ._tree import MAX_FILE_SIZE, Part

_URL = re.compile(r"\w+://|git@|github\.com/")


def read_builds(reader: Reader) -> None:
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


def _read_pull_policy(reader: Reader, service: Service) -> None:
    part = service.part.get("pull_policy")
    with reader.at(part):
        if service.build and reader.text(part) in ("build", "never"):
            service.build.is_required = True
        elif part.content:
            reader.note(part, "is ignored: an image is pulled when it changes, or with up --pull")


def _get_written_image(service: Service) -> str:
    written = service.part.get("image").content
    return written.removesuffix(":latest") if isinstance(written, str) else ""


def _read_build(reader: Reader, service: Service) -> Build:
    """Read ``build``. Its errors, notes and variables count only if the image is built."""
    part = service.part.get("build")
    build = Build(name_repository(reader.name, service.name), part)
    with reader.aside() as own, own.at(part):
        table = {"context": part} if isinstance(part.content, str) else own.table(part, keys.BUILD)
        texts = {key: own.text(value) for key, value in table.items() if key != "args"}
        build.context = texts.get("context", "").replace("\\", "/") or "."
        build.dockerfile = texts.get("dockerfile", "").replace("\\", "/")
        build.target = texts.get("target", "")
        if _URL.match(build.context):
            own.refuse(table["context"], "is a URL; clone that repository into the project, and name its folder")
        build.args = _read_args(own, part.get("args"))
        build.no_cache = own.truth(part.get("no_cache"))
        build.pull = own.truth(part.get("pull"))
    own.note_unset()
    values = {name: own.variable(name) for name in own.uses}
    build.variables = [name for name, value in values.items() if value and value.text]
    build.unset_variables = [name for name, value in values.items() if value is None]
    if defaults := [name for name in build.unset_variables if name not in own.empty]:
        own.note(part, f"takes the defaults for these variables, which are not set: {', '.join(defaults)}")
    variables = sorted(set(own.project.shell_variables))
    return replace(build, problems=own.problems, notes=own.project.notes, shell_variables=variables)


def _read_args(reader: Reader, listed: Part) -> dict[str, str]:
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


def read_image(reader: Reader, service: Service) -> None:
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


def _read_address(reader: Reader, image: Part) -> str:
    value = reader.value(image)
    try:
        return image_address(reader.text(image))
    except InputError as error:
        if unset := [name for name, has_default in value.unset.items() if not has_default]:
            raise image.error(f"needs the variable {unset[0]}; {reader.advice.set_variable}") from None
        raise (error if error.errors else image.error(error.message)) from None


def _lack_image(reader: Reader, service: Service, build: Build, error: InputError | None = None) -> None:
    """Record that a service has no valid ``image``. It needs none if there is a registry, or a running image."""
    reading = Reading(service.name, "image", unset=("--image",))
    if reader.project.registry:
        refusal = build.part.problem("is not built yet; workloadmanager up does that")
        reader.project.readings.append(replace(reading, refusal=refusal))
    else:
        reader.lacks(reading, error.errors[0] if error else build.describe_missing_registry(service.name))


def is_built_in(reader: Reader, service: Service, source: str, target: str) -> bool:
    """Return whether a mounted folder is the context of a build whose Dockerfile copies it to the same path."""
    build = service.build
    if build is None or posixpath.normpath(source) != posixpath.normpath(build.context):
        return False
    dockerfile = build.dockerfile or "Dockerfile"
    if joined(target, dockerfile) in reader.deployed.files.get(service.name, ()):  # it runs with a copy, which stays
        return False
    name = reader.folder.inside(joined(build.context, dockerfile))
    if name is None:  # such a folder cannot be copied
        return True
    with suppress(InputError):  # the build reports it
        if reader.folder.kind(name) == "file":
            content = reader.folder.read(name, MAX_FILE_SIZE).content
            reader.spend(build.part, len(content))
            return Dockerfile(content).read_stage(build.target).has_code_at(target)
    return target in reader.deployed.code_folders.get(service.name, ())  # a pasted file has no Dockerfile


def advise_on_code(service: Service, written: str) -> str:
    """Return how a message about a mounted folder ends, if that may be the code of a built image."""
    if service.build is None or not written.startswith("."):
        return ""
    return f"; if the image has this code, add x-workloadmanager: {{skip_mounts: [{brief(written)}]}}"
