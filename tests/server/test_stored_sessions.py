"""A login lasts through a restart, unless its key or its secret was withdrawn."""

import asyncio
import io
import json

import httpx
import pytest
from support.http_app import SECRET, Server
from support.world import key_of

from workloadmanager.rules import login_bytes
from workloadmanager.server import Gedis

OTHER = "another-0123456789-abcdefgh"


@pytest.fixture
def restart(new_world):
    """Return a new server over the same store."""
    servers = []

    def started(**options):
        servers.append(Server(new_world, closed=True, **options))
        return servers[-1]

    yield started
    for server in servers:
        server.stop()


def log_in(server, role, key):
    issued = server("POST", "/api/v2/session/challenge", json={"role": role}).json()
    signature = key.sign_bytes(login_bytes(role, issued["challenge"], issued["origin"])).hex()
    login = {"role": role, "challenge": issued["challenge"], "signature": signature}
    return server("POST", "/api/v2/session", json=login).json()["token"]


def role_of(server, token):
    caller = server.state.access.by_token(token)
    return caller and str(caller)


def test_a_login_with_a_key_lasts_its_twelve_hours_and_the_store_has_no_token(new_world, restart):
    token = log_in(restart(), "user:1", new_world.alice.key)
    assert token not in str(new_world.content())
    new_world.clock.now += 12 * 3600 - 1
    server = restart()
    assert role_of(server, token) == "user:1"
    new_world.clock.now += 1
    assert (role_of(server, token), role_of(restart(), token)) == (None, None)


def test_a_login_ends_if_its_key_was_replaced_while_no_server_ran(new_world, restart):
    operator = key_of("operator")
    first = restart(operator_keys=[operator.public_key])
    tokens = [log_in(first, "user:1", new_world.alice.key), log_in(first, "operator", operator)]
    assert [role_of(restart(operator_keys=[operator.public_key]), token) for token in tokens] == ["user:1", "operator"]
    new_world.call("users_edit", tid=1, json=json.dumps({"pubkey": key_of("new").public_key}))
    assert [role_of(restart(operator_keys=[key_of("next").public_key]), token) for token in tokens] == [None, None]


def test_a_login_with_a_secret_lasts_only_while_its_role_has_that_secret(restart):
    (token,) = restart(secrets={"operator": SECRET})("POST", "/login", data={"secret": SECRET}).cookies.values()
    assert role_of(restart(secrets={"operator": SECRET}), token) == "operator"
    for secrets in ({"operator": OTHER}, {"user:1": SECRET}, {}):
        assert role_of(restart(secrets=secrets), token) is None


def test_a_logout_counts_after_a_restart_and_at_another_server(new_world, restart):
    first = restart()
    token = log_in(first, "user:1", new_world.alice.key)
    second = restart()
    first("DELETE", "/api/v2/session", headers={"authorization": f"Bearer {token}"})
    asyncio.run(second.state.access.end_closed_sessions())
    assert [role_of(server, token) for server in (first, second, restart())] == [None] * 3


def test_a_new_store_takes_an_archive_although_its_server_has_run_and_the_operator_has_logged_in(new_world, start):
    archive = io.BytesIO()
    new_world.manager.store.export(archive)
    archive.seek(0)
    manager = start(http="127.0.0.1:0", gedis=Gedis(listen=(), secrets={"operator": SECRET}))
    assert httpx.post(f"{manager.addresses[0]}/login", data={"secret": SECRET}, trust_env=False).cookies
    assert manager.store.load(archive) > 0
