"""Revisions: what they can change, who has to sign them, and what nodes get."""

import json

import pytest
from support.money import DAY
from support.revisions import App, container, offer_change
from support.world import STRANGER, World, node, user

from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied

NEW = "docker://registry.example/web:2"
DIGEST = "sha256:" + "ab" * 32


@pytest.fixture
def app(new_world):
    return App(new_world)


@pytest.fixture(scope="module")
def unchanged_app(world):
    """An app for the tests whose revisions are all refused."""
    return App(world)


@pytest.fixture
def guarded(new_world):
    """Bob or carol has to agree to provisioning, and dave to the deletion."""
    provision = {"signers": [new_world.bob.tid, new_world.carol.tid], "quorum_min": 2}
    return App(
        new_world,
        signing_request_provision=provision,
        signing_request_delete={"signers": [new_world.dave.tid], "quorum_min": 1},
    )


def outcomes(app):
    return [each.outcome for each in app.history().revisions]


def paths(error):
    assert error.kind == InputError.kind
    return [each.path.removeprefix("data_reservation.") for each in error.errors] or [error.path]


def test_only_what_changed_is_touched(app):
    reply = app.change(app.edited(4, flist=NEW, environment={"MODE": "a secret", "MORE": "x"}))
    (step,) = reply.plan
    assert (
        step.text
        == "change container web: image registry.example/web:1 → registry.example/web:2; environment MODE, MORE"
    )
    assert (reply.number, reply.outcome, app.status().revision) == (2, "starting", 2)
    ((number, queued),) = app.queued().items()
    assert (number, queued.content["flist"]) == (4, NEW)
    assert queued.content["revision"] == {"number": 2, "since": reply.since, "current": 2}
    assert [each.status for each in app.status().workloads] == ["ok", "pending", "ok", "ok"]
    app.work()
    assert (app.queued(), outcomes(app), app.status().summary) == ({}, ["ok", "ok"], "4 of 4 ok")


@pytest.mark.process
def test_revisions_are_the_same_in_a_database(new_database):
    with World(path=new_database()) as own:
        app = App(own)
        app.change(app.without(4))
        app.work()
        app.change(app.edited(2, size=20))
        app.answer("change-paid", own.frank)
        assert ([*app.queued()], outcomes(app), own.manager.store.check()) == ([2], ["ok", "ok", "starting"], [])


def test_replies_keep_the_first_text_so_that_earlier_clients_can_extend_and_delete(new_world, app):
    app.change(app.edited(4, flist=NEW))
    stored = new_world.call("reservation_get", reservation_id=app.id)
    assert (stored.json, stored.data_reservation) == (app.reservation.json, app.reservation.data_reservation)
    for reply in (
        new_world.call("reservation_get", reservation_id=app.id, current=True),
        *new_world.call("reservation_list", name="app", current=True).reservations,
    ):
        assert reply.data_reservation.containers[1].flist == NEW
    until = app.status().ends + DAY
    new_world.answer("extend", stored, new_world.alice, until=until)
    new_world.answer("extend-paid", stored, new_world.frank, until=until)
    assert new_world.sign(stored, "delete", new_world.alice).next_action == "delete"


def test_another_encoding_of_the_same_reservation_touches_nothing(app):
    draft = app.edited(4, hub_url="", farmer_tid=0)
    draft["containers"].reverse()
    assert (app.change(dict(reversed(draft.items()))).plan, app.queued()) == ([], {})


def test_a_dry_run_needs_no_signature_and_stores_nothing_but_is_only_for_its_parties(new_world, app):
    arguments, before = app.signed(app.edited(4, flist=NEW)) | {"signature": "", "dry_run": True}, new_world.content()
    assert len(new_world.call("reservation_change", caller=user(new_world.alice), **arguments).plan) == 1
    assert new_world.content() == before
    for caller in (user(new_world.mallory), node(new_world.north), STRANGER):
        assert new_world.refused("reservation_change", caller=caller, **arguments).kind == PermissionDenied.kind


def test_only_its_customer_signs_a_revision(new_world, app):
    for arguments in (
        app.signed(app.edited(4, flist=NEW), new_world.mallory),
        app.signed(app.draft()) | {"signature": ""},
    ):
        assert new_world.refused("reservation_change", **arguments).kind == PermissionDenied.kind


