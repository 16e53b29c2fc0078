"""Checks images at their registries before anybody pays, and decides which pulls need a login."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, field
from functools import cache
from typing import TYPE_CHECKING, Any, NamedTuple

from ...common.platforms import list_platforms
from ...errors import InputError, Problem, WorkloadManagerError, as_warning
from ...models.manager import Manager
from ...models.node_lookup import look_up_nodes
from ...models.replies import FoundNode
from ...rules import RegistryLogin, image_form, may_pull_from, registry_of
from ..building._names import is_planned, read_fingerprint
from ..building._saved import SavedImage
from ..inputs._defaults import DATA
from ..inputs._options import WrittenOptions

if TYPE_CHECKING:
    from ._registry import RegistryResponse


@dataclass(frozen=True)
class RegistryLogins:
    """The customer's logins for pulling private container images: those given explicitly, and those stored locally."""

    given: Mapping[str, RegistryLogin] = field(default_factory=dict)  # by registry, those that are always sent
    stored: Callable[[str], RegistryLogin | None] = lambda _image: None
    """Finds one by the address of an image. It raises `InputError` if there is one that cannot be used."""


class StoredLogins:
    """A cache of the stored registry login for each container image, and of why a login cannot be used."""

    def __init__(self, logins: RegistryLogins) -> None:
        self._logins = logins
        self._found: dict[str, RegistryLogin | None] = {}
        self.failures: dict[str, str] = {}  # by image

    def find(self, image: str) -> RegistryLogin | None:
        if image not in self._found:
            try:
                self._found[image] = self._logins.stored(image)
            except InputError as error:
                self._found[image] = None
                self.failures[image] = error.message
        return self._found[image]


class ImageCheckResult(NamedTuple):
    """The result of checking container images at their registries: the logins to send, notes and errors."""

    logins: dict[int, RegistryLogin]  # those to send, by container index
    remarks: list[str]
    problems: list[Problem]


def check_images(
    manager: Manager,
    containers: Sequence[Mapping[str, Any]],
    options: Mapping[tuple[str, int], WrittenOptions],
    logins: RegistryLogins,
    *,
    asks: bool,
    is_own: Callable[[], bool] = lambda: False,
) -> ImageCheckResult:
    """Check the images of containers. Registries are only contacted if ``asks``; a timeout is not an error.

    A stored login can often push, so it is sent only if the file says so. The customer's own nodes, which ``is_own``
    tells, also get it for an image that cannot be pulled without it, unless that was built here.
    """
    checked = ImageCheckResult({}, [], [])
    images = {at: each["flist"] for at, each in enumerate(containers) if image_form(each["flist"]) == "docker"}
    stored = StoredLogins(logins)
    free = set[int]()
    for at, image in images.items():
        own = options.get(("containers", at), WrittenOptions())
        registry = registry_of(image)
        login = own.secret.get("registry_login") or (own.sends_login is not False and logins.given.get(registry))
        if login := login or (own.sends_login and stored.find(image)):
            checked.logins[at] = login
        elif own.sends_login:
            message = f"you are not logged in to {registry}: use podman login, docker login or --registry-login"
            path = f"{DATA}.containers[{at}].registry_login"
            checked.problems.append(Problem(stored.failures.get(image, message), path))
        elif own.sends_login is None:
            free.add(at)
    nodes = _pulling_nodes(manager, {at: containers[at] for at in images}) if asks else {}
    answers = _ask({at: (images[at], checked.logins.get(at)) for at in nodes if not is_planned(images[at])})
    private = _list_private_builds(images, answers) - checked.logins.keys()
    checked.problems.extend(_ask_for_token(at, images[at], is_own) for at in sorted(private & free))
    answers = {at: answer for at, answer in answers.items() if at not in private}
    denied = {at: images[at] for at in free if at in answers and answers[at].outcome == "denied"}
    answers |= _try_stored_logins(denied, stored, checked, is_own)
    for at, answer in sorted(answers.items()):
        checked.remarks.extend(_warnings(images[at], answer, has_login=at in checked.logins))
        if failure := stored.failures.get(images[at]):
            checked.remarks.append(as_warning(f"{failure}."))
        if reason := _architecture_mismatch(answer, nodes[at]):
            checked.problems.append(Problem(reason, f"{DATA}.containers[{at}].flist"))
    checked.remarks.extend(_login_remarks(images, checked.logins, logins.given, is_own))
    return checked._replace(remarks=list(dict.fromkeys(checked.remarks)))


def _try_stored_logins(
    images: Mapping[int, str], stored: StoredLogins, checked: ImageCheckResult, is_own: Callable[[], bool]
) -> dict[int, RegistryResponse]:
    """Ask again for private images, and return the better answers. Add each login that works, or ask for it."""
    logins = {at: login for at, image in images.items() if (login := stored.find(image))}
    answers = _ask({at: (images[at], login) for at, login in logins.items()})
    for at in sorted(at for at, answer in answers.items() if answer.outcome == "found"):
        if is_own():
            checked.logins[at] = logins[at]
        else:
            checked.problems.append(_ask_for_token(at, images[at], is_own))
    return {at: answer for at, answer in answers.items() if answer.outcome != "denied"}


