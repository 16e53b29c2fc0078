"""The registry of schemas, by url and md5, and the blocks of docstrings."""

from __future__ import annotations

import hashlib
import inspect
import re
import textwrap
import threading
from collections.abc import Callable, Iterable, Iterator
from contextlib import contextmanager
from functools import lru_cache, partial
from graphlib import CycleError, TopologicalSorter
from pathlib import Path
from typing import TYPE_CHECKING, NamedTuple

from ..common.words import brief
from ..errors import InputError, Problem, SchemaError
from ._conversion import InvalidValue, checked_text, near_miss
from ._draft import UnparsedSchema, read_folder, read_schemas, read_text_form
from ._property import read_lines
from ._schema import ObjectKind, Schema, StructMaker, schema_of

if TYPE_CHECKING:
    from importlib.resources.abc import Traversable


_OPENS = re.compile(r"(?P<fence>```|''')\s*(?P<name>in|out|acl)\s*")
_MIN_URL_LENGTH = 6
_MAX_GUESSES = 10  # each searches all urls


class SchemaReference(NamedTuple):
    """A block in an actor's docstring that declares its arguments or its reply by the url of a schema."""

    url: str
    source: str  # where the block is
    line: int  # its line there, from 1


class SchemaBlock(NamedTuple):
    """The text and the position of a data schema that an actor's docstring declares between code fences."""

    text: str  # without common indentation
    line: int  # how many lines of the docstring come before it


class DocstringSchemas(NamedTuple):
    """The input, output and access blocks parsed from an actor's docstring, and the help text without them."""

    input: SchemaBlock | None  # ``in``
    output: SchemaBlock | None  # ``out``
    acl: SchemaBlock | None
    help: str  # the docstring without its blocks


def read_blocks(docstring: str) -> DocstringSchemas:
    """Split a docstring into its blocks, fenced by three backticks or three quotes.

    Fences with another name than ``in``, ``out`` or ``acl``, such as ``python``, belong to the help.
    """
    blocks: dict[str, SchemaBlock] = {}
    problems: list[Problem] = []
    help_lines: list[str] = []
    lines = iter(enumerate(docstring.split("\n"), 1))  # no other character ends a line of Python source
    for number, line in lines:
        opened = _OPENS.fullmatch(line.strip())
        if opened is None:
            help_lines.append(line)
            continue
        inside = []
        for _, inner in lines:
            if inner.strip() == opened["fence"]:
                break
            inside.append(inner)
        else:
            problems.append(Problem(f"the block '{opened['name']}' is not closed", line=number))
        if opened["name"] in blocks:
            problems.append(Problem(f"there are two blocks '{opened['name']}'", line=number))
        blocks[opened["name"]] = SchemaBlock(textwrap.dedent("\n".join(inside)), number)
    SchemaError.raise_if_any(problems)
    help_text = re.sub(r"\n{3,}", "\n\n", inspect.cleandoc("\n".join(help_lines))).strip()
    return DocstringSchemas(blocks.get("in"), blocks.get("out"), blocks.get("acl"), help_text)


