"""Keeps stored fields out of the reply of a package's call, unless its block ``out`` declares them."""

import dataclasses
from collections.abc import Callable, Mapping
from typing import Any, NamedTuple

from msgspec import Struct, structs

from ...errors import InputError
from ...schema import Registry, Schema
from ._replies import ErrorDetails, Reply


class ReplyFilter:
    """Cuts replies down. In plain data, a stored field is a key with the name of a field of the package's models."""

    def __init__(self, registry: Registry, output: Schema, model_urls: tuple[str, ...]) -> None:
        self._registry = registry
        self._output = output
        self._stored_names = {field.name for url in model_urls for field in registry.get(url).properties}

    def apply(self, reply: object) -> object:
        """Return a reply without the stored fields that its call does not declare."""
        return self._cut(reply, self._output)

    def _cut(self, value: Any, declared: Schema | None) -> object:  # noqa: ANN401 - checked here
        """Return the declared part of a value, or the value itself if that is all of it."""
        kept: object = value
        if isinstance(value, list):
            kept = [self._cut(item, declared) for item in value]
        elif isinstance(value, tuple):
            kept = tuple(self._cut(item, declared) for item in value)
        elif isinstance(value, Mapping):
            kept = self._cut_mapping(value, declared)
        elif hasattr(type(value), "__schema__"):
            kept = {} if declared is None else self._cut_object(value, declared)
        elif isinstance(value, Struct) or dataclasses.is_dataclass(type(value)):
            fields = _read_fields(value)
            kept_fields = self._cut_mapping(fields, declared)
            kept = value if kept_fields == fields else kept_fields
        return value if kept is value or kept == value else kept

    def _cut_mapping(self, given: Mapping[Any, object], declared: Schema | None) -> dict[Any, object]:
        fields = {} if declared is None else self._select_fields(given, declared)
        kept = {}
        for name, value in given.items():
            if name in fields:
                kept[name] = fields[name]
            elif name not in self._stored_names:
                kept[name] = self._cut(value, None)
        return kept

    def _cut_object(self, obj: Any, declared: Schema) -> object:  # noqa: ANN401 - of any schema
        given = structs.asdict(obj)
        fields = self._select_fields(given, declared)
        if obj.__schema__.url == declared.url and fields == given:
            return obj
        try:
            return declared.convert(fields)
        except InputError:  # a field has another type than declared; the change is stored, so the call must not fail
            return declared.type(**fields)

    def _select_fields(self, given: Mapping[str, object], declared: Schema) -> dict[str, object]:
        fields = {}
        for field in declared.properties:
            if field.name in given:
                value = given[field.name]
                fields[field.name] = self._cut(value, self._registry.get(field.reference)) if field.reference else value
        if declared.has_id and "id" in given:
            fields["id"] = given["id"]
        return fields


def _read_fields(record: Any) -> dict[str, object]:  # noqa: ANN401 - a struct or a dataclass
    if isinstance(record, Struct):
        return structs.asdict(record)
    return {field.name: getattr(record, field.name) for field in dataclasses.fields(record)}


class FilteredReply(NamedTuple):
    """Passes an answer on through a filter, in whichever thread it is given."""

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
