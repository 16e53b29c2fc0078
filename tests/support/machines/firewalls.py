"""The rules that other programs leave on a machine, and a server behind them with its visitors."""

import shutil
import socket
import subprocess
from contextlib import ExitStack, closing, contextmanager, suppress

from support.programs import lacks

from workloadmanager.node.firewalls._openings import FirewallOpenings, RequiredTraffic

from ..waiting import TIMEOUT, until
from .hosts import FAR, RANGES, Host, Internet
from .joining import RentedServer

SSH = RequiredTraffic([2222], has_containers=False)
OFFICE, STRANGER = f"{FAR}.5", f"{FAR}.9"
OFFICE_6, STRANGER_6 = f"{RANGES[FAR]}5", f"{RANGES[FAR]}9"
EVERYBODY = {OFFICE, STRANGER, OFFICE_6, STRANGER_6}
PRIVATE_PORT = 5432
CLOSED = {
    "iptables": "for program in iptables ip6tables; do $program -P INPUT DROP; $program -N own; done;"
    "ip6tables -A INPUT -p icmpv6 -j ACCEPT",
    "nft": "nft 'table inet own { chain own { }; chain input { type filter hook input priority 0; policy drop;"
    "meta l4proto ipv6-icmp accept; }; }'",
}
PLAIN = ("none", *CLOSED)
"""The firewalls that need no files."""
DOCKER = """*filter
:FORWARD DROP [0:0]
:DOCKER-USER - [0:0]
-A FORWARD -j DOCKER-USER
-A FORWARD -i docker0 ! -o docker0 -j ACCEPT
-A DOCKER-USER -j RETURN
COMMIT
"""
REJECTS = """*filter
-A INPUT -m state --state RELATED,ESTABLISHED -j ACCEPT
-A INPUT -i lo -j ACCEPT
-A INPUT -p tcp -m state --state NEW -m multiport --dports 22 -j ACCEPT
-A INPUT -j REJECT --reject-with icmp-host-prohibited
-A FORWARD -j REJECT --reject-with icmp-host-prohibited
COMMIT
"""
"""For ``iptables-restore``: the last rule rejects all, as in the images of some providers."""
NFTABLES = """table inet own {
    chain input { type filter hook input priority 0; policy drop; iif lo accept; ct state established,related accept; }
    chain forward { type filter hook forward priority 0; ct state established,related accept; counter reject; }
}"""


def start_firewall(node, name):
    """Start a firewall, and return the command that loads its rules anew."""
    if name in ("ufw", "firewalld") and not shutil.which(name):
        lacks(f"this needs the package {name}")
    if name == "firewalld":
        node.run("sh", "-ec", "mkdir /run/dbus; dbus-daemon --system --fork")
        node.start("firewalld", "--nofork", "--log-target", "console", stdout=subprocess.DEVNULL)
        until(lambda: node.run("firewall-cmd", "--state", check=False) == "running", "the start of firewalld")
    reload = {
        "Docker": f"echo '{DOCKER}' | iptables-restore",
        "a last REJECT": f"echo '{REJECTS}' | iptables-restore",
        "nftables": f"nft 'flush ruleset; {NFTABLES}'",
        "ufw": "ufw logging off; ufw --force enable; ufw reload",
        "firewalld": "firewall-cmd --reload",
    }[name]
    node.run("sh", "-ec", reload)
    return reload


class Server:
    """A machine that listens at port 2222 and at `PRIVATE_PORT`, with its visitors."""

    def __init__(self, internet, firewall):
        self.host = Host(internet, 2) if firewall in PLAIN else RentedServer(internet, 2)
        self._visitors = Host(internet, 5, FAR)
        self._visitors.ip(f"address add {STRANGER}/24 dev eth0", f"address add {STRANGER_6}/64 dev eth0 nodad")

    def type(self, script):
        if "ipset" in script and not shutil.which("ipset"):
            lacks("this needs the package ipset")
        self.host.run("sh", "-ec", script)

    def open_ports(self):
        """Do what a node does, and check that it then leaves the rules alone."""
        with self.host.network():
            FirewallOpenings().sync(SSH)
            rules = self.host.run("nft", "--stateless", "--handle", "list", "ruleset")
            FirewallOpenings().sync(SSH)
        assert self.host.run("nft", "--stateless", "--handle", "list", "ruleset") == rules

    def list_admitted(self, expected=(), port=2222):
        """Return the visitors who get a connection. Only the expected ones wait long for it."""
        admitted = set()
        for source in EVERYBODY:
            target = self.host.address6 if ":" in source else self.host.address
            with self._visitors.network(), suppress(OSError):
                socket.create_connection((target, port), TIMEOUT if source in expected else 0.03, (source, 0)).close()
                admitted.add(source)
        return admitted


@contextmanager
def start_server(firewall, folder, monkeypatch):
    """Yield a `Server`. Its firewall is one of `PLAIN`, one of `start_firewall`, or "files" for just its own /etc."""
    with closing(Internet(folder)) as internet, ExitStack() as listeners:
        for network in RANGES:  # with this address, the router finds its neighbours without a delay
            internet.ip(f"address add fe80::254/64 dev {network} nodad")
        server = Server(internet, firewall)
        monkeypatch.setenv("DBUS_SYSTEM_BUS_ADDRESS", f"unix:path={server.host.path('/run/dbus/system_bus_socket')}")
        with server.host.network():
            for port in (2222, PRIVATE_PORT):
                listeners.enter_context(socket.create_server(("", port), family=socket.AF_INET6, dualstack_ipv6=True))
        assert server.list_admitted(EVERYBODY) == EVERYBODY
        if firewall in CLOSED:
            server.type(CLOSED[firewall])
        elif firewall not in ("none", "files"):
            start_firewall(server.host, firewall)
        yield server
