"""What publishing needs of the internet: DNS, a certificate authority, visitors, and homes behind NAT.

All of it runs in the `Internet` of a test, which has no way out. So nothing can ask a public authority.
"""

import json
import os
import shlex
import shutil
import socket
import ssl
import struct
import threading
from contextlib import closing, contextmanager, suppress
from http.client import HTTPSConnection
from ipaddress import ip_address

from playwright.sync_api import sync_playwright

from ..waiting import TIMEOUT, until
from .hosts import FAR, HOME, NAMESERVER, NEAR, ROUTER_MAC, Host, Internet, run
from .nodes import RealNode

PROGRAMS = ("caddy", "pebble", "openssl", "certutil")
CHROMIUM = "chromium-headless-shell"
"""Chromium without its own windows and toolbars, which would take a third of a test's time."""
DOMAIN = "gw.example"
LIFETIME = 90 * 86400
"""The seconds for which certificates are valid, unless a test says otherwise."""
_A, _CNAME, _AAAA = 1, 5, 28


def missing():
    """Why this machine cannot run gateways, or an empty text."""
    lacking = [name for name in PROGRAMS if not shutil.which(name)]
    return f"gateways need {', '.join(lacking)}" if lacking else ""


class NameServer(Host):
    """The resolver of all computers. Nobody may cache its answers.

    Attributes:
        records: an address, or the target of a CNAME, by name. ``*.gw.example`` stands for all names below.
            ``NAME/AAAA`` is a second address of a name.
    """

    def __init__(self, internet):
        super().__init__(internet, int(NAMESERVER.rpartition(".")[2]), FAR)
        self.records = {}
        with self.network():
            self._socket = socket.socket(socket.AF_INET, socket.SOCK_DGRAM)
        self._socket.bind((NAMESERVER, 53))
        self._thread = threading.Thread(target=self._serve, daemon=True)
        self._thread.start()

    def close(self):
        """Switch it off."""
        with suppress(OSError):  # it wakes the thread, and then says that UDP has no connection
            self._socket.shutdown(socket.SHUT_RD)
        self._thread.join(TIMEOUT)
        self._socket.close()
        super().close()

    def _serve(self):
        while (received := self._socket.recvfrom(4096))[0]:
            with suppress(OSError):  # the computer that asked is off
                self._socket.sendto(self._reply(received[0]), received[1])

    def _reply(self, query):
        labels, end = [], 12
        while length := query[end]:
            labels.append(query[end + 1 : end + 1 + length].decode().lower())
            end += 1 + length
        name, wanted, answers = ".".join(labels), int.from_bytes(query[end + 1 : end + 3]), []
        if wanted == _AAAA and f"{name}/AAAA" in self.records:
            second = _record(self.records[f"{name}/AAAA"])[1]
            answers.append(_encoded(name) + struct.pack("!HHIH", _AAAA, 1, 0, len(second)) + second)
        while (value := self._find(name)) and len(answers) < 8:  # CNAMEs can form a loop
            kind, data = _record(value)
            if kind in (wanted, _CNAME):
                answers.append(_encoded(name) + struct.pack("!HHIH", kind, 1, 0, len(data)) + data)
            if kind != _CNAME or wanted == _CNAME:
                break
            name = value
        flags = 0x8180 if value else 0x8183  # NXDOMAIN
        return query[:2] + struct.pack("!5H", flags, 1, len(answers), 0, 0) + query[12 : end + 5] + b"".join(answers)

    def _find(self, name):
        labels = name.split(".")
        wildcards = (".".join(["*", *labels[start:]]) for start in range(1, len(labels)))
        return next(filter(None, map(self.records.get, (name, *wildcards))), None)


def _record(value):
    try:
        address = ip_address(value)
    except ValueError:
        return _CNAME, _encoded(value)
    return _A if address.version == 4 else _AAAA, address.packed


def _encoded(name):
    return b"".join(bytes([len(label)]) + label.encode() for label in name.split(".")) + b"\0"


class Authority(Host):
    """Debian's ``pebble``. It finds a name in DNS, and validates it at port 80 or 443, as Let's Encrypt does.

    Attributes:
        url: its ACME directory.
        root: the file with the root of the certificates that it issues.
        bundle: the file that a gateway has to trust: that root, and the certificate of `url`.
    """

    def __init__(self, internet, lifetime=LIFETIME):
        super().__init__(internet, 14, FAR)
        self.url, self.log = f"https://{self.address}:14000/dir", self.home / "pebble.log"
        self.root, self.bundle, own = self.home / "root.pem", self.home / "bundle.pem", self.home / "own.pem"
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", self.home / "own.key")
        name = ("-subj", "/CN=pebble", "-addext", f"subjectAltName=IP:{self.address}")
        run("openssl", "req", "-x509", *key, *name, "-out", own)
        settings = {"listenAddress": ":14000", "managementListenAddress": ":15000", "httpPort": 80, "tlsPort": 443}
        settings |= {"certificate": "own.pem", "privateKey": "own.key", "certificateValidityPeriod": lifetime}
        (self.home / "pebble.json").write_text(json.dumps({"pebble": settings}))
        self.environment |= {"PEBBLE_VA_NOSLEEP": "1", "PEBBLE_WFE_NONCEREJECT": "0", "PEBBLE_AUTHZREUSE": "0"}
        with self.log.open("wb") as log:
            self.start("pebble", "-config", "pebble.json", stdout=log, stderr=log)
        root = until(lambda: self.fetch(f"https://{self.address}:15000/roots/0", "--cacert", own), "pebble's start")
        self.root.write_text(f"{root}\n")
        self.bundle.write_text(f"{root}\n{own.read_text()}")
        self.bundle.chmod(0o644)

    @property
    def issued(self):
        """How many certificates it has issued."""
        return self.log.read_text().count("Issued certificate serial")


