"""The fields for the variables of a pasted Compose file. They never show a value."""

from collections.abc import Iterator
from typing import NamedTuple

from starlette.datastructures import QueryParams

from ....drafts import PastedFile
from ._secrets import VARIABLE

TYPE_PASSWORD = "Type this password, or tick that it stays empty."  # noqa: S105 - a message


class VariableField(NamedTuple):
    """The form field for one variable of a pasted Compose file."""

    id: str
    name: str
    example: str
    hint: str = ""
    is_masked: bool = True
    may_be_empty: bool = False  # whether it has the tick "Leave it empty"
    is_empty: bool = False  # whether that is set


class VariableValues:
    """What the customer has typed for the variables of a pasted Compose file.

    Attributes:
        values: by name. An empty one was ticked to stay empty.
    """

    def __init__(self, given: QueryParams) -> None:
        self._typed = {name.removeprefix(VARIABLE): text for name, text in given.items() if name.startswith(VARIABLE)}
        self.values = dict.fromkeys(given.getlist("empty"), "")
        self.values |= {name: text for name, text in self._typed.items() if text}

    def secrets(self) -> QueryParams:
        """Return the fields with their values."""
        return QueryParams({f"{VARIABLE}{name}": text for name, text in self._typed.items()})

    def list_fields(self, pasted: PastedFile, *, may_keep: bool = False) -> Iterator[VariableField]:
        """Yield a field for each variable of a file. While the file is malformed, the earlier fields stay.

        With ``may_keep``, an empty field keeps a sealed value, so only its tick takes that away.
        """
        readings = pasted.project.readings if pasted.project else ()
        sealed = {name for reading in readings for name in (*reading.given, *reading.unset)}
        for variable in pasted.variables:
            field = self._make_field(variable.name)
            hint = f"Line {variable.line} asks for it{', and has a default' if variable.has_default else ''}."
            if variable.name in sealed:
                hint += " It is sealed for the node."
            may_be_empty = field.is_empty or variable.is_missing or (may_keep and variable.name in sealed)
            yield field._replace(hint=hint, is_masked=variable.is_password, may_be_empty=may_be_empty)
        if pasted.project is None:
            found = {variable.name for variable in pasted.variables}
            yield from (self._make_field(name) for name in self._typed if name not in found)

    def _make_field(self, name: str) -> VariableField:
        example = "as you typed it" if self.values.get(name) else ""
        is_empty = self.values.get(name) == ""
        return VariableField(f"{VARIABLE}{name}", name, example, may_be_empty=is_empty, is_empty=is_empty)


def ask_for_passwords(pasted: PastedFile) -> dict[str, str]:
    """Return an error for each password that would be empty, by the id of its field."""
    missing = [f"{VARIABLE}{variable.name}" for variable in pasted.variables if variable.is_missing]
    return dict.fromkeys(missing, TYPE_PASSWORD)
