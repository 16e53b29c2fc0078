"""The formats of reservation files: reads and writes YAML, TOML and JSON."""

import json
import re
from collections.abc import Callable, Collection, Mapping
from pathlib import Path
from typing import Any, NamedTuple

import yaml

from ...common.text_files import unseen_near
from ...errors import InputError, Problem
from ...schema._draft import TomlText

_TOML = re.compile(r"""(?:\s*+(?:\#[^\n]*+)?\n)*\s*+(?:\[|[\w.'" -]+=)""")
"""The beginning of a TOML text: a table or a key, after empty lines and comments."""

EXTENSIONS = {".yaml": "yaml", ".yml": "yaml", ".toml": "toml", ".json": "json"}
_FENCED = re.compile(r"\s*```\w*[ \t]*\n(.*\n)```\s*", re.DOTALL)
"""A text that was copied with the code fence around it."""

_LOOSE = re.compile(r",\s*[}\]]|^\s*(?://|/\*|#)", re.MULTILINE)
"""Syntax that JSON does not allow, but similar formats do."""

MAX_VALUES = 2**17  # the maximum number of values in YAML, where aliases can make billions out of a few lines
_MAX_CHARACTERS = 2**24  # the same for these values and their paths together
_MAX_DEPTH = 64
_TABS = re.compile(r"\t[ \t]*")
_MERGE = "tag:yaml.org,2002:merge"


class OrderText(NamedTuple):
    """The parsed content of an order file, with the line of each field."""

    data: Any  # the content as plain data. YAML scalars are strings, as they were typed, or None
    source: str  # the name of the file, for messages
    line: Callable[[str], int]  # returns the line of a field by its path; 0 if it is unknown
    is_json: bool = False  # whether it is JSON, in which values have types
    tag: Callable[[str], str] = lambda _: ""  # returns the YAML tag of a field by its path, as ``!reset``


def read_order_text(text: str, source: str) -> OrderText:
    """Parse a file in the format of its extension, or else of its content.

    Content that begins with ``{`` is tried as JSON first, whatever the extension.
    """
    text = _unwrapped(text, source)
    form = EXTENSIONS.get(Path(source).suffix.lower())
    if form == "json" or text.lstrip().startswith("{"):
        try:
            return OrderText(json.loads(text), source, line=lambda _: 0, is_json=True)
        except (ValueError, RecursionError) as error:
            if form == "yaml":  # where braces stand for a mapping as well
                return read_yaml(text, source)
            line = error.lineno if isinstance(error, json.JSONDecodeError) else 0
            reason = error.msg if isinstance(error, json.JSONDecodeError) else "it is nested too deeply"
            hint = "; JSON has no comments, and no comma after the last value" if _LOOSE.search(text) else ""
            raise _syntax_error("JSON", f"{reason}{hint}", text, source, line) from error
    if form == "toml" or (form is None and _TOML.match(text)):
        toml = TomlText(text, source)
        return OrderText(toml.tables, source, line=toml.line)
    return read_yaml(text, source)


def _unwrapped(text: str, source: str) -> str:
    if not text.strip():
        raise InputError(f"{source} is empty")
    fenced = _FENCED.fullmatch(text)
    return f"\n{fenced[1]}" if fenced else text  # its lines keep their numbers


def _syntax_error(kind: str, reason: str, text: str, source: str, line: int) -> InputError:
    """Return the error for invalid syntax, with a hint on overlooked characters."""
    if kind == "YAML" and text.split("\n")[line - 1].lstrip(" ").startswith("\t"):
        reason = "the line begins with a tab; indent with spaces"
    return InputError.of([Problem(f"this is not {kind}: {reason}{unseen_near(text, line)}", source=source, line=line)])


