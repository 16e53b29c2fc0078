"""What nodes report: which results verify, whose they are, and what is kept of them."""

import json

import pytest
from support.world import GUEST, HOST, STRANGER, node, user

from workloadmanager.errors import InputError, NotFound, PermissionDenied
from workloadmanager.rules import signature_bytes, verify_result
from workloadmanager.signing import Key

KEY = Key(b"12345678901234567890123456789012")
DATA_JSON = r'{"id":"1-1","ipv6":"\u003cnil\u003e","ipv4":"10.10.1.2"}'
FORM_2020 = (
    "d343d2deab6752e61efb81f79b8c50190005e4b9b93cb35997491b6fbf0c35f8"
    "481c2499e340fc14b0ffd4900411b68e783ba46fe9ed48e4770a2a1660bed505"
)
FORM_2019 = "sTJzLyV9PDrHqsHWsYvhYlDCYWXnT6FDsVQHGcCo+4MqtgDyFvBDkO/P0NYKA6QJvsJ1T5Qcumy9gmNUM/ZVAg=="


def test_the_signatures_of_both_generations_of_nodes_verify_to_the_byte():
    def is_signed(text, *, state=1, message="", data_json=DATA_JSON):
        raw = signature_bytes(text)
        assert raw is not None
        public_key = bytes.fromhex(KEY.public_key)
        return verify_result(public_key, state=state, message=message, data_json=data_json, signature=raw)

    assert is_signed(FORM_2020)
    assert is_signed(FORM_2020.upper())
    assert is_signed(FORM_2019)
    assert is_signed(FORM_2019, state=0)  # the form of 2019 does not cover the state
    for changed in ({"state": 0}, {"state": 256}, {"message": "x"}, {"data_json": "{}"}, {"data_json": "\ud800"}):
        assert not is_signed(FORM_2020, **changed)
    assert not is_signed(FORM_2020, state=0, message="\x01")  # its state is not the first letter of a message
    assert not is_signed(FORM_2020, state=0, data_json="\x01" + DATA_JSON)
    for text in ("", "00", "é" * 88, "A" * 88, FORM_2019[:-1], FORM_2019 + "\n"):
        assert signature_bytes(text) is None


def send(world, gwid, result, **arguments):
    return world.call("set_workload_result", global_workload_id=gwid, result=result, **arguments)


@pytest.mark.parametrize("form", ["2019", "2020"])
@pytest.mark.parametrize("state", ["ok", "error"])
def test_a_result_is_kept_and_leaves_the_queue(world, form, state):
    one = world.bring("deploy")
    assert [each.workload_id for each in world.polled(world.north, one)] == [f"{one.id}-1"]
    result = world.north.result(state, message="hi", data_json='{"a": 1}', form=form)
    assert send(world, f"{one.id}-1", {**result, "workload_id": "1", "category": "zdb"}).next_action == "deploy"
    (kept,) = world.get(one).reservation.results
    assert (kept.workload_id, kept.category, kept.state) == (f"{one.id}-1", "volume", state)
    assert (kept.message, kept.data_json, kept.epoch) == ("hi", '{"a": 1}', result["epoch"])
    assert world.polled(world.north, one) == []


@pytest.mark.parametrize("value", [{"ip": "<é>&"}, None, [1, 2.5], "\u2028"], ids=repr)
def test_data_may_be_an_embedded_value_which_the_node_signed_as_text(world, value):
    one = world.bring("deploy")
    text = json.dumps(value, separators=(",", ":"), ensure_ascii=False)
    for character in "<>&\u2028\u2029":
        text = text.replace(character, f"\\u{ord(character):04x}")
    sent = value if not isinstance(value, str) else text
    assert send(world, f"{one.id}-1", {**world.north.result(data_json=text), "data_json": sent}).next_action == "deploy"
    assert world.get(one).reservation.results[0].data_json == text


@pytest.mark.parametrize(
    "change",
    [
        *({"message": "x"}, {"data_json": "[]"}, {"state": "error"}),
        *({"signature": text} for text in ("", "ab" * 64, "ab", "é" * 88, "A" * 88, "ab" * 63 + "xy")),
    ],
    ids=str,
)
def test_a_result_that_was_changed_on_the_way_is_refused(world, change):
    one = world.bring("deploy")
    before = world.get(one)
    with pytest.raises((InputError, PermissionDenied)) as refused:
        send(world, f"{one.id}-1", {**world.north.result(), **change})
    assert refused.value.path == "result.signature"
    assert world.get(one) == before


def test_no_signature_of_another_kind_is_a_result(world):
    """The form of 2019 covers no state: no result of 2020, no login and no farmer's signature may be read as one."""
    one = world.bring("deploy")
    results = [{**world.north.result(), "message": "\x01", "state": "error"}]
    for text in ("tfgrid.gedis/1 login node:x\n00", f"tfgrid.workloads/2 farmer {one.id} 5\n{one.json}"):
        signed = {"state": "ok", "signature": world.north.key.sign_bytes(text.encode()).hex()}
        results += [{**signed, "message": text[:end], "data_json": text[end:]} for end in (0, 20, len(text))]
    for result in results:
        with pytest.raises(PermissionDenied, match="does not verify with the key of the node that it runs on"):
            send(world, f"{one.id}-1", result)
        with pytest.raises(PermissionDenied, match=f"does not verify with the key of node '{world.north.node_id}'"):
            send(world, f"{one.id}-1", result, node_id=world.north.node_id)


