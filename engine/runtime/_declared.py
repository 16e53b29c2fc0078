"""Keeps stored fields out of the reply of a package's call, unless its block ``out`` declares them.

``docs/reference/schema.md`` has the rules, under "Docstring blocks". What the package has computed stays as it is.
"""

import dataclasses
import logging
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from msgspec import Struct, structs

from ...errors import InputError
from ...schema import Registry, Schema, is_secret
from ._declaration import OWN_NAMESPACE
from ._replies import ErrorDetails, Reply

logger = logging.getLogger(__name__)

_LEFT_OUT = "the reply of %s lacks stored fields that its block 'out' does not declare: %s. Declare what it needs."


class ReplyFilter:
    """Strips stored fields that an add-on package's call does not declare from its replies, and logs each once."""

    def __init__(self, call: str, registry: Registry, output: Schema, model_urls: tuple[str, ...]) -> None:
        self._call = call
        self._registry = registry
        self._output = output
        self._models = {url: _list_marks(registry.get(url)) for url in model_urls}
        self._secrets = {name for names in self._models.values() for name in names if is_secret(name)}
        self._logged = set[str]()

    def apply(self, reply: object) -> object:
        """Return a reply without the stored fields that its call does not declare."""
        left_out = set[str]()
        kept = self._cut(reply, self._find_declared(reply), left_out)
        if new := left_out - self._logged:
            self._logged |= new
            logger.warning(_LEFT_OUT, self._call, ", ".join(sorted(new)))
        return kept

    def _find_declared(self, reply: object) -> Schema:
        """Return the schema of a reply. As in the original system, an object can stand for the field that holds it."""
        first = reply[0] if isinstance(reply, list | tuple) and reply else reply
        fields = _read_fields(first) or {}
        urls = [schema.url] if (schema := _get_schema(first)) else self._find_models(fields)
        if self._output.url in urls or not urls:
            return self._output
        for field in self._output.properties:
            is_whole_block = len(self._output.properties) == 1 and field.name not in fields
            if field.reference in urls or (field.reference and is_whole_block):
                return self._registry.get(field.reference)
        return self._output

    def _find_models(self, fields: Mapping[Any, object]) -> list[str]:
        """Return the urls of the models of which a dictionary has all fields, so that it counts as a stored object."""
        return [url for url, names in self._models.items() if names <= fields.keys()]

    def _cut(self, value: object, declared: Schema | None, left_out: set[str]) -> object:
        """Return the declared part of a value, or the value itself if that is all of it."""
        if isinstance(value, list | tuple):
            items = [self._cut(item, declared, left_out) for item in value]
            if all(kept is item for kept, item in zip(items, value, strict=True)):
                return value
            return items if isinstance(value, list) else tuple(items)
        given = _read_fields(value)
        if given is None:
            return value
        schema = _get_schema(value)
        if schema and not _is_computed(schema):
            return self._cut_object(value, given, declared, left_out)
        kept = self._cut_mapping(given, declared, left_out)
        return value if _is_same(kept, given) else kept

    def _cut_mapping(self, given: Mapping[Any, object], declared: Schema | None, left_out: set[str]) -> dict[Any, Any]:
        fields = self._select_fields(given, declared, left_out)
        stored = self._secrets.union(*(self._models[url] for url in self._find_models(given))) - {"id"}
        left_out.update((stored & given.keys()) - fields.keys())
        return {
            name: fields[name] if name in fields else self._cut(value, None, left_out)
            for name, value in given.items()
            if name in fields or name not in stored
        }

    def _cut_object(
        self, obj: object, given: Mapping[str, object], declared: Schema | None, left_out: set[str]
    ) -> object:
        fields = self._select_fields(given, declared, left_out)
        left_out.update(given.keys() - fields.keys() - {"id"})
        if declared is None:
            return {}
        if getattr(_get_schema(obj), "url", "") == declared.url and _is_same(fields, given):
            return obj
        try:
            return declared.convert(fields)
        except InputError:  # a field has another type than declared; the change is stored, so the call must not fail
            return declared.type(**fields)

    def _select_fields(self, given: Mapping[Any, Any], declared: Schema | None, left_out: set[str]) -> dict[str, Any]:
        if declared is None:
            return {}
        fields = {}
        for field in declared.properties:
            if field.name not in given or (field.name in self._secrets and declared.url in self._models):
                continue
            if field.reference:
                fields[field.name] = self._cut(given[field.name], self._registry.get(field.reference), left_out)
            else:
                fields[field.name] = self._check_plain(field.name, given[field.name], left_out)
        if declared.has_id and "id" in given:
            fields["id"] = given["id"]
        return fields

    def _check_plain(self, name: str, value: object, left_out: set[str]) -> object:
        """Return the value of a field that is no object, without secret fields. Refuse it if it has a stored object."""
        if isinstance(value, list | tuple | set | frozenset):
            items = [self._check_plain(name, item, left_out) for item in value]
            return value if all(kept is item for kept, item in zip(items, value, strict=True)) else items
        given = _read_fields(value)
        if given is None:
            return value
        if (schema := _get_schema(value)) and not _is_computed(schema):
            raise TypeError(f"{self._call} returns a stored {schema.url} in {name}, which 'out' declares as no object")
        left_out.update(self._secrets.intersection(given))
        kept = {key: self._check_plain(name, item, left_out) for key, item in given.items() if key not in self._secrets}
        return value if _is_same(kept, given) else kept


def _list_marks(model: Schema) -> set[str]:
    """Return the keys by which a dictionary is known as an object of a model. A single field is not enough."""
    names = {field.name for field in model.properties}
    return names if len(names) > 1 else {*names, "id"}


def _get_schema(value: object) -> Schema | None:
    return getattr(type(value), "__schema__", None)


def _is_computed(schema: Schema) -> bool:
    """Return whether a schema is a block of a package's call. The calls of the host answer with what is stored."""
    return schema.url.startswith("actors.") and not schema.url.startswith(f"actors.{OWN_NAMESPACE}.")


def _read_fields(value: Any) -> Mapping[Any, object] | None:  # noqa: ANN401 - checked here
    """Return the fields of a dictionary, a struct or a dataclass; None for any other value."""
    if isinstance(value, Mapping):
        return value
    if isinstance(value, Struct):
        return structs.asdict(value)
    if dataclasses.is_dataclass(type(value)):
        return {field.name: getattr(value, field.name) for field in dataclasses.fields(value)}
    return None


def _is_same(kept: Mapping[Any, object], given: Mapping[Any, object]) -> bool:
    return len(kept) == len(given) and all(value is given[name] for name, value in kept.items())


class FilteredReply(NamedTuple):
    """A wrapper of a reply future that strips an actor's answer of undeclared fields, in the answering thread."""

    reply: Reply
    reply_filter: ReplyFilter
    answer_error: Callable[[Exception], None]

    def set(self, value: object = None) -> None:
        """Answer with a value."""
        try:
            kept = self.reply_filter.apply(value)
        except Exception as error:  # noqa: BLE001 - the caller gets it
            self.answer_error(error)
        else:
            self.reply.set(kept)

    def set_exception(self, exc_info: ErrorDetails | None = None) -> None:
        """Answer with an error."""
        self.reply.set_exception(exc_info)
