"""Mutation tests of the rules: make small changes, and print those that no test notices.

    python trials/mutants/run.py --sample 40        # from the root of a checkout, with the product installed

Each change affects one comparison, number or condition of a function of ``rules/``. The tests of the rules and the
calls are collected once. For each change, the tests that execute the line run in a separate process, up to the first
failure. A surviving change either has no effect (``is`` in place of ``==``), or needs a test.
"""

import argparse
import ast
import gc
import os
import random
import signal
import sys
import time
from inspect import getattr_static
from pathlib import Path
from tempfile import TemporaryDirectory
from types import CodeType, FunctionType
from typing import NamedTuple

import pytest
from coverage import Coverage, CoverageData
from hypothesis import Phase, settings

import workloadmanager

RULES = Path(workloadmanager.__file__).parent / "rules"
TESTS = Path(__file__).resolve().parents[2] / "tests"
PAIRS = ((ast.Eq, ast.NotEq), (ast.Lt, ast.LtE), (ast.Gt, ast.GtE), (ast.Is, ast.IsNot), (ast.In, ast.NotIn))
OTHER = dict(PAIRS) | {other: one for one, other in PAIRS} | {ast.And: ast.Or, ast.Or: ast.And, ast.Add: ast.Sub}


class Change(NamedTuple):
    """A small change of a module: the line, the old and the new text, and the compiled module."""

    module: str
    line: int
    was: str
    now: str
    code: CodeType


def name_module(path):
    """Return the name of a module below ``rules/``, as ``money/_bills``."""
    return path.relative_to(RULES).with_suffix("").as_posix()


def is_selected(path, names):
    """Return whether ``names`` has a module, with or without its folder, or has its folder. No names select all."""
    return not names or any(name in names for name in (name_module(path), path.stem, path.parent.name))


def iter_changes(path):
    """Yield the changes of the functions of a module."""
    module = name_module(path)
    tree = ast.parse(path.read_text(encoding="utf-8"))
    functions = [node for node in ast.walk(tree) if isinstance(node, ast.FunctionDef)]
    for node in dict.fromkeys(node for function in functions for part in function.body for node in ast.walk(part)):
        for field, other in alternatives(node):
            usual = getattr(node, field)
            was = ast.unparse(node)
            setattr(node, field, other)
            code = compile(ast.fix_missing_locations(tree), path, "exec")
            yield Change(module, node.lineno, was.partition("\n")[0], ast.unparse(node).partition("\n")[0], code)
            setattr(node, field, usual)


def alternatives(node):
    """Yield the name of a field of a syntax node, and another value for it."""
    match node:
        case ast.Compare(ops=[operator]):
            yield "ops", [OTHER[type(operator)]()]
        case ast.BoolOp(op=operator) | ast.BinOp(op=ast.Add() as operator):
            yield "op", OTHER[type(operator)]()
        case ast.Constant(value=bool() as value):
            yield "value", not value
        case ast.Constant(value=int() as value):
            yield "value", value + 1
        case ast.If(test=test) | ast.IfExp(test=test):
            yield "test", ast.UnaryOp(ast.Not(), test)


def put(change):
    """Put the changed code into the functions of the imported module."""
    module = sys.modules[f"workloadmanager.rules.{change.module.replace('/', '.')}"]
    waiting = [change.code]
    for code in waiting:
        inner = [const for const in code.co_consts if isinstance(const, CodeType) and "<" not in const.co_qualname]
        waiting += inner
        function = find(module, code.co_qualname)
        if function is not None and function.__code__.co_freevars == code.co_freevars:
            function.__code__ = code


def find(owner, name):
    """Return a function by its name, also from a property, a class method or a cache."""
    for part in name.split("."):
        owner = getattr_static(owner, part, None)
    for wrapper in ("fget", "__func__", "__wrapped__"):
        owner = getattr(owner, wrapper, None) or owner
    return owner if isinstance(owner, FunctionType) else None


