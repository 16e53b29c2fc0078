"""The environment of a service: ``env_file`` and ``environment``."""

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import replace

from ...common.words import brief
from ...rules import Settings
from ..inputs._variables import is_password_name
from . import _keys as keys
from ._interpolation import InterpolatedValue
from ._project import SEAL_OVERHEAD, LocalDependency, Service
from ._reader import ComposeReader
from ._tree import SourceValue

_LIMITS = Settings()
_MAX_VALUE_BYTES = _LIMITS.maximum_environment_bytes // 2 - SEAL_OVERHEAD  # a sealed value is written in hex

_Entry = tuple[
    SourceValue, InterpolatedValue | None
]  # where a variable is written, and its value; None if it is only named


def read_environment(reader: ComposeReader, service: Service) -> None:
    """Set the environment of a service. ``environment`` wins over the files, and a later file over an earlier one."""
    entries = dict[str, _Entry]()
    of_files = dict[str, InterpolatedValue]()
    files = service.part.get("env_file")
    listed = service.part.get("environment")
    own = dict[str, _Entry]()
    with reader.at(listed):
        own = dict(_listed(reader, listed))
    values = {name: value for name, (_, value) in own.items() if value}
    with reader.at(files):
        for part in _list_files(reader, files):
            with reader.at(part):
                entries |= _of_file(reader, service, part, of_files, values)
    if len(entries | own) > _LIMITS.maximum_environment_entries:
        entries = _drop_empty(reader, files, entries)
    entries |= own
    for name, (part, value) in entries.items():
        with reader.at(part):
            _set(reader, service, name, part, value)
    if (count := len(service.environment)) > (limit := _LIMITS.maximum_environment_entries):
        reader.refuse(listed, f"has {count} variables; the maximum is {limit}: mount the others as a file")


def holds_password(variable: str, readings: Iterable[LocalDependency]) -> bool:
    """Guess whether a variable holds a password: by its name, or by those of the variables that read it."""
    targets = [reading.name for reading in readings if reading.field == "environment"]
    return any(map(is_password_name, (variable, *targets)))


def list_unset_passwords(reader: ComposeReader) -> list[str]:
    """Return the variables with passwords that are unset, have no default, and go where no running service has them."""
    names = list[str]()
    for reading in reader.project.readings:
        running = reader.deployed.variables.get(reading.service)
        environment = reader.project.services[reading.service].environment
        if running is None or (reading.name in environment and reading.name not in running):
            unset = [name for name in reading.unset if name in reader.empty or reading.refusal]
            names += [name for name in unset if name in reader.uses and holds_password(name, [reading])]
    return list(dict.fromkeys(names))


def _drop_empty(reader: ComposeReader, files: SourceValue, entries: dict[str, _Entry]) -> dict[str, _Entry]:
    """Leave out the lines ``NAME=`` of files. Projects ship examples with hundreds of them."""
    kept = {name: (part, value) for name, (part, value) in entries.items() if value is None or value.written}
    if dropped := len(entries) - len(kept):
        limit = _LIMITS.maximum_environment_entries
        reader.note(files, f"its empty variables are left out, {dropped} in all, as a service has at most {limit}")
    return kept


def _list_files(reader: ComposeReader, files: SourceValue) -> Iterable[SourceValue]:
    """Return the entries of ``env_file``. As in Compose, a file that is named twice counts at its first place."""
    parts = [files] if isinstance(files.content, dict) else files.items()
    return {reader.text(part.get("path") if isinstance(part.content, dict) else part): part for part in parts}.values()


def _of_file(
    reader: ComposeReader,
    service: Service,
    part: SourceValue,
    known: dict[str, InterpolatedValue],
    values: Mapping[str, InterpolatedValue],
) -> dict[str, _Entry]:
    """Return the variables of an entry of ``env_file``, and add them to the ``known`` ones.

    ``values`` are those of the service's ``environment``.
    """
    is_long = bool(isinstance(part.content, dict) and reader.table(part, keys.ENV_FILE))
    written = reader.text(part.get("path") if is_long else part)
    form = reader.text(part.get("format"))
    if form not in ("", "raw"):
        raise part.get("format").error("must be raw, or left out")
    name = reader.folder.inside(written.replace("\\", "/"))
    if name is None or reader.folder.kind(name) != "file":
        where = "is not in the project's folder" if name else "is outside the project's folder"
        reading = LocalDependency(service.name, "env_file", written=written, unset=(written,))
        if reader.truth(part.get("required"), default=True):
            reader.lacks(reading, part.problem(f"the file {brief(written)} {where}; put it there"))
        else:
            reader.project.readings.append(reading)
            reader.note(part, f"is left out: {brief(written)} {where}")
        return {}
    reader.project.secret_files.append(name)
    before = dict(known)
    alone = reader.parse_variables(name, reader.text_file(name), known, values, is_raw=bool(form))
    own: dict[str, _Entry] = {each: (part, None) for each in alone if each not in known}
    return own | {each: (part, value) for each, value in known.items() if value is not before.get(each)}


def _listed(reader: ComposeReader, listed: SourceValue) -> Iterator[tuple[str, _Entry]]:
    if isinstance(listed.content, dict):
        for name, part in listed.content.items():
            with reader.at(part):
                yield name, (part, None if part.content is None else reader.value(part))
        return
    for part in listed.items():
        with reader.at(part):
            if isinstance(part.content, dict):
                raise part.error("must be NAME=VALUE after a dash, in quotes if it has a colon and a space")
            value = reader.value(part)
            name, equals, text = value.text.partition("=")
            if value.text or value.demand:
                own = replace(value, text=text, written=value.written.removeprefix(f"{name}="))
                yield name, (part, own if equals or value.demand else None)


def _set(
    reader: ComposeReader, service: Service, name: str, part: SourceValue, written: InterpolatedValue | None
) -> None:
    """Set a variable. One without a value is passed through, if this computer has it."""
    if not name or "=" in name or not name.isprintable() or name != name.strip():
        raise part.error("is not a variable: write NAME=VALUE after a dash, or NAME: VALUE, with no space after NAME")
    value = reader.used(part, written) if written else reader.passed_on(part, name)
    if (size := len(value.text.encode())) > _MAX_VALUE_BYTES:
        raise part.error(f"{brief(name)} has {size:,} bytes; the maximum is {_MAX_VALUE_BYTES:,}: mount it as a file")
    reader.sealed(part, service.name, "environment", value, name)
    if written or name in value.given:
        service.environment[name] = value.text
    else:
        reader.empty.setdefault(name, part)
