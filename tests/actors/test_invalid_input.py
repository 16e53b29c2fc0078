"""Each call with each bad argument: the kind of the error, the path of the argument, and nothing stored."""

from functools import reduce

import pytest

from workloadmanager.engine import call_of
from workloadmanager.errors import InputError, NotFound, PermissionDenied, WorkloadManagerError
from workloadmanager.host.own_calls import CALLS

SIGNATURE = "ab" * 64
JUNK = "x" * 2**20

GOOD = {
    "reservation_register": {"reservation": {"customer_tid": 1}},
    "reservation_get": {"reservation_id": 1, "history": True},
    "reservation_list": {"node_id": "n", "state": "deploy", "epoch": 1, "cursor": 1, "limit": 1, "customer_tid": 1},
    "workloads_list": {"node_id": "n", "epoch": 1, "cursor": 1, "limit": 1},
    "workload_get": {"gwid": "1-1"},
    "sign_provision": {"reservation_id": 1, "tid": 1, "signature": SIGNATURE},
    "sign_delete": {"reservation_id": 1, "tid": 1, "signature": SIGNATURE},
    "sign_farmer": {"reservation_id": 1, "tid": 1, "signature": SIGNATURE},
    "sign_customer": {"reservation_id": 1, "signature": SIGNATURE},
    "set_workload_result": {"global_workload_id": "1-1", "result": {"state": "ok"}, "node_id": "n"},
    "workload_deleted": {"workload_id": "1-1", "reservation_id": 1, "node_id": "n"},
}
"""Arguments of the right form for each call."""

EACH = [(call, argument) for call, arguments in GOOD.items() for argument in arguments]


class Unequal:
    """A value that cannot be compared, such as an array of numpy."""

    __hash__ = None  # type: ignore[assignment]  # as there

    def __eq__(self, other):
        raise RuntimeError("comparing this makes no sense")


@pytest.fixture
def unchanged(world):
    """The world, whose first reservation no test here may change."""
    if world.call("reservation_list", limit=1).reservations == []:
        world.register()
    before = world.call("reservation_get", reservation_id=1, history=True)
    count = world.manager.store.statistics().reservations
    yield world
    assert world.call("reservation_get", reservation_id=1, history=True) == before
    assert world.manager.store.statistics().reservations == count


def refused(world, call, message):
    """The error with which a call refuses a message."""
    with pytest.raises(WorkloadManagerError) as caught:
        world.manager.actors[call].ask(message)
    assert caught.value.call == call
    assert len(str(caught.value)) < 2000, "what was sent is not sent back"
    return caught.value


@pytest.mark.parametrize(("call", "argument"), [*EACH, ("set_workload_result", "result.data_json")])
def test_a_few_lists_that_stand_for_huge_data_are_refused_in_every_argument(unchanged, call, argument):
    name, _, field = argument.partition(".")
    huge = reduce(lambda inner, _: [inner, inner], range(40), "x" * 100)
    refused(unchanged, call, {**GOOD[call], name: {field: huge} if field else huge})


@pytest.mark.parametrize(("call", "argument"), EACH)
def test_an_argument_of_the_wrong_type_is_named(unchanged, call, argument):
    for wrong in (1.5, ["a", {}], {"a": object()}, b"bytes", 10**5000, [[]] * 9, Unequal()):
        error = refused(unchanged, call, {**GOOD[call], argument: wrong})
        assert isinstance(error, InputError)
        assert any(problem.path.startswith((argument, "a")) for problem in error.errors), wrong


@pytest.mark.parametrize("call", GOOD)
def test_a_missing_or_unknown_argument_is_named(unchanged, call):
    for argument in call_of(CALLS[call]).required:
        rest = {name: value for name, value in GOOD[call].items() if name != argument}
        for absent in (rest, {**rest, argument: None}, {**rest, argument: ""}):
            error = refused(unchanged, call, absent)
            assert isinstance(error, InputError)
            assert argument in {problem.path for problem in error.errors}
    first = next(iter(GOOD[call]))
    error = refused(unchanged, call, {**GOOD[call], f"{first}x": 1})
    assert (error.path, error.message) == (f"{first}x", f"is not an argument of {call}; did you mean '{first}'?")
    for name in (JUNK, 5, ("a", "b"), "\ud800"):
        assert max(len(each.path) for each in refused(unchanged, call, {**GOOD[call], name: 1}).errors) <= 100
    for message in ("junk", None, 5, [1], JUNK):
        assert "mapping" in refused(unchanged, call, message).message


