"""What the status says of containers, what it warns of, and who may read why they failed."""

import json

import msgspec
import pytest
from support.option_orders import APP, DB, VOLUME, offer, order
from support.world import World, node, user

from workloadmanager import rules
from workloadmanager.errors import Conflict

DIGEST = f"sha256:{'ab' * 32}"


@pytest.fixture(scope="module")
def world():
    with World() as shared:
        offer(shared, shared.north)
        yield shared


def report(world, reservation, workload_id=DB, state="ok", message="", **data):
    world.report(f"{reservation.id}-{workload_id}", world.north, state, message=message, data_json=json.dumps(data))


def second_writer(world, first):
    """The data of a container on the volume and in the network of another reservation."""
    container = order(world)["containers"][1] | {"workload_id": 1}
    container["volumes"] = [{"volume_id": f"{first.id}-{VOLUME}", "mountpoint": "/data"}]
    name = first.data_reservation.networks[0].name
    container["network_connection"] = [{"network_id": name, "ipaddress": f"10.1.1.{100 + world.orders}"}]
    return world.order(containers=[container], volumes=[], options=[{"workload_id": 1, "name": "new"}])


def both_write(first, second, volume):
    return f"containers {first} and {second} both write to volume {volume}; two databases on one volume lose data"


def test_the_status_has_what_the_node_says_of_the_image(world):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, ports=["80/tcp", "53/udp"], http_ports=[80], image_digest=DIGEST)
    report(world, reservation, APP, done=True)
    db, app, *_ = world.status(reservation).workloads
    assert (db.ports, db.http_ports, db.image_digest, db.done) == (["80/tcp", "53/udp"], [80], DIGEST, False)
    assert (app.status, app.done) == ("ok", True)


@pytest.mark.parametrize(
    ("data", "addresses"),
    [
        ({"ports": ["80/tcp"], "http_ports": [80]}, ["http://10.1.1.2"]),
        ({"ports": ["443/tcp", "8000/tcp"], "http_ports": [8000]}, ["http://10.1.1.2:8000", "10.1.1.2:443"]),
        ({"ports": ["80/tcp"]}, ["10.1.1.2:80"]),
        ({"ports": ["53/udp", "53/tcp"]}, ["10.1.1.2:53/udp", "10.1.1.2:53"]),
        ({"http_ports": [80]}, ["http://10.1.1.2"]),
        ({"ports": ["80/tcp"], "http_ports": [80], "done": True}, []),
        ({}, ["10.1.1.2"]),
        ({"ports": "all"}, ["10.1.1.2"]),
        ({"ports": ["80@other.example/tcp"], "http_ports": [0, 2**62]}, ["10.1.1.2"]),
    ],
)
def test_only_what_answered_http_gets_a_link(world, data, addresses):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, **data)
    assert rules.answers_at(reservation.data_reservation, world.status(reservation).workloads) == (addresses, [])


def test_data_that_an_image_keeps_without_a_volume_gets_a_warning(world):
    reservation = world.bring("deploy", order(world, [{"workload_id": DB, "name": "db"}]))
    assert world.status(reservation).warnings == []
    report(world, reservation, image_volumes=["/var/lib/mysql"])
    (warning,) = world.status(reservation).warnings
    assert warning.startswith(f"container {reservation.id}-{DB} (db) has no volume at /var/lib/mysql")


@pytest.mark.parametrize(
    ("is_pooled", "is_saved", "risks"),
    [
        (False, False, ["there is little space for it, and it is in no backup, and is deleted with the container"]),
        (True, False, ["it is in no backup, and is deleted with the container"]),
        (False, True, ["there is little space for it"]),
        (True, True, []),
    ],
)
def test_data_without_a_volume_is_short_of_space_only_outside_a_pool(world, is_pooled, is_saved, risks):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, image_volumes=["/var/lib/mysql"], pooled=is_pooled, saves_folders=is_saved)
    warnings = world.status(reservation).warnings
    assert [warning.partition("where its image keeps data: ")[2] for warning in warnings] == risks


def test_a_file_beside_a_mounted_one_gets_no_warning_in_a_folder_that_snapshots_have(world):
    reservation = world.bring("deploy", order(world))
    beside = ["/data/session.key", "/app/session.key"]
    report(world, reservation, image_volumes=["/data"], written_beside=beside, pooled=True, saves_folders=True)
    (warning,) = world.status(reservation).warnings
    assert [path in warning for path in beside] == [False, True]


