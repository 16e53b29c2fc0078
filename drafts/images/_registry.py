"""Asks registries whether an image exists, and for its architectures, ports and ``VOLUME`` folders."""

import posixpath
import re
import socket
from collections.abc import Callable, Iterable, Mapping
from contextlib import closing, suppress
from http import HTTPStatus
from threading import Thread
from time import monotonic
from typing import Any, Literal, NamedTuple
from urllib.parse import urlsplit
from urllib.request import getproxies

from ...client._registry_origin import api_origin
from ...client.image_registry import ImageRepository, RegistryError
from ...common.platforms import name_platform
from ...rules import IMAGE_NAME, RegistryLogin, registry_of
from ..inputs._site_syntax import tcp_ports_in

# Seconds, for all registries together.
DNS_TIMEOUT = 1.0
RESPONSE_TIMEOUT = 10.0


class ImageQuery(NamedTuple):
    """A request to look up a container image at its registry: the full address, and the login to ask with."""

    image: str
    login: RegistryLogin | None = None
    with_config: bool = False  # for its ports and folders, which can take two more requests


class RegistryResponse(NamedTuple):
    """The result of looking up an image at its registry: found, missing or denied, with platforms and ports.

    Most registries also say ``denied`` for a repository that does not exist.
    """

    outcome: Literal["found", "missing", "denied"]
    platforms: frozenset[str] = frozenset()  # for Linux; empty if they are not known
    ports: tuple[int, ...] = ()  # the TCP ports that it exposes, if the question asks for them
    folders: tuple[str, ...] | None = None  # likewise its ``VOLUME`` folders
    parts: frozenset[str] = frozenset()  # the digests in its manifest: of each architecture, or of its settings


def ask(questions: Iterable[ImageQuery]) -> dict[ImageQuery, RegistryResponse]:
    """Ask all registries at once. A question has no answer if its registry is slow, unreachable or unclear."""
    hosts = {question: urlsplit(_origin(question)).hostname or "" for question in questions}
    known = _within(DNS_TIMEOUT, _resolves, hosts.values())
    return _within(RESPONSE_TIMEOUT, _answer, [question for question, host in hosts.items() if host in known])


def _within[Key, Value](seconds: float, function: Callable[[Key], Value], keys: Iterable[Key]) -> dict[Key, Value]:
    """Map keys to results in parallel, up to a timeout. The threads are daemons: DNS cannot be interrupted."""
    results: dict[Key, Value] = {}

    def run(key: Key) -> None:
        with suppress(OSError, ValueError, LookupError, TypeError, AttributeError, RecursionError):
            results[key] = function(key)

    threads = [Thread(target=run, args=(key,), daemon=True) for key in {*keys}]
    deadline = monotonic() + seconds
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join(max(deadline - monotonic(), 0))
    return dict(results)


def _resolves(host: str) -> object:
    return "https" in getproxies() or socket.getaddrinfo(host, None)  # a proxy resolves names itself


def _origin(question: ImageQuery) -> str:
    return api_origin(registry_of(question.image))


def _answer(question: ImageQuery) -> RegistryResponse:
    name = IMAGE_NAME.fullmatch(question.image.removeprefix("docker://"))
    if name is None:
        raise ValueError(question.image)
    tag, _, digest = name["version"].partition("@")
    with closing(ImageRepository(_origin(question), name["path"], question.login)) as repository:
        return _look_up(repository, digest or tag.removeprefix(":") or "latest", with_config=question.with_config)


def _look_up(repository: ImageRepository, version: str, *, with_config: bool) -> RegistryResponse:
    try:
        manifest = repository.read(f"manifests/{version}")
    except RegistryError as error:
        if error.status in (HTTPStatus.UNAUTHORIZED, HTTPStatus.FORBIDDEN):
            return RegistryResponse("denied")
        if error.status == HTTPStatus.NOT_FOUND:
            return RegistryResponse("missing")
        raise
    platforms = _read_platforms(repository, manifest)
    entries = manifest.get("manifests") or [manifest.get("config", {})]
    parts = frozenset(entry["digest"] for entry in entries if "digest" in entry)
    if not with_config:
        return RegistryResponse("found", platforms, parts=parts)
    config = _read_config(repository, manifest)
    folders = tuple(posixpath.normpath(f"/{path.lstrip('/')}") for path in config.get("Volumes") or ())
    return RegistryResponse("found", platforms, tcp_ports_in(config.get("ExposedPorts") or ()), folders, parts)


def _read_platforms(repository: ImageRepository, manifest: Mapping[str, Any]) -> frozenset[str]:
    """Return the platforms for Linux that an index lists, or else the architecture in the settings of the image."""
    entries = [each.get("platform", {}) for each in manifest.get("manifests", ())]
    if "config" in manifest:
        with suppress(OSError, ValueError):
            entries = [repository.read(f"blobs/{manifest['config']['digest']}") | {"variant": ""}]
    return frozenset(
        name_platform(entry["architecture"], entry.get("variant") or "")
        for entry in entries
        if entry.get("os") == "linux" and re.fullmatch(r"[a-z0-9_]{1,20}", entry.get("architecture") or "")
    )


def _read_config(repository: ImageRepository, manifest: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the settings of an image. For a multi-architecture image, use the first one for Linux."""
    for each in manifest.get("manifests", ()):
        if each.get("platform", {}).get("os") == "linux":
            manifest = repository.read(f"manifests/{each['digest']}")
            break
    config: Mapping[str, Any] = repository.read(f"blobs/{manifest['config']['digest']}")["config"]
    return config
