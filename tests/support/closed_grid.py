"""A grid as its operator hands it out: a closed server at a name, with TLS, and without people, farms or nodes."""

import shutil
from contextlib import contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

from support.machines.joining import NewMachine
from support.machines.node_grids import public_around
from support.machines.public import Visitor
from support.machines.real_node import RealGrid, run
from support.programs import lacks

import workloadmanager
from workloadmanager.server import Gedis, Http

NAME = "grid.example"
URL = f"https://{NAME}"


class ClosedGrid(RealGrid):
    """The grid.

    Attributes:
        public: DNS, and the certificate authority of gateways.
        manager: the workload manager, which the test can ask as its host.
    """

    def _start_manager(self):
        self.public, host = public_around(self), self.add_host(9)
        self.public.dns[NAME] = host.address
        self._certificate, key = host.home / "certificate.pem", host.home / "key.pem"
        kind = ("-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes", "-keyout", key)
        names = ("-subj", f"/CN={NAME}", "-addext", f"subjectAltName=DNS:{NAME}")
        run("openssl", "req", "-x509", *kind, *names, "-out", self._certificate)
        with self.public.authority.bundle.open("a") as bundle:
            bundle.write(self._certificate.read_text())
        gedis = Gedis(listen=f"tls://{host.address}", closed=True, tls_certificate=self._certificate, tls_key=key)
        http = Http(listen=f"https://{host.address}:443", url=URL, title="Valley grid")
        with host.network():  # the threads that begin here stay there
            started = workloadmanager.start(self.folder / "store", packages=None, gedis=gedis, http=http)
            self.manager = self._stack.enter_context(started)

    def add_machine(self):
        """Add a `NewMachine` that trusts the server and the authority."""
        self.nodes.append(machine := NewMachine(self.internet, next(self._numbers)))
        machine.environment["SSL_CERT_FILE"] = str(self.public.authority.bundle)
        return machine

    def add_device(self, number):
        """Add a `Visitor` whose browser trusts the server, too."""
        device = Visitor(self.internet, number, self.public.authority)
        run("certutil", "-d", f"sql:{device.home}/.pki/nssdb", "-A", "-n", NAME, "-t", "C,,", "-i", self._certificate)
        return device


@contextmanager
def closed_grid():
    """Run a `ClosedGrid` for a block."""
    if not shutil.which("systemd-analyze"):
        lacks("joining needs systemd-analyze (systemd in Debian)")
    with TemporaryDirectory(prefix="grid-") as folder:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        with ClosedGrid(Path(folder), nodes=0) as grid:
            yield grid