def test_interactive_gets_a_warning_only_where_it_gives_no_terminal(world):
    (warning,) = world.status(world.register(order(world, interactive=True))).warnings
    assert ("no terminal" in warning, "logs" in warning) == (True, True)
    assert world.status(world.register(order(world, machine=world.named, interactive=True))).warnings == []


def test_two_reservations_on_one_volume_are_both_warned(world):
    first = world.bring("deploy", order(world))
    second = world.register(second_writer(world, first))
    old, new, volume = f"{first.id}-{DB}", f"{second.id}-1 (new)", f"{first.id}-{VOLUME}"
    assert both_write(old, new, volume) in world.status(first).warnings
    assert world.status(second).warnings == [both_write(new, old, volume)]
    world.sign(second, "delete", world.bob, world.carol)
    assert world.status(first).warnings == []


def test_two_reservations_on_the_volume_of_a_third_are_warned(world):
    lender = world.bring("deploy", order(world, volumes=[]))
    first = world.register(second_writer(world, lender))
    assert world.status(first).warnings == []
    data = second_writer(world, lender)
    own_network = order(world)
    data["networks"] = [own_network["networks"][0] | {"workload_id": 2}]
    data["containers"][0]["network_connection"] = own_network["containers"][0]["network_connection"]
    second = world.register(data)
    warning = both_write(f"{second.id}-1 (new)", f"{first.id}-1 (new)", f"{lender.id}-{VOLUME}")
    assert world.status(second).warnings == [warning]


def test_a_job_that_is_done_writes_no_more(world):
    first = world.bring("deploy", order(world, [{"workload_id": DB, "restart": "no"}]))
    report(world, first, done=True)
    assert world.status(world.register(second_writer(world, first))).warnings == []


def test_a_dry_run_has_the_warnings_before_anything_is_stored(world):
    first = world.bring("deploy", order(world))
    draft, before = {"customer_tid": world.alice.tid, "data_reservation": second_writer(world, first)}, world.content()
    reply = world.call("reservation_register", reservation=draft, dry_run=True, status=True)
    assert reply.status.warnings == [both_write("1 (new)", f"{first.id}-{DB}", f"{first.id}-{VOLUME}")]
    assert (reply.reservation.customer_tid, world.content()) == (world.alice.tid, before)
    assert world.refused("reservation_register", reservation=draft, status=True).path == "status"


def test_a_container_with_data_in_its_root_is_retried_only_if_the_data_can_go(world):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, DB, "error", image_volumes=["/var/lib/mysql"])
    report(world, reservation, APP, "error")
    refusal = world.refused("workload_retry", gwid=f"{reservation.id}-{DB}")
    assert (type(refusal), refusal.path, "/var/lib/mysql" in refusal.message) == (Conflict, "delete_data", True)
    world.call("workload_retry", gwid=f"{reservation.id}-{DB}", delete_data=True)
    world.call("workload_retry", gwid=f"{reservation.id}-{APP}")
    assert {each.content["workload_id"] for each in world.polled(world.north, reservation) if each.to_delete} == {2, 3}


def test_a_network_is_not_retried_at_the_cost_of_its_containers_data(world):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, 1, "error")
    report(world, reservation, APP, image_volumes=["/var/lib/mysql"])
    assert world.refused("workload_retry", gwid=f"{reservation.id}-1").path == "delete_data"


@pytest.mark.parametrize("is_retried", [False, True])
def test_only_parties_read_why_a_container_failed(world, is_retried):
    reservation = world.bring("deploy", order(world))
    report(world, reservation, DB, "error", "it said: password hunter2", image_volumes=["/hunter3"])
    report(world, reservation, VOLUME, "error", "the disk is full")
    if is_retried:
        world.call("workload_retry", gwid=f"{reservation.id}-{DB}", delete_data=True)
    calls = {"reservation_get": {"reservation_id": reservation.id}, "reservation_list": {"cursor": reservation.id}}
    parties, others = map(user, (world.alice, world.bob, world.frank)), (user(world.mallory), node(world.named))
    for caller, reads in (*[(each, True) for each in parties], *[(each, False) for each in others]):
        for name, arguments in calls.items():
            reply = msgspec.json.encode(world.call(name, caller=caller, status=True, **arguments))
            assert (b"hunter2" in reply, b"hunter3" in reply, b"disk is full" in reply) == (reads, reads, True)
