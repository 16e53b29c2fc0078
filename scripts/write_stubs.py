#!/usr/bin/env python3
"""Write the types in ``models/``: those of documents, replies, calls and signed texts, from where each is declared.

Run it with ``make stubs``. With ``--check`` it writes nothing, and fails if a file is not up to date.

They are generated so that no field stands twice. The handle hides its ``__getattr__`` from type checkers, or they would
accept every typo. The price is that they do not know the calls of other packages.
"""

import inspect
import subprocess
import sys
from collections.abc import Iterator, Mapping
from itertools import product
from pathlib import Path
from types import NoneType, UnionType
from typing import Annotated, Literal, get_args, get_origin

import msgspec

from workloadmanager.engine import CallDeclaration, call_of, larger_reply, schemas_of
from workloadmanager.host.own_calls import ALL_CALLS
from workloadmanager.models import FOLDER, documents, replies
from workloadmanager.models.calls import CallMethods
from workloadmanager.rules import RevisionHeader, Site, WorkloadOptions
from workloadmanager.schema import DocstringSchemas, Property, Registry, Schema, SchemaBlock

STUBS = Path(__file__).parent.parent / "models"
CALLS = [call_of(actor) for actor in ALL_CALLS.values()]

TYPES = {
    "I": "int",
    "T": "int",
    "E": "Enumeration",
    "F": "float",
    "B": "bool",
    "bytes": "bytes",
    "dict": "dict[str, Any]",
}
"""The types of fields by the kinds of the schema language; all others are strings."""

PLAIN_TYPES = TYPES | {"E": "str", "bytes": "str", "dict": "dict[str, str]"}
"""The same for the plain data of a reservation, whose only dictionaries are environment variables."""

OMITTED_FIELDS = {"Volume": ("stats_aggregator", "farmer_tid")}
"""The fields of models that a revision leaves out of its text when it adds a workload."""

PLAIN_HEAD = '''"""The keys of a signed text. `make stubs` writes this file from the models and from ``rules``.

Each model has two types: `ContainerFields` is a container with its defaults filled in, and `WrittenContainer` is one as
a customer can write it. `OptionFields` are the options of a workload. `ListedOptions` adds its id, which each entry of
the list ``options`` needs.
"""'''

PARTIAL = "TypedDict, total=False"

WIDER_ARGUMENTS = {
    ("reservation_list", "state"): "str | int | Sequence[str | int] | AbstractSet[str | int]",
    ("reservation_list", "epoch"): "float | date | str",
    ("workloads_list", "epoch"): "float | date | str",
    ("workload_deleted", "workload_id"): "str | int",
}
"""The arguments that their actor accepts in more forms than its ``in`` block declares."""

WRITTEN_CLASSES = (documents.User, documents.Node, documents.Farm, documents.Location, documents.Amount)
"""The classes that ``documents.py`` spells out."""

DOCUMENT_TYPES = {
    "tfgrid.directory.location.1": "Location",
    "tfgrid.directory.node.resource.amount.1": "Amount",
    **{url: name for name, (url, *_) in documents.MODELS.items()},
}
REPLY_TYPES = {url: name for name, url in replies.SCHEMAS.items()}


def qualify_types(module: str, types: Mapping[str, str]) -> dict[str, str]:
    """Return the names of types by url, as another module spells them."""
    return {url: f"{module}.{name}" for url, name in types.items()}


ALL_TYPES = qualify_types("documents", DOCUMENT_TYPES) | qualify_types("replies", REPLY_TYPES)


def render_documents(registry: Registry) -> Iterator[str]:
    """Yield the parts of ``documents.pyi``."""
    yield '"""The fields of the types. `make stubs` writes this file from the models."""'
    yield "from typing import Any, Protocol"
    yield "import msgspec"
    yield "from ..schema import Enumeration"
    yield from map(inspect.getsource, WRITTEN_CLASSES)
    for name, (url, description, *bases) in documents.MODELS.items():
        base_names = [base.__name__ for base in bases]
        yield f'class {name}({", ".join([*base_names, "Protocol"])}):\n    """{description}."""'
        yield render_fields(registry.get(url), DOCUMENT_TYPES)


