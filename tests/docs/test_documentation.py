"""The docs are held to the code: every call, argument, error and public name is documented, every snippet runs."""

import configparser
import functools
import importlib
import inspect
import re
import runpy
import subprocess
import sys
from dataclasses import fields
from typing import get_origin

import pytest
from support.programs import STRICT_PYTHON, require_programs
from support.steps.commands import VERBS

from workloadmanager import errors, start
from workloadmanager.drafts.compose._keys import SERVICE
from workloadmanager.host.own_calls import CALLS
from workloadmanager.rules import Settings

from .pages import PAGES, REPOSITORY, blocks, find_preparations, names, to_anchor
from .terminal import type_in, variables

DOORWAYS = (
    "",
    ".actors",
    ".bcdb",
    ".directory",
    ".drafts",
    ".apps",
    ".rules",
    ".schema",
    ".threebot",
    ".client",
    ".server",
    ".errors",
    ".signing",
)
LINK = re.compile(r"\]\((?P<target>[^)#\s]+)?(?:#(?P<anchor>[^)]*))?\)")
MENTION = re.compile(r"`(?P<page>docs/[\w./-]+)`")
REFERENCE = re.compile(
    r"(?P<page>\bdocs/[\w/-]+\.md)(?:#(?P<anchor>[\w-]+))?"
    r'(?:``(?P<headings>(?:(?:,|\s+and)\s+"[^"]+")+))?'
)
SOURCE_SUFFIXES = {".py", ".pyi", ".md", ".toml", ".cfg", ".html", ".js", ".yml", ".yaml", ".service", ".timer"}
HEADING = re.compile(r"^#+ (?P<words>.+)$", re.MULTILINE)

PAGES_WITH_PYTHON = [page for page in PAGES if any(not block.file for block in blocks(page, "python"))]
PAGES_WITH_COMMANDS = [page for page in PAGES if list(blocks(page, "console"))]
LONG_PAGES = {"command-line.md", "complaints.md", "order-files.md", "paying.md", "prices.md"}
"""Their many commands take too long for CI, where the tests of the command line run them without a shell."""


@pytest.mark.process
@pytest.mark.parametrize("page", PAGES_WITH_PYTHON, ids=names(PAGES_WITH_PYTHON))
def test_the_python_of_a_page_runs_from_top_to_bottom(page, tmp_path):
    """A reader can type in a page's Python in order, in one interpreter, and it works without a warning."""
    script = tmp_path / "page.py"
    texts = ["\n" * block.line + block.text for block in blocks(page, "python")]
    source = "\n".join(f"exec(compile({text!r}, {page.name!r}, 'exec'), globals())" for text in texts)
    script.write_text(source, encoding="utf-8")
    finished = subprocess.run(
        [*STRICT_PYTHON, str(script)],
        cwd=REPOSITORY / "examples",
        env=variables(tmp_path),
        capture_output=True,
        text=True,
        timeout=60,
        check=False,
    )
    assert (finished.returncode, finished.stderr) == (0, "")


@pytest.fixture(scope="session")
def typed(tmp_path_factory):
    """Type in the commands of a page, once for all tests: ``typed(page, shell)``."""

    @functools.cache
    def type_one(page, shell):
        require_programs(shell)
        found = [*find_preparations(page), *blocks(page)]
        if any("redis-cli" in block.text for block in found if block.kind == "console"):
            require_programs("redis-cli")
        folder = tmp_path_factory.mktemp(page.stem)
        return type_in(found, folder, variables(folder) | {"EXAMPLES": str(REPOSITORY / "examples")}, shell)

    return type_one


