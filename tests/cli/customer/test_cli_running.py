"""What people decide about a running reservation: an extension, another attempt, money that has to go back."""

import pytest

from ..conftest import NODE

DAY = 86400


@pytest.fixture
def status(cli):
    """Reads the status of reservation 1."""
    return lambda: cli("reservation", "get", "1", "--json").document["status"]


@pytest.mark.usefixtures("deployed")
def test_a_running_reservation_ends_later_once_everybody_agreed(cli, status):
    """Asking for the same again by mistake adds nothing."""
    first = status()["ends"]
    for _ in range(2):
        asked = cli("reservation", "extend", "1", "--for", "10 days", "--key", "alice").out
        assert "0 of 2 signed, missing bob, carol; reservation 1 runs until" in asked
        assert "and its customer asks for" in asked
    for name in ("bob", "carol"):
        cli("reservation", "extend", "1", "--key", name)
    assert "1 of 1 signed; reservation 1 runs until" in cli("reservation", "extend", "1", "--key", "farmer").out
    assert (status()["ends"] - first, status()["requests"]) == (10 * DAY, 1)


@pytest.mark.usefixtures("deployed")
def test_the_next_command_asks_for_the_signature_that_is_missing(cli):
    cli("reservation", "extend", "1", "--until", "2035-01-01", "--key", "alice")
    assert (
        "Next: workloadmanager reservation extend 1 --key bob --until 2035-01-01" in cli("reservation", "get", "1").out
    )
    for name in ("bob", "carol"):
        cli("reservation", "extend", "1", "--key", name)
    hint = cli("reservation", "get", "1").out.splitlines()[-1]
    assert hint.startswith("Next: workloadmanager reservation extend 1 --key farmer --until 2035-01-01")
    assert "1 of 1 signed; reservation 1 runs until 2035-01-01" in cli(*hint.split()[2:]).out


@pytest.mark.parametrize(
    ("line", "fragment"),
    [
        ("--key bob", "nobody asked for an extension yet; give --for or --until to do so"),
        ("--key bob --for 30d", "only the customer, alice, can ask for another end"),
        ("--key alice --for soon", '"soon" is not clear; write it as 30d'),
        ("--key alice --for 1d --until 2035-01-01", "use --until or --for, but not both"),
        ("--key alice --until 2020-01-01", "cannot end earlier"),
    ],
)
@pytest.mark.usefixtures("deployed")
def test_an_end_that_cannot_be_is_refused_with_the_way_out(cli, line, fragment):
    assert fragment in cli("reservation", "extend", "1", *line.split()).err


@pytest.mark.usefixtures("registered")
def test_a_declined_reservation_says_why_and_who_has_to_return_money(cli):
    for name in ("bob", "carol"):
        cli("reservation", "sign", "provision", "1", "--key", name)
    declined = cli("reservation", "decline", "1", "--key", "farmer", "--reason", "no disks left")
    assert declined.out == "Declined; reservation 1 is invalid.\n"
    assert "was declined by farmer (no disks left)" in cli("reservation", "get", "1").out
    cli("reservation", "sign", "farmer", "1", "--key", "farmer")
    shown = cli("reservation", "get", "1").out
    assert "The farmer farmer has to return a payment: it was paid too late.\n" in shown
    assert "Next: workloadmanager reservation returned 1 --from farmer" in shown
    assert cli("reservation", "returned", "1", "--from", "farmer").out.startswith("The money is back from farmer")
    refused = cli("reservation", "returned", "1", "--from", "bob")
    assert (refused.status, "threebot 2" in refused.err) == (1, True)


@pytest.mark.usefixtures("deployed")
def test_the_customer_reads_why_an_extension_was_declined_until_the_next_request(cli, status):
    cli("reservation", "extend", "1", "--for", "10 days", "--key", "alice")
    for name in ("bob", "carol"):
        cli("reservation", "extend", "1", "--key", name)
    cli("reservation", "decline", "1", "--key", "farmer", "--reason", "closing down")
    assert "The farmer farmer declined the extension (closing down).\n" in cli("reservation", "get", "1").out
    cli("reservation", "extend", "1", "--for", "5 days", "--key", "alice")
    assert status()["warnings"] == []


@pytest.mark.usefixtures("deployed")
def test_a_failed_workload_is_retried(cli):
    cli("workload", "result", "1-1", "--state", "error", "--key", "node", "--message", "disk full")
    refused = cli("workload", "retry", "1-1")
    assert "Next: workloadmanager workload retry 1-1 --delete-data" in refused.err
    assert (
        cli("workload", "retry", "1-1", "--delete-data").out
        == "The node of 1-1 retries it.\nNext: workloadmanager reservation watch 1 --until running\n"
    )


@pytest.mark.usefixtures("deployed")
def test_a_node_that_burned_down_is_given_up_and_its_payments_are_returned(cli, status):
    refused = cli("node", "remove", NODE.node_id)
    assert f"if its machine is gone for good: workloadmanager node remove {NODE.node_id} --lost" in refused.err
    assert cli("node", "remove", NODE.node_id, "--lost").out.splitlines()[1:] == ["Next: workloadmanager attention"]
    advice = "a node was given up.\nNext: workloadmanager reservation returned 1 --from farmer"
    assert advice in cli("reservation", "get", "1").out
    assert cli("reservation", "returned", "1", "--from", "farmer").status == 0
    assert status()["refunds"] == []