def render_replies(registry: Registry) -> Iterator[str]:
    """Yield the parts of ``replies.pyi``."""
    yield '"""The fields of replies. `make stubs` writes this file from the calls and ``_replies.toml``."""'
    yield "from typing import Any, Protocol"
    yield "from ..schema import Enumeration\nfrom . import documents"
    for name, url in replies.SCHEMAS.items():
        yield f"class {name}(Protocol):\n{render_fields(registry.get(url), ALL_TYPES | REPLY_TYPES)}"


def render_calls(registry: Registry) -> Iterator[str]:
    """Yield the parts of ``calls.pyi``."""
    yield '"""The arguments and the reply of each call. `make stubs` writes this file from the actors."""'
    yield (
        "from collections.abc import Mapping, Sequence\nfrom collections.abc import Set as AbstractSet\n"
        "from datetime import date\n"
        "from typing import Any, Literal, Protocol, overload"
    )
    yield "from . import documents, replies"
    yield inspect.getsource(CallMethods)
    for call in CALLS:
        signatures = list(render_signatures(call, registry))
        decorator = "    @overload\n" if len(signatures) > 1 else ""
        for name in (call.name, *call.aliases):
            yield "\n".join(f"{decorator}    def {name}{signature}: ..." for signature in signatures)


def render_declarations() -> str:
    """Return ``_calls.json``, with a line for each call. Its help is the whole docstring of its actor."""

    def strip(block: SchemaBlock | None) -> SchemaBlock | None:
        return block and SchemaBlock(block.text, 0)

    lines = []
    for call in CALLS:
        blocks = DocstringSchemas(strip(call.blocks.input), strip(call.blocks.output), None, "")
        declaration = msgspec.json.encode(
            msgspec.structs.replace(call, help=inspect.getdoc(ALL_CALLS[call.name]), blocks=blocks)
        ).decode()
        lines.append(f'"{call.name}": {declaration}')
    return "{\n" + ",\n".join(lines) + "\n}\n"


def render_plain_data(registry: Registry) -> Iterator[str]:
    """Yield the parts of ``fields.py``."""
    yield PLAIN_HEAD
    yield "from collections.abc import Sequence\nfrom typing import Literal, NotRequired, TypedDict"
    data_url, *_ = documents.MODELS["Data"]
    for url in dict.fromkeys(walk_models(data_url, registry)):
        yield render_complete_model(registry.get(url))
        yield render_written_model(registry.get(url))
    for struct in (*list_inner_structs(WorkloadOptions), Site):
        summary = f"The dictionary type for `{struct.__name__}` in the signed JSON of a reservation."
        yield render_typed_dict(f"{struct.__name__}Fields", summary, list_struct_keys(struct))
    heading = {field.name: find_json_type(field.type) for field in msgspec.structs.fields(RevisionHeader)}
    summary = "The dictionary type for the header of a revision in its signed JSON, such as its number."
    yield render_typed_dict("HeadingFields", summary, heading, PARTIAL)
    options = {field.name: find_json_type(field.type) for field in msgspec.structs.fields(WorkloadOptions)}
    owner = {"workload_id": options.pop("workload_id")}
    summary = "The dictionary type for a workload's Compose-style options in the signed JSON of a reservation."
    yield render_typed_dict("OptionFields", summary, options, PARTIAL)
    summary = "The dictionary type for an entry of the signed list ``options``: a workload's id with its options."
    yield render_typed_dict("ListedOptions", summary, owner, "OptionFields")


def render_typed_dict(name: str, summary: str, keys: Mapping[str, str], bases: str = "TypedDict") -> str:
    """Return the class of a dictionary. ``keys`` has the annotation of each key."""
    lines = [f"class {name}({bases}):", f'    """{summary}"""', ""]
    lines += [f"    {key}: {annotation}" for key, annotation in keys.items()]
    return "\n".join(lines)


