"""An ordinary user without WireGuard moves her database, at a node behind NAT."""

import os
import subprocess

import pytest
from support.machines.forks import COMMAND
from support.machines.node_grids import application, public_around

from workloadmanager.client import SshConnection, ssh_protocol
from workloadmanager.errors import PermissionDenied, Unavailable
from workloadmanager.rules import node_address

pytestmark = pytest.mark.node

START = 600
"""Seconds for pulling the image, and for the first start of a database, on a busy machine."""
USER = 4711
READS = ("--inh-caps=+dac_read_search", "--ambient-caps=+dac_read_search")
"""The user's only privilege: the Python of the tests can be in the home of root."""
COMPOSE = """
name: choir
services:
  db:
    image: postgres:15
    environment: {POSTGRES_PASSWORD: "${PASSWORD}", POSTGRES_DB: choir}
    healthcheck: {test: pg_isready -h 127.0.0.1, interval: 1s, retries: 300}
    volumes: ["data:/var/lib/postgresql/data"]
volumes: {data: {}}
"""
EXEC = "exec choir/db --key ./alice.seed --user postgres --"
SQL = f"{EXEC} psql choir -v ON_ERROR_STOP=1 -Atc"
FILL = "create table singers as select n, md5(n::text) || 'ü' as name from generate_series(1, 100000) n"
DIGEST = "select count(*), md5(string_agg(n || name, '' order by n)) from singers"


@pytest.mark.long
def test_an_ordinary_user_exports_a_database_orders_again_and_imports_every_row(grid):
    here = grid(0)
    public, world, laptop = public_around(here), here.world, here.laptop
    hub = public.add_gateway().start_agent()
    node = public.add_node_behind_nat("--image-space", "3GiB").start_agent()
    here.registry.push("library/postgres:15", application("postgres"))
    here.wait_for_offers()
    world.manager.farms_edit(farm_id=world.manager.directory.find_farm(here.farm).id, farmer_tid=world.alice.tid)
    here.give_laptop_to_alice()
    (laptop.home / "compose.yaml").write_text(COMPOSE)
    (laptop.home / "bob.seed").touch(mode=0o600)
    (laptop.home / "bob.seed").write_text(world.bob.key.seed_hex())
    for path in (laptop.home, *laptop.home.glob("*.seed"), here.folder / "socket"):
        os.chown(path, USER, USER)
    laptop.environment["PASSWORD"] = "correct horse"  # noqa: S105 - it protects nothing

    def typed(line, status=0):
        as_user = ("setpriv", f"--reuid={USER}", f"--regid={USER}", "--clear-groups", *READS)
        argv = (*as_user, "sh", "-c", f"{' '.join(COMMAND)} {line}")
        with laptop.start(*argv, stdin=subprocess.DEVNULL, stdout=subprocess.PIPE, stderr=subprocess.STDOUT) as run:
            printed = run.communicate(timeout=START + 10)[0].decode().strip()
        assert run.returncode == status, printed
        return printed

    up = f"up --key ./alice.seed --yes --node {node.node_id} --volume-size data=1GiB --timeout {START}"
    typed(up)
    typed(f'{SQL} "{FILL}"')
    rows = typed(f'{SQL} "{DIGEST}"')
    assert rows.startswith("100000|")
    typed(f"{EXEC} pg_dump --format custom choir > choir.dump")
    typed("down -v --key ./alice.seed --yes")
    typed("reservation watch 1 --until deleted --timeout 80")

    typed(up)
    assert "does not exist" in typed(f'{SQL} "{DIGEST}"', 1)
    typed(f"{EXEC} pg_restore --clean --if-exists --single-transaction --dbname choir < choir.dump")
    assert typed(f'{SQL} "{DIGEST}"') == rows
    assert "ready to accept connections" in typed("logs choir/db --key ./alice.seed")
    assert laptop.run("wg", "show", "interfaces") == ""

    typed("workload export choir/db /etc/postgresql-common etc.tar --key ./alice.seed")
    for tool in ("export 2/db /etc", "import 2/db /srv etc.tar", "usage 2/db", "forward 2/db 5432"):
        assert "not the key of the customer" in typed(f"workload {tool} --key ./bob.seed", 1)
    for verb in ("logs", "exec", "restart"):
        assert "not the key of the customer" in typed(f"{verb} 2/db --key ./bob.seed", 1)

    data = world.call("reservation_get", reservation_id=2).data_reservation
    (network,), (container,) = data.networks, data.containers
    subnet = next(each.iprange for each in network.network_resources if each.node_id == node.node_id)
    first = ssh_protocol.Hop(hub.address, 2222, hub.node_id, f"2-{network.workload_id}")
    second = ssh_protocol.Hop(node_address(subnet), 2222, node.node_id, f"2-{container.workload_id}")
    with laptop.network():
        with pytest.raises(Unavailable, match=r"its hub .* refuses the key"):
            SshConnection(world.bob.key, [[first, second]])
        for elsewhere in ({"port": 80}, {"host": container.network_connection[0].ipaddress}):
            with pytest.raises(Unavailable, match="only leads to the SSH port"):
                SshConnection(world.alice.key, [[first, second._replace(**elsewhere)]])
    with node.network(), pytest.raises(PermissionDenied):
        SshConnection(world.bob.key, [[second._replace(host=node.address)]])

    hub.kill_agent()
    refusal = typed("workload usage choir/db --key ./alice.seed", 1)
    assert (f"its hub at {hub.address}" in refusal, "wg-quick up" in refusal) == (True, True), refusal
    laptop.run("wg-quick", "up", refusal.rpartition(" ")[2])
    assert "memory" in typed("workload usage choir/db --key ./alice.seed")
