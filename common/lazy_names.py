"""Lets a package offer names whose modules it imports at their first use. Imports are most of a short command."""

import sys
from collections.abc import Callable, Collection, Mapping
from importlib import import_module


def import_on_use(
    package: str, names: Mapping[str, Collection[str]]
) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Return ``__getattr__`` and ``__dir__`` for a package. ``names`` has the names of each relative module.

    A module that lists its own name is offered itself.

    Type checkers must not see them, or they accept every name. They read ordinary imports under ``TYPE_CHECKING``.
    """
    members = vars(sys.modules[package])
    modules = {name: module for module in names for name in names[module]}

    def get_member(name: str) -> object:
        if name not in modules:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        module = import_module(modules[name], package)
        return members.setdefault(name, module if modules[name] == f".{name}" else getattr(module, name))

    def list_members() -> list[str]:
        return sorted({*members, *modules})

    return get_member, list_members