class Judge:
    """A pytest plugin that runs the collected tests for each change in a separate process."""

    def __init__(self, changes, jobs, folder):
        self._changes, self._jobs, self._running = changes, jobs, {}
        self._lines = Coverage(f"{folder}/lines", include=[f"{RULES}/*"], config_file=False)
        self._failures = Path(folder, "failures")
        self._traces = False
        self.survivors = []

    @pytest.hookimpl(tryfirst=True)
    def pytest_runtestloop(self, session):
        """Return None in the child processes, so that pytest runs the tests there, and True in the parent."""
        gc.freeze()
        if self._begin(None):  # first without a change, to record which test executes which lines
            self._traces = True
            self._lines.start()
            return None
        self._wait()
        if not self.survivors:
            return True
        data = CoverageData(self._lines.config.data_file)
        data.read()
        tests = {name_module(path): data.contexts_by_lineno(str(path)) for path in RULES.rglob("*.py")}
        for change in self._changes:
            if len(self._running) == self._jobs:
                self._wait()
            if self._begin(change):
                session.items[:] = self._ordered(session.items, tests[change.module].get(change.line, ()))
                put(change)
                return None
        while self._running:
            self._wait()
        return True

    def pytest_runtest_logstart(self, nodeid):
        """Limit the time of a test, as a change can cause an endless loop, and record its name."""
        signal.setitimer(signal.ITIMER_PROF, 20)
        signal.alarm(100)
        if self._traces:
            self._lines.switch_context(nodeid)

    def pytest_runtest_logreport(self, report):
        """Record the name of a failed test."""
        if report.failed:
            with self._failures.open("a") as file:
                file.write(f"{report.nodeid}\n")

    def pytest_sessionfinish(self, exitstatus):
        """Exit a child process with the status of its tests."""
        if os.getpid() != BEGAN:
            if self._traces:
                self._lines.stop()
                self._lines.save()
            os._exit(int(exitstatus))

    def _ordered(self, items, wanted):
        """Return the tests with these names. Those that failed last come first, the slow histories last."""
        failed = self._failures.read_text().splitlines() if self._failures.exists() else []
        places = {name: -place for place, name in enumerate(failed, 1)}
        some = [item for item in items if item.nodeid in wanted]
        return sorted(some, key=lambda item: ("histories" in item.nodeid, places.get(item.nodeid, 0)))

    def _begin(self, change):
        """Start a process for a change. Return whether this is the new process."""
        process = os.fork()
        if process:
            self._running[process] = change
            return False
        os.dup2(os.open(os.devnull, os.O_WRONLY), 1)
        return True

    def _wait(self):
        process, status = os.wait()
        change = self._running.pop(process)
        if status == 0:
            self.survivors.append(change)
            if change is not None:
                print(
                    f"nothing notices rules/{change.module}.py:{change.line}: {change.was} -> {change.now}", flush=True
                )


def main():
    """Test the changes, and return the exit status."""
    parser = argparse.ArgumentParser(description="Change the rules, and see whether the tests notice.")
    parser.add_argument("modules", nargs="*", help="only these, as money or money/_bills (default: all)")
    parser.add_argument("--sample", type=int, default=0, help="how many changes, chosen at random (default: all)")
    parser.add_argument("--seed", type=int, default=int(time.time()), help="chooses the sample")
    parser.add_argument("--jobs", type=int, default=os.cpu_count() or 1, help="how many at a time")
    options = parser.parse_args()
    paths = [path for path in sorted(RULES.rglob("*.py")) if is_selected(path, options.modules)]
    changes = [change for path in paths for change in iter_changes(path)]
    if options.sample:
        changes = random.Random(options.seed).sample(changes, min(options.sample, len(changes)))  # noqa: S311
    settings.register_profile("mutants", derandomize=True, database=None, deadline=None, phases=[Phase.generate])
    settings.load_profile("mutants")
    with TemporaryDirectory() as folder:
        judge = Judge(changes, options.jobs, folder)
        quietly = ("-q", "-x", "-s", "-p", "no:cacheprovider", "--assert=plain", "--tb=no", "-k", "not postgres")
        pytest.main([*quietly, f"{TESTS}/rules", f"{TESTS}/actors"], plugins=[judge])
    if None not in judge.survivors:
        print("the tests fail without any change")
        return 1
    print(f"{len(judge.survivors) - 1} of {len(changes)} changes survive (--seed {options.seed})")
    return 0


if __name__ == "__main__":
    BEGAN = os.getpid()
    sys.exit(main())
