"""Offers a call as a method of the handle, or of a client."""

import inspect
from collections.abc import Callable
from typing import Any

import pykka

from ...errors import InputError
from ._call import CallActor, call_of

_ANY_ARGUMENTS = inspect.signature(lambda self, **arguments: None)  # noqa: ARG005 - as a plain actor takes them


def call_method(name: str, actor_class: type[pykka.ThreadingActor]) -> Callable[..., Any]:
    """Return a method for a call, with the signature and docstring of its actor. It uses ``_call`` of its object."""
    signature = _ANY_ARGUMENTS
    if issubclass(actor_class, CallActor):
        call = getattr(actor_class, call_of(actor_class).name)
        try:
            signature = inspect.signature(call, eval_str=True)
        except (NameError, AttributeError, TypeError, SyntaxError):  # as for a type that only type checkers import
            signature = inspect.signature(call)

    def method(self: Any, *positional: object, **arguments: object) -> object:  # noqa: ANN401 - a handle or a client
        if positional:
            known = [
                parameter.name
                for parameter in signature.parameters.values()
                if parameter.kind is parameter.KEYWORD_ONLY
            ]
            example = known[0] if known else "argument"
            raise InputError(f"{name} takes its arguments by name: {name}({example}=…)", call=name)
        return self._call(name, arguments)

    method.__name__ = method.__qualname__ = name
    method.__doc__ = inspect.getdoc(actor_class)
    shown = signature.replace(return_annotation=inspect.Signature.empty)
    method.__signature__ = shown  # type: ignore[attr-defined]  # allowed, but not in the type of functions
    return method
