"""Metrics: a text that a real parser reads, with figures that are right, however much there is."""

import re

import pytest
from prometheus_client.parser import text_string_to_metric_families
from support.world import World

from workloadmanager.bcdb import Record
from workloadmanager.errors import NotFound, Unavailable
from workloadmanager.rules import NextAction


def samples_of(text):
    """All samples of a text by their names and labels, without what all names begin with."""
    found = {}
    for family in text_string_to_metric_families(text):
        for sample in family.samples:
            labels = tuple(sorted(sample.labels.items()))
            name = sample.name.removeprefix("workloadmanager_")
            assert (name, labels) not in found, f"{name} {labels} is there twice"
            found[name, labels] = sample.value
    return found


def test_a_real_parser_reads_all_of_it(store_path, repository):
    """Each metric has a help, a type, our name, and an entry for operators; counters end as they should."""
    page = (repository / "docs" / "reference" / "server.md").read_text(encoding="utf-8")
    with World(path=store_path) as world:
        world.manager.reservation_list()
        families = list(text_string_to_metric_families(world.manager.metrics()))
    assert len(families) > 20
    for family in families:
        assert family.name.startswith("workloadmanager_")
        assert family.name.removeprefix("workloadmanager_") in page
        assert family.documentation.endswith(".")
        assert family.type in ("counter", "gauge", "histogram")
        if family.type == "counter":
            assert all(sample.name.endswith("_total") for sample in family.samples)
    with pytest.raises(Unavailable):
        world.manager.metrics()


def test_calls_and_refusals_are_there_by_call(new_world):
    """With their seconds, what they were refused for, and the states of the reservations, also the empty ones."""
    new_world.register()
    with pytest.raises(NotFound):
        new_world.manager.reservation_get(reservation_id=99)
    found = samples_of(new_world.manager.metrics())
    states = {state.name: found["reservations", (("state", state.name),)] for state in NextAction}
    assert states == {**dict.fromkeys(states, 0), "create": 1}
    assert found["call_seconds_count", (("call", "reservation_get"),)] == 1
    assert found["call_stored_seconds_count", (("call", "reservation_register"),)] == 1
    assert found["refusals_total", (("call", "reservation_get"), ("kind", "not_found"))] == 1
    assert found["commit_changes_sum", ()] == found["commit_changes_count", ()]


def test_nodes_that_poll_are_there_with_their_silence(start):
    """Whatever their names are: nobody makes a line of their own."""
    manager = start()
    names = ("plain", 'no"de\\with\nlines', "é", "{}")
    for name in names:
        manager.workloads_list(node_id=name)
    found = samples_of(manager.metrics())
    assert found["nodes_seen", ()] == 4
    offline = {labels[0][1] for name, labels in found if name == "node_silence_seconds"}
    assert offline == {"plain", 'no"de\\with\nlines', "é", "{}"}
    assert found["nodes_silent", (("seconds", "60"),)] == 0


def test_the_example_of_alerts_asks_for_metrics_that_there_are(start, tmp_path, repository):
    """A rule over a name that nothing has would never fire; those of the server are there while it serves."""
    rules = (repository / "examples" / "alerts.yml").read_text(encoding="utf-8")
    manager = start(tmp_path / "store")
    manager.workloads_list(node_id="node-1")
    text = manager.metrics() + (repository / "docs" / "reference" / "server.md").read_text(encoding="utf-8")
    asked = set(re.findall(r"workloadmanager_(\w+?)(?:_bucket)?\b", rules))
    assert len(asked) > 10
    assert [name for name in sorted(asked) if name not in text] == []


def test_the_oldest_queues_are_named_and_no_more(start, clock):
    """A hundred of them, with since when their first reservation is in its state; all of them are counted."""
    manager, nodes = start(), 250
    encode = manager._runtime.context.documents.history.encode

    def write(transaction):
        for number in range(1, nodes + 1):  # the first one waits for longest, and so on
            node = f"node-{number}"
            transaction.insert(Record(number, 3, 1000, 1, 0, (node,), b"\x90"))
            for epoch, before in ((clock() - nodes + number, "pay"), (clock(), "deploy")):
                entry = encode(epoch=epoch, call="x", who="n", from_state=before, to_state="deploy")
                transaction.append_history(number, entry)
            transaction.enqueue(node, number, 1)

    manager.store.write(write)
    found = samples_of(manager.metrics())
    ages = {dict(labels)["node"]: age for (name, labels), age in found.items() if name == "node_queue_oldest_seconds"}
    assert ages == {f"node-{number}": nodes - number for number in range(1, 101)}
    assert found["queue_nodes", ()] == found["queue_entries", ()] == nodes
    assert found["node_queue_entries", (("node", "node-1"),)] == 1
