"""Seals the secrets and the secret options of workloads to their nodes."""

from collections.abc import Mapping

import msgspec

from ...errors import InputError, NotFound, Problem
from ...models.manager import Manager
from ...rules import RegistryLogin, node_key
from ...signing import seal
from ..inputs._defaults import SECRET_FIELDS
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._types import Fields


class Sealer:
    """Encrypts the plain-text secrets of an order for the nodes of its workloads, once these are chosen.

    Attributes:
        problems: an error for each secret whose node has no known key.
        plaintexts: the content of each box that it has made.
    """

    def __init__(self, manager: Manager, spec: Spec) -> None:
        self._manager = manager
        self._spec = spec
        self.problems = list[Problem]()
        self.plaintexts = dict[str, str]()

    def seal_fields(self, data: Fields) -> None:
        """Write the secret fields of the models. A secret that is missing, or cannot be sealed, stays empty."""
        for workload in self._spec.select(*SECRET_FIELDS):
            fields = workload.get_fields(data)
            field = SECRET_FIELDS[workload.kind]
            path = f"{workload.path}.{field}"
            for name, text in workload.secrets.items():
                if workload.kind != "containers":
                    fields[field] = self._seal(fields, text, path)
                elif (box := self._seal(fields, text, f"{path}.{name}")) or not self._spec.omits_unsealable:
                    fields[field][name] = box

    def list_options(self, data: Fields, logins: Mapping[int, RegistryLogin]) -> dict[str, Fields]:
        """Return the entries of the list ``options`` by the paths of their workloads. ``logins`` are by index."""
        entries = {}
        for workload in self._spec.select("containers", "volumes"):
            fields = workload.get_fields(data)
            entry = dict(workload.options.public)
            if hidden := _list_secret_options(workload, logins):
                text = msgspec.json.encode(hidden).decode()
                entry["sealed"] = self._seal(fields, text, f"{workload.path}.{next(iter(hidden))}")
            if entry:
                entries[workload.path] = {"workload_id": fields["workload_id"], **entry}
        return entries

    def _seal(self, workload: Fields, text: str | None, path: str) -> str:
        node_id = workload.get("node_id")
        if text is None or not node_id:
            return ""
        try:
            box = seal(node_key(node_id) or self._manager.directory.get_node(node_id).public_key_hex, text)
        except NotFound:  # the registration reports it
            return ""
        except InputError as error:
            if error.path == "text":
                raise
            if not self._spec.omits_unsealable:
                self.problems.append(Problem("cannot be sealed, as no key of its node is known; use another", path))
            return ""
        self.plaintexts[box] = text
        return box


def list_plaintexts(container: WorkloadSpec, logins: Mapping[int, RegistryLogin]) -> dict[str, object]:
    """Return all that is sealed of a container, by the labels of `LocalInput`."""
    found: dict[str, object] = {f"environment.{name}": text or "" for name, text in container.secrets.items()}
    hidden = _list_secret_options(container, logins)
    found |= {f"files.{path}": file for path, file in hidden.pop("files", {}).items()}
    return found | hidden


def _list_secret_options(workload: WorkloadSpec, logins: Mapping[int, RegistryLogin]) -> Fields:
    hidden = dict(workload.options.secret)
    if workload.kind == "containers" and workload.index in logins:
        hidden["registry_login"] = logins[workload.index]
    return hidden
