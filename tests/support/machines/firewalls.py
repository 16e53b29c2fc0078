"""The rules that other programs leave on a machine."""

import shutil
import subprocess

from ..waiting import until
from .node_grids import lacks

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
