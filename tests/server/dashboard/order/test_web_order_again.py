"""An order like an earlier one has all of it that can be copied, and the form names the rest."""

import json

import pytest
from support.option_orders import APP, DB, VOLUME, offer, order

from workloadmanager.actors import Caller, Role
from workloadmanager.schema import to_dict
from workloadmanager.signing import seal, unseal

from ..conftest import Page
from .steps import hidden, sent_by

DATABASE = {"name": "db", "command": ["-c", "a b"], "files": {"/etc/motd": {"content": "aGkK"}}, "millicores": 250}
JOB = {"name": "app", "depends_on": {"db": "service_started"}, "restart": "no"}
MALLORY = "mallory-0123456789-abcdef"
SEALED = {"sealed": "ab" * 48}


@pytest.fixture
def grid(new_world):
    """Two nodes that take options; north has the most capacity."""
    for machine, cores in ((new_world.north, 16), (new_world.south, 8)):
        offer(new_world, machine)
        new_world.call(
            "nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": cores, "mru": 16, "hru": 99}
        )
    return new_world


def earlier(grid, more=(), **container):
    """Register a database and a job that waits for it."""
    options = [{"workload_id": DB, **DATABASE, **dict(more)}, {"workload_id": APP, **JOB}]
    return grid.register(order(grid, [*options, {"workload_id": VOLUME, "name": "data"}], **container))


@pytest.fixture
def review(new_server, get_new_page):
    """Send the form that an order has filled in, with some changes."""

    def sent(first, **changes):
        fields = sent_by(get_new_page(f"/order?again={first.id}"))
        return new_server("POST", "/order", data={**fields, "do": "review", **changes})

    return sent


@pytest.fixture
def again(grid, new_server, review):
    """Order something again, and return the data of the new order with its options by name."""

    def ordered(first, **changes):
        page = review(first, **changes)
        assert "Order this?" in page.text, Page(page)
        path = new_server("POST", "/order", data={**hidden(page), "do": "keep"}).headers["location"]
        made = grid.call("reservation_get", reservation_id=int(path.split("/")[2]))
        options = json.loads(made.json).get("options", [])
        return made.data_reservation, {each["name"]: each for each in options}

    return ordered


def test_the_entrypoint_the_options_and_two_of_three_are_kept(grid, get_new_page, again):
    first = earlier(grid, entrypoint="/start.sh", environment={"A": "1", "TEXT": "two\nlines"})
    page = get_new_page(f"/order?again={first.id}")
    assert ("entrypoint /start.sh command -c 'a b'" in page, "leaves out" in page) == (True, False)
    data, options = again(first)
    db, app = data.containers
    assert (db.entrypoint, dict(db.environment)) == ("/start.sh", {"A": "1", "TEXT": "two\nlines"})
    assert options == {
        "db": {"workload_id": db.workload_id, **DATABASE},
        "app": {"workload_id": app.workload_id, **JOB},
        "data": {"workload_id": data.volumes[0].workload_id, "name": "data"},
    }
    for request in ("signing_request_provision", "signing_request_delete"):
        assert to_dict(getattr(data, request)) == to_dict(getattr(first.data_reservation, request))


def test_what_is_sealed_is_kept_on_the_same_node_though_another_has_more_capacity(grid, again):
    box = seal(grid.south.key.public_key, "hunter2")
    data = order(grid, [{"workload_id": DB, **DATABASE, **SEALED}], secret_environment={"ADMIN": box})
    for each in (*data["containers"], *data["volumes"]):
        each["node_id"] = grid.south.node_id
    for each in data["containers"]:
        each["network_connection"][0]["ipaddress"] = f"10.1.2.{each['workload_id']}"
    data, options = again(grid.register(data))
    assert unseal(grid.south.key, data.containers[0].secret_environment["ADMIN"]) == "hunter2"
    assert options["db"]["sealed"] == SEALED["sealed"]


