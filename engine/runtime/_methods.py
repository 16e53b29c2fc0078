"""Offers a call as a method of the handle."""

import inspect
from collections.abc import Callable
from typing import Any

import pykka

from ._call import CallActor, call_of
from ._declaration import name_arguments

_ANY_ARGUMENTS = inspect.signature(lambda self, **arguments: None)  # noqa: ARG005 - as a plain actor takes them


def call_method(name: str, actor_class: type[pykka.ThreadingActor]) -> Callable[..., Any]:
    """Return a method for a call, with the signature and docstring of its actor. It uses ``_call`` of its object."""
    signature = _ANY_ARGUMENTS
    names: tuple[str, ...] = ()
    if issubclass(actor_class, CallActor):
        names = call_of(actor_class).positional
        call = getattr(actor_class, call_of(actor_class).name)
        try:
            signature = inspect.signature(call, eval_str=True)
        except NameError, AttributeError, TypeError, SyntaxError:  # as for a type that only type checkers import
            signature = inspect.signature(call)
    keywords = (each.name for each in signature.parameters.values() if each.kind is each.KEYWORD_ONLY)
    example = next(keywords, "argument")

    def method(self: Any, *positional: object, **named: object) -> object:  # noqa: ANN401 - a handle
        arguments = name_arguments(name, names, positional, named, example) if positional else named
        return self._call(name, arguments)

    method.__name__ = method.__qualname__ = name
    method.__doc__ = inspect.getdoc(actor_class)
    shown = _show_signature(signature, names)
    method.__signature__ = shown  # type: ignore[attr-defined]  # allowed, but not in the type of functions
    return method


def _show_signature(signature: inspect.Signature, positional: tuple[str, ...]) -> inspect.Signature:
    """Return the signature of an actor's method as callers see it: ``self``, and the positional arguments first."""
    parameters = list(signature.parameters.values())
    first = [signature.parameters[name].replace(kind=inspect.Parameter.POSITIONAL_OR_KEYWORD) for name in positional]
    others = [each for each in parameters if each.name not in positional]
    try:
        return inspect.Signature([*others[:1], *first, *others[1:]])
    except ValueError:  # a subclass has made an optional argument come before a required one
        return inspect.Signature(parameters)
