"""A real 3Bot of js-sdk offers the eleven calls in both ways of ``docs/threebot.md``.

The tests of one way share a 3Bot and a store. Each finds the 3Bot running, and without the package.
"""

import fcntl
import os
import time
from contextlib import ExitStack, closing, contextmanager
from functools import partial
from types import SimpleNamespace

import pytest

import workloadmanager
from workloadmanager import signing
from workloadmanager.bcdb import copy_store, open_store

from .bot import Bot, Refusal, ShellError
from .installation import install, read_block
from .sandbox import Sandbox

NO_OPTIONS = {}
OPEN = {"store": "~/grid", "gedis": {"closed": False}}
ALICE = SimpleNamespace(tid=1, key=signing.Key.generate(), node=signing.Key.generate())
NEIGHBOUR = """
from jumpscale.loader import j
from jumpscale.servers.gedis.baseactor import BaseActor

class Actor(BaseActor):
    def find(self, actor: str, number: int) -> dict:
        return j.clients.gedis.get("shop").execute(actor, "reservation_get", number, die=True).result
"""
EARLY_NEIGHBOUR = {
    "beside": NEIGHBOUR,
    "inside": """
from jumpscale.servers.gedis.baseactor import BaseActor
from workloadmanager import package

HANDLE = package.workloadmanager.start()

class Actor(BaseActor):
    def find(self, actor: str, number: int) -> dict:
        assert package.workloadmanager.get_handle() is HANDLE
        return {"id": HANDLE.reservation_get(number).id}
""",
}
MANY = 5000  # reservations


@pytest.fixture(scope="class")
def running_bot(request, tmp_path_factory):
    way = request.cls.way
    home = tmp_path_factory.mktemp(way)
    install(way, home)
    with workloadmanager.start(home / "grid") as manager:
        add_farm(manager)
    with closing(Sandbox(home)) as sandbox, closing(Bot(sandbox, way)) as bot:
        bot.start()
        yield bot
        bot.run("server.stop()")


@pytest.fixture
def bot(running_bot):
    yield running_bot
    if running_bot.has_package():
        running_bot.delete()
    running_bot.point_at("")


@pytest.fixture
def serve(bot):
    """Start the server with some options, if the 3Bot needs one beside it."""
    with ExitStack() as stack:

        def start(*options):
            if bot.way == "beside":
                stack.enter_context(bot.sandbox.serving(bot.store, *options))

        yield start


@pytest.fixture
def opened(request, bot, serve):
    """The 3Bot with the package, at a Unix socket, which makes its clients guests."""
    bot.point_at(bot.socket)
    serve("--listen", bot.socket)
    bot.add(**request.cls.options)
    return bot


def add_farm(manager):
    manager.phonebook.add(name="alice", public_key=ALICE.key.public_key)
    farm = manager.directory.add_farm(name="hillside", farmer_tid=ALICE.tid)
    manager.directory.add_node(node_id=ALICE.node.node_id, farm_id=farm.id)


def call_handle(manager, name, **arguments):
    return getattr(manager, name)(**arguments)


def write_large_store(path):
    """Write a store whose many reservations are all to be deployed."""
    with workloadmanager.start(":memory:") as manager, open_store(path) as store:
        add_farm(manager)
        for _ in range(MANY):
            order = manager.reservation_register(write_order())
            for purpose in ("customer", "provision", "farmer"):
                sign(partial(call_handle, manager), {"id": order.id, "json": order.json}, purpose)
        copy_store(manager.store, store)


def add_neighbour(bot, name, code):
    """Add a package with the actor ``orders``."""
    folder = bot.sandbox.home / "packages" / name  # the 3Bot imports from its parent, which must lack the clone
    (folder / "actors").mkdir(parents=True)
    (folder / "package.toml").write_text(f'name = "{name}"\n')
    (folder / "actors/orders.py").write_text(code)
    bot.run(f"server.packages.add(path={str(folder)!r})")


def find_by_neighbour(bot, name, number):
    call = f"execute('{name}_orders', 'find', {bot.actor!r}, {number}, die=True)"
    return bot.run(f"value = j.clients.gedis.get('trial').{call}.result")["id"]


