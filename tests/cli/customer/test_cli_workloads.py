"""``workloadmanager workload``: what nodes are to run, and what they report."""

import pytest

pytestmark = pytest.mark.usefixtures("deployed", "served")


def test_a_node_sees_what_it_is_to_run(cli):
    node = cli("key", "show", "node", "--json").document["node_id"]
    heading, line = cli("workload", "list", "--node", node).out.splitlines()
    assert heading.split() == ["workload", "type", "wanted", "lasts", "node"]
    assert (line.split()[:3], line.split()[-1]) == (["1-1", "volume", "run"], node)
    assert line in cli("workload", "list").out, "it lasts as long as it is paid, whatever its node is told"
    (workload,) = cli("workload", "list", "--node", node, "--json").document["workloads"]
    assert (workload["workload_id"], workload["type"], workload["to_delete"]) == ("1-1", 2, False)
    assert cli("workload", "get", "1-1").out.startswith("workload\n")
    assert "1-9" in cli("workload", "get", "1-9").err


@pytest.mark.parametrize(
    ("state", "options", "stdin"),
    [
        (1, ("--state", "ok", "--data", '{"volume_id": "1-1"}'), ""),
        (0, ("--state", "error", "--message", "disk is full", "--data-file", "-"), '{ "spaced" :  1 }\n'),
    ],
)
def test_a_result_is_signed_by_the_node(cli, state, options, stdin):
    finished = cli("workload", "result", "1-1", *options, "--key", "node", stdin=stdin)
    assert finished.out == "Stored the result of 1-1; the reservation is in deploy.\n"
    (result,) = cli("reservation", "get", "1", "--json").document["results"]
    assert (result["state"], result["data_json"]) == (state, stdin or options[-1])


def test_a_failed_workload_is_shown_with_the_message_of_its_node(cli):
    cli("workload", "result", "1-1", "--state", "error", "--key", "node", "--message", "disk is full")
    for command in (("get", "1-1"), ("list",)):
        assert "error: disk is full" in cli("workload", *command).out


def test_a_result_that_its_node_did_not_sign_is_refused(cli):
    report = ("workload", "result", "1-1", "--state", "ok")
    for key in ((), ("--key", "alice")):
        assert cli(*report, *key, "--json").error["kind"] == "permission"
    assert "sign it with --key KEY" in cli(*report).err
    assert "--data-file" in cli(*report, "--data", "{}", "--data-file", "-").err
    assert "--data: this is not JSON: " in cli(*report, "--data", '{"volume_id": "1-1"').err


def test_a_workload_is_reported_deleted(cli):
    assert cli("workload", "deleted", "1-1").status == 1
    cli("down", "-v", "1", "--yes", "--key", "alice")
    assert cli("workload", "list").out.splitlines()[1].split()[2] == "delete"
    assert cli("workload", "deleted", "1-1").out == "1-1 is deleted; the reservation is deleted.\n"
    assert cli("workload", "list").out.splitlines()[0] == "There is nothing to run and nothing to delete."
    assert cli("workload", "list", "--json").document == {"workloads": []}


def test_a_result_of_a_node_without_a_known_key_is_not_to_be_signed(cli):
    """As its signature could not be verified."""
    cli("node", "add", "old-node", "--farm", "green")
    order = "customer_tid: alice\nexpiration_reservation: 30 days\nvolumes: [{node_id: old-node, size: 1}]\n"
    assert cli("reservation", "register", "-", "--sign-with", "alice", stdin=order).status == 0
    assert cli("reservation", "sign", "farmer", "2", "--key", "farmer").status == 0
    refused = cli("workload", "result", "2-1", "--state", "ok").err
    assert ("the key of the node that it runs on is not known" in refused, "--key" in refused) == (True, False)