def walk_models(url: str, registry: Registry) -> Iterator[str]:
    """Yield the urls of all models inside a model, and then its own."""
    for field in registry.get(url).properties:
        if field.reference:
            yield from walk_models(field.reference, registry)
    yield url


def render_complete_model(schema: Schema) -> str:
    """Return the type of the dictionaries that `to_dict` makes of a model's objects."""
    keys = {}
    for field in schema.properties:
        annotation = find_plain_item_type(field)
        if field.kind.name.startswith("L"):
            annotation = f"list[{annotation}]"
        keys[field.name] = annotation
    name = DOCUMENT_TYPES[schema.url]
    for key in OMITTED_FIELDS.get(name, ()):
        keys[key] = f"NotRequired[{keys[key]}]"
    summary = f"The dictionary type for the model `{name}` in a reservation's JSON, with its defaults filled in."
    return render_typed_dict(f"{name}Fields", summary, keys)


def render_written_model(schema: Schema) -> str:
    """Return the type of the dictionaries that a model converts. Any field can be missing or None."""
    keys = {}
    for field in schema.properties:
        annotation = find_plain_item_type(field)
        if field.reference:
            annotation += f" | Written{DOCUMENT_TYPES[field.reference]}"
        if field.kind.name.startswith("L"):
            annotation = f"Sequence[{annotation}]"
        keys[field.name] = f"{annotation} | None"
    name = DOCUMENT_TYPES[schema.url]
    summary = f"The dictionary type for the model `{name}` as a customer can write it in an order: all is optional."
    return render_typed_dict(f"Written{name}", summary, keys, PARTIAL)


def find_plain_item_type(field: Property) -> str:
    """Return the type of a field in plain data, or of its items if it is a list."""
    if field.reference:
        return f"{find_item_type(field, DOCUMENT_TYPES)}Fields"
    return PLAIN_TYPES.get(field.kind.name.removeprefix("L"), "str")


def list_inner_structs(struct: type[msgspec.Struct]) -> list[type[msgspec.Struct]]:
    """Return the structs that the fields of a struct contain."""
    types = [part for field in msgspec.structs.fields(struct) for part in (field.type, *get_args(field.type))]
    return [part for part in types if isinstance(part, msgspec.StructMeta)]


def list_struct_keys(struct: type[msgspec.Struct]) -> dict[str, str]:
    """Return the annotation of each key that a struct has in JSON. A field with a default can be missing."""
    keys = {}
    for field in msgspec.structs.fields(struct):
        annotation = find_json_type(field.type)
        if not field.required:
            annotation = f"NotRequired[{annotation}]"
        keys[field.name] = annotation
    return keys


def find_json_type(annotation: type) -> str:
    """Return the type that a field of a struct has in JSON, where a field that is None is left out."""
    origin = get_origin(annotation)
    arguments = get_args(annotation)
    if origin is Annotated:
        return find_json_type(arguments[0])
    if origin is UnionType:
        return " | ".join(find_json_type(argument) for argument in arguments if argument is not NoneType)
    if origin is Literal:
        return f"Literal{list(arguments)}"
    if origin is tuple:
        return f"Sequence[{find_json_type(arguments[0])}]"
    if origin is Mapping:
        return f"dict[str, {find_json_type(arguments[1])}]"
    if annotation is bytes:
        return "str"
    if issubclass(annotation, msgspec.Struct):
        return f"{annotation.__name__}Fields"
    return annotation.__name__


def render_fields(schema: Schema, types: Mapping[str, str]) -> str:
    """Return a line for each field of a schema. ``types`` has the names of other schemas' types, by url."""
    lines = []
    for field in schema.properties:
        annotation = find_item_type(field, types)
        if field.kind.name.startswith("L"):
            annotation = f"list[{annotation}]"
        lines.append(f"    {field.name}: {annotation}")
    if schema.has_id:
        lines.append("    id: int")
    return "\n".join(lines)