def test_of_two_changes_of_one_text_the_second_is_a_conflict_and_a_repeated_one_is_not(app):
    first, second = app.edited(4, flist=NEW), app.edited(3, environment={"A": "b"})
    app.change(first)
    assert app.change(first).number == 2
    for stale in (second, second | {"revision": 3}):
        assert app.refused(stale).kind == Conflict.kind


def test_both_quorums_sign_and_a_new_revision_replaces_the_one_that_waits(new_world, guarded):
    reply = guarded.change(guarded.edited(4, flist=NEW))
    assert (reply.outcome, reply.signers) == ("waiting", [new_world.bob.tid, new_world.carol.tid, new_world.dave.tid])
    guarded.answer("change", new_world.bob)
    guarded.answer("change", new_world.carol)
    assert guarded.status().summary == "4 of 4 ok, revision 2 waits for dave.3bot to sign"
    assert [(each.name, each.does) for each in new_world.call("reservations_attention").actors] == [
        ("dave.3bot", "sign_change")
    ]
    guarded.change(guarded.edited(3, environment={"A": "b"}))
    with pytest.raises(Conflict):
        guarded.answer("change", new_world.dave, 2)
    with pytest.raises(PermissionDenied):
        guarded.answer("change", new_world.mallory)
    for person in (new_world.dave, new_world.bob):
        guarded.answer("change", person)
    assert guarded.queued() == {}
    for _ in range(2):
        reply = guarded.answer("change", new_world.carol)
        assert (len(reply.signed), reply.needed, reply.missing) == (4, 4, [])
    assert ([*guarded.queued()], outcomes(guarded)) == ([3], ["ok", "replaced", "starting"])


def test_a_revision_without_a_change_takes_back_the_one_that_waits(guarded):
    guarded.change(guarded.edited(4, flist=NEW))
    guarded.change(guarded.draft())
    assert (outcomes(guarded), guarded.status().tasks) == (["ok", "replaced", "ok"], [])


def test_only_a_running_reservation_changes(new_world, guarded):
    guarded.change(guarded.edited(4, flist=NEW))
    new_world.sign(guarded.reservation, "delete", new_world.dave)
    assert (outcomes(guarded), guarded.refused(guarded.draft()).kind) == (["ended", "withdrawn"], Conflict.kind)


@pytest.mark.parametrize(
    ("number", "fields", "path"),
    [
        (2, {"size": 9}, "volumes[0].size"),
        (2, {"type": "SSD"}, "volumes[0].type"),
        (
            4,
            {"network_connection": [{"network_id": "app", "ipaddress": "10.1.1.99"}]},
            "containers[1].network_connection",
        ),
        (4, {"flist": ""}, "containers[1].flist"),
        (4, {"secret_environment": {"KEY": "in the open"}}, "containers[1].secret_environment.KEY"),
        (1, {"iprange": "10.0.0.0/8"}, "networks[0].iprange"),
    ],
)
def test_what_cannot_change_and_what_no_reservation_can_have_is_refused(unchanged_app, number, fields, path):
    assert paths(unchanged_app.refused(unchanged_app.edited(number, **fields))) == [path]


@pytest.mark.parametrize(
    ("fields", "path"),
    [
        ({"expiration_reservation": 2_000_000_000}, "expiration_reservation"),
        ({"signing_request_delete": {"signers": [2], "quorum_min": 1}}, "signing_request_delete"),
        ({"name": "another"}, "json.name"),
        ({"base": "abc"}, "json.base"),
        ({"delete_data": [2]}, "json.delete_data"),
        ({"zdbs": [{"workload_id": 5, "node_id": "north", "size": 1}]}, "zdbs[0]"),
    ],
)
def test_its_end_its_signers_and_its_name_are_fixed(unchanged_app, fields, path):
    assert path in paths(unchanged_app.refused(unchanged_app.draft() | fields))


def test_the_peers_of_a_network_can_change(app):
    draft = app.draft()
    peer = {"public_key": "A" * 43 + "=", "iprange": "10.1.9.0/24", "allowed_iprange": ["10.1.9.0/24"]}
    draft["networks"][0]["network_resources"][0]["peers"] = [peer]
    assert ([each.text for each in app.change(draft).plan], [*app.queued()]) == (["change network app: peers"], [1])