class Visitor(Host):
    """Somebody's computer. Its curl, its Chromium and its methods trust the `Authority`."""

    def __init__(self, internet, number, authority):
        super().__init__(internet, number, FAR)
        self.environment["CURL_CA_BUNDLE"] = str(authority.root)
        self._tls = ssl.create_default_context(cafile=authority.root)
        (database := self.home / ".pki/nssdb").mkdir(parents=True)
        run("certutil", "-d", f"sql:{database}", "-N", "--empty-password")
        run("certutil", "-d", f"sql:{database}", "-A", "-n", "pebble", "-t", "C,,", "-i", authority.root)

    def status(self, url, *options):
        """The HTTP status of an answer; 0 if there is none, or no valid certificate."""
        return int(self.fetch(url, "--output", os.devnull, "--write-out", "%{http_code}", *options))

    def connect(self, name):
        """Return an `HTTPSConnection` to a name, whose certificate is verified."""
        address = self.run("getent", "ahostsv4", name).split()[0]
        connection = HTTPSConnection(name, context=self._tls)
        with self.network():
            connection.sock = self._tls.wrap_socket(
                socket.create_connection((address, 443), TIMEOUT), server_hostname=name
            )
        return connection

    def certificate(self, name):
        """The valid certificate of a name, as `ssl.SSLSocket.getpeercert` has it."""
        with closing(self.connect(name)) as connection:
            return connection.sock.getpeercert()

    @contextmanager
    def browser(self):
        """Run Chromium on this computer for a block."""
        # Chromium aborts its requests when an address becomes usable, as a link-local one does after about 2 s.
        until(lambda: "tentative" not in self.ip("address show"), "the end of duplicate address detection")
        program = self.home / "chromium"
        program.write_text(f'#!/bin/sh\nexec {shlex.join(self.command(CHROMIUM))} "$@"\n')
        program.chmod(0o755)
        with (
            sync_playwright() as playwright,
            closing(playwright.chromium.launch(executable_path=program, env=self.environment)) as started,
        ):
            yield started


class HomeRouter(Host):
    """Masquerades the computers of a home, and lets nobody in. It is their `Internet`."""

    def __init__(self, internet, number):
        super().__init__(internet, number)
        self.folder, self.add = internet.folder, internet.add
        self.ip(f"link add {HOME} address {ROUTER_MAC} up type bridge", f"address add {HOME}.254/24 dev {HOME}")
        self.set("ipv4/ip_forward", 1)
        rules = """table ip home {
            chain out { type nat hook postrouting priority srcnat; oifname eth0 masquerade random; }
            chain through { type filter hook forward priority filter; iifname eth0 ct state new drop; }
            chain in { type filter hook input priority filter; iifname eth0 ct state new drop; }
        }"""
        self.run("nft", "-f", "-", input=rules)

    connect = Internet.connect


class Gateway(RealNode):
    """A node that publishes names."""

    def caddy(self):
        """The id of its Caddy among its own processes, or None."""
        lines = self.run("ps", "-C", "caddy", "-o", "pid=,stat=", check=False).splitlines()
        return next((int(pid) for pid, state in map(str.split, lines) if not state.startswith("Z")), None)

    def kill_caddy(self):
        """End its Caddy at once."""
        self.run("busybox", "kill", "-KILL", self.caddy())

    def connects(self, host, port, seconds=3):
        """Return whether its farmer opens a connection from within the network of the only app that it publishes."""
        (netns,) = self.namespaces()
        attempt = ("timeout", seconds, "bash", "-c", f": >/dev/tcp/{host}/{port} && echo connected")
        return "connected" in self.run("ip", "netns", "exec", netns, *attempt, check=False)


class Public:
    """The public around a `real_node.Grid`. Certificates last for ``lifetime`` seconds.

    Attributes:
        dns: the records of the `NameServer`, which a test can change at any time.
    """

    def __init__(self, grid, lifetime=LIFETIME):
        self.grid, self.dns = grid, NameServer(grid.internet).records
        self.authority = Authority(grid.internet, lifetime)
        self.visitor = Visitor(grid.internet, 80, self.authority)

    def add_gateway(self, *options, domain=DOMAIN, network=NEAR, kind=Gateway):
        """Add a gateway whose agent does not run yet, and point the names below its domain at it."""
        options = ("--gateway-domain", domain, "--acme", self.authority.url, *options)
        node = self.grid.add_node(*options, kind=kind, network=network)
        node.agent_environment["SSL_CERT_FILE"] = str(self.authority.bundle)
        self.dns[f"*.{domain}"] = node.address
        return node

    def add_node_behind_nat(self, *options):
        """Add a node in a home of its own, whose agent does not run yet. Its ``internet`` is the `HomeRouter`."""
        router = HomeRouter(self.grid.internet, 100 + len(self.grid.nodes))
        return self.grid.add_node(*options, network=HOME, behind=router)
