"""Strangers keep neither the owner nor her nodes from a small server (``docs/reference/server.md``, "Strangers")."""

import asyncio
import json
import ssl
import subprocess
import sys
import time
from concurrent.futures import ProcessPoolExecutor
from multiprocessing import get_context

import hiredis
import httpx
import pytest
from costs.capped import CERTIFICATE, make_secret, run_capped_server
from costs.strangers import allow_many_files, besiege
from support.world import key_of

from workloadmanager import client
from workloadmanager.signing import sign_login

MAX_MIB = 400  # resident; the server cannot allocate more than 512
POLL = "tfgrid.workloads.workload_manager.workloads_list"


def run_ps(server, folder):
    variables = {"HOME": folder, "SSL_CERT_FILE": CERTIFICATE, "WORKLOADMANAGER_SECRET": make_secret("customer")}
    command = [sys.executable, "-m", "workloadmanager", "ps", "1", "--connect", server.addresses["tls"]]
    ran = subprocess.run(command, env=variables, cwd=folder, capture_output=True, text=True, check=False)
    assert ran.returncode == 0, ran.stderr


async def poll_from(source, server, key, context):
    """Connect a node from an address until it is let in, and poll. Return its open connection, and its attempts."""
    port = int(server.addresses["tls"].rpartition(":")[2])
    role = f"node:{key.node_id}"

    async def call(name, **arguments):
        writer.write(hiredis.pack_command((name, json.dumps(arguments))))
        line = await reader.readline()
        if not line.startswith(b"$"):
            assert not line or b"maximum_stranger_" in line, line
            raise ConnectionError(line)
        return json.loads(await reader.readexactly(int(line[1:]) + 2))

    for attempt in range(1, 31):
        writer = None
        try:
            reader, writer = await asyncio.open_connection("127.0.0.1", port, ssl=context, local_addr=(source, 0))
            challenge = (await call("auth.challenge", role=role))["challenge"]
            await call("auth.answer", signature=sign_login(key, role=role, challenge=challenge))
            assert "workloads" in await call(POLL)
        except OSError:
            if writer:
                writer.transport.abort()
            await asyncio.sleep(1)  # as a node's backoff
        else:
            return writer, attempt
    raise AssertionError(f"a node at {source} does not get in")


async def connect_nodes(source, server, keys):
    """Connect nodes at once, until all are there together. Return the most attempts of one."""
    context = ssl.create_default_context(cafile=CERTIFICATE)
    connected = await asyncio.gather(*(poll_from(source, server, key, context) for key in keys))
    for writer, _ in connected:
        assert not writer.is_closing()
        writer.transport.abort()
    return max(attempts for _, attempts in connected)


@pytest.mark.parametrize("sources", [pytest.param(1, marks=pytest.mark.long), 1000])
def test_the_owner_and_her_nodes_are_answered_while_strangers_hold_connections(tmp_path, amount, sources):
    with run_capped_server(tmp_path) as server, ProcessPoolExecutor(4, get_context("spawn")) as pool:
        north = server.world.north
        effort = (sources, amount["connections"], amount["flood_seconds"])
        sieges = [pool.submit(besiege, address, *effort) for address in server.addresses.values()]
        waits = []
        attempts = []
        with client.connect(server.address, role=f"node:{north.node_id}", key=north.key) as node:
            while not all(each.done() for each in sieges):
                begun = time.monotonic()
                assert node.workloads_list().workloads
                waits.append(time.monotonic() - begun)
                run_ps(server, tmp_path)
                assert httpx.get(f"{server.url}/ready", timeout=60).status_code == 200
                new_address = f"127.2.0.{len(waits) % 250 + 1}"
                attempts.append(asyncio.run(connect_nodes(new_address, server, [north.key])))
        print(f"{[each.result() for each in sieges]} connections; {server.read_peak()} MiB")
        print(f"{len(waits)} rounds; a poll took up to {max(waits):.2f} s, a new address {max(attempts)} attempts")
        assert server.read_peak() < MAX_MIB


@pytest.mark.long
def test_a_thousand_nodes_behind_one_address_get_into_a_server_that_has_just_started(tmp_path):
    allow_many_files()
    keys = [key_of(f"node {number}") for number in range(1000)]
    with run_capped_server(tmp_path, keys) as server:
        begun = time.monotonic()
        attempts = asyncio.run(connect_nodes("127.2.0.1", server, keys))
        print(f"{time.monotonic() - begun:.1f} s, up to {attempts} attempts; {server.read_peak()} MiB")
        assert server.read_peak() < MAX_MIB
