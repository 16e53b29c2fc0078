"""Parses the public names that customers ask for, such as ``choir:80`` (``docs/domains.md``)."""

import re
from collections.abc import Callable, Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

from ...client.web_names import SCHEME, web_name
from ...common.amounts import truth_in
from ...common.words import brief
from ...errors import InputError, Problem
from ...rules import MAX_SITES
from ...schema import near_miss
from ._options import folded

TOO_MANY = f"a reservation has at most {MAX_SITES} names"
MAX_PORT = 65535
NOT_HTTP = frozenset(
    {21, 22, 2222}  # FTP and SSH
    | {25, 110, 143, 465, 587, 993, 995, 4190}  # mail
    | {53, 853, 389, 636}  # DNS and LDAP
    | {1883, 8883, 3478, 5349, 5060, 5222, 5269, 6667, 6697, 64738}  # messages and calls
    | {1935, 6881, 22000, 51413}  # streams and file sharing
    | {7777, 25565, 27015}  # games
)
"""The usual TCP ports of public services that do not speak HTTP."""

_FIELDS = ("name", "port", "gateway")


@dataclass(frozen=True)
class Publication:
    """A request to publish a container's port under a host name, which is normalised or raises `InputError`."""

    name: str = ""  # a label below the gateway's domain, or a whole host name; empty for that of the reservation
    port: int = 0  # 0 for the only one that the container has
    gateway: str = ""  # a node, by id or name; empty for the requested one, or the best
    ports: tuple[int, ...] = ()  # the container's ports in the file, which win over those of the image
    mapped_port: int = 0  # the container's side, if the file has ``port`` only as the host's side of a line
    origin: Problem = field(default=Problem("", "publish"), compare=False)  # its location, for errors
    port_example: str = field(default="", compare=False)  # how a port is written there, with {} for it
    name_example: str = field(default="", compare=False)  # likewise for a name, if it has none

    def __post_init__(self) -> None:
        try:
            object.__setattr__(self, "name", web_name(self.name))
        except InputError as error:
            raise InputError.of([self.problem(error.message)]) from error

    def problem(self, message: str) -> Problem:
        """Return a validation error at its location."""
        return replace(self.origin, message=message)

    def refused(self, message: str, *, is_for_name: bool) -> Problem:
        """Return the server's error about it, at its location."""
        named = message if self.name in message else f"{self.name}: {message}"
        return self.problem(f"{named} (write {self.name_example})" if is_for_name and self.name_example else named)

    def as_dict(self) -> dict[str, Any]:
        """Return it as an order file has it."""
        return {name: value for name in _FIELDS if (value := getattr(self, name))}


def port_in(text: str) -> int:
    """Parse the port of a container; 0 for an empty string."""
    digits = text.strip().lower().removesuffix("/tcp")
    if digits and not (re.fullmatch("[0-9]{1,5}", digits) and 0 < int(digits) <= MAX_PORT):
        raise InputError(f'"{brief(text, 40)}" is not a port: give the one of the container, from 1 to {MAX_PORT}')
    return int(digits or 0)


def tcp_ports_in(texts: Iterable[str]) -> tuple[int, ...]:
    """Return the TCP ports among strings such as ``80/tcp``, ``53/udp`` and ``80``."""
    found = (re.fullmatch("([0-9]{1,5})(/tcp)?", text) for text in texts)
    return tuple(int(each[1]) for each in found if each and 0 < int(each[1]) <= MAX_PORT)


def publication_of(text: str, *, path: str) -> Publication:
    """Parse ``NAME[:PORT]``. Errors get ``path``."""
    name, _, port = SCHEME.sub("", text.strip()).partition(":")
    try:
        number = port_in(port.removesuffix("/"))
        name = web_name(name)
    except InputError as error:
        raise InputError.of([Problem(f"{error.message}; the form is NAME[:PORT]", path)]) from error
    return Publication(name, number, origin=Problem("", path), port_example=f"{name}:{{}}")


def read_publications(value: object, path: str) -> tuple[list[Publication], list[Problem]]:
    """Read the field ``publish`` of a container in an order file. Return its entries, and all errors."""
    entries = value if isinstance(value, list) else [value]
    found = list[Publication]()
    problems = list[Problem]()
    if len(entries) > MAX_SITES:
        return [], [Problem(TOO_MANY, path)]
    for position, entry in enumerate(entries):
        entry_path = f"{path}[{position}]" if isinstance(value, list) else path
        try:
            if isinstance(entry, Mapping):
                found.append(_of_table(entry, entry_path))
            elif isinstance(entry, list):
                problems.append(Problem("must be a name, or have the fields name, port and gateway", entry_path))
            elif entry is not None and (truth := truth_of(str(entry))) is not False:
                found.append(_of_table({}, entry_path) if truth else publication_of(str(entry), path=entry_path))
        except InputError as error:
            problems += error.errors
    return found, problems


def truth_of(text: str) -> bool | None:
    """Parse yes (the default name) or no (no name). Return None for any other string."""
    return truth_in(text) if text.isalpha() and len(text) > 1 else None


def _of_table(table: Mapping[str, Any], path: str) -> Publication:
    fields = dict[str, Any]()
    problems = list[Problem]()
    readers: dict[str, Callable[[str], object]] = {"name": web_name, "port": port_in, "gateway": str.strip}
    for typed, value in table.items():
        try:
            if (key := folded(typed)) not in _FIELDS:
                advice = near_miss(typed, _FIELDS) or f"; there are {', '.join(_FIELDS)}"
                problems.append(Problem(f"is not a field here{advice}", f"{path}.{typed}"))
            elif isinstance(value, Mapping | list | bool):
                problems.append(Problem("must be a string or a number", f"{path}.{typed}"))
            elif value is not None:
                fields[key] = readers[key](str(value))
        except InputError as error:
            problems.append(Problem(error.message, f"{path}.{typed}"))
    InputError.raise_if_any(problems)
    example = "" if fields.get("name") else "name: NAME"
    return Publication(**fields, origin=Problem("", path), port_example="port: {}", name_example=example)
