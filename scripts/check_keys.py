#!/usr/bin/env python3
"""Check the keys of typed dictionaries more strictly than mypy does, in the folders that write revisions.

mypy accepts a mistyped key in ``options.get("nmae")`` and in ``"nmae" in options``, and it accepts ``options["name"]``
although that key can be missing. This script asks mypy for the type of each dictionary, and refuses these three. It
also refuses a literal key on an untyped dictionary, and prints mypy's own errors in these folders.

``make types`` runs it on the installed package. An argument names another place that has these folders.
"""

import ast
import os
import sys
from collections.abc import Iterator
from importlib.resources import files
from pathlib import Path
from typing import NamedTuple

from mypy import build, nodes, types
from mypy.modulefinder import BuildSource
from mypy.options import Options
from mypy.server.subexpr import get_subexpressions

FOLDERS = ("drafts/revisions", "drafts/backups")


class KeyUse(NamedTuple):
    """A place where code names a key of a dictionary."""

    dictionary: ast.expr
    key: str
    must_exist: bool = False


def find_key_uses(tree: ast.Module) -> Iterator[KeyUse]:
    """Yield the uses of literal keys in a module."""
    for node in ast.walk(tree):
        match node:
            case ast.Subscript(dictionary, ast.Constant(str(key)), context):
                yield KeyUse(dictionary, key, must_exist=not isinstance(context, ast.Store))
            case ast.AugAssign(ast.Subscript(dictionary, ast.Constant(str(key)))):
                yield KeyUse(dictionary, key, must_exist=True)
            case ast.Call(ast.Attribute(dictionary, "pop"), [ast.Constant(str(key))]):
                yield KeyUse(dictionary, key, must_exist=True)
            case ast.Call(ast.Attribute(dictionary, "get" | "pop" | "setdefault"), [ast.Constant(str(key)), *_]):
                yield KeyUse(dictionary, key)
            case ast.Compare(ast.Constant(str(key)), [ast.In() | ast.NotIn()], [dictionary]):
                yield KeyUse(dictionary, key)


def check_key(use: KeyUse, dictionary_type: types.Type) -> Iterator[str]:
    """Yield what is wrong with the use of a key."""
    match types.get_proper_type(dictionary_type):
        case types.UnionType(items=alternatives):
            for alternative in alternatives:
                yield from check_key(use, alternative)
        case types.TypeVarType(upper_bound=bound):
            yield from check_key(use, bound)
        case types.TypedDictType(items=keys) if use.key not in keys:
            yield f'the dictionary has no key "{use.key}"  [unknown-key]'
        case types.TypedDictType(required_keys=required) if use.must_exist and use.key not in required:
            yield f'the key "{use.key}" can be missing; read it with get  [optional-key]'
        case types.AnyType() | types.Instance(args=(_, types.AnyType())):
            yield f'nothing checks the key "{use.key}"; give the dictionary a type of drafts.fields  [untyped-key]'


def check_module(path: Path, module: nodes.MypyFile, result: build.BuildResult) -> Iterator[str]:
    """Yield an error for each wrong use of a key in a module."""
    types_by_position = {}
    for expression in get_subexpressions(module):
        if expression in result.types:
            position = (expression.line, expression.column, expression.end_line, expression.end_column)
            types_by_position[position] = result.types[expression]
    for use in find_key_uses(ast.parse(path.read_bytes())):
        node = use.dictionary
        position = (node.lineno, node.col_offset, node.end_lineno, node.end_col_offset)
        dictionary_type = types_by_position.get(position, types.AnyType(types.TypeOfAny.unannotated))
        for message in check_key(use, dictionary_type):
            yield f"{path}:{node.lineno}: error: {message}"


def check_package(package: Path) -> list[str]:
    """Return the errors in the checked folders of a copy of the package."""
    paths = {}
    for folder in FOLDERS:
        for path in sorted((package / folder).glob("_[!_]*.py")):
            paths[f"workloadmanager.{folder.replace('/', '.')}.{path.stem}"] = path
    options = Options()
    options.incremental = False  # a cache has no types of expressions
    options.cache_dir = os.devnull
    options.export_types = True
    options.preserve_asts = True
    options.follow_imports = "silent"
    options.per_module_options = {"workloadmanager": {"follow_imports": "skip"}}  # it imports all other folders
    sources = [BuildSource(str(path), name) for name, path in paths.items()]
    result = build.build(sources, options)
    errors = list(result.errors)
    for name, path in paths.items():
        errors += check_module(path, result.files[name], result)
    return list(dict.fromkeys(errors))


def main() -> int:
    """Print the errors, and fail if there are any."""
    package = sys.argv[1] if len(sys.argv) > 1 else str(files("workloadmanager"))
    errors = check_package(Path(package))
    for error in errors:
        print(error)
    return 1 if errors else 0


if __name__ == "__main__":
    raise SystemExit(main())
