"""No command for people shows a secret of a reservation; with ``--json``, and by its attributes, it is all there."""

import json

import pytest

from ...attacks.canaries import CANARY, SEALED, SECRET_PATHS, exchanged, with_canaries
from ..conftest import NODE

FOR_PEOPLE = (
    ("reservation", "get", "1", "--history"),
    ("reservation", "list"),
    ("reservation", "watch", "1", "--until", "deploy", "--timeout", "0.1", "--every", "0.05"),
    ("workload", "list"),
    ("workload", "get", "1-1"),
    ("workload", "get", "1-2"),
    ("workload", "get", "1-3"),
    ("shell", "-c", "wm.reservation_get(reservation_id=1)"),
    ("shell", "-c", "wm.reservation_list()"),
    ("shell", "-c", "print(wm.reservation_get(reservation_id=1), [wm.workload_get(gwid='1-1')])"),
    ("shell", "-c", "wm.reservation_get(reservation_id=1).data_reservation.containers"),
    ("shell", "-c", "wm.reservation_get(reservation_id=1).data_reservation.size"),
    ("bcdb", "check"),
    ("bcdb", "stats"),
    ("doctor", "--full"),
)


def on_the_grid(reservation):
    """Return a reservation as a file, on the node of these tests."""
    return json.dumps(reservation).replace("node-1", NODE.node_id)


def as_text(reservation):
    """Return a reservation with the text that is signed."""
    return {"customer_tid": reservation["customer_tid"], "json": json.dumps(reservation["data_reservation"])}


@pytest.fixture
def kept(cli, grid):
    """A store with a reservation that has a canary in each of its secrets."""
    finished = cli("reservation", "register", "-", stdin=on_the_grid(as_text(with_canaries())))
    assert finished.status == 0, finished.err
    assert CANARY not in finished.out + finished.err
    return grid


@pytest.mark.usefixtures("kept")
def test_no_command_for_people_shows_a_secret(cli):
    finished = {" ".join(command): cli(*command) for command in FOR_PEOPLE}
    assert [command for command, each in finished.items() if CANARY in each.out + each.err] == []


@pytest.mark.usefixtures("kept")
def test_the_prompt_keeps_what_it_does_not_show(cli):
    asked = "wm.reservation_get(reservation_id=1).data_reservation.zdbs[0].password"
    assert cli("shell", "-c", asked).out == f"'{SEALED}03'\n"


@pytest.mark.usefixtures("kept")
def test_a_program_gets_everything(cli):
    data = cli("reservation", "get", "1", "--json").document["data_reservation"]
    assert data["containers"][0]["environment"] == {"TOKEN": f"{CANARY}-environment"}
    assert data["kubernetes"][0]["cluster_secret"] == f"{SEALED}04"


def test_an_archive_and_a_backup_have_everything_and_are_for_their_owner(cli, kept):
    for verb, file in (("export", "archive"), ("backup", "copy/data.mdb")):
        assert cli("bcdb", verb, file.partition("/")[0]).status == 0
        assert CANARY.encode() in (kept / file).read_bytes()
        assert (kept / file).stat().st_mode & 0o077 == 0
        assert "secret" in cli("bcdb", verb, "--help").out


@pytest.mark.parametrize("path", SECRET_PATHS, ids=lambda path: path[-1])
@pytest.mark.usefixtures("asked")
def test_no_refusal_of_a_file_quotes_a_secret(cli, path):
    text = on_the_grid(exchanged(path, [CANARY]))
    for options in ((), ("--json",)):
        finished = cli("reservation", "register", "-", *options, stdin=text)
        assert finished.status == 1
        assert path[-1] in finished.err
        assert CANARY not in finished.err
    assert CANARY not in cli("reservation", "register", "-", stdin=text[:-1]).err


@pytest.mark.process
@pytest.mark.parametrize("form", ["text", "json"])
@pytest.mark.usefixtures("grid")
def test_no_line_of_the_log_of_a_service_shows_a_secret(cli, serve, form):
    service = serve("--log-level", "debug", "--log-format", form)
    at = ("--connect", service.address)
    for text in (on_the_grid(as_text(with_canaries())), on_the_grid(exchanged(SECRET_PATHS[-1], [CANARY]))):
        cli("reservation", "register", "-", *at, stdin=text)
    for command in (("reservation", "get", "1", "--json"), ("workload", "list"), ("doctor",)):
        cli(*command, *at)
    assert service.stop() == 0
    log = service.log.read_text()
    assert "reservation_register" in log
    assert CANARY not in log
