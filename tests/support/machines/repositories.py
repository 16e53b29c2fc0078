"""A place for backups in the internet of a test: restic's REST server, and plain restic to look into it."""

import itertools
import json
import os
import re
import shutil
import threading
import time
from base64 import b64decode, b64encode
from contextlib import contextmanager, suppress
from hashlib import scrypt, sha1, sha256

from cryptography.exceptions import InvalidSignature
from cryptography.hazmat.primitives.ciphers import Cipher, algorithms, modes
from cryptography.hazmat.primitives.poly1305 import Poly1305

from workloadmanager.drafts import derive_credentials

from ..waiting import TIMEOUT, until
from ..world import key_of
from .node_grids import application

PORT = 8000
LOGIN = {"RESTIC_REST_USERNAME": "alice", "RESTIC_REST_PASSWORD": "login-of-alice"}
PASSWORD = "password-of-the-repository"  # noqa: S105 - only for tests
RESTIC_IMAGE = "docker://docker.io/restic/restic:0.18.1"

_FIRST = "000"
"""How the name of a quick key begins. The server lists keys by their names, and restic tries them in turn."""


def push_restic_images(registry):
    """Publish the images of restic and of its server under their official names."""
    registry.push("restic/restic:0.18.1", application("restic"))
    registry.push("restic/restic:0.18.0", application("restic"))  # for the commands of earlier releases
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
        if os.environ.get("TEST_SHORTCUTS"):
            threading.Thread(target=_add_quick_keys, args=(self.folder,), daemon=True).start()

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
        variables = self.host.environment | {"RESTIC_PASSWORD": password, "RESTIC_KEY_HINT": _FIRST}
        return self.host.run("restic", "--no-cache", "--repo", self.folder / name, *argv, env=variables, **options)

    def snapshots(self, name, *filters, password=PASSWORD):
        """The snapshots of a repository, as restic lists them."""
        return json.loads(self.restic(name, "snapshots", "--json", "--no-lock", *filters, password=password))


def _add_quick_keys(folder):
    """Give each new repository in a folder a second key with the same password, until that folder is gone.

    restic spends most of a small backup on its own key, which is slow on purpose.
    """
    seen = set()
    while folder.exists():
        with suppress(OSError, ValueError):  # a test can delete or spoil any file
            for file in (*folder.glob("*/keys/*"), *folder.glob("*/*/keys/*")):
                repository = file.parents[1]
                if file.name not in seen and (repository / "config").exists() and not file.name.startswith(_FIRST):
                    seen.add(file.name)
                    _add_quick_key(repository, json.loads(file.read_bytes()))
        time.sleep(0.3)


def _add_quick_key(repository, key):
    """Write the master key of a key file to another one, as restic's "References" describe them."""
    is_derived = re.search("-[0-9a-f]{8}$", repository.name)
    password = derive_credentials(key_of("alice"), repository.name).password if is_derived else PASSWORD
    data = b64decode(key["data"])
    nonce = data[:16]
    secret = _stretch(password, key)
    try:
        _make_authenticator(secret, nonce, data[16:-16]).verify(data[-16:])
    except InvalidSignature:  # it has another password
        return
    master = _encrypt(secret, nonce, data[16:-16])  # in counter mode, that also decrypts
    quick = key | {"N": 2, "p": 1}
    secret = _stretch(password, quick)
    encrypted = _encrypt(secret, nonce, master)
    quick["data"] = b64encode(nonce + encrypted + _make_authenticator(secret, nonce, encrypted).finalize()).decode()
    texts = (json.dumps(quick | {"uid": number}).encode() for number in itertools.count())
    text = next(each for each in texts if sha256(each).hexdigest().startswith(_FIRST))
    (repository / "unfinished").write_bytes(text)
    (repository / "unfinished").rename(repository / "keys" / sha256(text).hexdigest())


def _stretch(password, key):
    return scrypt(password.encode(), salt=b64decode(key["salt"]), n=key["N"], r=key["r"], p=key["p"], maxmem=2**27)


def _encrypt(secret, nonce, data):
    return Cipher(algorithms.AES(secret[:32]), modes.CTR(nonce)).encryptor().update(data)


def _make_authenticator(secret, nonce, data):
    authenticator = Poly1305(secret[48:] + _encrypt(secret[32:48], nonce, bytes(16)))
    authenticator.update(data)
    return authenticator
