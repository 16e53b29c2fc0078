"""Every promise of docs/reference/promises.md has tests that show it, and these tests are there."""

import ast
import functools
import re
import tomllib

from .pages import REPOSITORY

TEXT = (REPOSITORY / "docs" / "reference" / "promises.md").read_text(encoding="utf-8")
LINK = re.compile(r"\[([^]]+)\]\([^)]*\)")
ROW = re.compile(r"^\| (?!promise \||---)(.+?) \|", re.MULTILINE)
SHOWN = tomllib.loads((REPOSITORY / "tests" / "docs" / "promises.toml").read_text(encoding="utf-8"))


@functools.cache
def functions_of(path):
    """The names of the functions of a file; none where it is not there."""
    if not path.exists():
        return frozenset()
    tree = ast.parse(path.read_text(encoding="utf-8"))
    return frozenset(each.name for each in tree.body if isinstance(each, ast.FunctionDef | ast.AsyncFunctionDef))


def test_each_promise_has_tests_that_show_it():
    assert [LINK.sub(r"\1", promise) for promise in ROW.findall(TEXT)] == list(SHOWN)
    found = [(*test.split("::"), promise) for promise, tests in SHOWN.items() for test in tests]
    assert {promise for _, _, promise in found} == set(SHOWN)
    assert [(file, name) for file, name, _ in found if name not in functions_of(REPOSITORY / file)] == []


def test_what_is_not_promised_is_said():
    """A reader who looks for the limits finds them, and the page leads there from its beginning."""
    assert "(#what-is-not-promised)" in TEXT.partition("\n## ")[0]
    assert len(re.findall(r"^- \*\*", TEXT.partition("\n## What is not promised\n")[2], re.MULTILINE)) >= 5
