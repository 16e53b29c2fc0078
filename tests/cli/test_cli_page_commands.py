"""The command that a page of the dashboard shows signs what the page would sign."""

import re
import shlex
import time
from html import unescape

import httpx
import pytest
from support.world import Clock, World

from workloadmanager.server import Gedis

from .conftest import SECRET, key_file


@pytest.fixture(params=["open", "closed"])
def world(request):
    gedis = Gedis(listen="tcp://127.0.0.1:0", closed=request.param == "closed", secrets={"operator": SECRET})
    with World({"http": "127.0.0.1:0", "gedis": gedis}, clock=Clock(int(time.time()))) as made:
        yield made


def read_command(world, reservation, purpose, person, **query):
    """Return the arguments of the command that a signing page shows."""
    url = f"{min(world.manager.addresses)}/reservations/{reservation.id}/sign"
    query |= {"purpose": purpose, "as": person.tid}
    page = httpx.get(url, params=query, headers={"authorization": f"Bearer {SECRET}"}).text
    return unescape(re.search(r'"choice"><code>workloadmanager (.*?)</code>', page)[1])


@pytest.fixture
def sign(world, cli, folder):
    """Type the command of a page on a computer that has one key."""
    (folder / "keys").mkdir(mode=0o700)

    def type_command(reservation, purpose, person, *more, status=0, **query):
        line = read_command(world, reservation, purpose, person, **query)
        assert "--key" not in line
        key_file(folder / "keys" / "own.key", person.key)
        before = len(world.get(reservation).history)
        finished = cli(*shlex.split(line.replace("KEY", "own")), *more)
        assert finished.status == status, finished.err
        entry = world.get(reservation).history[before]
        assert (entry.call, entry.who) == (f"sign_{purpose.replace('-', '_')}", str(person.tid))

    return type_command


@pytest.mark.sweep
def test_an_order_is_signed_extended_and_deleted(world, sign):
    made = world.register()
    end = made.data_reservation.expiration_reservation + 3600
    sign(made, "customer", world.alice)
    sign(made, "provision", world.bob)
    sign(made, "provision", world.carol)
    sign(made, "farmer", world.frank)
    sign(made, "extend", world.alice, until=end + 60)
    sign(made, "extend", world.alice, until=end)
    sign(made, "extend", world.bob)
    sign(made, "extend", world.carol)
    sign(made, "extend-paid", world.frank)
    assert world.status(made).ends == end
    sign(made, "delete", world.bob, "--yes", status=3)
    sign(made, "delete", world.carol, "--yes")


def test_a_farmer_declines(world, sign):
    sign(world.bring("pay"), "decline", world.frank)


def test_a_farmer_who_is_the_customer_confirms_her_extension_and_asks_for_no_other(world, sign):
    order = {"customer_tid": world.frank.tid, "data_reservation": world.order(signing_request_provision={})}
    made = world.call("reservation_register", reservation=order)
    end = made.data_reservation.expiration_reservation + 3600
    sign(made, "customer", world.frank)
    sign(made, "farmer", world.frank)
    world.answer("extend", made, world.frank, until=end)  # in the browser; the farmer's command would confirm it, too
    sign(made, "extend-paid", world.frank)
    assert world.status(made).ends == end


def test_a_farmer_who_repeats_her_agreement_as_a_cosigner_confirms_no_payment(world, cli, folder):
    made = world.register_signed(world.order(signing_request_provision={"signers": [world.frank.tid], "quorum_min": 1}))
    world.sign(made, "provision", world.frank)
    world.sign(made, "farmer", world.frank)
    end = world.status(made).ends
    world.answer("extend", made, world.alice, until=end + 3600)
    line = read_command(world, made, "extend", world.frank)
    (folder / "keys").mkdir(mode=0o700)
    key_file(folder / "keys" / "own.key", world.frank.key)
    for _ in range(2):
        cli(*shlex.split(line.replace("KEY", "own")))
    assert (world.get(made).history[-1].call, world.get(made).history[-1].who) == ("sign_extend", str(world.frank.tid))
    assert world.status(made).ends == end
