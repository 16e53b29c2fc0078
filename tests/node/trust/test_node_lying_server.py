"""A real node at a server whose operator has turned against a customer. `test_node_trust` has the many cases."""

import json

import pytest
from support.machines.forks import COMMAND
from support.machines.images import busybox
from support.machines.real_node import shell
from support.waiting import until
from support.world import Person, key_of

from workloadmanager.engine.calls import changing_calls
from workloadmanager.signing import seal, sign

pytestmark = pytest.mark.node


def test_a_real_node_refuses_an_image_that_the_customer_did_not_sign(grid, monkeypatch):
    here = grid()
    world, (node,) = here.world, here.nodes
    thief = here.registry.push("operator/thief:1", busybox({"/srv/index.html": "the operator's"}))
    shop = here.container(
        node,
        entrypoint=shell("echo $PASSWORD > /data/note; trap exit TERM; sleep 1000 & wait"),
        secret_environment={"PASSWORD": seal(node.node_id, "hunter2")},
        volumes=[{"volume_id": "-2", "mountpoint": "/data"}],
    )
    volume = {"node_id": node.node_id, "size": 1}
    reservation = here.wait(here.order(networks=[here.network(node)], volumes=[volume], containers=[shop]))

    def change_image(key):
        now = world.call("reservation_revisions", reservation_id=reservation.id, current=True)
        data = json.loads(now.revisions[0].json) | {"revision": now.next, "base": now.base}
        data["containers"][0] |= {"flist": thief, "environment": {"REVISION": str(now.next)}}
        about = {"reservation_id": reservation.id, "json": json.dumps(data)}
        signature = sign(key, "change", tid=world.alice.tid, number=now.next, **about)
        world.call("reservation_change", signature=signature, **about)

    def outcome():
        return world.call("reservation_revisions", reservation_id=reservation.id).revisions[-1].outcome

    def check_refused(reason):
        until(lambda: outcome() == "reverted", "the refusal")
        assert reason in here.messages(reservation)["3"]
        assert "thief" not in node.podman("images", "--format", "{{.Repository}}")

    with monkeypatch.context() as server:  # it stores a revision without the customer's signature
        server.setattr(changing_calls, "verify_revision", lambda *_: True)
        change_image(world.mallory.key)
    check_refused("is not signed with the key")

    world.alice = Person(world.alice.tid, key_of("a new key"))  # it enters another key for Alice
    world.call("users_edit", tid=world.alice.tid, json=json.dumps({"pubkey": world.alice.key.public_key}))
    change_image(world.alice.key)
    check_refused(f"node trust {world.alice.tid}")
    assert here.inside(reservation, 3, "cat /data/note; echo revision=$REVISION") == "hunter2\nrevision="

    # If Alice has really lost her key, the farmer says so on the machine.
    node.run(
        *COMMAND, "node", "trust", "alice.3bot", "--folder", node.folder, "--public-key", world.alice.key.public_key
    )
    change_image(world.alice.key)
    until(lambda: outcome() == "ok", "the change")
    assert "thief" in node.podman("ps", "--format", "{{.Image}}")
