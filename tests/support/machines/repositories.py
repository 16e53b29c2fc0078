"""A place for backups in the internet of a test: restic's REST server, and plain restic to look into it."""

import json
import shutil
from base64 import b64encode
from contextlib import contextmanager
from hashlib import sha1

from ..waiting import TIMEOUT, until
from .node_grids import application

PORT = 8000
LOGIN = {"RESTIC_REST_USERNAME": "alice", "RESTIC_REST_PASSWORD": "login-of-alice"}
PASSWORD = "password-of-the-repository"  # noqa: S105 - only for tests
RESTIC_IMAGE = "docker://docker.io/restic/restic:0.18.0"


def push_restic_images(registry):
    """Publish the images of restic and of its server under their official names."""
    registry.push("restic/restic:0.18.0", application("restic"))
    registry.push("restic/rest-server:0.13.0", application("rest_server"))


def install_restic(host):
    """Let the commands of a computer find ``restic`` and ``rest-server``."""
    host.environment["PATH"] = f"{application('restic_programs')}:{host.environment['PATH']}"


class RestServer:
    """Runs ``rest-server`` on a computer such as ``grid.add_host(9)``, which all containers reach. It asks for `LOGIN`.

    Attributes:
        folder: has a folder for each repository.
    """

    def __init__(self, host, *options):
        self.host = host
        self.folder = host.home / "repositories"
        self.folder.mkdir()
        user, password = LOGIN.values()
        digest = b64encode(sha1(password.encode(), usedforsecurity=False).digest()).decode()
        (self.folder / ".htpasswd").write_text(f"{user}:{{SHA}}{digest}\n")
        install_restic(host)
        self.start(*options)

    def start(self, *options):
        """Start the server, with options such as ``--max-size``."""
        with (self.host.home / "rest-server.log").open("ab") as log:
            self._process = self.host.start("rest-server", "--path", self.folder, *options, stdout=log, stderr=log)
        until(lambda: self.host.fetch(f"http://{self.host.address}:{PORT}/"), "the start of rest-server")

    def stop(self):
        """End the server."""
        self._process.kill()
        self._process.wait(TIMEOUT)

    @contextmanager
    def running_with(self, *options):
        """Let the server have some options for a while."""
        self.stop()
        self.start(*options)
        try:
            yield
        finally:
            self.stop()
            self.start()

    @contextmanager
    def stalling(self, after):
        """Drop all that the server is sent beyond some bytes, for a while."""
        rule = f"tcp dport {PORT} quota over {after} bytes drop"
        self.host.run("nft", f"table inet stall {{ chain input {{ type filter hook input priority 0; {rule}; }}; }}")
        try:
            yield
        finally:
            self.host.run("nft", "delete table inet stall")

    def url(self, name):
        """The URL of a repository."""
        return f"rest:http://{self.host.address}:{PORT}/{name}"

    def remove(self, name):
        """Delete a repository."""
        shutil.rmtree(self.folder / name)

    def restic(self, name, *argv, password=PASSWORD, **options):
        """Run plain restic on the files of a repository, and return what it prints."""
        variables = self.host.environment | {"RESTIC_PASSWORD": password}
        return self.host.run("restic", "--no-cache", "--repo", self.folder / name, *argv, env=variables, **options)

    def snapshots(self, name, *filters, password=PASSWORD):
        """The snapshots of a repository, as restic lists them."""
        return json.loads(self.restic(name, "snapshots", "--json", "--no-lock", *filters, password=password))
