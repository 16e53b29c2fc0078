"""Image registries in the internet of a test: Debian's ``docker-registry``, and one whose downloads can fail."""

import json
import threading
from base64 import b64encode
from contextlib import closing, contextmanager
from http.client import HTTPConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

from ..waiting import TIMEOUT, until
from .hosts import FAR, NEAR
from .images import MANIFEST, digest_of

PORT = 5000
HUB, PRIVATE, FAULTY, NEIGHBOUR = f"{FAR}.5", f"{FAR}.6", f"{FAR}.7", f"{NEAR}.8"
"""Where registries can be. The first one stands in for docker.io."""
LOGIN = {"username": "team", "password": "open-sesame"}
_HTPASSWD = "team:$2b$04$Dw0UYEOCtl1ebXy8gJlTAuEWt5Zwkdjbhys1P.FJY5zNeRBOKT5OS\n"
REGISTRIES_CONF = f'[[registry]]\nprefix = "docker.io"\nlocation = "{HUB}:{PORT}"\ninsecure = true\n' + "".join(
    f'[[registry]]\nlocation = "{address}:{PORT}"\ninsecure = true\n' for address in (HUB, PRIVATE, FAULTY, NEIGHBOUR)
)
"""Tells podman where docker.io is, and that no registry here has TLS."""


class Registry:
    """Runs ``docker-registry`` on a computer. A private one asks for `LOGIN`.

    Attributes:
        name: the registry as the names of its images begin.
    """

    def __init__(self, host, *, is_private=False):
        self._host, self._log = host, host.home / "registry.log"
        self.name = "docker.io" if host.address == HUB else f"{host.address}:{PORT}"
        settings = {
            "version": "0.1",
            "log": {"level": "error"},
            "storage": {"filesystem": {"rootdirectory": str(host.home / "images")}},
            "http": {"addr": f":{PORT}"},
        }
        if is_private:
            (host.home / "htpasswd").write_text(_HTPASSWD)
            settings["auth"] = {"htpasswd": {"realm": "tests", "path": str(host.home / "htpasswd")}}
        (host.home / "registry.yml").write_text(json.dumps(settings))
        with self._log.open("wb") as log:
            host.start("docker-registry", "serve", "registry.yml", stdout=log, stderr=log)
        until(lambda: host.fetch(f"http://{host.address}:{PORT}/v2/"), "the start of the registry")

    @property
    def pulls(self):
        """How many requests of podman it has answered."""
        return self._log.read_text().count("containers/")

    def push(self, name, image):
        """Publish an image as ``REPOSITORY:TAG``, and return its address for an order."""
        repository, tag = name.split(":")
        for digest, blob in image.blobs.items():
            if self._ask("HEAD", f"/v2/{repository}/blobs/{digest}").status != 200:
                upload = urlsplit(self._ask("POST", f"/v2/{repository}/blobs/uploads/").headers["Location"])
                assert self._ask("PUT", f"{upload.path}?{upload.query}&digest={digest}", blob).status == 201
        assert self._ask("PUT", f"/v2/{repository}/manifests/{tag}", image.manifest, image.media_type).status == 201
        return f"docker://{self.name}/{name}"

    def push_for_platforms(self, name, *images):
        """Publish a list with an image for each processor, as Docker Hub has them. Return the digest of the list."""
        repository, tag = name.split(":")
        entries = []
        for image in images:
            self.push(f"{repository}:{image.architecture}", image)
            entry = {"mediaType": image.media_type, "size": len(image.manifest), "digest": image.digest}
            words = (image.listed_as or image.architecture).split("/")
            platform = dict(zip(("architecture", "variant"), words, strict=False))
            entries.append({**entry, "platform": {**platform, "os": "linux"}})
        kind = "application/vnd.docker.distribution.manifest.list.v2+json"
        listing = json.dumps({"schemaVersion": 2, "mediaType": kind, "manifests": entries}).encode()
        assert self._ask("PUT", f"/v2/{repository}/manifests/{tag}", listing, kind).status == 201
        return digest_of(listing)

    @contextmanager
    def lacking(self, repository):
        """Let it have no image of a repository during a ``with`` block."""
        folder = self._host.home / "images/docker/registry/v2/repositories" / repository
        hidden = folder.rename(self._host.home / "hidden")
        try:
            yield
        finally:
            hidden.rename(folder)

    def _ask(self, method, path, body=None, kind="application/octet-stream"):
        login = b64encode(":".join(LOGIN.values()).encode()).decode()
        with self._host.network(), closing(HTTPConnection(self._host.address, PORT, timeout=TIMEOUT)) as connection:
            connection.request(method, path, body, {"Authorization": f"Basic {login}", "Content-Type": kind})
            with connection.getresponse() as response:
                return response


class FaultyRegistry(ThreadingHTTPServer):
    """Serves one image during a ``with`` block. Its downloads can be slow, and break in the middle.

    Attributes:
        image: its address for an order.
        is_open: downloads wait until this event is set.
        is_flowing: downloads of more than 2 MiB stall in the middle until this event is set.
        broken: how many downloads break in the middle from now on.
        token_status: if it is set, it asks for a token, and its token service answers with that.
        asked: the paths that were asked for.
    """

    def __init__(self, host, image):
        with host.network():
            super().__init__((host.address, PORT), _Download)
        blobs = {f"/v2/site/blobs/{digest}": blob for digest, blob in image.blobs.items()}
        manifests = {f"/v2/site/manifests/{name}": image.manifest for name in ("1", image.digest)}
        self.contents = {"/v2/": b"{}", **manifests, **blobs}
        self.image = f"docker://{host.address}:{PORT}/site:1"
        self.is_open, self.broken, self.asked = threading.Event(), 0, []
        self.token_status = 0
        self.is_open.set()
        self.is_flowing = threading.Event()
        self.is_flowing.set()
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def __exit__(self, *_):
        self.is_open.set()
        self.is_flowing.set()
        self.shutdown()
        self.server_close()

    def handle_error(self, *_):
        """Say nothing of a podman that hangs up, or tries TLS."""


class _Download(BaseHTTPRequestHandler):
    """Answers a request of podman."""

    def do_GET(self):
        registry = self.server
        registry.asked.append(self.path)
        if registry.token_status:
            self.send_response(registry.token_status if self.path.startswith("/token") else 401)
            self.send_header("WWW-Authenticate", f'Bearer realm="http://{self.headers["Host"]}/token"')
            self.end_headers()
            return
        if (content := registry.contents.get(self.path)) is None:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Type", MANIFEST)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        if "/blobs/" in self.path:
            registry.is_open.wait(TIMEOUT)
            if registry.broken:
                registry.broken -= 1
                content = content[: len(content) // 2]
        if len(content) > 2 * 2**20:
            middle = len(content) // 2
            self.wfile.write(content[:middle])
            registry.is_flowing.wait(TIMEOUT)
            content = content[middle:]
        self.wfile.write(content)

    def log_message(self, *_):
        """Write nothing."""
