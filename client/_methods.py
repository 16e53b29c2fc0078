"""Offers a call as a method of the client, without loading its actor."""

import inspect
from collections.abc import Callable
from functools import cached_property
from types import MethodType
from typing import Any

from ._calls import NAMES


class ClientMethod:
    """A client's method for one API call. Only a look at its help or its signature loads the server's actors."""

    def __init__(self, name: str) -> None:
        self.__name__ = self.__qualname__ = name

    def __get__(self, client: object, _owner: type | None = None) -> Callable[..., object]:
        return self if client is None else MethodType(self, client)

    def __call__(self, client: Any, /, *positional: object, **named: object) -> object:  # noqa: ANN401 - a `Client`
        return client.call(self.__name__, *positional, **named)

    @property
    def __doc__(self) -> str | None:  # type: ignore[override]  # of each method, and not of this class
        return self._described.__doc__

    @property
    def __signature__(self) -> inspect.Signature:
        return inspect.signature(self._described)

    @cached_property
    def _described(self) -> Callable[..., object]:
        from ..engine.runtime._methods import call_method  # slow to load
        from ..host.own_calls import ALL_CALLS

        return call_method(self.__name__, ALL_CALLS[NAMES[self.__name__]])