class Registry:
    """The registry of data schemas, by url and by md5. For a url, the newest version is used.

    Arguments:
        clock: returns the current Unix time; relative dates (``+4h``) need it. Without one, `Schema.convert` refuses
            them unless it gets ``now``.
    """

    def __init__(self, *, clock: Callable[[], int] | None = None) -> None:
        self._clock = clock
        self._maker = StructMaker(self.get, self._reduce)
        self._by_md5: dict[str, Schema] = {}
        self._by_url: dict[str, Schema] = {}
        self._references: list[SchemaReference] = []
        self._later: dict[Callable[[Registry], object], bool] = {}  # with whether each has run
        self._later_lock = threading.RLock()
        self._is_catching_up = False

    def __iter__(self) -> Iterator[Schema]:
        """Yield the newest schema of each url, in the order of their first registration."""
        self._catch_up()
        return iter(tuple(self._by_url.values()))

    def __contains__(self, url: object) -> bool:
        self._catch_up()
        return isinstance(url, str) and url.strip().lower() in self._by_url

    @contextmanager
    def all_or_nothing(self) -> Iterator[None]:
        """Undo all registrations of a ``with`` block if it fails."""
        self._catch_up()
        before = {**self._by_md5}, {**self._by_url}, [*self._references]
        try:
            yield
        except BaseException:
            self._by_md5, self._by_url, self._references = before
            self._maker.forget()
            raise

    def add_text(self, text: str, *, source: str = "<text>", documents: bool = True) -> list[Schema]:
        """Register every schema of a text, and return them in its order.

        The text is TOML, or the text form, which begins with an ``@url`` line; its source is named in messages.
        Objects of a schema can have an ``id``, unless another schema of the text refers to it, or ``documents`` is
        False.

        Raises:
            SchemaError: with every error and its line; nothing is registered then.
        """
        return self._register(self._read_texts([(text, source)], []), documents=documents)

    def add_folder(self, folder: Traversable | Path, *, all_ids: bool = False) -> list[Schema]:
        """Register all ``*.toml`` files of a folder and its subfolders, except names that begin with ``_``.

        With ``all_ids``, the objects of a schema can have an ``id`` even if another one refers to it.
        """
        return self._register(self._read_texts(*read_folder(folder)), documents=True, all_ids=all_ids)

    def add_block(self, text: str, *, url: str, source: str, line: int = 0) -> Schema | SchemaReference:
        """Register a docstring block: fields in the text form, or one ``!url``. Its objects have no ``id``.

        Arguments:
            text: the text between the fences.
            url: the url for the schema of its fields.
            source: where the block is, for messages.
            line: how many lines come before the text in its source.

        Raises:
            SchemaError: with every error and its line; nothing is registered then.
        """
        lines = [(number, content.strip()) for number, content in enumerate(text.split("\n"), line + 1)]
        lines = [(number, content) for number, content in lines if content and not content.startswith("#")]
        if len(lines) == 1 and lines[0][1].startswith("!"):
            number, target = lines[0]
            reference = SchemaReference(target[1:].partition("#")[0].strip().lower(), source, number)
            self._references.append(reference)
            return reference
        drafts, problems = read_text_form(text, source, url=url, lines_before=line)
        if len(drafts) > 1:
            problems.append(Problem("a block holds one schema", source=source, line=drafts[1].line))
        (schema,) = self._read(drafts[:1], problems)
        if schema.url != url.lower() and schema.url in self and self.get(schema.url).md5 != schema.md5:
            message = f"{schema.url} is another schema already; give the block a url of its own, or none"
            raise SchemaError.of([Problem(message, source=source, line=schema.line)])
        return self._register([schema], documents=False)[0]

    def add_later(self, add: Callable[[Registry], object]) -> None:
        """Let a function register schemas once, as soon as they may be needed. Short programs need few of them."""
        with self._later_lock:
            self._later.setdefault(add, False)

    def _catch_up(self, url: str = "") -> None:
        """Run the functions of `add_later` in their order: all, or until a url is registered."""
        with self._later_lock:
            if self._is_catching_up:
                return
            self._is_catching_up = True
            try:
                for add, has_run in list(self._later.items()):
                    if not has_run and url not in self._by_url:
                        add(self)
                        self._later[add] = True
            finally:
                self._is_catching_up = False

    def get(self, url: str) -> Schema:
        """Return the newest schema of a url, ignoring case. Raises `InputError` for an unknown one."""
        if url not in self._by_url:
            url = url.strip().lower()
            self._catch_up(url)
            if url not in self._by_url:
                raise InputError(_unknown(url, self._by_url))
        return self._by_url[url]

    def by_md5(self, md5: str) -> Schema:
        """Return the schema with an md5, even if there is a newer version."""
        self._catch_up()
        schema = self._by_md5.get(md5.strip().lower())
        if schema is None:
            raise InputError(f"there is no schema with the md5 '{md5[:40]}'")
        return schema

    def urls(self) -> list[str]:
        """Return the url of every schema, sorted."""
        return sorted(schema.url for schema in self)

    def resolve(self) -> None:
        """Check that every reference names a schema, and that no object contains itself."""
        wanted = [(url, "", source, line) for url, source, line in self._references]
        for schema in self:
            named = (field for field in schema.properties if field.reference)
            wanted += [(field.reference, f"{schema.url}.{field.name}", schema.source, field.line) for field in named]
        problems: list[Problem] = []
        for url, path, source, line in wanted:
            if url not in self._by_url:
                known = self._by_url if len(problems) < _MAX_GUESSES else ()
                problems.append(Problem(_unknown(url, known), path, source, line))
        SchemaError.raise_if_any(problems or self._cycle_problems())

    def _reduce(self, obj: object) -> tuple[object, ...]:
        """Pickle an object together with the schemas that it needs, as no other process has its type."""
        schemas = [schema_of(obj)]
        for schema in schemas:  # which grows meanwhile
            urls = dict.fromkeys(field.reference for field in schema.properties if field.reference)
            schemas += [inner for inner in map(self.get, urls) if inner not in schemas]
        texts = tuple((schema.text, schema.has_id) for schema in schemas)
        return _unpickle, (texts, schemas[0].encode(obj))

    def _cycle_problems(self) -> list[Problem]:
        """Return the first property through which an object contains itself."""
        held = {
            schema.url: {field.reference: field for field in schema.properties if isinstance(field.kind, ObjectKind)}
            for schema in self
        }
        try:
            TopologicalSorter(held).prepare()
        except CycleError as error:
            inner, outer = error.args[1][:2]
            each = held[outer][inner]
            message = f"is a circular reference to {inner}; use a list (LO), which can be empty"
            return [Problem(message, f"{outer}.{each.name}", self._by_url[outer].source, each.line)]
        return []

    def _read_texts(self, texts: list[tuple[str, str]], problems: list[Problem]) -> list[Schema]:
        self._catch_up()  # so that the newest text of a url wins
        drafts: list[UnparsedSchema] = []
        for text, source in texts:
            try:
                checked_text(text)
            except InvalidValue as refusal:
                problems.append(Problem(str(refusal), source=source))
                continue
            clean = text.removeprefix("\ufeff").replace("\r\n", "\n").replace("\r", "\n").replace("\xa0", " ")
            new_drafts, errors = read_schemas(clean, source)
            drafts += new_drafts
            problems += errors
        return self._read(drafts, problems)

    def _read(self, drafts: list[UnparsedSchema], problems: list[Problem]) -> list[Schema]:
        """Return the schemas of drafts. Raises `SchemaError` for ``problems`` and for errors in the drafts."""
        schemas = [self._schema_of(draft, problems) for draft in drafts]
        SchemaError.raise_if_any(problems)
        return schemas

    def _schema_of(self, draft: UnparsedSchema, problems: list[Problem]) -> Schema:
        if len(draft.url) < _MIN_URL_LENGTH or " " in draft.url or not draft.url.isprintable():
            message = (
                f"'{brief(draft.url)}' is not a url: use {_MIN_URL_LENGTH} or more printable characters, no spaces"
            )
            problems.append(Problem(message, source=draft.source, line=draft.line))
        properties, text = read_lines(draft, partial(ObjectKind, self.get), problems)
        directives = [entry for entry in draft.entries if entry.key.startswith("@")]
        return Schema(
            url=draft.url,
            md5=hashlib.md5(text.replace(" ", "").replace("\n", "").encode(), usedforsecurity=False).hexdigest(),
            text=text,
            help=draft.help,
            directives={entry.key[1:].strip().lower(): entry.value.partition("#")[0].strip() for entry in directives},
            properties=properties,
            source=draft.source,
            line=draft.line,
            maker=self._maker,
            clock=self._clock,
        )

    def _register(self, schemas: list[Schema], *, documents: bool, all_ids: bool = False) -> list[Schema]:
        """Register schemas that were loaded together. Those that no other schema refers to are documents."""
        first: dict[str, Schema] = {}
        for schema in schemas:  # the md5 ignores spaces and line ends, so two urls can have the same
            if (owner := first.setdefault(schema.md5, self._by_md5.get(schema.md5, schema)).url) != schema.url:
                message = f"{schema.url} has the same md5 as {owner}; give it another url"
                raise SchemaError.of([Problem(message, source=schema.source, line=schema.line)])
        embedded = {
            field.reference for schema in schemas for field in schema.properties if field.reference != schema.url
        }
        registered = []
        for schema in schemas:
            schema.has_id = all_ids or (documents and schema.url not in embedded)
            schema.is_storable = all_ids
            schema.is_part = all_ids and schema.url in embedded
            known = self._by_md5.setdefault(schema.md5, schema)
            before = self._by_url.get(schema.url, known)
            self._by_url[schema.url] = known
            if before is not known:  # last, to drop types that other threads create meanwhile
                self._maker.forget()
            registered.append(known)
        return registered


def _unpickle(texts: tuple[tuple[str, bool], ...], data: bytes) -> object:
    return _load_first(texts).decode(data)


@lru_cache
def _load_first(texts: tuple[tuple[str, bool], ...]) -> Schema:
    """Register schemas, each given with whether it has an id, and return the first."""
    registry = Registry()
    for text, has_id in texts:
        registry.add_text(text, documents=has_id)
    return next(iter(registry))


def _unknown(url: str, known: Iterable[str]) -> str:
    return f"there is no schema '{brief(url, 100)}'{near_miss(url, known)}"
