"""A whole change over each protocol: everybody is logged in, and the node waits for its work."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack

import httpx
import pytest
from support.revisions import App
from support.world import World, key_of

from workloadmanager.client import connect
from workloadmanager.server import Gedis
from workloadmanager.signing import sign

from .hosting import TCP

NODE = f"node:{key_of('north').node_id}"
SECRETS = {
    role: f"secret-{number}-0123456789-abcdef" for number, role in enumerate((NODE, "user:1", "user:2", "user:5"))
}
IMAGE = "docker://registry.example/web:2"


@pytest.fixture
def app():
    """It runs, bob signs with alice, and the server lets no guests in."""
    with World({"gedis": Gedis(listen=TCP, closed=True, secrets=SECRETS), "http": "127.0.0.1:0"}) as world:
        yield App(world, signing_request_delete={"signers": [world.bob.tid], "quorum_min": 1})


def revision(app, first, number, base):
    """The text with another image and a larger volume, and what each party signs."""
    data = json.loads(first) | {"revision": number, "base": base}
    data["containers"][1]["flist"], data["volumes"][0]["size"] = IMAGE, 20
    text, world = json.dumps(data), app.world
    signers = ((world.alice, "change"), (world.bob, "change"), (world.frank, "change-paid"))
    about = {"json": text, "reservation_id": app.id, "number": number}
    return text, [sign(person.key, purpose, tid=person.tid, **about) for person, purpose in signers]


def result(app, content):
    return app.world.north.result(data_json=json.dumps({"since": content["revision"]["since"]}))


def test_a_change_over_the_redis_protocol(app):
    address, which = app.world.manager.addresses[0].removeprefix("tcp://"), {"reservation_id": app.id}
    with ExitStack() as stack:
        pool = stack.enter_context(ThreadPoolExecutor())
        node, alice, bob, frank = (stack.enter_context(connect(f"tcp://{each}@{address}")) for each in SECRETS.values())
        poll = pool.submit(node.workloads_list, cursor=app.id + 1, wait=10)
        now = alice.reservation_revisions(current=True, **which)
        text, signatures = revision(app, now.revisions[0].json, now.next, now.base)
        plan = alice.reservation_change(json=text, dry_run=True, **which).plan
        assert [each.action for each in plan] == ["change", "change"]
        waiting = alice.reservation_change(json=text, signature=signatures[0], **which)
        assert (waiting.outcome, waiting.signers, waiting.farmers) == ("waiting", [2], [5])
        bob.sign_change(number=2, tid=2, signature=signatures[1], **which)
        frank.sign_change_paid(number=2, tid=5, signature=signatures[2], **which)
        volume, web = poll.result().workloads
        assert (volume.content["size"], web.content["flist"]) == (20, IMAGE)
        assert node.reservation_revisions(current=True, **which).revisions[0].json == text
        assert node.reservation_keys(**which).keys == [app.world.alice.key.public_key]
        for each in (volume, web):
            node.set_workload_result(global_workload_id=each.workload_id, result=result(app, each.content))
        assert [each.outcome for each in alice.reservation_revisions(**which).revisions] == ["ok", "ok"]
        assert alice.reservation_get(current=True, **which).data_reservation.containers[1].flist == IMAGE


def test_a_change_over_http(app):
    def ask(role, method, path, body=None):
        reply = client.request(method, path, json=body, headers={"authorization": f"Bearer {SECRETS[role]}"})
        assert reply.is_success, reply.text
        return reply.json()

    here, node_id = f"/reservations/{app.id}", app.world.north.node_id
    with (
        httpx.Client(base_url=f"{app.world.manager.addresses[1]}/api/v2", timeout=20) as client,
        ThreadPoolExecutor() as pool,
    ):
        poll = pool.submit(ask, NODE, "GET", f"/workloads?cursor={app.id + 1}&wait=10")
        now = ask("user:1", "GET", f"{here}/revisions?current=true")
        text, signatures = revision(app, now["revisions"][0]["json"], now["next"], now["base"])
        plan = ask("user:1", "POST", f"{here}/revisions?dry_run=true", {"json": text})["plan"]
        assert [each["action"] for each in plan] == ["change", "change"]
        waiting = ask("user:1", "POST", f"{here}/revisions", {"json": text, "signature": signatures[0]})
        assert (waiting["outcome"], waiting["signers"], waiting["farmers"]) == ("waiting", [2], [5])
        ask("user:2", "PUT", f"{here}/revisions/2/signatures/change/2", {"signature": signatures[1]})
        ask("user:5", "PUT", f"{here}/revisions/2/signatures/change-paid/5", {"signature": signatures[2]})
        volume, web = poll.result()["items"]
        assert (volume["content"]["size"], web["content"]["flist"]) == (20, IMAGE)
        assert ask(NODE, "GET", f"{here}/revisions?current=true")["revisions"][0]["json"] == text
        assert ask(NODE, "GET", f"{here}/keys")["keys"] == [app.world.alice.key.public_key]
        for each in (volume, web):
            ask(NODE, "PUT", f"/workloads/{each['workload_id']}/results/{node_id}", result(app, each["content"]))
        assert [each["outcome"] for each in ask("user:1", "GET", f"{here}/revisions")["revisions"]] == ["ok", "ok"]
        assert ask("user:1", "GET", f"{here}?current=true")["data_reservation"]["containers"][1]["flist"] == IMAGE
