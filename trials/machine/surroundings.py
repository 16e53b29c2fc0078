"""What is around the machine, and is not emulated: DNS, a certificate authority, a registry, a server and people."""

import gzip
import io
import json
import re
import tarfile
import time
from dataclasses import replace
from functools import partial

from machine.virtual import TIMEOUT, Machine
from support.machines.hosts import FAR, Host
from support.machines.images import Layer, digest_of
from support.machines.nodes import COMMAND
from support.machines.public import DOMAIN, Authority, NameServer, Visitor
from support.machines.registries import Registry
from support.machines.terminals import Terminal
from support.waiting import until

GRID = "grid.example"
"""The name of the server, unless the machine is one."""

_UNUSED = re.compile(
    r"LLVM|llvm|libz3|/bitcode/|perl|libapt|/(gconv|apt|dpkg|debconf)/"
    r"|/share/(doc|man|locale|i18n|info|zoneinfo/(right|posix))/"
    r"|/extension/(?!plpgsql)\w|/postgresql/15/bin/(?!postgres|initdb|psql|pg_isready)\w|/usr/bin/(psql|pg_isready)$"
)
"""The files of images that no step needs. Debian's wrappers of psql are among them, as they need Perl."""


class _PatientTerminal(Terminal):
    timeout = TIMEOUT

    def type(self, *words, **options):
        """Repeat a command that has not reached the machine. While that unpacks images, a login can take minutes."""
        deadline = time.monotonic() + TIMEOUT
        while True:
            try:
                return super().type(*words, **options)
            except AssertionError as error:
                if "cannot be reached" not in str(error) or time.monotonic() > deadline:
                    raise


class Surroundings:
    """A machine at all names below `DOMAIN`, and the computers of an operator, of alice and of a visitor."""

    def __init__(self, internet, hardware):
        self.internet = internet
        self.dns = NameServer(internet).records
        self.authority = Authority(internet)
        self.visitor = Visitor(internet, 80, self.authority)
        self.operator = _PatientTerminal(internet, 10, FAR)
        self.alice = _PatientTerminal(internet, 200, FAR)
        self.dns.update({GRID: self.operator.address, f"*.{DOMAIN}": Machine.address})
        key = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", "grid.key")
        name = ("-subj", f"/CN={GRID}", "-addext", f"subjectAltName=DNS:{GRID}")
        self.operator.run("openssl", "req", "-x509", *key, *name, "-out", "grid.pem")
        authorities = self.alice.home / "authorities.pem"
        authorities.write_text(self.authority.bundle.read_text() + (self.operator.home / "grid.pem").read_text())
        for terminal in (self.alice, self.operator):
            terminal.environment["SSL_CERT_FILE"] = str(authorities)
        self._make_machine = partial(Machine, internet, authorities.read_text(), **hardware)
        self.machine = self._make_machine()

    def replace_machine(self):
        """Destroy the machine, and start an empty one at its address."""
        self.machine.destroy()
        self.machine = self._make_machine()

    def visit(self, url):
        """Return a page as a visitor gets it; empty if there is none."""
        return self.visitor.fetch(url, "--fail", "--max-time", "60")

    def start_server(self):
        """Run a grid at `GRID` with a farm that accepts alice, who is logged in. Return a token for the farm."""
        operator = self.operator
        operator.type("user", "add", "fred", "--no-passphrase")
        operator.type("farm", "add", "valley", "--farmer", "fred")
        tls = ("--listen", f"tls://{operator.address}:8901", "--tls-certificate", "grid.pem", "--tls-key", "grid.key")
        operator.start(*COMMAND, "serve", "--closed", "--set", "overbooking=allow", *tls)
        until(lambda: operator.run("ss", "-Hltn", "sport = 8901"), "the start of the server")
        self.alice.type("user", "add", "alice", "--no-passphrase", "--connect", f"https://{GRID}")
        self.alice.type("login", f"https://{GRID}", "--user", "alice", "--key", "alice")
        operator.type("farm", "edit", "valley", "--accept", "alice")
        return json.loads(operator.type("farm", "token", "valley", "--json"))["token"]

    def start_registry(self, images):
        """Serve images by their names. They are made small and not compressed, as the machine unpacks slowly."""
        registry = Registry(Host(self.internet, 5, FAR))
        for name, image in images.items():
            registry.push(
                name if "/" in name else f"library/{name}", replace(image, layers=tuple(map(_slim, image.layers)))
            )


def _slim(layer):
    archive = io.BytesIO()
    with tarfile.open(fileobj=io.BytesIO(layer.content)) as old, tarfile.open(fileobj=archive, mode="w") as new:
        for member in old:
            names = (member.name, member.linkname) if member.islnk() else (member.name,)
            if not any(map(_UNUSED.search, names)):
                new.addfile(member, old.extractfile(member) if member.isreg() else None)
    return Layer(gzip.compress(archive.getvalue(), compresslevel=0, mtime=0), digest_of(archive.getvalue()))