def write_order():
    data = {
        "description": f"Grüße\nnumber {time.time_ns()}",
        "signing_request_provision": {"signers": [ALICE.tid], "quorum_min": 1},
        "volumes": [{"workload_id": 1, "node_id": ALICE.node.node_id, "size": 10}],
        "expiration_provisioning": "+1h",
        "expiration_reservation": "+1d",
    }
    return {"customer_tid": ALICE.tid, "data_reservation": data}


def register(call):
    return call("reservation_register", reservation=write_order())


def sign(call, order, purpose):
    signer = {"reservation_id": order["id"], "tid": ALICE.tid}
    call(f"sign_{purpose}", **signer, signature=signing.sign(ALICE.key, purpose, json=order["json"], **signer))


def list_ids(call, **filters):
    return [each["id"] for each in call("reservation_list", **filters)["reservations"]]


def expect_refusal(bot, pattern, name="reservation_list", **arguments):
    for call in (bot.call_by_gedis, bot.call_by_http):
        with pytest.raises(Refusal, match=pattern):
            call(name, **arguments)


class BothWays:
    """What holds beside the server, and inside the 3Bot."""

    def test_after_the_steps_of_the_guide_its_clients_are_strangers_who_can_only_sign(self, bot, serve):
        with workloadmanager.start(bot.store) as manager:
            order = manager.reservation_register(write_order())
        serve()
        bot.run("\n".join(read_block(bot.way, "python")[-2:]))
        assert bot.run(f"value = actor.reservation_get({order.id}).error_type.name") == "PERMISSION_ERROR"
        expect_refusal(bot, "^403: .*a 3Bot cannot log in; its owner can admit guests")
        expect_refusal(bot, "^403", "workloads_list", node_id=ALICE.node.node_id)
        expect_refusal(bot, "^403", "workload_deleted", workload_id=f"{order.id}-1")
        expect_refusal(bot, "^403", "reservation_register", reservation=write_order())
        sign(bot.call_by_http, {"id": order.id, "json": order.json}, "customer")

    @pytest.mark.parametrize("protocol", ["gedis", "http"])
    def test_a_reservation_goes_through_all_eleven_calls(self, opened, protocol):
        call = getattr(opened, f"call_by_{protocol}")
        order = register(call)
        gwid = f"{order['id']}-1"
        for purpose in ("customer", "provision", "farmer"):
            sign(call, order, purpose)
        assert list_ids(call, state="deploy") == [order["id"]]
        assert gwid in [each["workload_id"] for each in call("workloads_list", node_id=ALICE.node.node_id)["workloads"]]
        assert call("workload_get", gwid=gwid)["content"]["size"] == 10
        result = {"state": "ok", "signature": signing.sign_result(ALICE.node, state=1)}
        call("set_workload_result", global_workload_id=gwid, result=result)
        stored = call("reservation_get", reservation_id=order["id"])
        assert len(stored["results"]) == 1
        assert stored["data_reservation"]["description"].startswith("Grüße\n")
        sign(call, order, "delete")
        call("workload_deleted", workload_id=gwid)
        assert order["id"] in list_ids(call, state="deleted")

    def test_arguments_can_be_given_in_order_and_mistakes_keep_their_kind_and_path(self, opened):
        number = register(opened.call_by_gedis)["id"]
        assert opened.call_by_gedis("reservation_get", number)["id"] == number
        with pytest.raises(Refusal, match=r"^400: reservation_get takes reservation_id"):
            opened.call_by_gedis("reservation_get", number, number)
        with pytest.raises(Refusal, match=r"^400: .*each argument once"):
            opened.call_by_gedis("reservation_get", number, reservation_id=number)
        expect_refusal(opened, "^404", "reservation_get", reservation_id=9999)
        expect_refusal(opened, "^400: reservation_id: ", "reservation_get", reservation_id="x")

    def test_guests_are_not_the_operator_and_the_public_port_asks_for_a_login(self, opened):
        number = register(opened.call_by_http)["id"]
        expect_refusal(opened, "^40[03]: .*sign", "sign_delete", reservation_id=number)
        assert number in list_ids(opened.call_by_http, state="create")
        url = f"https://127.0.0.1:8443/{opened.name}/actors/workload_manager/reservation_list"
        head = opened.sandbox.run("curl", "--silent", "--insecure", "--include", url)
        assert "/auth/login" in head
        assert "reservations" not in head

    def test_the_actor_of_another_package_calls_it(self, opened):
        number = register(opened.call_by_http)["id"]
        add_neighbour(opened, "shop", NEIGHBOUR)
        assert find_by_neighbour(opened, "shop", number) == number

    def test_a_neighbour_that_loads_first_finds_the_same_store_after_a_restart(self, opened):
        number = register(opened.call_by_http)["id"]
        add_neighbour(opened, "early", EARLY_NEIGHBOUR[self.way])
        opened.delete()
        opened.add(**self.options)
        opened.stop()
        opened.start()
        try:
            names = opened.run("value = list(server.packages.list_all())")
            assert names.index("early") < names.index(opened.name)
            assert find_by_neighbour(opened, "early", number) == number
            assert number in list_ids(opened.call_by_http)
        finally:
            opened.run("server.packages.delete('early')")

    def test_thousands_of_reservations_and_their_workloads_are_listed_in_full(self, bot):
        store = bot.sandbox.home / "large"
        write_large_store(store)
        bot.point_at(bot.socket)
        with ExitStack() as stack:
            if self.way == "beside":
                stack.enter_context(bot.sandbox.serving(store, "--listen", bot.socket))
                bot.add()
            else:
                bot.add(**{**OPEN, "store": str(store)})
            numbers = range(1, MANY + 1)
            for call in (bot.call_by_gedis, bot.call_by_http):
                assert list_ids(call) == list(numbers)
                workloads = call("workloads_list", node_id=ALICE.node.node_id)["workloads"]
                assert [each["workload_id"] for each in workloads] == [f"{number}-1" for number in numbers]

    def test_reservations_outlive_a_reload_a_restart_and_a_deletion_of_the_package(self, opened):
        number = register(opened.call_by_http)["id"]
        opened.reload()
        assert number in list_ids(opened.call_by_http)
        opened.run(f"server.packages.get({opened.name!r}).restart()")
        assert number in list_ids(opened.call_by_http)
        assert opened.has_actor()
        opened.delete()
        assert not opened.has_actor()
        opened.add(**self.options)
        assert number in list_ids(opened.call_by_http)

    def test_a_package_that_is_added_to_a_stopped_3bot_runs_from_each_later_start(self, bot, serve):
        bot.point_at(bot.socket)
        serve("--listen", bot.socket)
        bot.stop()
        bot.add(**self.options)
        bot.start()
        number = register(bot.call_by_http)["id"]
        bot.stop()
        bot.start()
        assert number in list_ids(bot.call_by_gedis)


