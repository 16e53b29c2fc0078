"""Finds the actors that the manifest of a package names."""

import importlib
import inspect
import re
from collections.abc import Iterator
from typing import Any, TypeGuard

import pykka

from ..engine import CallActor, call_of
from ..errors import Problem, SchemaError
from ..schema import near_miss
from ._manifest import MANIFEST, Manifest

type ActorClass = type[pykka.ThreadingActor]


def import_actors(manifest: Manifest) -> dict[str, ActorClass]:
    """Import the actors of a package, and return them by the name of their call. Raises any error of its modules."""
    actors: dict[str, ActorClass] = {}
    for name, actor_class in _named(manifest) if manifest.calls else _in_folders(manifest):
        if name in actors:
            message = f'two actors have the name "{name}": {actors[name].__qualname__} and {actor_class.__qualname__}'
            raise SchemaError.of([Problem(message, "actors", source=str(manifest.root))])
        actors[name] = actor_class
    return actors


def _named(manifest: Manifest) -> Iterator[tuple[str, ActorClass]]:
    """Yield the actors that the manifest names one by one."""
    for name, target in manifest.calls.items():
        inside, _, class_name = target.partition(":")
        found = importlib.import_module(f"{manifest.module}.{inside}")
        actor_class = getattr(found, class_name, None)
        if not _is_actor(actor_class):
            bases = "workloadmanager.actors.CallActor or pykka.ThreadingActor"
            message = f'"{target}" is not an actor; derive it from {bases}'
            if actor_class is None:
                message = f'"{inside}" has no "{class_name}"{near_miss(class_name, vars(found))}'
            raise SchemaError.of([Problem(message, f"actors.calls.{name}", str(manifest.root / MANIFEST))])
        yield name, actor_class


def _in_folders(manifest: Manifest) -> Iterator[tuple[str, ActorClass]]:
    """Yield the actors that the modules of its folders define. Names with a leading underscore are skipped."""
    for file in (file for folder in manifest.actors for file in sorted(folder.glob("[!_]*.py"))):
        inside = file.relative_to(manifest.root).with_suffix("").parts
        found = importlib.import_module(".".join((manifest.module, *inside)))
        for name, value in list(vars(found).items()):
            # Check the type first: attributes of a proxy such as flask's `request` can raise.
            is_own = issubclass(type(value), type) and value.__module__ == found.__name__
            if is_own and not name.startswith("_") and _is_actor(value):
                snake_case = re.sub(r"(?<=[a-z0-9])(?=[A-Z])", "_", value.__name__).lower()  # the name of a plain actor
                yield call_of(value).name if issubclass(value, CallActor) else snake_case, value


def _is_actor(value: Any) -> TypeGuard[ActorClass]:  # noqa: ANN401 - checked here
    """Return whether a value is an actor class. A `CallActor` without a call is only a base class."""
    if not issubclass(type(value), type) or not issubclass(value, pykka.ThreadingActor) or inspect.isabstract(value):
        return False
    return not issubclass(value, CallActor) or hasattr(value, "_call")
