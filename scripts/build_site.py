"""Build the manual as a site with search, in ``.site/html``. A dead link or anchor fails the build.

The site needs no address of the repository: each file that a page links to becomes a page of the site, too.
Its menu is the index in ``docs/README.md``.
"""

import argparse
import json
import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

import tomlkit

REPOSITORY = Path(__file__).resolve().parent.parent
INDEX = REPOSITORY / "docs" / "README.md"
SETTINGS = REPOSITORY / "scripts" / "site.toml"
CHANGELOG = REPOSITORY / "CHANGELOG.md"
NOT_SEARCHED = "search: {exclude: true}"
PICTURES = {".png", ".svg"}
# Code comes first in the pattern, so that nothing in it is taken for a link.
CODE_OR_LINK = re.compile(
    r"^```.*?^```$|`[^`\n]*`|\]\((?P<target>[\w./-]+)(?P<anchor>#[^)]*)?\)", re.MULTILINE | re.DOTALL
)
HEADING_OR_LINK = re.compile(
    r"^(?P<level>###?) (?P<heading>.+)$|\[(?P<title>[^]]+)\]\((?P<target>[^)#]+)\)", re.MULTILINE
)


def find_place(file: Path) -> Path:
    """Return the path of a file of the repository among the pages of the site."""
    # Zensical leaves hidden folders out, such as .github.
    place = Path(*(part.removeprefix(".") for part in file.relative_to(REPOSITORY).parts))
    if file.is_dir():
        return place / "index.md"
    return place if file.suffix in {".md", *PICTURES} else place.with_name(f"{place.name}.md")


def convert_links(text: str, file: Path) -> tuple[str, set[Path]]:
    """Return the text of a page with links that work on the site, and the files that they lead to."""
    linked = set()

    def convert(found: re.Match[str]) -> str:
        if not found["target"]:
            return found[0]
        target = (file.parent / found["target"]).resolve()
        if not target.exists() or not target.is_relative_to(REPOSITORY):
            sys.exit(f"{file.relative_to(REPOSITORY)}: the repository has no {found['target']}")
        linked.add(target)
        return f"]({os.path.relpath(find_place(target), find_place(file).parent)}{found['anchor'] or ''})"

    return CODE_OR_LINK.sub(convert, text), linked


def show_source(file: Path) -> str:
    """Return a page that shows a source file, or all files of a folder. The search leaves it out."""
    title = file.relative_to(REPOSITORY).as_posix()
    parts = [f"---\ntitle: {json.dumps(title)}\n{NOT_SEARCHED}\n---", f"# `{title}`"]
    files = [each for each in sorted(file.rglob("*")) if each.is_file() and each.suffix != ".pyc"]
    for each in files or [file]:
        if files:
            parts.append(f"## `{each.relative_to(file)}`")
        parts.append(f"`````{each.suffix.removeprefix('.')}\n{each.read_text('utf-8').rstrip()}\n`````")
    return "\n\n".join(parts) + "\n"


def write_pages(folder: Path) -> None:
    """Write the README, the manual, and all that their links reach."""
    waiting = {REPOSITORY / "README.md", *INDEX.parent.rglob("*.md")}
    written = set()
    while waiting:
        file = waiting.pop()
        written.add(file)
        page = folder / find_place(file)
        page.parent.mkdir(parents=True, exist_ok=True)
        if file.suffix in PICTURES:
            shutil.copyfile(file, page)
        elif file.suffix == ".md":
            text, linked = convert_links(file.read_text("utf-8"), file)
            # What was true of earlier versions would crowd the answers out of the search.
            page.write_text(f"---\n{NOT_SEARCHED}\n---\n\n{text}" if file == CHANGELOG else text, "utf-8")
            waiting |= linked - written
        else:
            page.write_text(show_source(file), "utf-8")


def read_menu() -> list[dict]:
    """Return the headings and links of the manual's index, as Zensical's ``nav``."""
    menu: list[dict] = [{"Overview": "README.md"}, {"Contents": "docs/README.md"}]
    section: list[dict] = []
    entries: list[dict] = []  # the links above the first heading are left out
    for found in HEADING_OR_LINK.finditer(INDEX.read_text("utf-8")):
        if found["level"] == "##":
            section = entries = []
            menu.append({found["heading"]: section})
        elif found["level"]:
            entries = []
            section.append({found["heading"]: entries})
        else:
            entries.append({found["title"]: find_place((INDEX.parent / found["target"]).resolve()).as_posix()})
    return menu


def main() -> int:
    """Build the site, and return the exit status of Zensical."""
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--folder", type=Path, default=REPOSITORY / ".site", help="gets the site, in html/")
    parser.add_argument("--url", help="where it will be published; only the sitemap and the page for 404 need that")
    arguments = parser.parse_args()
    folder = arguments.folder
    pages = folder / "pages"
    shutil.rmtree(pages, ignore_errors=True)
    write_pages(pages)
    settings = tomlkit.parse(SETTINGS.read_text("utf-8")).unwrap()
    settings["project"] |= {"docs_dir": pages.name, "site_dir": "html", "nav": read_menu()}
    if arguments.url:
        settings["project"]["site_url"] = arguments.url
    (folder / "zensical.toml").write_text(tomlkit.dumps(settings), "utf-8")
    command = [sys.executable, "-m", "zensical", "build", "--clean", "--strict"]
    return subprocess.run(command, cwd=folder, check=False).returncode  # noqa: S603 - our own arguments


if __name__ == "__main__":
    sys.exit(main())
