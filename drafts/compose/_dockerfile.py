"""Reads from a Dockerfile where its image has the code: the folders to which it copies the whole context."""

import posixpath
import re
from collections.abc import Iterator
from typing import NamedTuple

from ._folder import joined

_MAX_INSTRUCTIONS = 1000


class _Stage(NamedTuple):
    workdir: str = "/"
    code: tuple[str, ...] = ()


def has_code_at(dockerfile: str, target: str, folder: str) -> bool:
    """Return whether the stage ``target``, or else the last one, has the code in a folder.

    A path with a variable, as ``$APP_HOME``, counts as that folder.
    """
    stages = {"": _Stage()}
    name = ""
    for verb, flags, words in _read_instructions(dockerfile):
        stage = stages[name]
        if verb == "FROM":
            name = words[-1].lower() if len(words) > 1 else str(len(stages) - 1)
            stages[name] = stages.get(words[0].lower(), _Stage())
        elif verb == "WORKDIR":
            stages[name] = stage._replace(workdir=joined(stage.workdir, words[0]))
        elif verb in ("COPY", "ADD"):
            code = stages.get(flags["--from"].lower(), _Stage()).code if "--from" in flags else (".",)
            if any(posixpath.normpath(source) in code for source in words[:-1]):
                stages[name] = stage._replace(code=(*stage.code, joined(stage.workdir, words[-1])))
    built = stages.get(target.lower() or name, _Stage())
    return any(path == folder or "$" in path for path in built.code)


def _read_instructions(dockerfile: str) -> Iterator[tuple[str, dict[str, str], list[str]]]:
    """Yield the verb, the flags and the other words of each instruction that has such words."""
    for line in re.sub(r"\\\r?\n", " ", dockerfile).splitlines()[:_MAX_INSTRUCTIONS]:
        verb, *rest = re.findall(r'[^\s\[\]",]+', line) or [""]
        flags = dict(word.split("=", 1) for word in rest if word.startswith("--") and "=" in word)
        if words := [word for word in rest if not word.startswith("--")]:
            yield verb.upper(), flags, words