@pytest.mark.process
@pytest.mark.parametrize(
    "page",
    [pytest.param(page, marks=pytest.mark.long if page.name in LONG_PAGES else ()) for page in PAGES_WITH_COMMANDS],
    ids=names(PAGES_WITH_COMMANDS),
)
@pytest.mark.parametrize("shell", ["zsh", pytest.param("bash", marks=pytest.mark.long)])
def test_the_commands_of_a_page_run_from_top_to_bottom(page, shell, typed):
    """A reader can type in a page's commands in order, in one terminal; each succeeds, and prints what is shown."""
    transcript = typed(page, shell)
    last, printed = list(transcript.printed.items())[-1]
    assert transcript.status == 0, f"{page.name}:{last.line}: {last.text}\n{printed}"
    for command, printed in transcript.printed.items():
        shown = f"{page.name}:{command.line}: {command.text}\n--- shows\n{command.shown}\n--- prints\n{printed}"
        assert command.prints(printed), shown


def test_no_command_of_a_page_has_what_a_mac_reads_in_another_way():
    """At its prompt, zsh takes a comment for arguments. Its sed takes the word after -i for a suffix."""
    pattern = re.compile(r"^\$ .*(?: # |sed -i ).*", re.MULTILINE)
    assert [line for page in PAGES for line in pattern.findall(page.read_text(encoding="utf-8"))] == []


def anchors(page):
    """The headings of a page, as links name them."""
    headings = HEADING.findall(page.read_text(encoding="utf-8"))
    return {to_anchor(heading) for heading in headings}


@pytest.mark.parametrize("page", PAGES, ids=names(PAGES))
def test_the_links_of_a_page_lead_somewhere(page):
    """A link inside the repository, and a page named in the text, exists; so does the heading that a link names."""
    text = page.read_text(encoding="utf-8")
    links = [(found["target"] or "", found["anchor"]) for found in LINK.finditer(text)]
    inside = [(page.parent / target if target else page, anchor) for target, anchor in links if "://" not in target]
    mentions = [(REPOSITORY / found["page"], None) for found in MENTION.finditer(text)]
    assert [str(target) for target, _ in (*inside, *mentions) if not target.exists()] == []
    named = [(target, anchor) for target, anchor in inside if anchor and target.suffix == ".md"]
    assert [f"{target.name}#{anchor}" for target, anchor in named if anchor not in anchors(target)] == []


def test_the_index_of_the_manual_leads_to_every_page():
    index = REPOSITORY / "docs" / "README.md"
    linked = {found["target"] for found in LINK.finditer(index.read_text(encoding="utf-8"))}
    pages = {page.relative_to(index.parent).as_posix() for page in index.parent.rglob("*.md") if page != index}
    assert pages - linked == set()


def test_the_index_of_the_commands_has_each_once():
    page = (REPOSITORY / "docs/reference/commands.md").read_text(encoding="utf-8")
    assert sorted(f"workloadmanager {path}" for path in re.findall(r"(?m)^- `(.+?)`: \w", page)) == sorted(VERBS)


def find_dead_references(text):
    """Return the pages, anchors and quoted headings that a text names, and that the manual does not have."""
    dead = []
    for found in REFERENCE.finditer(text):
        page = REPOSITORY / found["page"]
        headings = [" ".join(each.split()) for each in re.findall(r'"([^"]+)"', found["headings"] or "")]
        wanted = {to_anchor(each) for each in (found["anchor"], *headings) if each}
        if not page.exists() or not wanted <= anchors(page):
            dead.append(found[0])
    return dead


def test_planted_dead_references_are_found():
    alive = ["README.md", "README.md#start", 'README.md``, "Start" and "Run an app"']
    dead = ["gone.md", "README.md#gone", 'README.md``, "Start" and "Gone"']
    text = " ".join(f"(``docs/{each})" for each in alive + dead)
    assert find_dead_references(text) == [f"docs/{each}" for each in dead]


def test_each_page_and_heading_that_the_source_names_exists():
    tops = [each for each in REPOSITORY.iterdir() if each.name[0] != "." and each.name not in ("build", "dist")]
    files = [file for top in tops for file in (top, *top.rglob("*")) if file.suffix in SOURCE_SUFFIXES]
    assert REPOSITORY / "rules/money/_prices.py" in files
    dead = {str(file): find_dead_references(file.read_text(encoding="utf-8", errors="replace")) for file in files}
    assert {file: references for file, references in dead.items() if references} == {}


