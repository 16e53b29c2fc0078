"""A login ends with its key, and a grid without newcomers shows nothing to a key that nobody has admitted."""

import json
from contextlib import contextmanager

import httpx
import pytest
from support.waiting import until
from support.world import World, key_of

import workloadmanager
from workloadmanager import client
from workloadmanager.errors import PermissionDenied
from workloadmanager.server import Gedis
from workloadmanager.signing import sign_login, sign_user

CLOSED = {"gedis": Gedis(listen="tcp://127.0.0.1:0", closed=True), "http": "127.0.0.1:0"}


@contextmanager
def log_in(world, role, key):
    """Yield a client of each protocol."""
    address, url = world.manager.addresses
    with client.connect(address, role=role, key=key) as redis, httpx.Client(base_url=url, timeout=30) as http:
        asked = http.post("/api/v2/session/challenge", json={"role": role}).json()
        answer = {"role": role, "challenge": asked["challenge"], "signature": sign_login(key, **asked)}
        http.headers["authorization"] = f"Bearer {http.post('/api/v2/session', json=answer).json()['token']}"
        assert redis.role == role
        yield redis, http


def replace_key(manager, person):
    manager.users_edit(tid=person.tid, json=json.dumps({"pubkey": key_of("new").public_key}))


def await_logout(redis, http):
    until(lambda: http.get("/api/v2/users").status_code == 401, "the end of the session")
    with pytest.raises(PermissionDenied):
        redis.users_list()


def test_a_new_key_ends_the_logins_and_streams_of_the_old_one_and_no_others():
    with (
        World(CLOSED) as world,
        log_in(world, "user:1", world.alice.key) as (redis, http),
        log_in(world, "user:2", world.bob.key) as (bobs_redis, bobs_http),
        http.stream("GET", "/api/v2/events") as stream,
    ):
        world.manager.users_edit(tid=world.bob.tid, json=json.dumps({"description": "a baker"}))
        replace_key(world.manager, world.alice)
        await_logout(redis, http)
        world.register()
        assert (stream.status_code, b"event:" in stream.read()) == (200, False)
        assert bobs_redis.users_list().users
        assert bobs_http.get("/api/v2/users").is_success
        with log_in(world, "user:1", key_of("new")) as (renewed, _):
            assert renewed.users_list().users


def test_a_removed_user_is_logged_out():
    with World(CLOSED) as world, log_in(world, "user:7", world.mallory.key) as clients:
        world.manager.users_remove(tid=world.mallory.tid)
        await_logout(*clients)


@pytest.mark.process
def test_a_key_that_is_replaced_at_one_server_ends_its_logins_at_another(new_database):
    with (
        World(CLOSED, new_database()) as world,
        workloadmanager.start(world.path, packages=None) as other,
        log_in(world, "user:1", world.alice.key) as clients,
    ):
        replace_key(other, world.alice)
        await_logout(*clients)


def test_a_stranger_can_neither_join_nor_list_a_grid_without_newcomers():
    key = key_of("unknown")
    entry = json.dumps({"name": "unknown", "pubkey": key.public_key})
    joining = {"json": entry, "signature": sign_user(key, entry)}
    with World(CLOSED | {"newcomers": False}) as world:
        address, url = world.manager.addresses
        with client.connect(address) as redis, httpx.Client(base_url=url, timeout=30) as http:
            for name in ("users", "farms", "nodes", "reservation", "workloads"):
                with pytest.raises(PermissionDenied):
                    redis.call(f"{name}_list")
            with pytest.raises(PermissionDenied):
                redis.users_register(**joining)
            assert http.post("/api/v2/users", json=joining).status_code == 401
            for name in ("users", "farms", "nodes", "room", "reservations", "workloads", "attention", "events"):
                assert http.get(f"/api/v2/{name}").status_code == 401
            for path in ("/now", "/people", "/nodes", "/farms/1", "/reservations", "/order", "/offer"):
                assert http.get(path).headers["location"].startswith("/login")
            front = http.get("/", headers={"accept": "text/html"}).text
            assert "A private grid" in front
            assert [word for word in ("north", "frank", " pay") if word in front] == []


def list_visible(redis, http):
    """What a node sees of the grid."""
    paths = ["/nodes", *(f"/api/v2/{name}" for name in ("users", "farms", "nodes", "reservations", "events"))]
    visible = [path for path in paths if http.head(path).is_success]
    others = {"health": redis.health().checks, "farm": redis.farms_get(farm_id=1).name}
    return visible + [name for name, value in others.items() if value]


def test_a_node_sees_a_grid_without_newcomers_only_once_it_is_approved():
    key = key_of("unknown")
    with World(CLOSED | {"newcomers": False}) as world, log_in(world, f"node:{key.node_id}", key) as (redis, http):
        assert list_visible(redis, http) == []
        redis.nodes_add(node={"node_id": key.node_id, "farm_id": redis.farms_get(name="north farm").id})
        assert redis.workloads_list().workloads == []
        assert not redis.nodes_get(node_id=key.node_id).approved
        assert list_visible(redis, http) == []
        with pytest.raises(PermissionDenied) as refusal:
            redis.nodes_get(node_id=world.north.node_id)
        assert refusal.value.next_step == f"node approve {key.node_id}"
        world.manager.nodes_approve(node_id=key.node_id)
        visible = list_visible(redis, http)
        assert (len(visible), "health" in visible) == (7, False)


def test_a_token_admits_a_node_and_one_with_workloads_stays_admitted():
    key = key_of("invited")
    with World(CLOSED | {"newcomers": False}) as world, log_in(world, f"node:{key.node_id}", key) as (redis, _):
        assert redis.nodes_find().nodes == []
        redis.nodes_join(node_id=key.node_id, token=world.manager.farms_token(farm_id=1).token)
        assert redis.nodes_find(node_id=key.node_id).nodes
        running = world.bring("deploy", world.order(volumes=[{"workload_id": 1, "node_id": key.node_id, "size": 1}]))
        world.manager.nodes_approve(node_id=key.node_id, approved=False)
        assert redis.reservation_revisions(reservation_id=running.id, current=True).revisions


def test_a_removed_node_sees_nothing_once_its_reservations_are_over():
    with (
        World(CLOSED | {"newcomers": False}) as world,
        log_in(world, f"node:{world.north.node_id}", world.north.key) as (redis, http),
        http.stream("GET", "/api/v2/events") as stream,
    ):
        reservation = world.bring("deploy")
        world.manager.nodes_remove(node_id=world.north.node_id, lost=True)
        assert "/api/v2/users" in list_visible(redis, http)
        world.sign(reservation, "delete", world.bob, world.carol)
        assert list_visible(redis, http) == []
        assert b"deleted" not in stream.read()
        (left,) = redis.workloads_list().workloads
        redis.workload_deleted(workload_id=left.workload_id)
        assert redis.workloads_list().workloads == []


def test_the_login_of_a_node_ends_with_its_replaced_key():
    with World(CLOSED) as world:
        world.manager.nodes_edit(node_id="node-1", public_key=world.named.key.public_key)
        with log_in(world, "node:node-1", world.named.key) as clients:
            assert clients[0].users_list().users
            world.manager.nodes_edit(node_id="node-1", public_key=key_of("new").public_key)
            await_logout(*clients)
