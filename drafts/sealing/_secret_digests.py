"""Recognises sealed values by their digests, so that a revision keeps those that did not change.

Sealing is randomised, and only the node can unseal. So the option ``secrets`` of a container has a digest of each
sealed value, keyed with the customer's private key. Its label is like ``environment.TOKEN``, ``command`` or
``files./etc/app.conf``. If the value uses variables, a second digest follows, of the string before interpolation, and
each variable that was set has a digest under ``variable.NAME``. With these, a computer that lacks a variable can still
tell that nothing else changed.

The dashboard does not have her key. It writes the same labels with placeholders, which match no digest of ``up``.
They are keyed with a secret that her browser derives, so that the dashboard recognises the values that it has sealed
itself. Without that secret, they are random.
"""

import hashlib
from collections.abc import Collection, Mapping, Sequence
from secrets import token_hex
from typing import Any, NamedTuple

import msgspec

from ...errors import Problem
from ...rules import SEALABLE, read_options
from ...signing import Key
from ..inputs._spec import LocalInput

_DIGITS = 32  # of a digest
_ENVIRONMENT = "environment."
_LOGIN = "registry_login"
_ORIGIN = "origin."
_PLACEHOLDER = "".zfill(_DIGITS // 2)  # how a digest begins that was written without the key
_VARIABLE = "variable."
_WITHOUT = "without."


class Entry(NamedTuple):
    """One workload from a reservation's signed JSON: its fields and its options, as two plain dictionaries."""

    fields: dict[str, Any]  # those of the model
    options: dict[str, Any]

    @property
    def digests(self) -> Mapping[str, str]:
        """Its option ``secrets``."""
        digests: Mapping[str, str] = self.options.get("secrets", {})
        return digests

    def orders(self) -> object:
        """Return what the node would run, in a form that can be compared with another version."""
        (options,), _ = read_options([{**self.options, "secrets": None, "workload_id": 1}])
        return {**self.fields, "farmer_tid": 0}, options


def variables_set(options: Collection[Mapping[str, Any]]) -> set[str]:
    """Return the variables that were set when the containers with these options were sealed."""
    labels = (label for each in options for label in each.get("secrets", ()))
    return {label.removeprefix(_VARIABLE) for label in labels if label.startswith(_VARIABLE)}


def has_unknown_box(container: Entry) -> bool:
    """Return whether a container has sealed options, and no digests that say which."""
    return "sealed" in container.options and not _of_box(container.digests)


def move_digests(old: Entry) -> dict[str, str]:
    """Return the digests of a container for its copy on another node. A label names the node that they depend on."""
    if not old.digests or _find_origin(old.digests):
        return dict(old.digests)
    return {**old.digests, f"{_ORIGIN}{old.fields['node_id']}": "".zfill(_DIGITS)}


def _find_origin(digests: Mapping[str, str]) -> str:
    return next((label.removeprefix(_ORIGIN) for label in digests if label.startswith(_ORIGIN)), "")


def is_comparable_on_server(entry: Entry) -> bool:
    """Return whether the sealed variables of a container have digests that were made without the customer's key."""
    digests = (entry.digests.get(f"{_ENVIRONMENT}{name}", "") for name in entry.fields["secret_environment"])
    return all(digest.startswith(_PLACEHOLDER) for digest in digests)


class CiphertextReuser:
    """Keeps the old ciphertext of a container's unchanged secrets in a revision, and adds digests to recognise them.

    ``earlier`` has the container's versions in the reservation, the latest first. ``digest_key`` is as in `Sources`.

    Attributes:
        kept: the variables and files that this computer lacks, and whose sealed values were kept.
        problems: an error for each missing one that is needed.
        reused: for each earlier box that it has put back, the new one with the same content.
    """

    def __init__(self, key: Key | None, new: Entry, earlier: Sequence[Entry], path: str, digest_key: bytes) -> None:
        self._digest_key = digest_key
        self._seed = bytes.fromhex(key.seed_hex()) if key else b""
        self._new = new
        self._earlier = earlier
        self._path = path
        self._old = earlier[0] if earlier else Entry({"environment": {}, "secret_environment": {}}, {})
        self._digests = dict[str, str]()
        self._in_box = list[LocalInput]()
        self._origin = _find_origin(self._old.digests)
        self.reused = dict[str, str]()
        self.kept = list[str]()
        self.problems = list[Problem]()

    def keep(
        self, values: Mapping[str, object], needs: Sequence[LocalInput], were_set: Collection[str], *, may_pull: bool
    ) -> None:
        """Update the container. ``values`` has the plaintexts by label; ``were_set`` is from `variables_set`.

        ``may_pull`` says whether its node may have to pull its image again, even if that has the same name.
        """
        self._digests = {label: self._digest(label, value) for label, value in values.items()}
        for need in needs:
            self._digests |= {f"{_VARIABLE}{name}": self._digest(name, text) for name, text in need.given.items()}
            if need.label in values:
                self._digests[need.label] += self._digest(need.label, need.written)
        self._reuse_variables()
        for need in needs:
            if need.label == "env_file":
                self._keep_env_file(need)
            elif need.unset and need.label != "image":
                self._keep(need, were_set)
        unneeded = self._list_used_databases()
        if not may_pull and self._new.fields["flist"] == self._old.fields.get("flist"):
            unneeded.append(_LOGIN)  # many registries give a new token for each use
        self._keep_unneeded(unneeded)
        self._reuse_box()
        if self._digests:
            self._copy_digests([f"{_ORIGIN}{self._origin}"])
            self._new.options["secrets"] = self._digests

    def _digest(self, label: str, value: object) -> str:
        """Return a keyed digest. The same value has different digests in different containers."""
        if not (self._seed or self._digest_key):
            return _PLACEHOLDER + token_hex(_DIGITS // 4)
        parts = (self._origin or self._new.fields["node_id"], self._new.options.get("name", ""), label, value)
        text = msgspec.json.encode(parts, order="sorted")
        if not self._seed:
            return _PLACEHOLDER + hashlib.blake2b(text, digest_size=_DIGITS // 4, key=self._digest_key).hexdigest()
        return hashlib.blake2b(text, digest_size=_DIGITS // 2, key=self._seed, person=b"secrets").hexdigest()

    def _reuse_variables(self) -> None:
        hidden = self._new.fields["secret_environment"]
        new = dict(hidden)
        for old in reversed(self._earlier):
            for name in hidden.keys() & old.fields["secret_environment"].keys():
                digest = self._digests.get(f"{_ENVIRONMENT}{name}")
                if digest and old.digests.get(f"{_ENVIRONMENT}{name}", "")[:_DIGITS] == digest[:_DIGITS]:
                    hidden[name] = old.fields["secret_environment"][name]
                    self.reused[hidden[name]] = new[name]

    def _keep(self, need: LocalInput, were_set: Collection[str]) -> None:
        """Keep a sealed value that this computer cannot rebuild, if its definition in the file is unchanged."""
        old = self._old
        name = need.label.removeprefix(_ENVIRONMENT)
        is_variable = name != need.label
        is_local = need.unset == (need.written,)
        labels = [each for each in old.digests if f"{each}/".startswith(f"{need.label}/")]  # also of a folder
        has_it = name in old.fields["secret_environment"] if is_variable else has_unknown_box(old)
        is_unknown = has_it and not labels  # it was sealed without a digest
        lost = [each for each in need.unset if each in were_set or is_unknown or (is_local and labels)]
        ignores_typed = need.given and not self._seed
        if not lost or (is_variable and name in old.fields["environment"]):
            self.problems += [need.refusal] if need.refusal else []
        elif (is_unknown and not ignores_typed) or (labels and (is_local or self._is_as_before(need))):
            self.kept += lost
            self._digests.pop(need.label, None)
            self._copy_digests([*labels, *(f"{_VARIABLE}{each}" for each in lost)])
            if is_variable:
                self._copy_variable(name)
            else:
                self._in_box.append(need._replace(unset=tuple(lost)))
        else:
            message = f"is new or has changed, and reads {', '.join(lost)}, which is not set here as it was before"
            where = f"secret_environment.{name}" if is_variable else name
            self.problems.append(Problem(f"{message}; set it, or set it to nothing", f"{self._path}.{where}"))

    def _is_as_before(self, need: LocalInput) -> bool:
        old = self._old.digests
        if not self._seed or old[need.label].startswith(_PLACEHOLDER):  # nothing can be compared
            return not need.given
        labels = [f"{_VARIABLE}{name}" for name in need.given]
        is_same = old[need.label][_DIGITS:] == self._digest(need.label, need.written)
        return is_same and all(old.get(label) == self._digests[label] for label in labels)

    def _keep_env_file(self, need: LocalInput) -> None:
        """Keep the variables that came from a missing ``env_file``, unless it was missing before, too."""
        mark = f"{_WITHOUT}{need.written}"
        new = self._new.fields
        old = self._old.fields
        if not self._earlier or (mark in self._old.digests and not need.refusal):
            self.problems += [need.refusal] if need.refusal else []
            self._digests[mark] = self._digest(mark, "")
            return
        own = {*new["environment"], *new["secret_environment"]}
        new["environment"] |= {name: text for name, text in old["environment"].items() if name not in own}
        for name in (each for each in old["secret_environment"] if each not in own):
            self._copy_variable(name)
            self._copy_digests([f"{_ENVIRONMENT}{name}"])
        self.kept += need.unset

    def _copy_variable(self, name: str) -> None:
        self._new.fields["environment"].pop(name, None)
        self._new.fields["secret_environment"][name] = self._old.fields["secret_environment"][name]

    def _copy_digests(self, labels: Sequence[str]) -> None:
        self._digests |= {label: self._old.digests[label] for label in labels if label in self._old.digests}

    def _list_used_databases(self) -> list[str]:
        """Return the labels of the single files that keep their volumes. Only a new volume gets the project's file."""
        mounts = [mount for mount in self._new.fields["volumes"] if mount in self._old.fields.get("volumes", ())]
        files = self._new.options.get("single_files", ())
        return [f"files.{mount['mountpoint']}" for mount in mounts if mount["mountpoint"] in files]

    def _keep_unneeded(self, labels: Collection[str]) -> None:
        """Keep the earlier values of some sealed options whose changes have no effect, if no other one differs."""
        old = self._old.digests
        with_old = self._digests | {label: old[label] for label in labels if label in old and label in self._digests}
        if _of_box(with_old) == _of_box(old):
            self._digests = with_old

    def _reuse_box(self) -> None:
        """Reuse the sealed options. They are one ciphertext, so none can change while another has to be kept."""
        wanted = _of_box(self._digests)
        for old in self._earlier[:1] if self._in_box else self._earlier:
            if (wanted or self._in_box) and "sealed" in old.options and _of_box(old.digests) == wanted:
                if not self._in_box:
                    self.reused[old.options["sealed"]] = self._new.options["sealed"]
                self._new.options["sealed"] = old.options["sealed"]
                return
        if lacking := ", ".join(dict.fromkeys(name for need in self._in_box for name in need.unset)):
            message = f"its files, commands and login are sealed together, so changing one needs {lacking}"
            self.problems.append(Problem(f"{message}, which this computer lacks", self._path))


def _of_box(digests: Mapping[str, str]) -> dict[str, str]:
    return {label: digest[:_DIGITS] for label, digest in digests.items() if label.partition(".")[0] in SEALABLE}
