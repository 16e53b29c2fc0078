"""How a customer reaches what runs: the tunnel, the addresses and the logs."""

import shutil

import pytest

from workloadmanager.signing import Key

PUBLIC = Key(bytes([21]) * 32)


@pytest.fixture
def shop(cli, grid, served):
    """Order a container on a node with options, and let it report that everything runs."""

    def order(*options):
        served.directory.add_node(node_id=PUBLIC.node_id, farm_id=1, name="public")
        served.nodes_add(node={"node_id": PUBLIC.node_id, "farm_id": 1, "address": "192.0.2.11"})
        made = cli("reservation", "new", "shop.yaml", "--customer", "alice", "--yes", "--node", "public", *options)
        assert made.status == 0, made.err
        assert cli("reservation", "register", "shop.yaml", "--sign-with", "alice").status == 0
        assert cli("reservation", "sign", "farmer", "1", "--key", "farmer").status == 0
        for gwid in ("1-1", "1-2"):
            reported = cli("workload", "result", gwid, "--state", "ok", "--key", str(grid / "node.seed"))
            assert reported.status == 0, reported.err

    seed = grid / "node.seed"
    seed.touch(mode=0o600)
    seed.write_text(PUBLIC.seed_hex())
    return order


def test_a_running_reservation_says_how_to_reach_it(cli, grid, shop):
    shop()
    state, connect, where, *_ = cli("reservation", "get", "1").out.splitlines()
    assert state == "Reservation 1 runs: 2 of 2 ok."
    assert connect.endswith(f"sudo wg-quick up {grid / 'keys' / 'shop.conf'}")
    assert where.startswith("It answers in its network, at 10.")


def test_a_public_address_needs_no_tunnel(cli, grid, shop):
    """The container also answers in its network, where the others are."""
    shop()
    data = ("--state", "ok", "--key", str(grid / "node.seed"), "--data", '{"public_ip6": "2001:db8::7"}')
    assert cli("workload", "result", "1-1", *data).status == 0
    public, connect, where = cli("reservation", "get", "1").out.splitlines()[1:4]
    assert (public, "wg-quick" in connect) == ("It answers everybody at [2001:db8::7]", True)
    assert where.startswith("It answers in its network, at 10.")


def test_a_file_that_was_put_elsewhere_is_named_without_its_place(cli, shop):
    shop("--access", "laptop.conf")
    assert "with the file that you got when you ordered" in cli("reservation", "get", "1").out


def test_logs_are_only_read_inside_the_network(cli, grid, shop):
    """Nothing is sent anywhere else, as another computer could have the same address there."""
    shop()
    refused = cli("logs", "1-1")
    assert (refused.status, f"sudo wg-quick up {grid / 'keys' / 'shop.conf'}" in refused.err) == (1, True)
    assert "1-2 has no logs" in cli("logs", "1-2").err
    assert "has no workload 1-3" in cli("logs", "1-3").err


def test_who_is_no_peer_is_told_so(cli, shop):
    shop("--no-access")
    assert "wg-quick" not in cli("reservation", "get", "1").out
    assert "this computer is no peer" in cli("logs", "1-1").err


SHOP = "expiration_reservation: 30 days\ncontainers: [{flist: 'https://hub.example/shop.flist'}]\n"
REGISTER = ("reservation", "register", "-", "--sign-with", "alice", "--node", PUBLIC.node_id)


@pytest.fixture
def files(cli, grid, served):
    """Register an order that gets a network, and return what lists the files for wg-quick."""
    served.directory.add_node(node_id=PUBLIC.node_id, farm_id=1)
    served.nodes_add(node={"node_id": PUBLIC.node_id, "farm_id": 1, "address": "192.0.2.11"})
    assert cli(*REGISTER, stdin=SHOP).status == 0
    return lambda: sorted(path.name for path in grid.rglob("*.conf"))


@pytest.mark.parametrize("command", ["list", "get 1", "watch 1"])
def test_the_file_that_register_made_goes_when_its_reservation_is_over(cli, grid, files, command):
    assert cli(*REGISTER, "--access", "laptop.conf", stdin=SHOP).status == 0
    assert (cli("reservation", "list").status, files()) == (0, ["laptop.conf", "network.conf"])
    for number in "12":
        assert cli("reservation", "delete", number, "--yes").status == 0
    assert f"Removed {grid / 'keys' / 'network.conf'}" in cli("reservation", *command.split()).out
    assert files() == ["laptop.conf"]


def test_it_stays_while_another_reservation_or_the_interface_needs_it(cli, files, monkeypatch):
    same = cli("reservation", "get", "1", "--json").out
    assert cli("reservation", "delete", "1", "--yes", "--json").status == 0
    assert cli(*REGISTER[:5], stdin=same).status == 0
    assert (cli("reservation", "get", "1").status, files()) == (0, ["network.conf"])
    monkeypatch.setattr("socket.if_nameindex", lambda: [(7, "network")])
    assert cli("reservation", "delete", "2", "--yes").status == 0
    assert ("wg-quick down" in cli("reservation", "list").out, files()) == (True, ["network.conf"])


def test_it_stays_if_the_reservation_with_its_id_is_that_of_another_grid(cli, files, deployed_elsewhere):
    for line in ("delete 1 --yes", "list", "get 1"):
        assert cli("reservation", *line.split(), "--store", deployed_elsewhere).status == 0
    assert files() == ["network.conf"]


@pytest.fixture
def deployed_elsewhere(stores, folder):
    return str(shutil.copytree(stores / "registered", folder / "elsewhere"))


def test_the_file_of_an_order_file_is_only_named_as_that_can_be_registered_again(cli, grid, shop):
    shop()
    for line in ("reservation delete 1 --yes", "workload deleted 1-1", "workload deleted 1-2"):
        assert cli(*line.split()).status == 0
    assert f"rm {grid / 'keys' / 'shop.conf'}" in cli("reservation", "get", "1").out
    assert (grid / "keys" / "shop.conf").exists()
