"""A canary in every secret field: it comes back to who asks for the data, and is in nothing else that is written."""

import io
import json

import pytest

import workloadmanager
from workloadmanager.actors import Caller, Request, Role
from workloadmanager.cli._text import describe, plain
from workloadmanager.errors import InputError, WorkloadManagerError
from workloadmanager.schema import schema_of, to_dict, to_json
from workloadmanager.server import Gedis, logging_to
from workloadmanager.server.gedis._commands import COMMANDS  # all that is answered without an actor

from ..server.hosting import Client, command, write_gates
from .canaries import CANARY, SEALED, SECRET_PATHS, exchanged, settle, with_canaries

OPERATOR = f"{CANARY}-operator-secret-0123456789"
WORKLOADS = "tfgrid.workloads.workload_manager"
WRONG_TYPES = (f"{CANARY}-as-text", [f"{CANARY}-in-list"], {f"{CANARY}-name": [f"{CANARY}-in-object"]}, 4242424242)


@pytest.fixture(scope="module")
def log():
    """What the log of the service says, at its lowest level."""
    stream = io.StringIO()
    with logging_to(stream, form="text", level="debug"):
        yield stream.getvalue


@pytest.fixture(scope="module")
def manager(log, tmp_path_factory):
    """A closed server whose operator has a secret, with a package whose actor dies when it is told to."""
    folder = tmp_path_factory.mktemp("host")
    gedis = Gedis(listen="tcp://127.0.0.1:0", closed=True, secrets={"operator": OPERATOR})
    with workloadmanager.start(folder / "store", gedis=gedis, packages=[write_gates(folder)]) as running:
        settle(running)
        yield running
    assert CANARY not in log()


@pytest.fixture
def client(manager):
    """A client that logged in as the operator."""
    client = Client(manager.addresses[0])
    assert ask(client, "AUTH", OPERATOR) == b"OK"
    yield client
    client.close()


def ask(client, *argv):
    """Send a command, and return its reply."""
    client.send(command(*argv))
    return client.reply()


def rendered(value):
    """Return all that a program writes of an object without asking for its data."""
    return "\n".join((repr(value), str(value), f"{value}", repr([value]), plain(describe(value) or "")))


@pytest.fixture(scope="module")
def made(manager):
    """A reservation with a canary in every secret field."""
    return manager.reservation_register(reservation=with_canaries())


def test_who_asks_for_the_data_gets_it(made):
    """Attributes, plain data and JSON are complete: masks are for the eye, and change nothing."""
    assert made.data_reservation.zdbs[0].password == f"{SEALED}03"
    assert to_dict(made)["data_reservation"]["containers"][0]["environment"] == {"TOKEN": f"{CANARY}-environment"}
    assert to_json(made).count(f"{SEALED}04") == 2  # in the data, and in its text


def test_no_object_shows_a_secret(manager, made):
    """Neither the reservation and each part of it, nor a list, nor what is on the way to an actor."""
    data = made.data_reservation
    objects = [made, data, *data.containers, *data.zdbs, *data.kubernetes, *data.networks]
    objects += [*data.networks[0].network_resources, data.containers[0].stats_aggregator[0]]
    objects += [manager.reservation_list(), manager.reservation_get(reservation_id=made.id, history=True)]
    objects += [schema_of(made).decode(schema_of(made).encode(made))]
    objects += [Request({"reservation": with_canaries()}, Caller(Role.operator))]
    objects += [workload := manager.workload_get(gwid=f"{made.id}-1")]  # its content is free data
    for each in objects:
        assert CANARY not in rendered(each)
    assert "'TOKEN': ********" in repr(made)
    assert "password=********" in repr(made)
    assert workload.content["environment"] == {"TOKEN": f"{CANARY}-environment"}


@pytest.mark.parametrize("path", SECRET_PATHS, ids=lambda path: path[-1])
def test_no_sentence_about_a_wrong_secret_quotes_it(manager, client, path):
    """Whatever is there in its place, the error has its path and says what it should be, and no more."""
    for value in WRONG_TYPES:
        wrong = exchanged(path, value)
        with pytest.raises(InputError) as caught:
            manager.reservation_register(reservation=wrong)
        output = json.dumps(caught.value.as_dict()) + repr(caught.value)
        output += str(ask(client, f"{WORKLOADS}.reservation_register", json.dumps({"reservation": wrong})))
        assert path[-1] in output
        assert CANARY not in output.replace(f"{CANARY}-name", "")  # the name of a variable is none
        assert "4242424242" not in output


def test_no_sentence_about_what_is_beside_a_secret_quotes_it(manager, client):
    """A misspelled field, a missing one, and a payload that is cut short or of another form."""
    wrong = with_canaries()
    wrong["data_reservation"]["containers"][0]["envirnment"] = {"TOKEN": f"{CANARY}-misspelled"}
    wrong["data_reservation"]["zdbs"][0]["size"] = "many"
    wrong["data_reservation"]["kubernetes"][0]["node_id"] = "nowhere"
    texts = [json.dumps({"reservation": wrong}), json.dumps({"reservation": json.dumps(wrong)})]
    texts += [texts[0][:-5], texts[0] + "}", f"[{texts[0]}]", json.dumps(json.dumps(wrong)), "\x93" + texts[0]]
    for text in texts:
        assert CANARY not in str(ask(client, f"{WORKLOADS}.reservation_register", text))
    with pytest.raises(WorkloadManagerError) as caught:
        manager.reservation_register(reservation=wrong)
    assert CANARY not in json.dumps(caught.value.as_dict())


@pytest.mark.usefixtures("made")
def test_no_command_about_the_server_shows_a_secret(manager):
    """INFO, the metrics, the health, the description of the calls: whatever there is to ask, without arguments."""
    for name in (
        *(each.decode() for each in COMMANDS),
        *(f"system.{name}" for name in ("ping", "health", "metrics", "ready")),
    ):
        if name.lower() not in ("quit", "auth", "auth.answer"):
            client = Client(manager.addresses[0])  # some of them change what comes after them
            assert ask(client, "AUTH", OPERATOR) == b"OK"
            assert CANARY not in str(ask(client, name)), name
            client.close()
    assert CANARY not in repr(manager)
    assert CANARY not in repr(manager.packages)


def test_an_actor_that_dies_takes_what_it_was_told_along(client, log):
    """The reply says that there was a fault and the log where; what was sent is in neither."""
    text = json.dumps({"word": "die", "times": 1})
    assert CANARY not in str(ask(client, "test.gates.hold", text))
    output = ask(client, "test.gates.pass_on", json.dumps({"word": f"{CANARY}-word", "times": f"{CANARY}-times"}))
    assert f"{CANARY}-word" not in str(output)
    assert "hold" in log()
