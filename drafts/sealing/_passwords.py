"""Seals the commands of a container that seem to hold a password. Others stay readable, and can change anywhere."""

import re
from collections.abc import Collection, Iterable, Mapping
from dataclasses import replace
from typing import Any

from ...rules import read_options
from ..inputs._spec import Spec, WorkloadSpec
from ..inputs._variables import is_password_name
from ._secret_digests import Entry

_COMMANDS = ("entrypoint", "command", "healthcheck")
_MIN_LENGTH = 4  # of a password that is looked for
_SIGN = re.compile(
    r"://[^\s/:]*:[^\s/@]*@|\bBearer |\bcurl\b.{0,1000} (-u|--user)\b"
    r"|\b(redis|valkey)-cli\b.{0,1000} -a |\b(mysql|mariadb|mongo).{0,1000} -p|\bsqlcmd\b.{0,1000} -P"
)


def seems_to_hold_password(words: Iterable[str], passwords: Collection[str] = ()) -> bool:
    """Guess whether a command has a password: by its options, or as it has one of some known ``passwords``."""
    text = " ".join(words)
    return bool(_SIGN.search(text)) or any(map(is_password_name, text.split())) or any(p in text for p in passwords)


def seal_passwords(spec: Spec, earlier: Mapping[int, Entry]) -> Spec:
    """Return a spec in which such commands are secret. ``earlier`` has the running containers, by index."""
    variables = [pair for container in spec.select("containers") for pair in container.secrets.items()]
    passwords = {text for name, text in variables if text and len(text) >= _MIN_LENGTH and is_password_name(name)}
    workloads = [
        _seal_commands(each, earlier.get(each.index, Entry({}, {})), passwords) if each.kind == "containers" else each
        for each in spec.workloads
    ]
    return replace(spec, workloads=workloads)


def _seal_commands(container: WorkloadSpec, old: Entry, passwords: Collection[str]) -> WorkloadSpec:
    """Seal command, entry point and health check together. What runs unsealed stays so until it changes."""
    options = container.options
    public = {name: options.public[name] for name in _COMMANDS if _list_words(options.public.get(name))}
    has_sign = seems_to_hold_password([word for each in public.values() for word in _list_words(each)], passwords)
    hidden = {
        name: value
        for name, value in public.items()
        if has_sign or name in old.digests  # this computer may lack the variable that was the sign
        if not _is_same(name, value, old.options.get(name))
    }
    staying = {name: value for name, value in options.public.items() if name not in hidden}
    return replace(container, options=replace(options, public=staying, secret=options.secret | hidden))


def _list_words(option: Any) -> list[str]:  # noqa: ANN401 - a command or a health check, as plain data
    words = list(option.get("test", ()) if isinstance(option, dict) else option or ())
    return [] if words == ["NONE"] else words


def _is_same(name: str, *values: object) -> bool:
    """Compare two values of an option, of which one may have lists where the other has tuples."""
    first, second = (read_options([{"workload_id": 1, name: value}]) for value in values)
    return first == second
