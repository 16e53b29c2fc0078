"""Offers a call as a method of the client, without loading its actor."""

import inspect
from collections.abc import Callable
from functools import cached_property
from typing import Any

from ._calls import CALLS, NAMES


def make_method(name: str) -> Callable[..., object]:
    """Return the method for a call or its alias, with the help and the signature of its actor."""

    def method(self: Any, /, *positional: object, **named: object) -> object:  # noqa: ANN401 - a `Client`
        return self.call(name, *positional, **named)

    method.__name__ = method.__qualname__ = name
    method.__doc__ = CALLS[NAMES[name]].help
    method.__wrapped__ = _LazySignature(name)  # type: ignore[attr-defined]  # where `inspect.signature` looks next
    return method


class _LazySignature:
    """The signature of an API call's method. It is read from the actor, which is loaded when somebody asks."""

    def __init__(self, name: str) -> None:
        self._name = name

    def __call__(self) -> None:
        """Only a callable can have a signature."""

    @cached_property
    def __signature__(self) -> inspect.Signature:
        from ..engine.runtime._methods import call_method  # slow to load
        from ..host.own_calls import ALL_CALLS

        return inspect.signature(call_method(self._name, ALL_CALLS[NAMES[self._name]]))
