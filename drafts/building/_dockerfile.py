"""Reads from a Dockerfile which files of its context it uses, and where its image has them."""

import posixpath
import re
from collections.abc import Iterator
from fnmatch import fnmatchcase
from itertools import product
from typing import NamedTuple

DOCKERFILES = ("Dockerfile", "dockerfile", "Containerfile")

_WORD = re.compile(r'"[^"]+"|[^\s\[\]",]+')
_MAX_INSTRUCTIONS = 1000
_MAX_COPIES = 16  # of one path in a stage


class BuildStage(NamedTuple):
    """The paths that one stage of a Dockerfile copies. They can contain variables."""

    workdir: str = "/"
    code: tuple[str, ...] = ()  # where it has the whole context, or the part that was asked for
    destinations: tuple[str, ...] = ()  # of all its copies
    platform: str = ""  # as its FROM names it

    def has_code_at(self, folder: str) -> bool:
        """Return whether it has the code in a folder. A path with a variable, as ``$APP_HOME``, counts as that one."""
        return any(path == folder or "$" in path for path in self.code)

    def has_part_at(self, target: str) -> bool:
        """Return whether it has a part of the code at a path. In ``$APP_HOME/src``, only the end has to match."""
        endings = tuple(re.sub(r"^.*\$[^/]*", "", path) for path in self.code if "$" in path)
        return target in self.code or any(ending and target.endswith(ending) for ending in endings)


class Dockerfile:
    """The instructions of a Dockerfile. Variables are not expanded, and base images are not known."""

    def __init__(self, content: bytes) -> None:
        text = content.decode("utf-8-sig", "replace")
        text = re.sub(r"(?m)^[ \t]*#.*\n", "", text)
        text = re.sub(r'--platform="([^"\s]*)"', r"--platform=\1", text)
        self._lines = re.sub(r"\\\r?\n", " ", text).splitlines()[:_MAX_INSTRUCTIONS]

    def read_stage(self, target: str, part: str = ".", *, is_file: bool = False) -> BuildStage:
        """Return the stage ``target``, or else the last one, with the paths at which it has a part of the context."""
        stages = {"": BuildStage()}
        name = ""
        for verb, flags, words in self._read_instructions():
            stage = stages[name]
            if verb == "FROM":
                name = words[-1].lower() if len(words) > 1 else str(len(stages) - 1)
                stages[name] = stages.get(words[0].lower(), BuildStage(platform=flags.get("--platform", "")))
            elif verb == "WORKDIR":
                stages[name] = stage._replace(workdir=_join(stage.workdir, words[0]))
            elif verb in ("COPY", "ADD"):
                destination = _join(stage.workdir, words[-1])
                code = stages.get(flags["--from"].lower(), BuildStage()).code if "--from" in flags else (part,)
                copies = list(stage.code)
                for path, source in product(code, words[:-1]):
                    copies += _follow_copy(path, source, destination, is_file=is_file)
                code = tuple(dict.fromkeys(copies))[:_MAX_COPIES]
                stages[name] = stage._replace(code=code, destinations=(*stage.destinations, destination))
        return stages.get(target.lower() or name, BuildStage())

    @property
    def has_bind_mounts(self) -> bool:
        """Whether a ``RUN`` mounts files of the context, or of another stage."""
        return any(self._read_bind_mounts())

    def names(self, name: str) -> bool:
        """Return whether it copies or mounts a file of the context by that very name, or something in such a folder."""
        return any(f"{source}/".startswith(f"{name}/") for source in self._list_sources())

    def may_read(self, name: str) -> bool:
        """Return whether it copies or mounts a path of the context, a folder around it, or something in it."""
        return any(
            source == "" or "$" in source or all(map(fnmatchcase, name.split("/"), source.split("/"), strict=False))
            for source in self._list_sources()
        )

    def _list_sources(self) -> list[str]:
        """Return the paths and patterns that any stage reads from the context. An empty one is all of it."""
        mounts = [mount for mount in self._read_bind_mounts() if "from" not in mount]
        sources = [mount.get("source") or mount.get("src", "") for mount in mounts]
        for verb, flags, words in self._read_instructions():
            if verb in ("COPY", "ADD") and "--from" not in flags:
                sources += words[:-1]
        return [_join("/", source).lstrip("/") for source in sources]

    def _read_bind_mounts(self) -> Iterator[dict[str, str]]:
        """Yield the options of each bind mount. That is the default type."""
        for text in re.findall(r"\s--mount=(\S+)", "\n".join(self._lines)):
            options = dict(re.findall(r"""(\w+)=["']?([^,"']*)""", text))
            if options.get("type", "bind") == "bind":
                yield options

    def _read_instructions(self) -> Iterator[tuple[str, dict[str, str], list[str]]]:
        """Yield the verb, the flags and the other words of each instruction that has such words."""
        for line in self._lines:
            verb, *rest = [word.strip('"') for word in _WORD.findall(line)] or [""]
            flags = dict(word.split("=", 1) for word in rest if word.startswith("--") and "=" in word)
            if words := [word for word in rest if not word.startswith("--")]:
                yield verb.upper(), flags, words


def _follow_copy(path: str, source: str, destination: str, *, is_file: bool) -> list[str]:
    """Return where ``COPY source destination`` can put a path; nothing if it does not copy all of it."""
    names = _split(path)
    patterns = _split(source)
    if len(patterns) > len(names) or not all(map(fnmatchcase, names, patterns, strict=False)):
        return []
    below = names[len(patterns) :]
    if is_file and not below:  # the destination is either its new name or its folder
        return [destination, _join(destination, posixpath.basename(path))]
    return [_join(destination, "/".join(below))]


def _split(path: str) -> list[str]:
    return [name for name in _join("/", path).split("/") if name]


def _join(folder: str, path: str) -> str:
    return posixpath.normpath(posixpath.join(folder, path))
