"""What a Compose file protects stays protected on a real node."""

import json

import pytest
from support.machines.hosts import FAR
from support.machines.node_grids import application, public_around
from support.machines.real_node import pool_of
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

SHOP = """\
name: shop
services:
  proxy:
    image: busybox:1
    command: sh -c 'httpd -p 81 -h /etc; exec httpd -f -p 80 -h /etc'
    init: true
    networks: [front]
  app:
    image: postgres:15
    command: sleep 9999
    init: true
    environment: {PGPASSWORD: correct-horse}
    networks: [front, back]
  db:
    image: postgres:15
    user: postgres
    environment: {POSTGRES_PASSWORD: correct-horse}
    read_only: true
    tmpfs: ["/run/postgresql:mode=1777"]
    cap_drop: [ALL]
    security_opt: [no-new-privileges]
    healthcheck: {test: pg_isready -h 127.0.0.1, start_period: 10m, start_interval: 500ms}
    networks: [back]
networks: {front: , back: {internal: true}}
"""


class Shop:
    """A PostgreSQL behind an app and a proxy, whose name is at the gateway of another machine."""

    def __init__(self, grid):
        self.here = here = grid(0)
        self.node = here.add_node("--trial-time", "1", sizes=pool_of("2GiB")).start_agent()
        self.public = public_around(here)
        self.gateway = self.public.add_gateway().start_agent()
        self.outside = here.add_host(11, FAR).serve("far away").address
        here.registry.push("library/postgres:15", application("postgres"))
        here.accept_alice()
        here.wait_for_offers()
        here.give_laptop_to_alice()
        (here.laptop.home / "compose.yaml").write_text(SHOP)
        self.alice = here.type_as_alice
        self.alice(f"up --yes --node {self.node.node_id} --publish proxy:80")
        workloads = here.world.manager.reservation_get(reservation_id=1, status=True).status.workloads
        self.addresses = {workload.name: workload.address for workload in workloads}
        self.router = f"{self.addresses['db'].rpartition('.')[0]}.1"

    def connects(self, command, host, port):
        """Return whether a command such as ``exec db`` opens a connection."""
        script = (
            f"timeout 3 nc {host} {port} -e true"
            if "proxy" in command
            else f"timeout 3 bash -c ': >/dev/tcp/{host}/{port}'"
        )
        return "connected" in self.alice(f'{command} -- sh -c "{script} && echo connected; true"')

    def check(self):
        db = self.addresses["db"]
        assert self.alice("exec app -- psql -h db -U postgres -qAtc 'select 6 * 7'").strip() == "42"
        assert self.connects("exec proxy", self.outside, 80)
        assert not self.connects("exec proxy", db, 5432)
        assert not self.connects("exec proxy", self.router, 80)  # the logs of all
        assert not self.connects("exec db", self.outside, 80)
        assert self.gateway.connects(self.addresses["proxy"], 80)
        assert not self.gateway.connects(self.addresses["proxy"], 81)
        assert not self.gateway.connects(db, 5432)
        assert not self.gateway.connects(self.router, 80)

    def visit(self):
        return self.public.visitor.fetch("https://shop.gw.example/passwd", "--fail", "--max-time", "3")


def test_a_hardened_postgresql_answers_its_app_and_neither_the_proxy_nor_the_internet_nor_the_gateway(grid):
    shop = Shop(grid)
    until(shop.visit, "an answer of the proxy")
    shop.check()
    facts = shop.alice("exec db -- sh -c 'grep CapBnd /proc/1/status; touch /tmp/a /dev/shm/a; ls /dev/shm/a'")
    assert "0000000000000000" in facts
    assert "'/tmp/a': Read-only file system" in facts

    shop.node.restart_agent()
    until(lambda: not shop.here.try_as_alice("exec app -- true")[0], "the agent")
    shop.check()
    assert not shop.connects("run proxy", shop.addresses["db"], 5432)
    assert not shop.connects("run db", shop.outside, 80)
    until(lambda: shop.connects("run app", "db", 5432), "the database")

    shop.alice("up --yes --publish proxy:81")  # which changes no container
    until(lambda: shop.gateway.connects(shop.addresses["proxy"], 81) and shop.visit(), "the new port")


def test_a_service_gets_to_another_network_neither_by_the_router_nor_with_the_address_of_a_neighbour(grid):
    here = grid(1)
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    networks = {"proxy": "front", "app": "front, back", "db": "back"}
    services = [f"{name}: {{image: 'busybox:1', mem_limit: 64m, networks: [{own}]}}" for name, own in networks.items()]
    file = f"name: shop\nservices: {{{', '.join(services)}}}\nnetworks: {{front: , back: }}"
    (here.laptop.home / "compose.yaml").write_text(file)
    here.type_as_alice("up --yes")
    (node,) = here.nodes
    reservation = here.world.manager.reservation_get(reservation_id=1)
    app, db = (here.address_of(reservation, number) for number in (2, 3))
    pid = here.podman(reservation, 1, "inspect", "--format", "{{.State.Pid}}").strip()

    def as_proxy(script):  # with more rights than its program has, which could build the same packets itself
        return node.run("nsenter", f"--net=/proc/{pid}/ns/net", "sh", "-c", script, check=False)

    def reaches(address):
        return "connected" in as_proxy(f"timeout 3 bash -c ': >/dev/tcp/{address}/80' && echo connected")

    assert reaches(app)
    as_proxy(f"ip route add {db} via {db.rpartition('.')[0]}.1")
    assert not reaches(db)
    as_proxy(f"ip -4 address flush dev eth0; ip address add {db}/24 dev eth0; ip neighbour flush all")
    assert not reaches(app)
    here.type_as_alice(f"exec app -- timeout 9 nc {db} 80 -e true")


LIMITED = """\
name: limited
services:
  tight:
    image: busybox:1
    command: sh -c 'echo in the log; exec sleep 9999'
    init: true
    mem_limit: 64m
    user: "999"
    pids_limit: 20
    ulimits: {core: 0, nofile: {soft: 100, hard: 200}, memlock: -1}
    logging: {driver: none}
    extra_hosts: ["tracker.example=127.0.0.9", "host.docker.internal:host-gateway"]
    secrets: [{source: token, uid: "999", mode: 0400}]
  shell: {image: "busybox:1", command: sh, mem_limit: 64m, tty: true, stdin_open: true, stop_signal: SIGHUP}
  reader: {image: "busybox:1", command: cat, mem_limit: 64m, stdin_open: true, init: true}
secrets: {token: {content: made-up}}
"""


def test_the_limits_hosts_secrets_and_terminals_of_a_file_take_effect(grid):
    here = grid(1)
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    (here.laptop.home / "compose.yaml").write_text(LIMITED)
    alice = here.type_as_alice
    alice("up --yes")
    limits = " ".join(alice("exec tight -- cat /proc/1/limits").split())
    assert "core file size 0 0" in limits
    assert "open files 100 200" in limits
    assert alice("exec tight -- stat -c '%u %a' /run/secrets/token").strip() == "999 400"
    assert "127.0.0.9\ttracker.example" in alice("exec tight -- cat /etc/hosts")
    assert "in the log" not in alice("logs tight")
    assert "fork" in here.try_as_alice("exec tight -- sh -c 'for i in $(seq 30); do sleep 2 & done'")[1]
    assert alice("exec shell -- readlink /proc/1/fd/0").startswith(("/dev/pts/", "/dev/console"))
    assert {row["state"] for row in json.loads(alice("ps --json"))["services"]} == {"running"}
    assert alice("run shell -- echo once").strip() == "once"
    assert "Nothing differs" in alice("up --yes")