def test_a_result_replaces_the_earlier_one_of_its_node(world):
    one = world.bring("deploy", world.every_kind())
    world.report(f"{one.id}-1", world.north, "error")
    world.report(f"{one.id}-1", world.south)
    world.report(f"{one.id}-3", world.north)
    entries = len(world.get(one).history)
    world.report(f"{one.id}-1", world.north)
    world.report(f"{one.id}-1", world.north)
    stored = world.get(one)
    assert [(each.workload_id[-1], each.state) for each in stored.reservation.results] == [
        ("1", "ok"),
        ("1", "ok"),
        ("3", "ok"),
    ]
    assert len(stored.history) == entries + 1  # the same result again changes nothing
    assert [each.workload_id[-1] for each in world.polled(world.south, one)] == ["4", "5"]


def test_only_a_node_of_the_workload_reports_on_it(world):
    one = world.bring("delete", world.every_kind())
    twisted = world.north.result("deleted")
    for error, call in (
        (PermissionDenied, lambda: world.gone(f"{one.id}-3", world.south)),
        (PermissionDenied, lambda: world.report(f"{one.id}-3", world.south, "deleted")),
        (PermissionDenied, lambda: send(world, f"{one.id}-3", twisted, node_id=world.south.node_id)),
        (NotFound, lambda: world.gone(f"{one.id}-9", world.north)),
        (NotFound, lambda: world.report("99999-1", world.north)),
        (InputError, lambda: world.call("workload_deleted", workload_id=f"{one.id}-1")),
    ):
        with pytest.raises(error):
            call()
    assert world.get(one).reservation.results == []


@pytest.mark.parametrize(
    ("arguments", "error"),
    [
        ({"workload_id": "{id}-1"}, ""),
        ({"workload_id": 1, "reservation_id": "{id}"}, ""),
        ({"workload_id": "1", "reservation_id": "{id}"}, ""),
        ({"workload_id": "{id}-1", "reservation_id": "{id}"}, ""),
        ({"workload_id": 1}, "needs its reservation"),
        ({"workload_id": "{id}-1", "reservation_id": 99999}, "is in another reservation"),
        ({"workload_id": "1", "reservation_id": -3}, "must be 1 or more, not -3"),
        ({"workload_id": "{id}-01"}, "is not a global workload id"),
        ({"workload_id": "x"}, "^workload_id: 'x' is not a global workload id"),
        ({"workload_id": "x" * 41}, "'x{20} … x{20}' is not a global workload id"),
        ({"workload_id": f"1-{2**63}"}, "is not a global workload id"),
    ],
    ids=str,
)
def test_a_workload_is_named_by_its_gwid_or_by_two_numbers(world, arguments, error):
    one = world.bring("delete")
    filled = {name: value.format(id=one.id) if isinstance(value, str) else value for name, value in arguments.items()}
    if error:
        with pytest.raises(InputError, match=error):
            world.call("workload_deleted", **filled)
    else:
        assert world.call("workload_deleted", **filled).next_action == "deleted"


@pytest.mark.parametrize("new_world", [{"unsigned_results": True}, {}], indirect=True, ids=["allowed", "refused"])
def test_a_node_without_a_known_key_may_report_if_the_operator_allows_it(new_world):
    one = new_world.bring(
        "deploy", new_world.order(volumes=[{"workload_id": 1, "node_id": new_world.named.node_id, "size": 1}])
    )
    if not new_world.settings:
        with pytest.raises(PermissionDenied, match="the operator may set unsigned_results"):
            new_world.report(f"{one.id}-1", new_world.named)
        return
    for caller in (user(new_world.alice), STRANGER):
        with pytest.raises(PermissionDenied, match=r"is for nodes and the operator|needs a login"):
            send(new_world, f"{one.id}-1", {"state": "ok"}, caller=caller)
    for number, caller in enumerate((HOST, GUEST, node(new_world.named))):
        assert send(new_world, f"{one.id}-1", {"state": "ok", "epoch": number}, caller=caller).next_action == "deploy"
    with pytest.raises(PermissionDenied, match="has no signature"):
        send(new_world, f"{new_world.bring('deploy').id}-1", {"state": "ok"})


LOW = {"maximum_document_bytes": 2000, "maximum_results_bytes": 3000}


@pytest.mark.parametrize("new_world", [LOW], indirect=True, ids=["low limits"])
def test_one_result_and_all_of_a_reservation_together_have_a_size(new_world):
    volumes = [{"workload_id": number, "node_id": new_world.north.node_id, "size": 1} for number in (1, 2, 3)]
    one = new_world.bring("deploy", new_world.order(volumes=volumes))
    with pytest.raises(InputError, match="the result has 2001 bytes; the most is 2000") as refused:
        new_world.report(f"{one.id}-1", new_world.north, message="é" * 500, data_json="x" * 1001)
    assert refused.value.path == "result"
    new_world.report(f"{one.id}-1", new_world.north, message="é" * 500, data_json="x" * 1000)
    new_world.report(f"{one.id}-2", new_world.north, data_json="x" * 1000)
    with pytest.raises(InputError, match="would have 3001 bytes together; the most is 3000") as refused:
        new_world.report(f"{one.id}-3", new_world.north, data_json="x")
    assert refused.value.path == "result"
    new_world.report(f"{one.id}-2", new_world.north, data_json="x" * 999)  # in place of the earlier one
    new_world.report(f"{one.id}-3", new_world.north, data_json="x")
    new_world.sign(one, "delete", new_world.bob, new_world.carol)
    new_world.report(
        f"{one.id}-3", new_world.north, "deleted", message="gone"
    )  # a deletion counts, without what does not fit
    assert new_world.get(one).reservation.results[2].message == ""
