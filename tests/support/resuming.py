"""A plugin of pytest: with ``--progress FILE``, a run leaves out the modules whose tests have all passed before.

A module runs again as a whole, as its tests can share a grid, or be the steps of a story.
"""

import json
from pathlib import Path

import pytest


def pytest_addoption(parser):
    parser.addoption("--progress", type=Path, help="record each test in this file, and go on from what it has")


def pytest_configure(config):
    if path := config.getoption("progress"):
        config.pluginmanager.register(Progress(path, is_worker=hasattr(config, "workerinput")))


class Progress:
    """The file has a line of JSON for each test that has ended. The last line of a test counts."""

    def __init__(self, path, *, is_worker):
        self._path = path.resolve()
        self._is_worker = is_worker
        self._reports = {}
        lines = path.read_text("utf-8").splitlines() if path.exists() else []
        self._passed = {entry["test"]: entry["passed"] for entry in map(json.loads, lines)}

    @pytest.hookimpl(trylast=True)
    def pytest_collection_modifyitems(self, config, items):
        """If all tests have passed, the run has failed for another reason, and is repeated."""
        unfinished = {item.path for item in items if not self._passed.get(item.nodeid)}
        if unfinished:
            config.hook.pytest_deselected(items=[item for item in items if item.path not in unfinished])
            items[:] = [item for item in items if item.path in unfinished]

    def pytest_runtest_logreport(self, report):
        if self._is_worker:
            return
        reports = self._reports.setdefault(report.nodeid, [])
        reports.append(report)
        if report.when == "teardown" or report.failed:  # a worker that crashes reports no teardown
            seconds = round(sum(each.duration for each in reports), 1)
            entry = {"test": report.nodeid, "passed": all(each.passed for each in reports), "seconds": seconds}
            with self._path.open("a", encoding="utf-8") as file:
                file.write(f"{json.dumps(entry)}\n")