def find_item_type(field: Property, types: Mapping[str, str]) -> str:
    """Return the type of a field, or of its items if it is a list."""
    if not field.reference:
        return TYPES.get(field.kind.name.removeprefix("L"), "str")
    if field.reference not in types:
        raise SystemExit(f"{field.reference} has no type: name it in models/documents.py or models/replies.py")
    return types[field.reference]


def find_reply_type(schema: Schema, registry: Registry) -> str:
    """Return the type of a reply: its own, or that of a reply with the same fields."""
    if schema.url in ALL_TYPES:
        return ALL_TYPES[schema.url]
    for url in REPLY_TYPES:
        if render_fields(registry.get(url), ALL_TYPES) == render_fields(schema, ALL_TYPES):
            return ALL_TYPES[url]
    raise SystemExit(f"{schema.url} has no type: name it in models/replies.py")


def render_signatures(call: CallDeclaration, registry: Registry) -> Iterator[str]:
    """Yield the signature of a call. If flags such as ``status`` change its reply, each combination has its own."""
    schemas = schemas_of(call, registry)
    arguments = {field.name: render_argument(call, field) for field in schemas.input.properties}
    flags = [name for name in arguments if larger_reply(call.name, {name: True})]
    reply_types = []
    for values in product((False, True), repeat=len(flags)):
        given = dict(zip(flags, values, strict=True))
        url = larger_reply(call.name, given)
        reply_type = find_reply_type(registry.get(url) if url else schemas.output, registry)
        reply_types.append(reply_type)
        literals = {flag: "Literal[True]" if given[flag] else "Literal[False] | None = ..." for flag in flags}
        yield render_signature(call, arguments | literals, reply_type)
    if flags:  # for flags that are known only at run time
        yield render_signature(call, arguments, " | ".join(reply_types))


def render_signature(call: CallDeclaration, arguments: Mapping[str, str], reply_type: str) -> str:
    """Return the signature of a call's method, given the annotation of each argument."""
    parameters = ["self", *(f"{name}: {arguments[name]}" for name in call.positional)]
    if keywords := [f"{name}: {annotation}" for name, annotation in arguments.items() if name not in call.positional]:
        parameters += ["*", *keywords]
    return f"({', '.join(parameters)}) -> {reply_type}"


def render_argument(call: CallDeclaration, field: Property) -> str:
    """Return the annotation of an argument, with a default if it is optional. None counts as left out."""
    annotation = find_item_type(field, ALL_TYPES)
    if field.reference:
        annotation += " | Mapping[str, object]"
    elif field.kind.name == "T":
        annotation = "float | date | str"
    if field.kind.name.startswith("L"):
        annotation = f"Sequence[{annotation}]"
    annotation = WIDER_ARGUMENTS.get((call.name, field.name), annotation)
    return annotation if field.name in call.required else f"{annotation} | None = ..."


def format_stub(path: Path, parts: Iterator[str]) -> str:
    """Return the text of a stub as ruff formats it."""
    command = [sys.executable, "-m", "ruff", "format", "--stdin-filename", str(path)]
    return subprocess.check_output(command, input="\n\n".join(parts), encoding="utf-8")  # noqa: S603 - a fixed command


def main() -> int:
    """Write the stubs, or check that they are up to date."""
    registry = Registry(clock=lambda: 0)
    registry.add_folder(FOLDER)
    for call in CALLS:
        schemas_of(call, registry)
    renderers = {
        "documents.pyi": render_documents,
        "replies.pyi": render_replies,
        "calls.pyi": render_calls,
        "../drafts/fields.py": render_plain_data,
    }
    texts = {name: format_stub(STUBS / name, render(registry)) for name, render in renderers.items()}
    for name, text in (texts | {"_calls.json": render_declarations()}).items():
        path = STUBS / name
        if "--check" not in sys.argv[1:]:
            path.write_text(text, encoding="utf-8")
        elif path.read_text(encoding="utf-8") != text:
            print(f"models/{path.name} is out of date: run make stubs")
            return 1
    return 0


if __name__ == "__main__":
    raise SystemExit(main())
