"""A Compose file as a tree whose values know their path and line, and the merging of an override file.

No library reads Compose files for us. Our parser for order files already handles line numbers and anchors.
python-dotenv expands neither ``$NAME`` nor ``$$``, and podman-compose is under the GPL.
"""

import re
from dataclasses import dataclass, replace

from ...errors import InputError, Problem
from ..inputs._syntax import MAX_VALUES, OrderText, read_yaml

MAX_FILE_SIZE = 256 * 1024  # characters of a Compose file, and bytes of a file of variables
_MAX_DEPTH = 32
NOT_TEXT = re.compile("[\0\ud800-\udfff]")
_TAGS = ("!reset", "!override")
_REPLACED = re.compile(r"services\..+\.(command|entrypoint|healthcheck\.test)")
_VALUES = r"services\..+\.(environment|labels|build\.args)"
_NAMED = re.compile(rf"{_VALUES}|services\..+\.networks")
_VALUE = re.compile(rf"{_VALUES}[.[].*", re.DOTALL)  # there, a name without a value means something
_DEPENDENCIES = re.compile(r"services\..+\.depends_on")
_BUILD = re.compile(r"services\.[^.]+\.build")
_LISTED = re.compile(r"services\..+\.(env_file|tmpfs|dns|dns_opt|dns_search)")

type Content = "str | list[SourceValue] | dict[str, SourceValue] | None"


@dataclass(frozen=True, slots=True)
class SourceValue:
    """A raw value from a Compose file or a flag, before interpolation, with its key path and line for errors."""

    content: Content
    path: str = ""
    source: str = ""
    line: int = 0
    tag: str = ""

    def problem(self, message: str) -> Problem:
        """Return an error or a note at this location."""
        return Problem(message, self.path, self.source, self.line)

    def error(self, message: str) -> InputError:
        """Return an exception about this value."""
        return InputError.of([self.problem(message)])

    def get(self, key: str) -> SourceValue:
        """Return a field. One that is missing has no content, and the line of this part."""
        found = self.content.get(key) if isinstance(self.content, dict) else None
        return found or SourceValue(None, f"{self.path}.{key}".removeprefix("."), self.source, self.line)

    def fields(self) -> dict[str, SourceValue]:
        """Return the fields of a mapping."""
        if self.content and not isinstance(self.content, dict):
            raise self.error("must have names with values, each as name: value, with a space after the colon")
        return self.content if isinstance(self.content, dict) else {}

    def items(self) -> list[SourceValue]:
        """Return the entries of a list. A single string counts as a list of one."""
        if self.content and isinstance(self.content, dict):
            raise self.error("must be a list, with a dash before each entry")
        return self.content if isinstance(self.content, list) else [self] if self.content else []

    def named(self) -> dict[str, SourceValue]:
        """Return the fields of a mapping, or of a list of ``NAME`` and ``NAME=VALUE``."""
        if isinstance(self.content, dict):
            return self.content
        split = [(each, *each.typed().partition("=")) for each in self.items()]
        return {name: replace(each, content=value if equals else None) for each, name, equals, value in split}

    def typed(self) -> str:
        """Return a string before interpolation."""
        if isinstance(self.content, dict):
            raise self.error("must be a string; put it into quotes if it has a colon and a space, or begins with {")
        if isinstance(self.content, list):
            raise self.error("must be a string, not a list; put it into quotes if it begins with [")
        return self.content or ""


def read_tree(text: str, source: str, max_values: int = MAX_VALUES) -> SourceValue:
    """Read a file. One that is too large or too deep is refused at once."""
    if len(text) > MAX_FILE_SIZE:
        raise SourceValue(None, source=source).error(
            f"is larger than {MAX_FILE_SIZE // 1024} KiB, the maximum for a Compose file"
        )
    read = read_yaml(re.sub("\r\n?", "\n", text.removeprefix("\ufeff")), source, _TAGS, max_values)
    return _part(read, read.data, "", 0)


def _part(text: OrderText, data: object, path: str, depth: int) -> SourceValue:
    content: Content
    if depth > _MAX_DEPTH:
        raise SourceValue(None, "", text.source, text.line(path)).error(f"is nested more than {_MAX_DEPTH} levels deep")
    if isinstance(data, dict):
        if any(map(NOT_TEXT.search, data)):
            raise SourceValue(None, "", text.source, text.line(path)).error(
                "has a key with an escape that is no character"
            )
        content = {key: _part(text, each, f"{path}.{key}" if path else key, depth + 1) for key, each in data.items()}
    elif isinstance(data, list):
        content = [_part(text, each, f"{path}[{index}]", depth + 1) for index, each in enumerate(data)]
    else:
        content = None if data is None else str(data)
    return SourceValue(content, path, text.source, text.line(path), text.tag(path))


def merged(base: SourceValue, override: SourceValue) -> SourceValue:
    """Return a part with its override, by Docker's rules: mappings are merged, lists are joined, all else replaced.

    A key without a value changes nothing, except for commands and variables.
    """
    if override.tag == "!override" or _REPLACED.fullmatch(base.path):
        return merged(SourceValue(None), replace(override, tag=""))
    if _NAMED.fullmatch(base.path):
        base, override = (replace(each, content=each.named()) for each in (base, override))
    elif _DEPENDENCIES.fullmatch(base.path):
        base = _spell_out_dependencies(base)
        override = _spell_out_dependencies(override)
    elif _LISTED.fullmatch(base.path):
        base, override = (replace(each, content=each.items()) for each in (base, override))
    elif _BUILD.fullmatch(base.path):
        base = _spell_out_build(base)
        override = _spell_out_build(override)
    if isinstance(override.content, dict):
        fields = dict(base.content) if isinstance(base.content, dict) else {}
        for key, each in override.content.items():
            fields[key] = merged(fields.get(key, SourceValue(None)), each)
        kept = {key: each for key, each in fields.items() if override.get(key).tag != "!reset"}
        return replace(base if base.content else override, content=kept)
    if isinstance(base.content, list) and isinstance(override.content, list):
        known = {each.content for each in base.content if isinstance(each.content, str)}
        added = [each for each in override.content if not (isinstance(each.content, str) and each.content in known)]
        return replace(base, content=[*base.content, *added])
    is_empty = override.content is None and base.content is not None and not _VALUE.fullmatch(base.path)
    return base if is_empty else override


def _spell_out_dependencies(listed: SourceValue) -> SourceValue:
    """Return ``depends_on`` as a mapping. A name in a list stands for the defaults, which replace earlier values."""
    if isinstance(listed.content, dict):
        return listed
    defaults = {"condition": "service_started", "required": "true"}
    content = {
        each.typed(): replace(each, content={key: replace(each, content=text) for key, text in defaults.items()})
        for each in listed.items()
    }
    return replace(listed, content=content)


def _spell_out_build(build: SourceValue) -> SourceValue:
    if not isinstance(build.content, str):
        return build
    return replace(build, content={"context": replace(build, path=f"{build.path}.context")})