def read_yaml(text: str, source: str, tags: Collection[str] = (), max_values: int = MAX_VALUES) -> OrderText:
    """Parse YAML, which includes JSON. Local tags other than ``tags`` are refused."""
    text = _unwrapped(text, source)
    try:
        read = _YamlText(text, source, tags, max_values)
    except yaml.YAMLError as error:
        mark = getattr(error, "problem_mark", None) or getattr(error, "context_mark", None)
        line = mark.line + 1 if mark else text.count("\n", 0, getattr(error, "position", 0)) + 1
        reason = getattr(error, "problem", None) or getattr(error, "reason", None) or "it cannot be read"
        is_colon = isinstance(error, yaml.scanner.ScannerError) and mark and text.startswith(":", mark.index)
        hint = "; put a string with a colon into quotes" if is_colon else ""
        if mark and text.startswith("${", mark.index - 1):
            hint = '; inside braces and brackets, put a variable into quotes: "${NAME}"'
        raise _syntax_error("YAML", f"{reason}{hint}", text, source, line) from error
    except RecursionError as error:
        raise InputError(f"{source} is nested too deeply") from error
    return OrderText(read.data, source, lambda path: read.lines.get(path, 0), tag=lambda path: read.tags.get(path, ""))


class _Loader(yaml.SafeLoader):
    """Reads YAML as other programs do: an anchor can be defined again, and a tab can stand for a space."""

    def __init__(self, text: str, check_count: Callable[[int, yaml.Node], None]) -> None:
        super().__init__(text)
        self._check_count = check_count  # ends the parsing of too many values, which is slow
        self._values = 0
        self._depth = 0

    def compose_node(self, parent: yaml.Node | None, index: Any) -> Any:  # noqa: ANN401 - its stubs differ by version
        event = self.peek_event()  # type: ignore[no-untyped-call]
        if not isinstance(event, yaml.AliasEvent):
            self.anchors.pop(event.anchor, None)
        self._depth += 1
        if self._depth > _MAX_DEPTH:
            raise RecursionError
        node = super().compose_node(parent, index)
        self._depth -= 1
        if index is not None and node is not None:  # it is no key
            self._values += 1
            self._check_count(self._values, node)
        return node

    def scan_to_next_token(self) -> None:
        super().scan_to_next_token()
        while blanks := _TABS.match(self.buffer, self.pointer):
            is_indentation = not self.flow_level and not self.buffer[self.pointer - self.column : self.pointer].strip()
            if is_indentation and self.peek(len(blanks[0])) not in "#\n\0":
                return
            self.forward(len(blanks[0]))
            super().scan_to_next_token()

    def scan_flow_scalar(self, style: str) -> Any:  # noqa: ANN401 - as above
        try:
            return super().scan_flow_scalar(style)
        except (ValueError, OverflowError) as error:
            raise yaml.MarkedYAMLError(problem="an escape is no character", problem_mark=self.get_mark()) from error