def test_the_readme_names_the_eleven_calls_before_it_says_how_to_install():
    top = (REPOSITORY / "README.md").read_text(encoding="utf-8").partition("## Install")[0]
    assert len(set(re.findall(r"`(\w+)`", top)) & CALLS.keys()) == 11


def test_the_readme_installs_with_the_commands_of_the_page_on_installing():
    readme, page = ((REPOSITORY / name).read_text(encoding="utf-8") for name in ("README.md", "docs/install.md"))
    commands = re.findall(r"(?m)^\$ .* install .*", readme)
    assert commands
    assert set(commands) <= set(page.splitlines())


def test_no_page_names_a_file_that_is_gone():
    """A path that begins with a folder of the repository exists; packages.md describes another package."""
    folders = "|".join(re.escape(each.name) for each in REPOSITORY.iterdir() if each.is_dir())
    path = re.compile(rf"(?<![\w./-])(?:{folders})/[\w/-]+\.(?:py|toml|html|js|yml|md)\b")
    texts = [page.read_text(encoding="utf-8") for page in PAGES if page.name != "packages.md"]
    named = {found for text in texts for found in path.findall(text)}
    assert "rules/money/_prices.py" in named
    assert sorted(each for each in named if not (REPOSITORY / each).exists()) == []


def installation():
    """What is installed."""
    parser = configparser.ConfigParser()
    parser.read(REPOSITORY / "setup.cfg", encoding="utf-8")
    return parser


def test_a_newcomer_finds_each_extra():
    """CONTRIBUTING.md or the README names each extra."""
    contributing = (REPOSITORY / "CONTRIBUTING.md").read_text(encoding="utf-8")
    readme = (REPOSITORY / "README.md").read_text(encoding="utf-8")
    extras = [name for name in installation()["options.extras_require"] if name != "all"]
    assert [extra for extra in extras if f"`{extra}`" not in readme + contributing] == []


def test_make_help_is_short_and_a_newcomer_finds_each_other_target():
    makefile = (REPOSITORY / "Makefile").read_text(encoding="utf-8")
    contributing = (REPOSITORY / "CONTRIBUTING.md").read_text(encoding="utf-8")
    listed = contributing.partition("## The other targets")[2].partition("\n## ")[0]
    shown = re.findall(r"(?m)^([a-z-]+):.*## ", makefile)
    others = set(re.findall(r"(?m)^([a-z-]+):", makefile)) - {"help", *shown}
    assert "test" in shown
    assert len(shown) <= 20
    assert sorted(target for target in others if f"`{target}`" not in listed) == []


def test_the_libraries_are_listed_with_a_reason_each():
    """docs/internals/decisions.md has every requirement of the core, and of each extra."""
    text = (REPOSITORY / "docs" / "internals" / "decisions.md").read_text(encoding="utf-8")
    wanted = [installation()["options"]["install_requires"], *installation()["options.extras_require"].values()]
    libraries = [re.split(r"\W", line.strip().replace("-", "_"))[0] for part in wanted for line in part.split("\n")]
    assert (
        sorted(name for name in set(libraries) if name and not re.search(rf"\b{name}\b", text.replace("-", "_"))) == []
    )


OPTIONS = [
    *(field.name for field in fields(Settings)),
    *(each.name for each in inspect.signature(start).parameters.values() if each.kind is not each.VAR_KEYWORD),
]


def test_the_options_are_documented():
    """docs/reference/server.md has a row for each setting of the manifest and each argument of start()."""
    text = (REPOSITORY / "docs" / "reference" / "server.md").read_text(encoding="utf-8")
    rows = [line.split("|")[1] for line in text.splitlines() if line.startswith("|")]
    assert [option for option in OPTIONS if not any(f"`{option}`" in row for row in rows)] == []


