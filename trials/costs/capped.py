"""A closed server with an app, in a process that has 512 MiB, and clients that send it raw requests."""

import http.client
import json
import os
import re
import subprocess
import sys
import time
from contextlib import closing, contextmanager
from pathlib import Path
from typing import NamedTuple

import redis
from support.money import set_prices
from support.revisions import App
from support.world import Clock, World

MIB = 2**20
ROLES = {"operator": "operator", "customer": "user:1", "farmer": "user:5"}
CERTIFICATE = Path(__file__).parents[2] / "tests" / "server" / "certificates" / "certificate.pem"
CONFIGURATION = f"""
[serve]
closed = true
secrets = "secrets.toml"
listen = ["tcp://127.0.0.1:0", "tls://127.0.0.1:0"]
http = ["127.0.0.1:0", "https://127.0.0.1:0"]
tls_certificate = "{CERTIFICATE}"
tls_key = "{CERTIFICATE.with_name("key.pem")}"
[web]
legacy = true
"""


class Sent(NamedTuple):
    """A request. Without a method, it goes over the Redis protocol, and its path is the name of a call."""

    title: str
    method: str
    path: str
    body: bytes
    content_type: str = "application/json"
    who: str = "operator"  # one of `ROLES`, or empty for a stranger


class Answer(NamedTuple):
    """What came back."""

    body: bytes
    is_refusal: bool
    is_fault: bool  # as after a `MemoryError`


def make_secret(who):
    return f"0123456789-secret-of-{who}"


class CappedServer:
    """The running server. Its `World` is stopped, and only says who takes part."""

    def __init__(self, process, world, order, revision):
        self.process = process
        self.world = world
        self.order = order  # a valid one, with all kinds of workloads
        self.revision = revision  # the next one of reservation 1
        self._proc = Path(f"/proc/{process.pid}")
        found = re.findall(r'"((\w+)://[^"]+)"', read_json_text(process.stdout))
        self.addresses = {scheme: address for address, scheme in reversed(found)}
        self.address = self.addresses["tcp"]
        self.url = self.addresses["http"]

    def send(self, request):
        return self._send_http(request) if request.method else self._send_redis(request)

    def _send_http(self, request):
        headers = {"content-type": request.content_type}
        if request.who:
            headers["authorization"] = f"Bearer {make_secret(request.who)}"
        with closing(http.client.HTTPConnection(self.url.removeprefix("http://"), timeout=120)) as connection:
            connection.request(request.method, request.path, request.body, headers)
            response = connection.getresponse()
            return Answer(response.read(), response.status >= 400, response.status == 500)

    def _send_redis(self, request):
        password = make_secret(request.who) if request.who else None
        url = self.address.replace("tcp", "redis")
        with redis.Redis.from_url(url, password=password, protocol=2, socket_timeout=120) as client:
            try:
                return Answer(client.execute_command(request.path, request.body), is_refusal=False, is_fault=False)
            except (redis.ResponseError, redis.AuthenticationError) as error:
                return Answer(str(error).encode(), is_refusal=True, is_fault='"kind":"internal"' in str(error))

    def read_peak(self):
        """The most MiB that it has had since `reset_peak`."""
        return int(re.search(r"VmHWM:\s*(\d+)", (self._proc / "status").read_text())[1]) // 1024

    def reset_peak(self):
        (self._proc / "clear_refs").write_text("5")

    def read_processor_seconds(self):
        user, system = (self._proc / "stat").read_text().rpartition(")")[2].split()[11:13]
        return (int(user) + int(system)) / os.sysconf("SC_CLK_TCK")


def read_json_text(stream):
    text = ""
    for line in stream:
        text += line
        if text.count("{") == text.count("}"):
            return json.dumps(json.loads(text))
    raise AssertionError("the server has not started")


@contextmanager
def run_capped_server(folder, node_keys=()):
    with World(path=str(folder / "store"), clock=Clock(int(time.time()))) as world:
        set_prices(world)
        for key in node_keys:
            world.call("nodes_add", node={"node_id": key.node_id, "farm_id": 1})
        world.call(
            "nodes_update_total_capacity",
            node_id=world.north.node_id,
            resource={"cru": 64, "mru": 256, "sru": 9000, "hru": 9000},
        )
        revision = App(world).draft()
        order = world.every_kind(expiration_provisioning=world.clock.now + 3600, options=[{"workload_id": 2}])
        order["containers"][0]["flist"] = "docker://registry.example/web:1"
    (folder / "serve.toml").write_text(CONFIGURATION)
    (folder / "secrets.toml").touch(0o600)
    (folder / "secrets.toml").write_text("".join(f'"{role}" = "{make_secret(who)}"\n' for who, role in ROLES.items()))
    # The limit counts the whole stack of each thread, even if it is not used.
    cap = ["prlimit", f"--data={512 * MIB}", f"--stack={MIB}"]
    serve = [
        sys.executable,
        "-m",
        "workloadmanager",
        "serve",
        "--store",
        "store",
        "--config",
        "serve.toml",
        "--json",
        "--log-level",
        "error",
    ]
    with subprocess.Popen([*cap, *serve], cwd=folder, stdout=subprocess.PIPE, text=True) as process:
        try:
            yield CappedServer(process, world, order, revision)
        finally:
            process.kill()