class _YamlText:
    """A YAML document as plain data, with the line of each field by its path."""

    def __init__(self, text: str, source: str, known_tags: Collection[str], max_values: int) -> None:
        self._max_values = max_values
        self._source = source
        self._known_tags = known_tags
        self._parts = self._characters = 0
        self.lines: dict[str, int] = {}
        self.tags: dict[str, str] = {}
        loader: Any = _Loader(text, self._check_count)
        root = loader.get_node() if loader.check_node() else None
        if loader.check_node():
            raise yaml.MarkedYAMLError(
                problem="it contains several documents", problem_mark=loader.get_event().start_mark
            )
        self.data = self._plain(root, "")

    def _check_count(self, values: int, node: yaml.Node) -> None:
        if values > self._max_values:
            raise self._refused(f"has more than {self._max_values} values", node)

    def _plain(self, node: yaml.Node | None, path: str) -> Any:  # noqa: ANN401 - plain data
        """Return the data of a node, and note the line of each field in it."""
        if node is None:
            return None
        self._parts += 1
        self._characters += len(path) + len(node.value)
        self._check_count(self._parts, node)
        if self._characters > _MAX_CHARACTERS:
            raise self._refused(f"has more than {_MAX_CHARACTERS // 2**20} MiB of values", node)
        if node.tag in self._known_tags:
            self.tags[path] = node.tag
        elif node.tag.startswith("!"):
            raise self._refused(f"the tag {node.tag} is not supported; write the value itself", node)
        self.lines.setdefault(path, node.start_mark.line + 1)
        if isinstance(node, yaml.SequenceNode):
            return [self._at(f"{path}[{index}]", each, each) for index, each in enumerate(node.value)]
        if isinstance(node, yaml.MappingNode):
            return self._mapping(node, path)
        return None if node.tag == "tag:yaml.org,2002:null" else node.value

    def _mapping(self, node: yaml.Node, path: str) -> dict[str, Any]:
        """Return the data of a mapping. Its own fields win over those merged with ``<<``."""
        fields: dict[str, Any] = {}
        merged: dict[str, Any] = {}
        bases = [value for key, value in node.value if key.tag == _MERGE]  # there may be several
        bases = [each for base in bases for each in (base.value if base.id == "sequence" else [base])]
        for base in reversed(bases):  # what is read last counts, with its lines
            if base.id != "mapping":
                raise self._refused("<< merges only mappings, as in <<: *defaults", base)
            merged |= self._plain(base, path)
        for key, value in node.value:
            if key.id != "scalar":
                raise self._refused("a name is expected here, not a list or a mapping", key)
            if key.value in fields:
                merge = "; put all its keys into one, as in {open: […], join: […]}"
                raise self._refused(
                    f"{key.value} is given twice{merge if key.value == 'x-workloadmanager' else ''}", key
                )
            if key.tag != _MERGE:
                fields[key.value] = self._at(f"{path}.{key.value}" if path else key.value, key, value)
        return {**merged, **fields}

    def _at(self, path: str, start: yaml.Node, node: yaml.Node) -> Any:  # noqa: ANN401 - plain data
        self.lines[path] = start.start_mark.line + 1
        return self._plain(node, path)

    def _refused(self, reason: str, node: yaml.Node) -> InputError:
        return InputError.of([Problem(reason, source=self._source, line=node.start_mark.line + 1)])


HEADING = """\
# A reservation. Change what you like, then order it with `workloadmanager reservation register`.
# `workloadmanager explain` lists all fields.
"""
NOTES = {
    "customer_tid": "Who orders it: a user's name or threebot id.",
    "expiration_reservation": "How long it runs after it is registered, or its end: a date means 00:00 UTC that day.",
    "containers": """\
What runs. Add variables to environment, and options such as name, command, files and healthcheck:
`workloadmanager explain container` lists them. A further container can leave out its node_id and its network.""",
    "volumes": "Volumes, of type SSD or HDD, that containers on the same node mount by their number or name.",
    "zdbs": "0-db namespaces. Anybody can use one without a password.",
    "kubernetes": "Machines of a cluster. Size 1 has 1 core, 2 GiB of memory and 50 GiB of disk, size 2 twice that.",
    "networks": """\
Made for exactly these nodes: their keys and secrets are sealed, so that no other node can read them.
To use other nodes, make a new file.""",
}
"""The comment above each part, in their order in the file."""


def format_of(file: str) -> str:
    """Return the format of a file by its extension; stdout is YAML."""
    if file == "-":
        return "yaml"
    found = EXTENSIONS.get(Path(file).suffix.lower())
    if found is None:
        raise InputError(f"{file} is not a .yaml, .toml or .json file: name it {Path(file).stem or 'order'}.yaml")
    return found


def write_order_text(reservation: Mapping[str, Any], form: str) -> str:
    """Return a reservation as text, with comments except in JSON."""
    if form == "json":
        return json.dumps(reservation, indent=2, ensure_ascii=False) + "\n"
    blocks = [HEADING]
    for name, note in NOTES.items():
        if name in reservation:
            comment = "".join(f"# {line}\n" for line in note.splitlines())
            part = {name: reservation[name]}
            if form == "toml":
                import tomlkit

                text = tomlkit.dumps(part).lstrip()
            else:
                text = yaml.safe_dump(part, sort_keys=False, allow_unicode=True, width=10**9)
            blocks.append(comment + text)
    return "\n".join(blocks)