class TestBeside(BothWays):
    """js-sdk as it is published passes the calls to ``workloadmanager serve``."""

    way = "beside"
    options = NO_OPTIONS

    def test_without_a_server_the_3bot_starts_and_says_so_until_one_runs(self, bot, serve):
        bot.add()
        bot.stop()
        bot.start()
        expect_refusal(bot, "^500: no workload manager answers at tcp://127.0.0.1:8901")
        serve()
        expect_refusal(bot, "^403")

    @pytest.mark.parametrize("address", ["tcp://operator:secret@127.0.0.1:8901", "127.0.0.1:8901"])
    def test_an_address_with_a_login_or_without_a_scheme_is_refused(self, bot, address):
        bot.add()
        bot.point_at(address)
        expect_refusal(bot, "^500: WORKLOADMANAGER_THREEBOT must be .* without a login$")

    def test_the_folder_for_the_other_way_is_refused_with_advice(self, bot):
        bot.add()  # from now on, this Python finds the clone, which is too new for it
        with pytest.raises(ShellError, match="Inside the 3Bot"):
            bot.run(read_block("inside", "python")[-2])
        assert "workloads" not in bot.run("value = server.packages.list_all()")


def take_socket(bot):
    """Another server, with another store, would answer each guest."""
    return bot.sandbox.serving(":memory:", "--listen", bot.socket)


@contextmanager
def lock_store(bot):
    """Hold the lock that a compaction holds."""
    descriptor = os.open(bot.store, os.O_RDONLY)
    try:
        fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
        yield
    finally:
        os.close(descriptor)


@contextmanager
def protect_store(bot):
    bot.sandbox.run("mount", "--bind", "--read-only", bot.store, bot.store)
    try:
        yield
    finally:
        bot.sandbox.run("umount", bot.store)