@pytest.mark.parametrize("change", ["node", "customer"])
def test_what_is_sealed_goes_to_no_other_node_or_customer(grid, review, again, change):
    first = earlier(grid, SEALED, secret_environment={"ADMIN": seal(grid.north.key.public_key, "hunter2")})
    changes = {change: {"node": grid.south.node_id, "customer": "bob.3bot"}[change]}
    assert 'id="wrong-secrets-1"' in review(first, **changes).text
    changes["secrets"] = ["ADMIN=new", ""]
    assert "Unlike before, service db lacks the files" in Page(review(first, **changes))
    assert "sealed" not in again(first, **changes)[1]["db"]


def test_the_form_names_only_what_it_cannot_copy(grid, get_new_page):
    lender = grid.bring("deploy", order(grid))
    first = earlier(grid, SEALED, volumes=[{"volume_id": f"{lender.id}-{VOLUME}", "mountpoint": "/data"}])
    grid.call("nodes_pause", node_id=grid.north.node_id)
    lacks = (
        f"service db: volume {lender.id}-{VOLUME} of another app, what is sealed for its node, which takes no orders"
    )
    assert f"It leaves out: {lacks} All else" in get_new_page(f"/order?again={first.id}")


def test_a_co_signer_who_was_removed_is_named_and_left_out(grid, get_new_page, again):
    first = earlier(grid)
    grid.sign(first, "delete", grid.bob, grid.carol)
    grid.call("users_remove", caller=Caller(Role.operator), tid=grid.dave.tid)
    assert f"co-signer {grid.dave.tid}, who is no longer in this grid" in get_new_page(f"/order?again={first.id}")
    request = again(first)[0].signing_request_provision
    assert (request.signers, request.quorum_min) == ([grid.bob.tid, grid.carol.tid], 2)


def test_options_can_be_left_out_and_cores_changed(grid, review, again):
    first = earlier(grid, entrypoint="/start.sh")
    assert "service app does not wait for db." in Page(review(first, like=["", str(APP)]))
    data, options = again(first, like=["", str(APP)])
    assert (data.containers[0].entrypoint, sorted(options)) == ("", ["app", "app-2", "data"])
    data, options = again(first, cpu=["2", "1"])
    assert (data.containers[0].capacity.cpu, "millicores" in options["db"]) == (2, False)


def test_her_files_go_into_the_new_volume_unless_that_is_mounted_elsewhere(grid, review, again):
    for machine in (grid.north, grid.south):
        offer(grid, machine, features=["options", "filled"])
    first = earlier(grid, {"files": {"/data/motd": {"content": "aGkK"}}, "filled": {"/data": ["/data/motd"]}})
    assert again(first)[1]["db"]["filled"] == {"/data": ["/data/motd"]}
    assert "has no volume for your files in /data." in Page(review(first, folder=["/srv", ""]))


def test_a_volume_that_two_containers_share_is_shared_again(grid, again):
    data = order(grid)
    data["containers"][1]["volumes"] = [{"volume_id": f"-{VOLUME}", "mountpoint": "/shared"}]
    made, _ = again(grid.register(data))
    mounts = [(mount.volume_id, mount.mountpoint) for each in made.containers for mount in each.volumes]
    (volume,) = made.volumes
    assert mounts == [(f"-{volume.workload_id}", "/data"), (f"-{volume.workload_id}", "/shared")]


def test_containers_with_public_addresses_get_them_again_in_a_new_network(grid, again):
    offer(grid, grid.north, public_ip6=True)
    data = order(grid)
    for container in data["containers"]:
        container["network_connection"][0]["public_ip6"] = True
    made, _ = again(grid.register(data))
    for container in made.containers:
        (connection,) = container.network_connection
        assert (connection.public_ip6, connection.network_id) == (True, made.networks[0].name)


def test_who_takes_no_part_gets_no_options(grid, get_new_page):
    page = get_new_page(f"/order?again={earlier(grid).id}", secret=MALLORY)
    assert ("only those who take part in it can read" in page, "motd" in page.response.text) == (True, False)
