"""The pages of the documentation, and the fenced blocks in them."""

import re
from dataclasses import dataclass
from pathlib import Path

REPOSITORY = Path(__file__).resolve().parents[2]
PAGES = [REPOSITORY / "README.md", REPOSITORY / "CONTRIBUTING.md", *sorted((REPOSITORY / "docs").rglob("*.md"))]

_BLOCK = re.compile(
    r"^(?:<!-- (?P<mark>not run|needs): (?P<value>[^\n]+) -->\n)?```(?P<kind>\w+)\n(?P<text>.*?)^```$",
    re.MULTILINE | re.DOTALL,
)
_AFTER = re.compile(r"^<!-- after: (.+) -->$", re.MULTILINE)
_FILE = re.compile(r"(?://|#) (?P<name>[\w-]+\.(?:js|go|sh|yaml|toml|conf))\b")


@dataclass(frozen=True, slots=True)
class Block:
    """A fenced block that can be run, or saved."""

    kind: str  # its language
    text: str  # what is in it
    line: int  # the lines of the page above it
    needs: str  # the program without which it is passed over, as ``<!-- needs: node -->`` above it says
    file: str  # the name under which a reader saves it, which its first line says in a comment; empty for the others


def blocks(page, *kinds):
    """Yield the blocks of a page in order, but for those that it says are not run.

    Arguments:
        page: the file.
        kinds: the languages that are wanted; all where there is none.
    """
    text = page.read_text(encoding="utf-8")
    for found in _BLOCK.finditer(text):
        if found["mark"] != "not run" and (not kinds or found["kind"] in kinds):
            file = _FILE.match(found["text"])
            needs = found["value"] if found["mark"] else ""
            line = text.count("\n", 0, found.start("text"))
            yield Block(found["kind"], found["text"], line, needs, file["name"] if file else "")


def to_anchor(heading):
    """Return a heading as links name it."""
    return re.sub(r"[^\w\- ]", "", heading.lower()).replace(" ", "-")


def find_preparations(page):
    """Yield the blocks that a reader types before those of a page, which ``<!-- after: PAGE#SECTION … -->`` names."""
    for target in " ".join(_AFTER.findall(page.read_text(encoding="utf-8"))).split():
        name, _, anchor = target.partition("#")
        other = page.parent / name
        found = [block for block in blocks(other, "console") if _find_section(other, block) == anchor]
        assert found, f"{target} has no commands"
        yield from found


def _find_section(page, block):
    above = page.read_text(encoding="utf-8").splitlines()[: block.line]
    return next((to_anchor(line.removeprefix("## ")) for line in reversed(above) if line.startswith("## ")), "")


def names(pages):
    """The pages as ids of tests."""
    return [page.relative_to(REPOSITORY).as_posix() for page in pages]
