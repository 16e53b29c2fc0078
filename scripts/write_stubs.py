#!/usr/bin/env python3
"""Write the types of documents for type checkers: ``models/documents.pyi``, from the models.

Run it with ``make stubs``. With ``--check`` it writes nothing, and fails if the file is not up to date.
"""

from __future__ import annotations

import inspect
import sys
from pathlib import Path

from workloadmanager.models import FOLDER, documents
from workloadmanager.schema import Property, Registry, Schema

STUB = Path(__file__).parent.parent / "models" / "documents.pyi"
TYPES = {"I": "int", "T": "int", "E": "int", "F": "float", "B": "bool", "bytes": "bytes", "dict": "dict[str, Any]"}
"""The types of fields by the kinds of the schema language; all others are texts."""


def stub_of(registry: Registry) -> str:
    """Return the stub: what the module defines itself, and the types with the fields of their models."""
    names = {url: name for name, (url, *_) in documents.MODELS.items()}
    own = [each for name, each in vars(documents).items() if inspect.isclass(each) and name not in names.values()]
    own = [each for each in own if each.__module__ == documents.__name__]
    names |= {each.__doc__.split("``")[1]: each.__name__ for each in own if hasattr(each, "__struct_fields__")}
    blocks = ['"""The fields of the types. `make stubs` writes this file from the models."""']
    blocks += ["from typing import Any, Protocol", "import msgspec"]
    blocks += [inspect.getsource(each).strip() for each in own]
    for name, (url, text, *more) in documents.MODELS.items():
        above = ", ".join([*(base.__name__ for base in more), "Protocol"])
        blocks.append(f'class {name}({above}):\n    """{text}."""\n\n{fields_of(registry.get(url), names)}')
    return "\n\n".join(blocks) + "\n"


def fields_of(schema: Schema, names: dict[str, str]) -> str:
    """Return the fields of a model with their types, a line for each."""
    lines = [f"    {each.name}: {type_of(each, names)}" for each in schema.properties]
    return "\n".join([*lines, *["    id: int"] * schema.has_id])


def type_of(field: Property, names: dict[str, str]) -> str:
    """Return the type of a field. ``names`` has those of the models, by url."""
    kind = field.kind.name
    single = names[field.reference] if field.reference else TYPES.get(kind.removeprefix("L"), "str")
    return f"list[{single}]" if kind.startswith("L") else single


def main() -> int:
    """Write the stubs, or check that they are up to date."""
    registry = Registry(clock=lambda: 0)
    registry.add_folder(FOLDER)
    text = stub_of(registry)
    if "--check" in sys.argv[1:]:
        return int(STUB.read_text(encoding="utf-8") != text)
    STUB.write_text(text, encoding="utf-8")
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
