"""Lets a package offer names whose modules it imports at their first use. Imports are most of a short command."""

import ast
import sys
from collections.abc import Callable
from importlib import import_module
from pathlib import Path


def import_on_use(package: str) -> tuple[Callable[[str], object], Callable[[], list[str]]]:
    """Return ``__getattr__`` and ``__dir__`` for the names that a package imports under ``if TYPE_CHECKING``.

    Assign them in its ``else``: a type checker that sees them accepts every name.
    """
    members = vars(sys.modules[package])
    source = ast.parse(Path(members["__file__"]).read_bytes())
    blocks = [statement.body for statement in source.body if isinstance(statement, ast.If)]
    imports = [statement for block in blocks for statement in block if isinstance(statement, ast.ImportFrom)]
    origins = {alias.name: statement for statement in imports for alias in statement.names}

    def get_member(name: str) -> object:
        if name not in origins:
            raise AttributeError(f"module {package!r} has no attribute {name!r}")
        module = origins[name].module
        found = import_module("".ljust(origins[name].level, ".") + (module or name), package)
        return members.setdefault(name, getattr(found, name) if module else found)

    def list_members() -> list[str]:
        return sorted({*members, *origins})

    return get_member, list_members
