"""Reads the secrets and options of a file, with the variables and local files they use, and seals them to nodes."""

from collections import defaultdict
from collections.abc import Iterator, Mapping
from contextlib import suppress
from dataclasses import replace
from typing import Any, NamedTuple

import msgspec

from ...errors import InputError, NotFound, Problem
from ...models.manager import Manager
from ...rules import SEALABLE, File, RegistryLogin, WorkloadOptions, node_key, read_options, unseal_options
from ...signing import seal
from ..inputs._defaults import DATA
from ..inputs._options import ReadFile, WrittenOptions, read_written_options
from ..inputs._order_file import OrderFile
from ..inputs._variables import interpolate, variables_in
from ._compose_adapter import ProjectFile
from ._secret_digests import Need

_SECRET_FIELDS = {"containers": "secret_environment", "zdbs": "password", "kubernetes": "cluster_secret"}


class _Secret(NamedTuple):
    """A secret field of the models."""

    path: str
    workload_key: tuple[str, int]  # the list of its workload, and the index there
    node_id: str
    holder: dict[str, Any]  # what has it: a workload, or its ``secret_environment``
    name: str


class Secrets:
    """The secrets and options of a file. Validation errors are added to ``file.problems``.

    ``data`` is its ``data_reservation`` with all defaults. With ``may_keep``, a missing variable or file is not yet an
    error, because a running reservation may have the sealed value.

    Attributes:
        options: the options of the workloads, by ``(list, index)``.
        needs: the variables and files that each workload depends on, by the same keys.
    """

    def __init__(
        self,
        file: OrderFile,
        data: Mapping[str, Any],
        variables: Mapping[str, str],
        read: ReadFile,
        *,
        may_keep: bool = False,
    ) -> None:
        self._file = file
        self._data = data
        self._values = dict[str, str]()
        self._variables = list[str]()
        self._files = list[str]()
        self.options: dict[tuple[str, int], WrittenOptions] = {}
        self.needs = defaultdict[tuple[str, int], list[Need]](list)
        if isinstance(file, ProjectFile):
            self._values = {each.path: each.holder[each.name] for each in _secrets_in(data)}
            self._variables = file.project.shell_variables
            self._files = file.project.files
            self.options = file.project.options()
            self.needs |= file.needs()
        else:
            self._read_secrets(variables)
            for (kind, position), typed in file.options.items():
                if position < len(data.get(kind, ())):
                    self._read_options(kind, position, typed, variables, read)
        if not may_keep:
            file.problems += self.refusals()

    def _read_secrets(self, variables: Mapping[str, str]) -> None:
        for secret in _secrets_in(self._data):
            written = str(secret.holder[secret.name])
            if names := variables_in(written):
                self._variables += names
                need = _need(f"environment.{secret.name}", written, variables)
                self._values[secret.path] = ""
                try:
                    self._values[secret.path] = _not_empty(interpolate(written, variables))
                except InputError as error:
                    need = need._replace(refusal=Problem(error.message, secret.path))
                self._add_need(secret.workload_key, need)

    def _read_options(
        self, kind: str, position: int, typed: Mapping[str, Any], variables: Mapping[str, str], read: ReadFile
    ) -> None:
        path = f"{DATA}.{kind}[{position}]"
        missing = set[str]()

        def noting(name: str) -> File:
            try:
                return read(name)
            except InputError as error:
                missing.update([name] if isinstance(error.__cause__, FileNotFoundError) else [])
                raise

        options, problems = read_written_options(typed, path, variables, noting)
        needs = [_need(name, str(typed[name]), variables) for name in SEALABLE if name in typed and name != "files"]
        files = typed["files"] if isinstance(typed.get("files"), Mapping) else {}
        needs += [Need(f"files.{at}", name, {}, (name,)) for at, name in files.items() if str(name) in missing]
        for need in (each for each in needs if each.given or each.unset):
            refusal = next((each for each in problems if each.path == f"{path}.{need.label}"), None)
            problems = [each for each in problems if each is not refusal]
            self._add_need((kind, position), need._replace(refusal=refusal))
        self._file.problems += [*problems, *_check_secret(options, self._data[kind][position], path)]
        self._variables += options.variables
        self._files += options.files
        if options.public or options.outline:
            self.options[kind, position] = options

    def _add_need(self, workload_key: tuple[str, int], need: Need) -> None:
        if need.refusal and not need.unset:  # an error on every computer
            self._file.problems.append(need.refusal)
        else:
            self.needs[workload_key].append(need)

    def refusals(self) -> list[Problem]:
        """Return an error for each missing variable or file that a new reservation needs."""
        return [each.refusal for needs in self.needs.values() for each in needs if each.refusal]

    def open_values(self, position: int, login: RegistryLogin | None) -> dict[str, object]:
        """Return the plaintext of a container's secrets, by the labels of `Need`."""
        start = f"{DATA}.containers[{position}].secret_environment."
        found: dict[str, object] = {
            f"environment.{path.removeprefix(start)}": value
            for path, value in self._values.items()
            if path.startswith(start)
        }
        hidden = dict(self.options.get(("containers", position), WrittenOptions()).secret)
        found |= {f"files.{path}": file for path, file in hidden.pop("files", {}).items()}
        return found | hidden | ({"registry_login": login} if login else {})

    def outline(self) -> list[object]:
        """Return the options without anything secret."""
        return [(*workload_key, each.public, each.outline) for workload_key, each in sorted(self.options.items())]

    def volume_names(self) -> dict[str, int]:
        """Return the index of each named volume, by name."""
        volumes = {position: each.public for (kind, position), each in self.options.items() if kind == "volumes"}
        return {public["name"]: position for position, public in volumes.items() if "name" in public}

    def remarks(self) -> Iterator[str]:
        """List the variables and files that are sent, and warn of ``${NAME}`` where it is not interpolated."""
        read = {"variable": dict.fromkeys(self._variables), "file": dict.fromkeys(self._files)}
        parts = []
        for noun, names in read.items():
            if names:
                label = f"{noun}s" if len(names) > 1 else noun
                parts.append(f"the {label} {', '.join(names)}")
        if parts:
            yield f"Sealed to the node, whose farmer can read them: {'; '.join(parts)}."
        for position, container in enumerate(self._data.get("containers", ())):
            for name, value in container["environment"].items():
                if isinstance(value, str) and (found := variables_in(value)):
                    where = f"containers[{position}].environment.{name}"
                    yield f"{where} keeps ${{{found[0]}}} as it is: only secret_environment reads variables."

    def seal(
        self, manager: Manager, data: dict[str, Any], logins: Mapping[int, RegistryLogin]
    ) -> tuple[list[dict[str, Any]], list[Problem]]:
        """Seal the secrets in the final data. Return its list ``options``, and errors for what cannot be sealed.

        ``logins`` are by container index.
        """
        listed = list[dict[str, Any]]()
        problems = list[Problem]()

        def sealed(node_id: str, text: str, path: str) -> str:
            try:
                return seal(node_key(node_id) or manager.directory.get_node(node_id).public_key_hex, text)
            except NotFound:  # the registration reports it
                return ""
            except InputError:
                if node_id:
                    problems.append(Problem("cannot be sealed, as no key of its node is known; use another", path))
                return ""

        for secret in [each for each in _secrets_in(data) if each.path in self._values]:
            value = self._values[secret.path]
            secret.holder[secret.name] = sealed(secret.node_id, value, secret.path) if value else ""
        self._file.option_owners = []
        for kind, position in sorted({*self.options, *(("containers", each) for each in logins)}):
            options = self.options.get((kind, position), WrittenOptions())
            workload = data[kind][position]
            entry = {"workload_id": workload["workload_id"], **options.public}
            hidden = dict(options.secret)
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
            path = f"{DATA}.{kind}[{position}].{field}"
            value = workload[field]
            if isinstance(value, str):
                yield _Secret(path, (kind, position), workload["node_id"], workload, field)
            else:
                yield from (
                    _Secret(f"{path}.{each}", (kind, position), workload["node_id"], value, each) for each in value
                )


def _need(label: str, written: str, variables: Mapping[str, str]) -> Need:
    names = dict.fromkeys(variables_in(written))
    given = {name: variables[name] for name in names if name in variables}
    return Need(label, written, given, tuple(name for name in names if name not in given))


def _not_empty(secret: str) -> str:
    if not secret:
        raise InputError("is empty, which a secret cannot be: give its variable a value, or leave it out")
    return secret


def _text_of(hidden: Mapping[str, Any]) -> str:
    return msgspec.json.encode(hidden).decode()


def _check_secret(options: WrittenOptions, container: Mapping[str, Any], path: str) -> list[Problem]:
    """Validate secret options as the node will, since the server cannot read them."""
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
