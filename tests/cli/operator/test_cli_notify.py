"""Notifications from the command line: a test message for each service, and a user's preferences."""

import pytest
from support.receivers import serving_hooks, serving_mail
from support.waiting import until

import workloadmanager

CONFIGURATION = """
[web]
url = "https://grid.example"
title = "Polaris"
[notify]
mail = "{mail}"
hook = "{hook}"
"""


@pytest.fixture(scope="module")
def mail():
    """A mail server."""
    with serving_mail() as server:
        yield server


@pytest.fixture
def hooks(folder, mail):
    """A web server, which serve.toml names beside the mail server."""
    with serving_hooks() as server:
        (folder / "serve.toml").write_text(CONFIGURATION.format(mail=mail.url, hook=server.url))
        yield server


@pytest.mark.sweep
def test_a_test_message_shows_whether_a_service_works(cli, mail, hooks):
    """Mail goes to its sender, if no other address is given."""

    def trial(name):
        return cli("serve", "--config", "serve.toml", "--check-config", "--notify", name)

    assert trial("mail").out == "The configuration is valid, and a test message was sent.\n"
    assert trial("mail:alice@example.org").status == 0
    assert [mail.next()[:2] for _ in range(2)] == [
        (["grid@example.org"], "Test message from Polaris"),
        (["alice@example.org"], "Test message from Polaris"),
    ]
    assert trial("hook:alice").status == 0
    assert hooks.messages.get() == ("/to/alice", "Test message from Polaris")
    assert "must be an address of this service, such as @alice" in trial("hook").err
    assert "did you mean 'mail'?" in trial("mial").err
    mail.is_away = True
    assert "the server answered 451 try again later" in trial("mail").err
    mail.is_away = False
    hooks.shutdown()
    hooks.server_close()
    assert "hook did not take the message: connection refused" in trial("hook:alice").err
    assert cli("serve", "--notify", "mail").status == 2


@pytest.mark.long
@pytest.mark.process
def test_a_server_tells_a_user_once_also_after_a_restart(cli, registered, serve, mail, hooks):  # noqa: ARG001
    """The user chooses it at the server, logged in with a key."""
    service = serve("--config", "serve.toml")
    at = ("--connect", service.address, "--role", "user:bob", "--login", "bob")
    assert cli("user", "notify", "bob", *at).out == "bob gets no messages. Services of this server: mail, hook.\n"
    chosen = cli("user", "notify", "bob", "--service", "mail", "--address", "bob@example.org", "--about", "waits", *at)
    assert chosen.out.startswith("bob is told what waits: by mail, at bob@example.org.\n")
    assert "once the address is confirmed" in chosen.out
    command = mail.next()[2].partition("workloadmanager ")[2].splitlines()[0].split()
    assert cli(*command, "--connect", service.address).out.endswith("gets messages by mail, at bob@example.org.\n")
    recipients, subject, _ = mail.next()
    assert (recipients, subject.startswith("Order 1: Agree")) == (["bob@example.org"], True)
    assert service.stop() == 0
    service = serve("--config", "serve.toml")
    at = ("--connect", service.address, "--role", "user:carol", "--login", "carol")
    assert cli("user", "notify", "carol", "--service", "hook", "--address", "carol", *at).status == 0
    assert hooks.messages.get(timeout=30) == ("/to/carol", "Confirm your address for Polaris")
    assert mail.is_empty()
    assert "give --service, or --stop alone" in cli("user", "notify", "carol", "--stop", "--about", "ends").err
    assert cli("user", "notify", "carol", "--stop", *at).out.startswith("carol gets no messages.")
    assert service.stop() == 0
    assert not any("Traceback" in line or "WARNING" in line for line in service.lines())


@pytest.mark.process
@pytest.mark.usefixtures("registered")
def test_the_doctor_warns_while_a_service_takes_no_message(cli, serve, hooks):
    hooks.shutdown()
    hooks.server_close()
    service = serve("--config", "serve.toml")
    at = ("--connect", service.address, "--role", "user:bob", "--login", "bob")
    cli("user", "notify", "bob", "--service", "hook", "--address", "bob", *at)
    warning = "the service hook did not take the latest"
    until(lambda: warning in cli("doctor", *at[:2]).out, "the warning of the server")
    assert warning not in cli("doctor", *at).out
    assert warning in cli("doctor").out


def test_attention_names_the_nodes_that_a_farmer_has_to_approve(cli, deployed):
    with workloadmanager.start(deployed / "store") as manager:
        (node,) = manager.directory.list_nodes()
        manager.directory.approve_node(node.node_id, approved=False)
    assert f"approve nodes: {node.node_id[:12]}" in cli("attention").out
