"""The secrets and options of an order file: reads its variables and files, and seals them to their nodes."""

from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

import msgspec

from ..errors import InputError, NotFound, Problem
from ..rules import RegistryLogin, WorkloadOptions, node_key, read_options, unseal_options
from ..signing import seal
from ._file import OrderFile
from ._filling import DATA
from ._nodes import Manager
from ._options import ReadFile, WrittenOptions, read_written_options
from ._variables import interpolate, variables_in

_SECRET_FIELDS = {"containers": "secret_environment", "zdbs": "password", "kubernetes": "cluster_secret"}


class _Secret(NamedTuple):
    """A secret of the models that reads a variable."""

    path: str
    node_id: str
    holder: dict[str, Any]  # what has it: a workload, or its ``secret_environment``
    name: str


class Secrets:
    """What an order file reads from variables and local files, and its options. Mistakes are added to the file's.

    ``data`` is its ``data_reservation`` with all defaults.

    Attributes:
        options: those of its workloads, by their list and their position in it.
    """

    def __init__(self, file: OrderFile, data: Mapping[str, Any], variables: Mapping[str, str], read: ReadFile) -> None:
        self._file, self._data = file, data
        self._values, self._variables = dict[str, str](), list[str]()
        self.options: dict[tuple[str, int], WrittenOptions] = {}
        for secret in _secrets_in(data):
            self._variables += variables_in(secret.holder[secret.name])
            try:
                self._values[secret.path] = _not_empty(interpolate(secret.holder[secret.name], variables))
            except InputError as error:
                file.problems.append(Problem(error.message, secret.path))
        for (kind, position), typed in file.options.items():
            if position < len(data.get(kind, ())):
                path = f"{DATA}.{kind}[{position}]"
                options, problems = read_written_options(typed, path, variables, read)
                file.problems += [*problems, *_check_secret(options, data[kind][position], path)]
                self._variables += options.variables
                if options.public or options.outline:
                    self.options[kind, position] = options

    def outline(self) -> list[object]:
        """Return the options without anything secret."""
        return [(*place, each.public, each.outline) for place, each in sorted(self.options.items())]

    def volume_names(self) -> dict[str, int]:
        """Return the positions of the volumes that have a name."""
        volumes = {position: each.public for (kind, position), each in self.options.items() if kind == "volumes"}
        return {public["name"]: position for position, public in volumes.items() if "name" in public}

    def remarks(self) -> Iterator[str]:
        """Yield what leaves the customer's computer, and variables that are not read although it looks so."""
        files = [name for each in self.options.values() for name in each.files]
        read = {"variable": dict.fromkeys(self._variables), "file": dict.fromkeys(files)}
        if parts := [f"the {noun}{'s' * (len(names) > 1)} {', '.join(names)}" for noun, names in read.items() if names]:
            yield f"Sealed to the node, whose farmer can read them: {'; '.join(parts)}."
        for position, container in enumerate(self._data.get("containers", ())):
            for name, value in container["environment"].items():
                if isinstance(value, str) and (found := variables_in(value)):
                    where = f"containers[{position}].environment.{name}"
                    yield f"{where} keeps ${{{found[0]}}} as it is: only secret_environment reads variables."

    def seal(
        self, manager: Manager, data: dict[str, Any], logins: Mapping[int, RegistryLogin]
    ) -> tuple[list[dict[str, Any]], list[Problem]]:
        """Seal the secrets in the final data of the order. Return its list ``options``, and what cannot be sealed.

        ``logins`` are by the position of their container.
        """
        listed, problems = list[dict[str, Any]](), list[Problem]()

        def sealed(node_id: str, text: str, path: str) -> str:
            try:
                return seal(node_key(node_id) or manager.directory.get_node(node_id).public_key_hex, text)
            except NotFound:  # which the registration reports
                return ""
            except InputError:
                if node_id:
                    problems.append(Problem("cannot be sealed, as no key of its node is known; use another", path))
                return ""

        for secret in list(_secrets_in(data)):
            value = self._values.get(secret.path)
            secret.holder[secret.name] = sealed(secret.node_id, value, secret.path) if value else ""
        self._file.option_owners = []
        for kind, position in sorted({*self.options, *(("containers", each) for each in logins)}):
            options, workload = self.options.get((kind, position), WrittenOptions()), data[kind][position]
            entry, hidden = {"workload_id": workload["workload_id"], **options.public}, dict(options.secret)
            path = f"{DATA}.{kind}[{position}]"
            if kind == "containers" and position in logins:
                hidden["registry_login"] = logins[position]
            if hidden:
                entry["sealed"] = sealed(workload["node_id"], _text_of(hidden), f"{path}.{next(iter(hidden))}")
            if len(entry) > 1:
                listed.append(entry)
                self._file.option_owners.append(path)
        return listed, problems


def _secrets_in(data: Mapping[str, Any]) -> Iterator[_Secret]:
    for kind, field in _SECRET_FIELDS.items():
        for position, workload in enumerate(data.get(kind, ())):
            path, value = f"{DATA}.{kind}[{position}].{field}", workload[field]
            if isinstance(value, str):
                found = [_Secret(path, workload["node_id"], workload, field)]
            else:
                found = [_Secret(f"{path}.{name}", workload["node_id"], value, name) for name in value]
            yield from (each for each in found if variables_in(str(each.holder[each.name])))


def _not_empty(secret: str) -> str:
    if not secret:
        raise InputError("is empty, which a secret cannot be: give its variable a value, or leave it out")
    return secret


def _text_of(hidden: Mapping[str, Any]) -> str:
    return msgspec.json.encode(hidden).decode()


def _check_secret(options: WrittenOptions, container: Mapping[str, Any], path: str) -> list[Problem]:
    """Check what will be sealed as its node will, since the server cannot."""
    if not options.secret:
        return []
    (public,), _ = read_options([{"workload_id": 1, "tmpfs": options.public.get("tmpfs")}])
    closed: WorkloadOptions = msgspec.structs.replace(public, sealed="-")
    with suppress(UnicodeError):
        try:
            unseal_options(closed, lambda _: _text_of(options.secret), container)
        except InputError as error:
            own = [each for each in error.problems if not each.path.startswith("sealed.tmpfs")]
            return [replace(each, path=path + each.path.removeprefix("sealed")) for each in own]
        return []
    return [Problem("has a character that is not Unicode", path)]