def test_a_removed_container_is_deleted_and_forgotten_and_its_id_is_never_used_again(new_world, app):
    app.change(app.without(4))
    assert [(number, each.to_delete) for number, each in app.queued().items()] == [(4, True)]
    assert [*new_world.call("workload_get", gwid=f"{app.id}-3").content["hosts"].values()] == [["db"]]
    app.work()
    assert (app.status().summary, len(new_world.get(app.reservation).reservation.results)) == ("3 of 3 ok", 3)
    again = app.draft()
    again["containers"].append(container(new_world, 4))
    assert paths(app.refused(again)) == ["containers[1].workload_id"]
    again["containers"][1] = container(new_world, 5)
    assert (app.change(again).plan[0].action, [*app.queued()]) == ("add", [5])


def test_a_new_container_is_on_a_node_of_the_reservation(new_world, app):
    draft = app.draft()
    draft["containers"].append(container(new_world, 5, machine=new_world.south))
    assert "containers[2].node_id" in paths(app.refused(draft))


def test_a_volume_goes_only_if_the_revision_names_it(app):
    assert paths(app.refused(app.without(2, 3))) == ["json.delete_data"]
    app.change(app.without(2, 3, delete_data=[2]))
    assert [(number, each.to_delete) for number, each in app.queued().items()] == [(3, True), (2, True)]


def test_a_container_with_data_in_its_root_goes_only_if_the_revision_names_it(new_world, app):
    new_world.report(f"{app.id}-4", new_world.north, data_json=json.dumps({"image_volumes": ["/uploads"]}))
    assert paths(app.refused(app.without(4))) == ["json.delete_data"]
    assert app.change(app.without(4, delete_data=[4])).number == 2


def test_a_volume_stays_while_a_version_that_mounts_it_may_run(app):
    at_once = app.without(2, delete_data=[2])
    at_once["containers"][0]["volumes"] = []
    assert paths(app.refused(at_once)) == ["json.delete_data"]
    app.change(app.edited(3, volumes=[]))
    assert paths(app.refused(app.without(2, delete_data=[2]))) == ["json.delete_data"]
    app.work(reverted=True)
    assert paths(app.refused(app.without(2, delete_data=[2]))) == ["json.delete_data"]
    app.change(app.edited(3, flist=NEW))
    app.work()
    assert app.change(app.without(2, delete_data=[2])).number == 4


def test_a_volume_stays_while_another_reservation_mounts_it_also_one_that_came_while_the_revision_waited(
    new_world, guarded
):
    guarded.change(guarded.without(2, 3, delete_data=[2]))
    mount = {"volume_id": f"{guarded.id}-2", "mountpoint": "/data"}
    new_world.register(new_world.order(volumes=[], containers=[container(new_world, 1, volumes=[mount])]))
    guarded.answer("change", new_world.bob)
    guarded.answer("change", new_world.carol)
    with pytest.raises(Conflict, match="reservation 2 mounts it"):
        guarded.answer("change", new_world.dave)
    assert paths(guarded.refused(guarded.without(2, 3, delete_data=[2]))) == ["json.delete_data"]


def test_a_node_that_cannot_change_anything_is_refused_before_anybody_signs(new_world, app):
    offer_change(new_world, new_world.north, ["options"])
    assert "its farmer has to upgrade it" in str(app.refused(app.edited(4, flist=NEW)))


def test_what_is_lost_or_retried_does_not_change(new_world, app):
    new_world.report(f"{app.id}-4", new_world.north, "error")
    new_world.call("workload_retry", gwid=f"{app.id}-4")
    assert app.refused(app.edited(4, flist=NEW)).kind == Conflict.kind
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    assert app.refused(app.edited(3, flist=NEW)).kind == Conflict.kind


def test_a_failed_container_can_get_another_image(new_world, app):
    new_world.report(f"{app.id}-4", new_world.north, "error", message="there is no such image")
    app.change(app.edited(4, flist=NEW))
    assert [each.does for each in app.status().tasks] == ["set_workload_result"]
    app.work()
    assert outcomes(app) == ["failed", "ok"]