def remove_module(bot, name):
    (folder,) = bot.sandbox.home.glob(f"3bot/lib/*/site-packages/{name}")
    return remove_folder(bot, folder)


@contextmanager
def remove_folder(bot, folder):
    removed = folder.rename(bot.sandbox.home / "removed")
    try:
        yield
    finally:
        removed.rename(folder)


OBSTACLES = {
    "taken socket": (take_socket, "grid.sock"),
    "locked store": (lock_store, "has locked the store .*/grid"),
    "missing store": (lambda bot: remove_folder(bot, bot.store), "/grid is missing"),
    "read-only store": (protect_store, "(?i:read-only)"),
    "missing library": (lambda bot: remove_module(bot, "pykka"), "No module named 'pykka'"),
    "missing package": (lambda bot: remove_module(bot, "workloadmanager"), "No module named 'workloadmanager'"),
}


class TestInside(BothWays):
    """The workload manager runs in the process of the 3Bot."""

    way = "inside"
    options = OPEN

    def test_code_in_the_3bot_gets_its_handle_which_stops_with_the_package(self, opened):
        opened.run("from workloadmanager import package\nhandle = package.workloadmanager.get_handle()")
        assert opened.run("value = package.workloadmanager.start() is handle")
        number = register(opened.call_by_http)["id"]
        assert opened.run(f"value = handle.reservation_get({number}).id") == number
        opened.run("server.packages.get('workloads').stop()")
        assert not opened.run("value = handle.running")
        expect_refusal(opened, "^500: the workload manager is stopped")
        with pytest.raises(ShellError, match="the workload manager is stopped"):
            opened.run("package.workloadmanager.get_handle()")

    def test_a_path_object_is_refused_with_advice(self, bot):
        with pytest.raises(ShellError, match=r"give a path as str\(path\)"):
            bot.run(f"import pathlib\nserver.packages.add(path={str(bot.folder)!r}, store=pathlib.Path.home())")

    def test_a_new_store_is_made_when_the_package_is_added_also_to_a_stopped_3bot(self, bot):
        bot.point_at(bot.socket)
        bot.stop()
        bot.add(**{**OPEN, "store": "~/new/grid"})
        bot.start()
        assert list_ids(bot.call_by_http) == []

    def test_at_a_tcp_address_its_clients_stay_strangers_even_if_it_is_not_closed(self, bot):
        bot.add(**OPEN)
        expect_refusal(bot, "^403")

    def test_it_serves_further_addresses_and_stays_closed(self, bot):
        bot.add(store="~/grid", gedis={"listen": ["tcp://127.0.0.1:8902"]}, http="127.0.0.1:8900")
        expect_refusal(bot, "^403")
        bot.point_at("tcp://127.0.0.1:8902")
        expect_refusal(bot, "^403")
        bot.sandbox.run("curl", "--silent", "--fail", "http://127.0.0.1:8900/ready")

    @pytest.mark.parametrize(
        ("options", "reason"),
        [
            ({}, "name the store"),
            ({"store": "grid"}, "absolute path"),
            ({**OPEN, "gedis": "tcp://127.0.0.1:8902"}, "give gedis as a dictionary"),
            ({**OPEN, "gedis": {"closed": "no"}}, "must be true or false"),
            ({**OPEN, "newcomer": False}, "newcomers"),
        ],
    )
    def test_wrong_options_are_refused_and_nothing_is_added(self, bot, options, reason):
        with pytest.raises(ShellError, match=reason):
            bot.add(**options)
        assert not bot.has_package()
        assert not bot.has_actor()

    @pytest.mark.parametrize(("obstacle", "reason"), OBSTACLES.values(), ids=OBSTACLES)
    def test_the_3bot_starts_despite_an_obstacle_and_a_reload_mends_the_package(self, opened, obstacle, reason):
        number = register(opened.call_by_http)["id"]
        opened.stop()
        with obstacle(opened):
            opened.start()
            expect_refusal(opened, f"^500: the workload manager did not start: .*{reason}")
            opened.run("server.packages.get('workloads').stop()")  # the 3Bot cannot stop if this fails
        opened.reload()
        assert number in list_ids(opened.call_by_http)
