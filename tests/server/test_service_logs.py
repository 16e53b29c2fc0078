"""The log of a service: one line for each record, the way of a request through it, and no secret in it."""

import fcntl
import io
import json
import logging
import os
import re
import threading
import warnings
from contextlib import contextmanager

import pytest

import workloadmanager
from workloadmanager.errors import WorkloadManagerError
from workloadmanager.server import FORMATS, LEVELS, Gedis, TextLines, logging_to
from workloadmanager.server._logs import NonBlockingHandler  # what is behind the log of a service

OURS = logging.getLogger("workloadmanager.server")
FOREIGN = logging.getLogger("a_library")
LINE = re.compile(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z INFO +workloadmanager.server: (?P<rest>.*)")


@contextmanager
def log(form="json", level="info"):
    """Log into a list of lines, which is filled at the end of the block; JSON is read. Then all is as it was."""
    stream, lines, root = io.StringIO(), [], logging.getLogger()
    before = (root.handlers[:], root.level, OURS.getEffectiveLevel(), threading.excepthook)
    with logging_to(stream, form=form, level=level):
        yield lines
    assert (root.handlers[:], root.level, OURS.getEffectiveLevel(), threading.excepthook) == before
    lines += [json.loads(each) if form == "json" else each for each in stream.getvalue().split("\n")[:-1]]


def test_a_line_has_time_level_logger_and_message():
    """In UTC, with what was given beside the message behind it; a traceback is set in below."""
    with log("text") as lines:
        OURS.info("listens at %s", "tcp://127.0.0.1:8901", extra={"open": True})
        try:
            raise ValueError("a\nb")
        except ValueError:
            OURS.info("it failed", exc_info=True)
    first, second, *others = lines
    assert LINE.fullmatch(first)["rest"] == "listens at tcp://127.0.0.1:8901 open=True"
    assert LINE.fullmatch(second)["rest"] == "it failed"
    assert others[0] == "  Traceback (most recent call last):"
    assert all(line.startswith("  ") for line in others)


def test_a_json_line_has_the_same_as_fields():
    """What was given beside the message keeps its type, and takes the place of no other field."""
    with log() as lines:
        OURS.warning("refused %s", "é", extra={"attempts": 3, "peer": str, "time": "never", "level": "none"})
    (document,) = lines
    assert re.fullmatch(r"\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d\.\d{3}Z", document.pop("time"))
    facts = {"level": "warning", "logger": OURS.name, "message": "refused é", "attempts": 3, "peer": "<class 'str'>"}
    assert document == facts


@pytest.mark.parametrize("form", FORMATS)
def test_a_hostile_text_makes_no_line_of_its_own(form):
    stream = io.StringIO()
    with logging_to(stream, form=form):
        OURS.info("from %s", "a\nb\x1b[2J\x85\u2028c", extra={"peer": "x\r\ny"})
    (line,) = stream.getvalue().split("\n")[:-1]
    assert not set(line) & {"\r", "\x1b"}


@pytest.mark.parametrize("level", LEVELS)
def test_the_level_is_the_least_that_is_logged(level):
    """For this package; other libraries are heard from warnings on."""
    with log(level=level) as lines:
        for each in LEVELS:
            OURS.log(getattr(logging, each.upper()), each)
            FOREIGN.log(getattr(logging, each.upper()), each)
    assert [each["message"] for each in lines if each["logger"] == OURS.name] == list(LEVELS[LEVELS.index(level) :])
    assert [each["message"] for each in lines if each["logger"] == FOREIGN.name] == ["warning", "error"]


def test_a_warning_of_python_and_the_end_of_a_thread_are_logged():
    """What would be free text on stderr is a record too."""

    def fail():
        raise ValueError("in a thread")

    with log() as lines:
        with warnings.catch_warnings():
            warnings.simplefilter("always")
            logging.captureWarnings(capture=True)
            warnings.warn("old", DeprecationWarning, stacklevel=1)
            logging.captureWarnings(capture=False)
        thread = threading.Thread(target=fail, name="worker")
        thread.start()
        thread.join()
    warning, ended = lines
    assert "DeprecationWarning: old" in warning["message"]
    assert ended["message"] == "exception in thread worker"
    assert ended["exception"].endswith("ValueError: in a thread")


# Where nobody takes the lines: they are left out, and nobody waits for long

SMALL = 4 * 4096


def written(handler, *lines):
    """Log some lines, and return how many were left out."""
    handler.setFormatter(TextLines())
    for line in lines:
        handler.handle(OURS.makeRecord(OURS.name, logging.INFO, __file__, 1, line, (), None))
    return handler.dropped


def test_lines_that_nobody_takes_are_left_out_and_counted():
    """As soon as there is room, the next line says how many are missing; one that was cut ends before it."""
    reads, writes = os.pipe()
    fcntl.fcntl(writes, fcntl.F_SETPIPE_SZ, SMALL)

    def read():
        return [line.rpartition(": ")[2] for line in os.read(reads, 10 * SMALL).decode().splitlines()]

    handler = NonBlockingHandler(writes)
    assert written(handler, *(f"{number}" * 3000 for number in range(9))) == 5
    assert read() == [f"{number}" * 3000 for number in range(4)]
    assert written(handler, "again", "and é") == 0
    assert read() == [
        "5 log lines were dropped before this one, as they could not be written",
        "again",
        "and é",
    ]
    assert written(handler, "x" * 20_000) == 1
    read()
    written(handler, "next")
    cut, report, line = read()
    assert (cut, report[:7], line) == ("", "1 log l", "next")
    os.close(reads)
    assert written(handler, "one", "two") == 2
    os.close(writes)


# Requests

CANARY = "4f1d9b7c2e8a6053"
SECRET = f"{CANARY}.operator"


@pytest.fixture
def served(start, key):
    """Serve a user, a farm and a node, and connect the operator."""

    @contextmanager
    def serve():
        manager = start(gedis=Gedis(listen="tcp://127.0.0.1:0", closed=True, secrets={"operator": SECRET}))
        farmer = manager.phonebook.add(name="farmer", public_key=key(1).public_key)
        farm = manager.directory.add_farm(name="farm", farmer_tid=farmer.id)
        manager.directory.add_node(node_id="node-1", farm_id=farm.id)
        with workloadmanager.connect(manager.addresses[0], secret=SECRET) as client:
            yield client

    return serve


def order(clock, secret=CANARY * 6):
    """A reservation with a secret in it."""
    zdb = {"workload_id": 1, "node_id": "node-1", "size": 5, "password": secret}
    data = {"zdbs": [zdb], "expiration_provisioning": clock() + 600, "expiration_reservation": clock() + 3600}
    return {"customer_tid": 1, "data_reservation": data}


@pytest.mark.parametrize("form", FORMATS)
def test_no_secret_gets_into_the_log(served, clock, form):
    """At the level that logs most, wherever somebody puts it, rightly or by mistake."""
    register, result = "reservation_register", {"state": "ok", "data_json": f'"{CANARY}"', "signature": CANARY}
    attempts = [
        (register, {"reservation": order(clock)}),
        (register, {"reservation": order(clock, [CANARY])}),
        (register, {"reservation": {**order(clock), CANARY: CANARY}}),
        (register, {"reservation": {**order(clock), "customer_signature": CANARY}}),
        (register, {"reservation": {**order(clock), "json": f'{{"secret": "{CANARY}"'}}),
        (register, {CANARY: CANARY}),
        ("set_workload_result", {"global_workload_id": "1-1", "result": result}),
        ("auth.challenge", {"role": CANARY}),
        ("auth.answer", {"signature": CANARY}),
        (f"no.such.{CANARY}", {CANARY: CANARY}),
    ]
    stream, refused = io.StringIO(), []
    with logging_to(stream, form=form, level="debug"), served() as client:
        for name, arguments in attempts:
            try:
                client.call(name, **arguments)
            except WorkloadManagerError:
                refused.append(name)
    assert refused == [name for name, _ in attempts[1:]]
    assert "was refused" in stream.getvalue()
    assert "a commit took" in stream.getvalue()
    assert CANARY not in stream.getvalue()


def test_a_request_is_followed_from_the_edge_to_the_commit(served, clock):
    """By its name: who asked for what on which connection, when it went to the store, and the commit that has it."""
    with log(level="debug") as lines, served() as client:
        client.reservation_register(reservation=order(clock))
        for call, arguments in (
            ("reservation_get", {"reservation_id": 7}),
            ("reservation_register", {"reservation": {}}),
        ):
            with pytest.raises(WorkloadManagerError):
                client.call(call, **arguments)
    asked = next(line for line in lines if line["message"] == "calling reservation_register")
    assert (asked["caller"], asked["connection"] > 0) == ("operator", True)
    about = [line for line in lines if asked["request"] in (line.get("request"), *line.get("requests", ()))]
    assert about[0] is asked
    # The actor and the writer each write their own line, and the writer may be through before the actor has written.
    others = sorted(line["message"].partition(" took ")[0] for line in about[1:])
    assert others == ["a commit", "reservation_register waits for the store"]
    got, registered = (line for line in lines if line["message"].endswith("was refused"))
    assert (got["kind"], got["reason"], got["caller"]) == ("not_found", "there is no reservation 7", "operator")
    assert (registered["kind"], "reason" in registered) == ("input", False)  # it could quote what was sent


def test_a_busy_server_does_not_write_a_line_for_each_call(served, clock):
    with log("text") as lines, served() as client:
        client.reservation_register(reservation=order(clock))
        client.reservation_get(reservation_id=1)
    (line,) = [line for line in lines if "reservation" in line]
    assert "reservation 1: new → create" in line
