"""Stores of each kind, and ways to hold, damage and share them."""

import subprocess
import sys
import threading
from contextlib import contextmanager

import pytest

from workloadmanager.bcdb import open_store


@pytest.fixture(params=["memory", pytest.param("postgres", marks=pytest.mark.process)])
def kind(request):
    """Where the contract is tested: a store in memory is one on disk in a file without a name."""
    return request.param


@pytest.fixture
def new_path(kind, tmp_path, request):
    """Names at each call a place where there is no store yet."""
    if kind == "postgres":
        return request.getfixturevalue("new_database")
    return lambda: ":memory:" if kind == "memory" else tmp_path / "store"


@pytest.fixture
def new_store(new_path):
    """Opens an empty store of the kind at each call; they are closed after the test, and not checked."""
    opened = []

    def open_new(**options):
        opened.append(open_store(new_path(), **options))
        return opened[-1]

    yield open_new
    for each in opened:
        each.close()


@pytest.fixture(scope="session")
def in_database(new_database):
    """A store in a database, which tests share, as it takes long to make one."""
    with open_store(new_database()) as store:
        yield store


@pytest.fixture
def store(kind, request):
    """An empty store of each kind, which must agree with itself after the test; it is not for closing."""
    opened = request.getfixturevalue("in_database") if kind == "postgres" else open_store(":memory:")
    yield opened
    problems = opened.check()
    if kind == "postgres":
        with opened.rewriting(replace=True):
            pass  # which empties it
    else:
        opened.close()
    assert problems == []


@pytest.fixture
def held():
    """Keeps a store's writer busy for a block, so that what is submitted inside it waits and commits together."""

    @contextmanager
    def hold(store):
        entered, leave = threading.Event(), threading.Event()
        future = store.submit(lambda _: (entered.set(), leave.wait(30)))
        assert entered.wait(30)
        try:
            yield
        finally:
            leave.set()
            future.result(30)

    return hold


@pytest.fixture
def python():
    """Starts a program in another Python process, with pipes to talk to it; it is killed after the test."""
    started = []

    def start(program, *arguments):
        command = [sys.executable, "-c", program, *map(str, arguments)]
        pipe = subprocess.PIPE
        started.append(subprocess.Popen(command, stdin=pipe, stdout=pipe, stderr=pipe, text=True))
        return started[-1]

    yield start
    for process in started:
        with process:
            process.kill()