class ImageSettings:
    """A cached look-up of the ports and the ``VOLUME`` folders that container images declare.

    Looks up the settings of containers' images, each once. Registries are only contacted if ``asks``.
    """

    def __init__(
        self, manager: Manager, logins: RegistryLogins, *, asks: bool, saved: Mapping[str, SavedImage] | None = None
    ) -> None:
        self._saved = saved or {}
        self._manager = manager
        self._logins = logins
        self._asks = asks
        self._look_up = cache(self._find_settings)

    def find_ports(self, container: Mapping[str, Any]) -> Sequence[int]:
        """Return the TCP ports that a container's image exposes; none if they are not known."""
        answer = self._look_up(container.get("flist") or "", container.get("node_id") or "")
        return answer.ports if answer else ()

    def find_folders(self, container: Mapping[str, Any]) -> Sequence[str] | None:
        """Return the ``VOLUME`` folders of a container's image; None if they are not known."""
        answer = self._look_up(container["flist"], container["node_id"])
        return answer.folders if answer else None

    def has_moved(self, container: Mapping[str, Any], digest: str) -> bool:
        """Return whether the tag of a container names another image than the one with a digest, as far as is known."""
        image = container["flist"]
        latest = None if "@" in image else self._look_up(image, container["node_id"])
        if latest is None or isinstance(latest, SavedImage) or not latest.parts or digest in latest.parts:
            return False
        running = ask_about(f"{image}@{digest}", self._logins)
        return running is not None and running.outcome != "denied" and running.parts != latest.parts

    def _find_settings(self, image: str, node_id: str) -> RegistryResponse | SavedImage | None:
        if image in self._saved:
            return self._saved[image]
        if not (self._asks and image_form(image) == "docker"):
            return None
        if not _pulling_nodes(self._manager, {0: {"flist": image, "node_id": node_id}}):
            return None
        return ask_about(image, self._logins, with_config=True)


def ask_about(image: str, logins: RegistryLogins, *, with_config: bool = False) -> RegistryResponse | None:
    """Return what its registry says of an image, if need be with a stored login; None if it does not answer."""
    answer = _ask({0: (image, logins.given.get(registry_of(image)))}, with_config=with_config).get(0)
    if answer and answer.outcome == "denied" and (login := StoredLogins(logins).find(image)):
        answer = _ask({0: (image, login)}, with_config=with_config).get(0)
    return answer


def _pulling_nodes(manager: Manager, containers: Mapping[int, Mapping[str, Any]]) -> dict[int, FoundNode]:
    """Return the nodes that will pull these images from a registry. Simulated nodes report no architecture."""
    found: dict[str, FoundNode] = {}
    with suppress(WorkloadManagerError):  # the registration reports it
        found = look_up_nodes(manager, [container["node_id"] for container in containers.values()])
    return {
        at: node
        for at, each in containers.items()
        if (node := found.get(each["node_id"])) and node.architecture
        if (registry := registry_of(each["flist"])) != "localhost" and may_pull_from(registry, node.registries)
    }


def _ask(
    wanted: Mapping[int, tuple[str, RegistryLogin | None]], *, with_config: bool = False
) -> dict[int, RegistryResponse]:
    if not wanted:
        return {}
    from ._registry import ImageQuery, ask  # slow to load

    questions = {at: ImageQuery(*each, with_config) for at, each in wanted.items()}
    answers = ask(questions.values())
    return {at: answers[question] for at, question in questions.items() if question in answers}


def _list_private_builds(images: Mapping[int, str], answers: Mapping[int, RegistryResponse]) -> set[int]:
    return {at for at, answer in answers.items() if answer.outcome == "denied" and read_fingerprint(images[at])}


def _ask_for_token(index: int, image: str, is_own: Callable[[], bool]) -> Problem:
    reader = "" if is_own() else ", which its farmer can read"
    registry = registry_of(image)
    message = (
        f"its image is private, so the node needs a login{reader}; give a token that can only pull "
        f"with --registry-login USER@{registry}, or send your own login with --registry-login {registry}"
    )
    return Problem(message, f"{DATA}.containers[{index}].flist")


def _warnings(image: str, answer: RegistryResponse, *, has_login: bool) -> Iterator[str]:
    registry = registry_of(image)
    name = image.removeprefix("docker://")
    if answer.outcome == "missing":
        yield as_warning(f"there is no image {name}. Check its name and its tag before you sign.")
    elif answer.outcome == "denied" and has_login:
        yield as_warning(f"{registry} refuses your login for {name}. Check the name and the login before you sign.")
    elif answer.outcome == "denied":
        yield (
            as_warning(
                f"{name} does not exist, or needs a login. Check its name before you sign, "
                f"or register with --registry-login USER@{registry}."
            )
        )


def _architecture_mismatch(answer: RegistryResponse, node: FoundNode) -> str:
    """Return why a node cannot run an image; empty if it can, or if that is not known."""
    if not answer.platforms or answer.platforms.intersection(list_platforms(node.architecture, node.features)):
        return ""
    made = " and ".join(sorted(answer.platforms))
    advice = f"build it for linux/{node.architecture}"
    return f"is made only for {made}, but node {node.name or node.node_id} has {node.architecture}; {advice}"


def _login_remarks(
    images: Mapping[int, str],
    sent: Mapping[int, RegistryLogin],
    given: Mapping[str, RegistryLogin],
    is_own: Callable[[], bool],
) -> Iterator[str]:
    for at, login in sorted(sent.items()):
        reader = "" if is_own() else ", whose farmer can read it"
        yield (
            f"Your login {login.username} at {registry_of(images[at])} is sent to the node{reader}: "
            "use a token that can only pull."
        )
    for registry in sorted(given.keys() - {registry_of(images[at]) for at in sent}):
        yield f"Your login at {registry} is not sent, as no container needs it."
