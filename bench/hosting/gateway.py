"""The benchmark of a gateway: requests through it, beside the same Caddy directly before the same nginx."""

import re
import shutil
import subprocess
from collections.abc import Iterator
from pathlib import Path

from hosting.real_nodes import BenchGrid, open_grid
from rows import Row, compared, per_second
from support.machines import applications, nodes, public
from support.machines.hosts import Host, Missing, run
from support.machines.images import entry
from support.machines.public import DOMAIN, Authority, NameServer, Visitor
from support.waiting import until

from workloadmanager.node.gateway._caddy import _GO_TUNING

NAMES = (f"site.{DOMAIN}", "direct.example")
CONNECTIONS = 32
SECONDS = 4
SITE = "server { listen 80; access_log off; root /usr/share/nginx/html; }\n"
"""Without a log, as its cost on both sides would hide that of the gateway."""
CADDYFILE = """{{
    admin off
    acme_ca {authority}
}}
{name} {{
    reverse_proxy 192.0.2.2:80 {{
        transport http {{
            compression off
        }}
    }}
}}
"""
"""By default, Caddy would have nginx compress each answer, and unpack it again. A gateway does not."""


def measure_gateway(folder: Path, rounds: int, _stored: int) -> Iterator[Row]:
    """Let wrk ask both over TLS, and alternate which one is first. An extra first round is a warm-up."""
    if reason := nodes.missing() or public.missing() or ("" if shutil.which("wrk") else "it needs wrk"):
        raise Missing(reason)
    nginx = applications.nginx().but({"/etc/nginx/conf.d/default.conf": entry(SITE, mode=0o644)})
    with open_grid(folder) as grid:
        internet = grid.node.internet
        dns = NameServer(internet).records
        authority = Authority(internet)
        visitor = Visitor(internet, 80, authority)
        direct = Host(internet, 9)
        dns |= {f"*.{DOMAIN}": grid.node.address, NAMES[1]: direct.address}
        _publish(grid, grid.registry.push("library/nginx:1", nginx), authority)
        _serve_directly(grid, direct, authority)
        until(lambda: all("nginx" in visitor.fetch(f"https://{name}") for name in NAMES), "an answer of both")
        found = []
        for turn in range(rounds + 1):
            rates = {name: _rate(visitor, name) for name in (NAMES if turn % 2 else NAMES[::-1])}
            found.append((rates[NAMES[0]], rates[NAMES[1]]))
    yield compared(f"requests through a gateway, {CONNECTIONS} connections", found[1:], "≥ 0.75", unit=per_second)


def _publish(grid: BenchGrid, image: str, authority: Authority) -> None:
    grid.node.agent_environment["SSL_CERT_FILE"] = str(authority.bundle)
    grid.start_node("--gateway-domain", DOMAIN, "--acme", authority.url)
    network = grid.network()
    site = {"name": NAMES[0], "port": 80, "workload_id": 2, "node_id": grid.node.node_id}
    grid.wait(grid.order(networks=[network], containers=[grid.container(image, network, 2)], publish=[site]))


def _serve_directly(grid: BenchGrid, direct: Host, authority: Authority) -> None:
    """Start a plain Caddy on a computer that has a veth pair into the container: no bridge, no NAT and no rules."""
    inside = grid.node.podman("ps", "--format", "{{.Pid}}")
    run("ip", "link", "add", "nginx", "netns", direct.pid, "type", "veth", "peer", "direct", "netns", grid.node.pid)
    grid.node.ip(f"link set direct netns {inside}")
    for command in ("address add 192.0.2.2/30 dev direct", "link set direct up"):
        grid.node.run("nsenter", "--net", "--target", inside, "ip", *command.split())
    direct.ip("address add 192.0.2.1/30 dev nginx", "link set nginx up")
    (direct.home / "Caddyfile").write_text(CADDYFILE.format(authority=authority.url, name=NAMES[1]))
    direct.environment["SSL_CERT_FILE"] = str(authority.bundle)
    direct.environment |= _GO_TUNING
    # As the gateway's, it has a session of its own: Linux can share the cores among sessions.
    direct.start("setsid", "caddy", "run", stdout=subprocess.DEVNULL, stderr=subprocess.DEVNULL)


def _rate(visitor: Visitor, name: str) -> float:
    """Return the requests per second. All of them have to succeed."""
    printed = visitor.run(
        "wrk", "--threads", 1, "--connections", CONNECTIONS, "--duration", SECONDS, f"https://{name}/"
    )
    found = re.search(r"Requests/sec: +([0-9.]+)", printed)
    if not found or "Non-2xx" in printed or "Socket errors" in printed:
        raise RuntimeError(f"requests to {name} have failed: {printed}")
    return float(found[1])
