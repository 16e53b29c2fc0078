"""Revisions: what they can change, who has to sign them, and what nodes get."""

import json

import pytest
from support.money import DAY
from support.revisions import App, container, offer_change
from world import STRANGER, World, node, user

from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied

NEW = "docker://registry.example/web:2"
DIGEST = "sha256:" + "ab" * 32


@pytest.fixture
def app(own):
    return App(own)


@pytest.fixture
def guarded(own):
    """Bob or carol has to agree to provisioning, and dave to the deletion."""
    provision = {"signers": [own.bob.tid, own.carol.tid], "quorum_min": 2}
    return App(
        own, signing_request_provision=provision, signing_request_delete={"signers": [own.dave.tid], "quorum_min": 1}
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


@pytest.mark.slow
def test_revisions_are_the_same_in_a_database(new_database):
    with World(path=new_database()) as own:
        app = App(own)
        app.change(app.without(4))
        app.work()
        app.change(app.edited(2, size=20))
        app.answer("change-paid", own.frank)
        assert ([*app.queued()], outcomes(app), own.manager.store.check()) == ([2], ["ok", "ok", "starting"], [])


def test_replies_keep_the_first_text_so_that_earlier_clients_can_extend_and_delete(own, app):
    app.change(app.edited(4, flist=NEW))
    stored = own.call("reservation_get", reservation_id=app.id)
    assert (stored.json, stored.data_reservation) == (app.reservation.json, app.reservation.data_reservation)
    for reply in (
        own.call("reservation_get", reservation_id=app.id, current=True),
        *own.call("reservation_list", name="app", current=True).reservations,
    ):
        assert reply.data_reservation.containers[1].flist == NEW
    until = app.status().ends + DAY
    own.answer("extend", stored, own.alice, until=until)
    own.answer("extend-paid", stored, own.frank, until=until)
    assert own.sign(stored, "delete", own.alice).next_action == "delete"


def test_another_encoding_of_the_same_order_touches_nothing(app):
    draft = app.edited(4, hub_url="", farmer_tid=0)
    draft["containers"].reverse()
    assert (app.change(dict(reversed(draft.items()))).plan, app.queued()) == ([], {})


def test_a_dry_run_needs_no_signature_and_stores_nothing_but_is_only_for_its_parties(own, app):
    arguments, before = app.signed(app.edited(4, flist=NEW)) | {"signature": "", "dry_run": True}, own.content()
    assert len(own.call("reservation_change", caller=user(own.alice), **arguments).plan) == 1
    assert own.content() == before
    for caller in (user(own.mallory), node(own.north), STRANGER):
        assert own.refused("reservation_change", caller=caller, **arguments).kind == PermissionDenied.kind


def test_only_its_customer_signs_a_revision(own, app):
    for arguments in (app.signed(app.edited(4, flist=NEW), own.mallory), app.signed(app.draft()) | {"signature": ""}):
        assert own.refused("reservation_change", **arguments).kind == PermissionDenied.kind


def test_of_two_changes_of_one_text_the_second_is_a_conflict_and_a_repeated_one_is_not(app):
    first, second = app.edited(4, flist=NEW), app.edited(3, environment={"A": "b"})
    app.change(first)
    assert app.change(first).number == 2
    for stale in (second, second | {"revision": 3}):
        assert app.refused(stale).kind == Conflict.kind


def test_both_quorums_sign_and_a_new_revision_replaces_the_one_that_waits(own, guarded):
    reply = guarded.change(guarded.edited(4, flist=NEW))
    assert (reply.outcome, reply.signers) == ("waiting", [own.bob.tid, own.carol.tid, own.dave.tid])
    guarded.answer("change", own.bob)
    guarded.answer("change", own.carol)
    assert guarded.status().summary == "4 of 4 ok, revision 2 waits for dave.3bot to sign"
    assert [(each.name, each.does) for each in own.call("reservations_attention").actors] == [
        ("dave.3bot", "sign_change")
    ]
    guarded.change(guarded.edited(3, environment={"A": "b"}))
    with pytest.raises(Conflict):
        guarded.answer("change", own.dave, 2)
    with pytest.raises(PermissionDenied):
        guarded.answer("change", own.mallory)
    for person in (own.dave, own.bob):
        guarded.answer("change", person)
    assert guarded.queued() == {}
    for _ in range(2):
        reply = guarded.answer("change", own.carol)
        assert (len(reply.signed), reply.needed, reply.missing) == (4, 4, [])
    assert ([*guarded.queued()], outcomes(guarded)) == ([3], ["ok", "replaced", "starting"])


def test_a_revision_without_a_change_takes_back_the_one_that_waits(guarded):
    guarded.change(guarded.edited(4, flist=NEW))
    guarded.change(guarded.draft())
    assert (outcomes(guarded), guarded.status().tasks) == (["ok", "replaced", "ok"], [])


def test_only_a_running_reservation_changes(own, guarded):
    guarded.change(guarded.edited(4, flist=NEW))
    own.sign(guarded.reservation, "delete", own.dave)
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
def test_what_cannot_change_and_what_no_order_can_have_is_refused(app, number, fields, path):
    assert paths(app.refused(app.edited(number, **fields))) == [path]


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
def test_its_end_its_signers_and_its_name_are_fixed(app, fields, path):
    assert path in paths(app.refused(app.draft() | fields))


def test_the_peers_of_a_network_can_change(app):
    draft = app.draft()
    peer = {"public_key": "A" * 43 + "=", "iprange": "10.1.9.0/24", "allowed_iprange": ["10.1.9.0/24"]}
    draft["networks"][0]["network_resources"][0]["peers"] = [peer]
    assert ([each.text for each in app.change(draft).plan], [*app.queued()]) == (["change network app: peers"], [1])


def test_a_removed_container_is_deleted_and_forgotten_and_its_id_is_never_used_again(own, app):
    app.change(app.without(4))
    assert [(number, each.to_delete) for number, each in app.queued().items()] == [(4, True)]
    assert [*own.call("workload_get", gwid=f"{app.id}-3").content["hosts"].values()] == [["db"]]
    app.work()
    assert (app.status().summary, len(own.get(app.reservation).reservation.results)) == ("3 of 3 ok", 3)
    again = app.draft()
    again["containers"].append(container(own, 4))
    assert paths(app.refused(again)) == ["containers[1].workload_id"]
    again["containers"][1] = container(own, 5)
    assert (app.change(again).plan[0].action, [*app.queued()]) == ("add", [5])


def test_a_new_container_is_on_a_node_of_the_reservation(own, app):
    draft = app.draft()
    draft["containers"].append(container(own, 5, machine=own.south))
    assert "containers[2].node_id" in paths(app.refused(draft))


def test_a_volume_goes_only_if_the_revision_names_it(app):
    assert paths(app.refused(app.without(2, 3))) == ["json.delete_data"]
    app.change(app.without(2, 3, delete_data=[2]))
    assert [(number, each.to_delete) for number, each in app.queued().items()] == [(3, True), (2, True)]


def test_a_container_with_data_in_its_root_goes_only_if_the_revision_names_it(own, app):
    own.report(f"{app.id}-4", own.north, data_json=json.dumps({"image_volumes": ["/uploads"]}))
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


def test_a_volume_stays_while_another_order_mounts_it_also_one_that_came_while_the_revision_waited(own, guarded):
    guarded.change(guarded.without(2, 3, delete_data=[2]))
    mount = {"volume_id": f"{guarded.id}-2", "mountpoint": "/data"}
    own.register(own.order(volumes=[], containers=[container(own, 1, volumes=[mount])]))
    guarded.answer("change", own.bob)
    guarded.answer("change", own.carol)
    with pytest.raises(Conflict, match="reservation 2 mounts it"):
        guarded.answer("change", own.dave)
    assert paths(guarded.refused(guarded.without(2, 3, delete_data=[2]))) == ["json.delete_data"]


def test_a_node_that_cannot_change_anything_is_refused_before_anybody_signs(own, app):
    offer_change(own, own.north, ["options"])
    assert "its farmer has to upgrade it" in str(app.refused(app.edited(4, flist=NEW)))


def test_what_is_lost_or_tried_again_does_not_change(own, app):
    own.report(f"{app.id}-4", own.north, "error")
    own.call("workload_retry", gwid=f"{app.id}-4")
    assert app.refused(app.edited(4, flist=NEW)).kind == Conflict.kind
    own.call("nodes_remove", node_id=own.north.node_id, lost=True)
    assert app.refused(app.edited(3, flist=NEW)).kind == Conflict.kind


def test_a_failed_container_can_get_another_image(own, app):
    own.report(f"{app.id}-4", own.north, "error", message="there is no such image")
    app.change(app.edited(4, flist=NEW))
    assert [each.does for each in app.status().tasks] == ["set_workload_result"]
    app.work()
    assert outcomes(app) == ["failed", "ok"]


@pytest.mark.parametrize("state", ["ok", "error", "deleted"])
def test_a_late_result_of_an_earlier_version_does_not_count(own, app, state):
    first = app.change(app.edited(4, flist=NEW))
    second = app.change(app.edited(4, environment={}))
    assert second.since > first.since
    for data in ("{}", json.dumps({"since": first.since})):
        with pytest.raises(Conflict):
            own.report(f"{app.id}-4", own.north, state, data_json=data)
    assert ([*app.queued()], outcomes(app)) == ([4], ["ok", "unfinished", "starting"])


def test_a_version_that_went_back_is_ok_and_its_customer_reads_why(own, app):
    own.report(f"{app.id}-4", own.north, data_json=json.dumps({"image_digest": DIGEST}))
    app.change(app.edited(4, flist=NEW))
    app.work(message="it ended: password is wrong", reverted=True, image_digest=DIGEST)
    status = app.status()
    assert (status.summary, [each.does for each in status.tasks]) == ("4 of 4 ok, 1 reverted", ["look"])
    assert [(each.outcome, each.images) for each in app.history().revisions] == [
        ("ok", [f"4={DIGEST}"]),
        ("reverted", []),
    ]
    assert own.refused("workload_retry", gwid=f"{app.id}-4").kind == Conflict.kind
    seen = own.call("reservation_get", caller=user(own.mallory), reservation_id=app.id, status=True)
    assert "password" in status.workloads[1].message
    assert "password" not in repr(seen)


def test_a_volume_can_stay_as_it_was_too(own, app):
    app.change(app.edited(2, size=11))
    app.answer("change-paid", own.frank)
    app.work(message="it does not verify", reverted=True)
    assert outcomes(app) == ["ok", "reverted"]


def test_a_higher_attempt_starts_a_container_again_and_digests_of_secrets_do_not(app):
    draft = app.draft()
    draft["options"][2] |= {"attempt": 1}
    draft["options"][1] |= {"secrets": {"environment.KEY": "ab" * 16}}
    assert [each.text for each in app.change(draft).plan] == ["change container web: a new attempt"]


def test_a_node_reads_only_the_text_that_counts_and_other_users_none(own, app):
    app.change(app.edited(4, flist=NEW))
    assert NEW in app.history(caller=node(own.north), current=True).revisions[0].json
    for caller, wanted in (
        (node(own.north), {"number": 1}),
        (node(own.south), {"current": True}),
        (user(own.mallory), {}),
    ):
        with pytest.raises(PermissionDenied):
            app.history(caller=caller, **wanted)


def test_the_first_revision_and_the_last_hundred_are_kept(app):
    for number in range(103):
        app.change(app.edited(4, environment={"RUN": str(number)}))
    assert [each.number for each in app.history().revisions] == [1, *range(5, 105)]
    with pytest.raises(NotFound):
        app.history(number=4)


def test_a_customer_has_a_name_once_until_that_reservation_ends(own, app):
    refusal = own.refused(
        "reservation_register", reservation={"customer_tid": own.alice.tid, "data_reservation": own.order(name="app")}
    )
    assert paths(refusal) == ["name"]
    assert own.register_signed(own.order(name="app"), own.bob).id
    own.sign(app.reservation, "delete", own.alice)
    again = own.register(own.order(name="app"))
    assert (json.loads(again.json)["name"], own.status(again).name) == ("app", "app")


def test_a_name_that_a_client_signs_for_itself_is_left_alone(own):
    assert [own.status(own.register_signed(own.order(name="My Shop"))).name for _ in range(2)] == ["", ""]
    with pytest.raises(InputError, match="small letters"):
        own.register(own.order(name="My Shop"))


def test_nobody_has_to_look_at_a_reverted_container_whose_node_is_lost(own, app):
    app.change(app.edited(4, flist=NEW))
    app.work(reverted=True)
    own.call("nodes_remove", node_id=own.north.node_id, lost=True)
    assert "look" not in [each.does for each in app.status().tasks]
