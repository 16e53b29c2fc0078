"""Signals under load, and a service whose log cannot be written."""

import json
import os
import signal
import subprocess
import sys
import threading
from contextlib import closing, contextmanager
from pathlib import Path

import pytest
from faults.calling import LIST, Caller
from faults.messages import MESSAGES

import workloadmanager
from workloadmanager.bcdb import open_store
from workloadmanager.signing import Key, sign_user

ADD = "tfgrid.phonebook.users.register"
SOME = 30


@contextmanager
def service(folder, *words, before=(), stderr=subprocess.DEVNULL):
    """Serve a store in a separate process for a block, which gets the process and its port. It is killed at the end."""
    variables = {"WORKLOADMANAGER_STORE": f"{folder}/store", "WORKLOADMANAGER_LISTEN": "tcp://127.0.0.1:0"}
    command = [*before, sys.executable, "-m", "workloadmanager.cli", "serve", "--json", "--insecure", *words]
    with subprocess.Popen(command, stdout=subprocess.PIPE, stderr=stderr, env={**os.environ, **variables}) as process:
        try:
            yield process, int(json.loads(process.stdout.readline())["addresses"][0]["address"].rpartition(":")[2])
        finally:
            process.kill()


def add_users(port, name, done, enough):
    """Add users until the connection ends, and record the names of the acknowledged ones."""
    with closing(Caller(port)) as caller:
        for number in range(100_000):
            key = Key(f"{name}-{number}".encode().ljust(32))
            text = json.dumps({"name": f"{name}-{number}", "pubkey": key.public_key})
            try:
                reply = caller.ask(ADD, {"json": text, "signature": sign_user(key, text)})
            except OSError:
                return
            if isinstance(reply, bytes):
                done.append(f"{name}-{number}")
            else:
                assert "unavailable" in str(reply)
            if len(done) >= SOME:
                enough.set()


@pytest.mark.parametrize("number", [signal.SIGTERM, signal.SIGINT, signal.SIGKILL], ids=lambda number: number.name)
def test_a_service_that_is_stopped_under_load(folder, number):
    """It stops in order, unless it is killed. Everything that it acknowledged is stored."""
    done, enough = [], threading.Event()
    with service(folder) as (process, port):
        callers = [threading.Thread(target=add_users, args=(port, f"user-{each}", done, enough)) for each in range(4)]
        for caller in callers:
            caller.start()
        assert enough.wait(60)
        process.send_signal(number)
        assert process.wait(60) == (-signal.SIGKILL if number == signal.SIGKILL else 0)
        for caller in callers:
            caller.join(60)
    with workloadmanager.start(f"{folder}/store") as manager:
        assert manager.store.check() == []
        assert {*done} <= {user.name for user in manager.phonebook.list()}


@pytest.mark.parametrize("taker", ["full pipe", "full disk", "nobody"])
def test_a_log_that_nobody_takes(folder, taker):
    """The service keeps working, the log does not go into the store, and dropped lines are counted."""
    reads, writes = os.pipe()
    before = ["sh", "-c", 'exec "$@" 2>&-', "sh"] if taker == "nobody" else []
    with (
        Path("/dev/full").open("wb") as full,
        service(folder, "--log-level", "debug", before=before, stderr=writes if taker == "full pipe" else full) as made,
        closing(Caller(made[1])) as caller,
    ):
        for _ in range(600):
            assert caller.ask(LIST, {}) == b'{"reservations":[]}'
        if taker == "full pipe":
            text = os.read(reads, 1024**2)
            caller.ask(LIST, {})
            text += os.read(reads, 1024**2)
            assert MESSAGES["lines dropped"] in text.decode()
        made[0].terminate()
        assert made[0].wait(60) in (0, 120)  # 120: Python could not flush stderr
    os.close(reads)
    os.close(writes)
    with open_store(f"{folder}/store") as store:
        assert store.check() == []