@pytest.mark.parametrize("state", ["ok", "error", "deleted"])
def test_a_late_result_of_an_earlier_version_does_not_count(new_world, app, state):
    first = app.change(app.edited(4, flist=NEW))
    second = app.change(app.edited(4, environment={}))
    assert second.since > first.since
    for data in ("{}", json.dumps({"since": first.since}), json.dumps({"waits_for": first.since})):
        with pytest.raises(Conflict):
            new_world.report(f"{app.id}-4", new_world.north, state, data_json=data)
    assert ([*app.queued()], outcomes(app)) == ([4], ["ok", "unfinished", "starting"])


def test_a_version_that_went_back_is_ok_and_its_customer_reads_why(new_world, app):
    new_world.report(f"{app.id}-4", new_world.north, data_json=json.dumps({"image_digest": DIGEST}))
    app.change(app.edited(4, flist=NEW))
    app.work(message="it ended: password is wrong", reverted=True, image_digest=DIGEST)
    status = app.status()
    assert (status.summary, [each.does for each in status.tasks]) == ("4 of 4 ok, 1 reverted", ["look"])
    assert [(each.outcome, each.images) for each in app.history().revisions] == [
        ("ok", [f"4={DIGEST}"]),
        ("reverted", []),
    ]
    assert new_world.refused("workload_retry", gwid=f"{app.id}-4").kind == Conflict.kind
    seen = new_world.call("reservation_get", caller=user(new_world.mallory), reservation_id=app.id, status=True)
    assert "password" in status.workloads[1].message
    assert "password" not in repr(seen)


def test_a_volume_can_stay_as_it_was_too(new_world, app):
    app.change(app.edited(2, size=11))
    app.answer("change-paid", new_world.frank)
    app.work(message="it does not verify", reverted=True)
    assert outcomes(app) == ["ok", "reverted"]


def test_a_higher_attempt_starts_a_container_again_and_digests_of_secrets_do_not(app):
    draft = app.draft()
    draft["options"][2] |= {"attempt": 1}
    draft["options"][1] |= {"secrets": {"environment.KEY": "ab" * 16}}
    assert [each.text for each in app.change(draft).plan] == ["change container web: a new attempt"]


def test_a_node_reads_only_the_text_that_counts_and_other_users_none(new_world, app):
    app.change(app.edited(4, flist=NEW))
    assert NEW in app.history(caller=node(new_world.north), current=True).revisions[0].json
    for caller, wanted in (
        (node(new_world.north), {"number": 1}),
        (node(new_world.south), {"current": True}),
        (user(new_world.mallory), {}),
    ):
        with pytest.raises(PermissionDenied):
            app.history(caller=caller, **wanted)


def test_the_first_revision_and_the_last_hundred_are_kept(app):
    for number in range(103):
        app.change(app.edited(4, environment={"RUN": str(number)}))
    assert [each.number for each in app.history().revisions] == [1, *range(5, 105)]
    with pytest.raises(NotFound):
        app.history(number=4)


def test_a_customer_has_a_name_once_until_that_reservation_ends(new_world, app):
    refusal = new_world.refused(
        "reservation_register",
        reservation={"customer_tid": new_world.alice.tid, "data_reservation": new_world.order(name="app")},
    )
    assert paths(refusal) == ["name"]
    assert new_world.register_signed(new_world.order(name="app"), new_world.bob).id
    new_world.sign(app.reservation, "delete", new_world.alice)
    again = new_world.register(new_world.order(name="app"))
    assert (json.loads(again.json)["name"], new_world.status(again).name) == ("app", "app")


def test_a_name_that_a_client_signs_for_itself_is_left_alone(new_world):
    assert [new_world.status(new_world.register_signed(new_world.order(name="My Shop"))).name for _ in range(2)] == [
        "",
        "",
    ]
    with pytest.raises(InputError, match="small letters"):
        new_world.register(new_world.order(name="My Shop"))


def test_nobody_has_to_look_at_a_reverted_container_whose_node_is_lost(new_world, app):
    app.change(app.edited(4, flist=NEW))
    app.work(reverted=True)
    new_world.call("nodes_remove", node_id=new_world.north.node_id, lost=True)
    assert "look" not in [each.does for each in app.status().tasks]