def test_the_ignored_keys_of_a_service_are_documented():
    """A reader takes a key that the page lacks for refused. ``platform`` is ignored unless it names another system."""
    text = (REPOSITORY / "docs" / "reference" / "compose-keys.md").read_text(encoding="utf-8")
    table = text.partition("| ignored keys |")[2].partition("\n\n")[0]
    assert set(re.findall(r"`(\w+)`", table)) == {*SERVICE.ignored, "platform"}


def test_the_errors_are_documented_with_their_kinds():
    """docs/reference/errors.md has a row for each error class, with its kind."""
    text = (REPOSITORY / "docs" / "reference" / "errors.md").read_text(encoding="utf-8")
    kinds = {
        name: getattr(errors, name).kind for name in errors.__all__ if name not in ("Problem", "WorkloadManagerError")
    }
    assert [name for name, kind in kinds.items() if f"| `{kind}` | `{name}` |" not in text] == []


@pytest.mark.sweep
@pytest.mark.parametrize("script", ["write_reference.py", "write_stubs.py"])
def test_the_reference_page_and_the_stubs_are_what_their_scripts_write(monkeypatch, script):
    """The page lists what each doorway offers today; the stubs have the fields of the models."""
    script = str(REPOSITORY / "scripts" / script)
    monkeypatch.setattr(sys, "argv", [script, "--check"])
    with pytest.raises(SystemExit) as ended:
        runpy.run_path(script, run_name="__main__")
    assert ended.value.code == 0


def test_every_public_name_has_a_docstring():
    """What a doorway offers explains itself; plain values are explained on the reference page."""
    for doorway in DOORWAYS:
        module = importlib.import_module(f"workloadmanager{doorway}")
        offered = {name: getattr(module, name) for name in module.__all__}
        explained = {name: value for name, value in offered.items() if callable(value) and get_origin(value) is None}
        assert [name for name, value in explained.items() if not value.__doc__] == [], doorway


def test_the_figures_of_the_readme_are_those_of_the_page_on_performance():
    page = (REPOSITORY / "docs/reference/performance.md").read_text(encoding="utf-8")

    def read_rounded(row, column):
        """Return a figure with one significant digit, as it varies by a fifth between runs."""
        cell = next(line for line in page.splitlines() if f"| {row}" in line).split(" | ")[column]
        return float(f"{float(cell.removesuffix(' s')):.1g}")

    figures = [
        f"{read_rounded('register, signed, 8 callers |', 4) * 100:g} %",
        f"{read_rounded('get by id with its status, processor time of the server', 4):g} times",
        f"{read_rounded('get by id with `?status=false`, processor time of the server', 4):g} times",
        f"{read_rounded('five services until the first answer', 5):g} s",
    ]
    speed = (REPOSITORY / "README.md").read_text(encoding="utf-8").partition("## Speed")[2].partition("\n## ")[0]
    assert re.findall(r"[\d.]+ (?:%|times|ms|s)(?!\w)", speed) == figures


GIVEN = {
    "apps.md": "import workloadmanager; wm = workloadmanager.start(); key = workloadmanager.apps.read_key('key')",
    "threebot.md": "import typing; j: typing.Any",
}
"""The names that a page takes for granted."""


@pytest.mark.process
def test_mypy_accepts_the_python_of_each_page(tmp_path):
    for number, page in enumerate(page for page in PAGES if page.name != "errors.md"):  # which shows mistakes
        source = re.findall(r"(?ms)^```python\n(.*?)^```$", page.read_text(encoding="utf-8"))
        given = "import workloadmanager.apps; " + GIVEN.get(page.name, "")
        if source:
            (tmp_path / f"{page.stem}_{number}.py".replace("-", "_")).write_text("\n".join([given, *source]), "utf-8")
    options = ["--check-untyped-defs", "--disable-error-code", "import-untyped"]
    command = [sys.executable, "-m", "mypy", *options, "--cache-dir", REPOSITORY / ".mypy_cache/pages", "."]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    assert (tmp_path / "README_0.py").exists()
    assert done.returncode == 0, done.stdout + done.stderr
