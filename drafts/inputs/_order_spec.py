"""Makes the `Spec` of an order file: reads its secrets and options, with the variables and local files they use."""

from collections.abc import Iterator, Mapping
from dataclasses import dataclass, field, replace
from typing import Any

import msgspec

from ...errors import InputError, Problem
from ...rules import SEALABLE, EmbeddedFile, WorkloadOptions, read_options, unseal_options
from ._defaults import DATA, KINDS, SECRET_FIELDS
from ._options import ReadFile, WrittenOptions, read_written_options
from ._order_file import OrderFile
from ._spec import LocalInput, Spec, WorkloadSpec, describe_sealed
from ._types import Fields
from ._variables import interpolate, variables_in


def read_order_spec(file: OrderFile, variables: Mapping[str, str], read_file: ReadFile) -> Spec:
    """Return what a file orders. It raises only errors that keep the rest from being read."""
    if file.is_signed:  # its text is registered as it is
        return Spec(problems=file.problems, locate=file.locate)
    written: Fields = file.fields.get(DATA, {})
    with file.locating():
        completed = file.complete()[DATA]
    reader = _Reader(file, variables, read_file)
    workloads = [
        reader.read(kind, index, fields, completed[kind][index])
        for kind in written
        if kind in KINDS
        for index, fields in enumerate(written[kind] or ())
    ]
    return Spec(
        workloads=workloads,
        terms={name: value for name, value in written.items() if name not in KINDS},
        name=file.name,
        customer_tid=int(file.fields.get("customer_tid") or 0),
        metadata=file.fields.get("metadata") or "",
        listed_options=file.listed_options,
        lists_names=any("publish" in workload.fields for workload in workloads),
        problems=[*file.problems, *reader.problems],
        sealed=describe_sealed(reader.used_variables, reader.used_files),
        remarks=[*_warn_of_variables(completed)],
        locate=file.locate,
    )


@dataclass
class _Reader:
    """Reads the workloads of an order file, and collects their errors, and the variables and files that they use."""

    file: OrderFile
    variables: Mapping[str, str]
    read_file: ReadFile
    problems: list[Problem] = field(default_factory=list)
    used_variables: list[str] = field(default_factory=list)
    used_files: list[str] = field(default_factory=list)

    def read(self, kind: str, index: int, written: Fields, completed: Fields) -> WorkloadSpec:
        """Return a workload. ``completed`` has the ``written`` fields with their defaults."""
        path = f"{DATA}.{kind}[{index}]"
        typed = self.file.options.get((kind, index), {})
        secrets, secret_needs = self._read_secrets(kind, completed, path)
        options, option_needs = self._read_options(typed, completed, path)
        needs = []
        for need in (*secret_needs, *option_needs):
            if need.refusal and not need.unset:  # an error on every computer
                self.problems.append(need.refusal)
            else:
                needs.append(need)
        sizes = written.get("capacity") or written
        return WorkloadSpec(
            kind,
            index,
            written,
            names=[str(typed["name"]).strip()] if typed.get("name") else [],
            stated=[name for name in ("cpu", "memory", "size") if sizes.get(name) is not None],
            options=options,
            secrets=secrets,
            needs=needs,
        )

    def _read_secrets(self, kind: str, completed: Fields, path: str) -> tuple[dict[str, str | None], list[LocalInput]]:
        """Return the plaintexts of the secret fields that use variables. The others are sealed already."""
        secrets = dict[str, str | None]()
        needs = []
        for name, written, secret_path in _list_secret_fields(kind, completed, path):
            if not variables_in(written):
                continue
            self.used_variables += variables_in(written)
            need = self._make_need(f"environment.{name}", written)
            try:
                secrets[name] = _refuse_empty(interpolate(written, self.variables))
            except InputError as error:
                secrets[name] = None
                need = need._replace(refusal=Problem(error.message, secret_path))
            needs.append(need)
        return secrets, needs

    def _read_options(
        self, typed: Mapping[str, Any], completed: Fields, path: str
    ) -> tuple[WrittenOptions, list[LocalInput]]:
        missing = set[str]()

        def read_file(name: str) -> EmbeddedFile:
            try:
                return self.read_file(name)
            except InputError as error:
                if isinstance(error.__cause__, FileNotFoundError):
                    missing.add(name)
                raise

        options, problems = read_written_options(typed, path, self.variables, read_file)
        sealable = [name for name in SEALABLE if name in typed and name != "files"]
        candidates = [self._make_need(name, str(typed[name])) for name in sealable]
        files = typed["files"] if isinstance(typed.get("files"), Mapping) else {}
        candidates += [
            LocalInput(f"files.{at}", name, {}, (name,)) for at, name in files.items() if str(name) in missing
        ]
        needs = []
        for need in candidates:
            if need.given or need.unset:
                refusal = next((problem for problem in problems if problem.path == f"{path}.{need.label}"), None)
                problems = [problem for problem in problems if problem is not refusal]
                needs.append(need._replace(refusal=refusal))
        self.problems += [*problems, *_check_secret_options(options, completed, path)]
        self.used_variables += options.variables
        self.used_files += options.files
        return options, needs

    def _make_need(self, label: str, written: str) -> LocalInput:
        names = dict.fromkeys(variables_in(written))
        given = {name: self.variables[name] for name in names if name in self.variables}
        return LocalInput(label, written, given, tuple(name for name in names if name not in given))


def _list_secret_fields(kind: str, workload: Fields, path: str) -> Iterator[tuple[str, str, str]]:
    """Yield the name, the text and the path of each secret of a workload."""
    name = SECRET_FIELDS.get(kind)
    if kind == "containers":
        for variable, text in workload["secret_environment"].items():
            yield variable, str(text), f"{path}.{name}.{variable}"
    elif name:
        yield name, workload[name], f"{path}.{name}"


def _refuse_empty(secret: str) -> str:
    if not secret:
        raise InputError("is empty, which a secret cannot be: give its variable a value, or leave it out")
    return secret


def _check_secret_options(options: WrittenOptions, container: Fields, path: str) -> list[Problem]:
    """Validate secret options as the node will, since the server cannot read them."""
    if not options.secret:
        return []
    (public,), _ = read_options([{"workload_id": 1, "tmpfs": options.public.get("tmpfs")}])
    closed: WorkloadOptions = msgspec.structs.replace(public, sealed="-")
    try:
        unseal_options(closed, lambda _: msgspec.json.encode(options.secret).decode(), container)
    except UnicodeError:
        return [Problem("has a character that is not Unicode", path)]
    except InputError as error:
        own = [problem for problem in error.problems if not problem.path.startswith("sealed.tmpfs")]
        return [replace(problem, path=path + problem.path.removeprefix("sealed")) for problem in own]
    return []


def _warn_of_variables(data: Fields) -> Iterator[str]:
    """Yield a warning for each ``${NAME}`` that is not interpolated."""
    for index, container in enumerate(data["containers"]):
        for name, value in container["environment"].items():
            if isinstance(value, str) and (found := variables_in(value)):
                where = f"containers[{index}].environment.{name}"
                yield f"{where} keeps ${{{found[0]}}} as it is: only secret_environment reads variables."