NUMBERS = [(call, argument) for call, argument in EACH if type(GOOD[call][argument]) is int]


@pytest.mark.parametrize(("call", "argument"), NUMBERS)
def test_a_number_out_of_range_is_named(unchanged, call, argument):
    wrong = [-(2**31), 2**31, 2**63, 10**30, "1x", "one", "1.5", "--1", "0x1"]
    if argument in call_of(CALLS[call]).required:
        wrong += [2**31 - 1, "2147483647"]  # they mean: not set
    for number in wrong:
        error = refused(unchanged, call, {**GOOD[call], argument: number})
        is_nobody = argument == "tid" and number == -(2**31)
        assert isinstance(error, NotFound if is_nobody else InputError), number
        assert error.path == argument


BAD_INPUTS = [
    *((call, {"reservation_id": 0}, InputError, "reservation_id") for call in GOOD if "reservation_id" in GOOD[call]),
    ("reservation_get", {"reservation_id": 10**9}, NotFound, "reservation_id"),
    ("sign_customer", {"reservation_id": 10**9}, NotFound, "reservation_id"),
    ("sign_delete", {"reservation_id": 10**9}, NotFound, "reservation_id"),
    ("sign_provision", {"tid": 77}, NotFound, "tid"),
    ("sign_provision", {"signature": JUNK}, PermissionDenied, "signature"),
    ("sign_customer", {"signature": "é" * 128}, PermissionDenied, "signature"),
    ("sign_delete", {"signature": ""}, PermissionDenied, "signature"),
    ("sign_delete", {"tid": None}, PermissionDenied, "tid"),
    ("sign_delete", {"tid": None, "signature": ""}, PermissionDenied, "tid"),
    ("reservation_list", {"state": "deploy,bad"}, InputError, "state"),
    ("reservation_list", {"state": [99]}, InputError, "state"),
    ("reservation_list", {"state": -1}, InputError, "state"),
    ("reservation_list", {"state": JUNK}, InputError, "state"),
    ("workload_get", {"gwid": "1-01"}, InputError, "gwid"),
    ("workload_get", {"gwid": "\u0661-\u0661"}, InputError, "gwid"),
    ("workload_get", {"gwid": f"{2**63 - 1}-1"}, NotFound, "gwid"),
    ("workload_get", {"gwid": "1-2"}, NotFound, "gwid"),
    ("set_workload_result", {"global_workload_id": "1-2"}, NotFound, "global_workload_id"),
    ("set_workload_result", {"result": {"state": 3}}, InputError, "result.state"),
    ("set_workload_result", {"result": {"stat": "ok"}}, InputError, "result.stat"),
    ("set_workload_result", {"result": {"message": 5}}, InputError, "result.message"),
    ("set_workload_result", {"result": {"signature": 5}}, InputError, "result.signature"),
    ("set_workload_result", {"result": {"data_json": {"a": 1j}}}, InputError, "result.data_json"),
    ("set_workload_result", {"result": {"data_json": float("nan")}}, InputError, "result.data_json"),
    ("set_workload_result", {"result": {"epoch": -1}}, InputError, "result.epoch"),
    ("set_workload_result", {}, PermissionDenied, "node_id"),
    ("workload_deleted", {}, PermissionDenied, "node_id"),
    ("workload_deleted", {"reservation_id": 2}, InputError, "reservation_id"),
]


@pytest.mark.parametrize(("call", "change", "kind", "path"), BAD_INPUTS, ids=lambda value: str(value)[:40])
def test_a_single_error_is_named(unchanged, call, change, kind, path):
    error = refused(unchanged, call, {**GOOD[call], **change})
    assert (type(error), error.path) == (kind, path)
