"""The addresses of built images: ``docker://REPOSITORY:build-FINGERPRINT-ID@DIGEST``.

The fingerprint lets any computer see that the code is the same. The id gives each image a tag of its own, as registries
delete images without a tag, and a rollback or a restore needs them.

The tag in ``image`` is never pushed. Otherwise the next `up` could pull it, and would not build the edited code.
"""

import re

from ...common.words import brief
from ...errors import InputError
from ...rules import IMAGE_NAME
from ...rules.hosting._uploads import UPLOADED, is_uploaded

SCHEME = "docker://"
FINGERPRINT_DIGITS = 12
ID_DIGITS = 6

_TAG = re.compile(rf":build-([0-9a-f]{{{FINGERPRINT_DIGITS}}})-(?:[0-9a-f]{{{ID_DIGITS}}}@|new$)")
_SHOWN_DIGITS = 12  # of a digest, as Docker shows ids
_OFFICIAL = "docker.io/library/"


def name_image(repository: str, fingerprint: str, image_id: str = "new") -> str:
    """Return the name of a built image. Without an id, it stands for one that is not pushed yet."""
    return f"{repository}:build-{fingerprint}-{image_id.removeprefix('sha256:')[:ID_DIGITS]}"


def read_fingerprint(image: str) -> str:
    """Return the fingerprint in the address of an image; empty if `up` has not built it."""
    found = _TAG.search(image)
    return found[1] if found else ""


def is_planned(image: str) -> bool:
    """Return whether an address stands for an image that a dry run has not built."""
    return bool(read_fingerprint(image)) and "@" not in image


def shorten_image(image: str) -> str:
    """Return an image with only the beginning of its digest. A built one needs none, as its tag names the build."""
    name, separator, digest = image.partition("@sha256:")
    if read_fingerprint(image):
        return name.removeprefix(f"{UPLOADED}/")
    return f"{name}{separator}{digest[:_SHOWN_DIGITS]}"


def find_repository(image: str) -> str:
    """Return the repository in the address of an image; empty for a name such as ``web``, where nobody can push."""
    found = IMAGE_NAME.fullmatch(image.removeprefix(SCHEME))
    repository = f"{found['host']}{found['path']}" if found else ""
    if is_uploaded(repository):
        return repository
    return "" if repository.startswith((_OFFICIAL, "localhost/")) else repository


def name_repository(project: str, service: str) -> str:
    """Return the last part of the repository of a service, as Compose names its image."""
    return "-".join(re.findall("[a-z0-9]+", f"{project}-{service}".lower()))


def read_registry(text: str) -> str:
    """Return a registry with its namespace, as the names of images begin. ``none`` asks for uploads."""
    registry = re.sub("^(https?|docker)://", "", text.strip().lower()).rstrip("/")
    if registry == "none":
        return UPLOADED
    found = IMAGE_NAME.fullmatch(f"{registry}/image")
    if not (found and found["host"]) or registry == "docker.io" or not find_repository(found[0]):
        examples = "ghcr.io/alice, docker.io/alice, registry.example:5000"
        raise InputError(f'"{brief(text, 100)}" is not a registry that you can push to; examples: {examples}')
    return registry
