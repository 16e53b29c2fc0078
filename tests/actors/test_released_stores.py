"""Orders that released versions stored are looked after like new ones.

Each file in ``released`` was written by the commit of its name: 40 orders of alice on the nodes of fred, which go
through the states in turns of eight. For each, bob or carol has to sign, too. Those of 711fa72 have more, of which
order 46 was extended by that version, by 30 days.
"""

import json
import lzma
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from support.world import Clock, Person, key_of

import workloadmanager
from workloadmanager.bcdb import upgrade_store

RELEASED = Path(__file__).with_name("released")
STATES = ("create", "sign", "pay", "deploy", "deploy", "delete", "delete", "deleted")
DAY = 86400


@pytest.fixture(params=["d7722aa", "afbab64", "711fa72"])
def version(request):
    return request.param


@pytest.fixture(params=["lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def stored(request, version, start_postgres):
    """The path of a store that a released version wrote. A database is upgraded by its operator, a folder by itself."""
    with TemporaryDirectory(prefix="workloadmanager-") as name:
        folder = Path(name)
        if request.param == "lmdb":
            (folder / "data.mdb").write_bytes(lzma.decompress((RELEASED / f"{version}.mdb.xz").read_bytes()))
            yield name
            return
        with start_postgres(folder) as server:
            (folder / "dump.sql").write_bytes(lzma.decompress((RELEASED / f"{version}.sql.xz").read_bytes()))
            server.run("psql", "-qX", "-v", "ON_ERROR_STOP=1", "-f", "dump.sql", "-U", "postgres", "postgres")
            upgrade_store(server.address)
            yield server.address


def with_new_key(manager, name):
    """A user of the store, whose key is replaced, as nobody has it any more."""
    person = Person(manager.phonebook.find(name).id, key_of(name))
    manager.users_edit(tid=person.tid, json=json.dumps({"pubkey": person.key.public_key}))
    return person


def running(manager):
    return [each.id for each in manager.reservation_list(state="deploy").reservations]


@pytest.mark.process
def test_its_reservations_are_there_and_one_that_is_extended_outlives_the_others(stored, version):
    clock, later = Clock(), [46] if version == "711fa72" else []
    with workloadmanager.start(stored, clock=clock, packages=None) as manager:
        orders = manager.reservation_list(limit=40).reservations
        assert [str(each.next_action) for each in orders] == [*STATES] * 5
        extended, until = orders[3], orders[-1].data_reservation.expiration_reservation + 30 * DAY
        for name, purpose in (("alice", "extend"), ("carol", "extend"), ("fred", "extend-paid")):
            person, call = with_new_key(manager, name), getattr(manager, f"sign_{purpose.replace('-', '_')}")
            signature = person.sign(extended, purpose, number=1, until=until)
            call(reservation_id=extended.id, until=until, tid=person.tid, signature=signature)
    clock.now = until - 1
    with workloadmanager.start(stored, clock=clock, packages=None) as manager:
        assert running(manager) == [extended.id, *later]
        clock.now = until
        assert running(manager) == []
        assert manager.store.check() == []
