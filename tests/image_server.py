"""A small image registry for tests. Its downloads can be slow, and break in the middle."""

from __future__ import annotations

import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

from real_node import make_image, run

from workloadmanager.node._process import enter_netns

_MANIFEST = "application/vnd.docker.distribution.manifest.v2+json"
_NAME = "local/site:1"
_PATIENCE = 60.0


class ImageServer:
    """Serves one image, from a network namespace.

    Attributes:
        image: its address for an order.
        is_open: downloads wait until this event is set.
        broken: how many downloads break in the middle from now on.
        asked: the paths that were asked for.
    """

    def __init__(self, space: str, address: str, folder: Path) -> None:
        make_image(folder, _NAME, index="from the registry")
        run("podman", "push", "--quiet", "--format", "v2s2", _NAME, f"dir:{folder}")
        run("podman", "rmi", _NAME)
        self._folder = folder
        self.is_open, self.broken, self.asked = threading.Event(), 0, []
        self.is_open.set()
        with enter_netns(f"/run/netns/{space}"):
            self._server = ThreadingHTTPServer((address, 0), lambda *words: _Handler(self, *words))
        self._server.daemon_threads = True
        host = f"{address}:{self._server.server_port}"
        self.image = f"docker://{host}/site:1"
        settings = folder / "registries.conf"
        settings.write_text(f'[[registry]]\nlocation = "{host}"\ninsecure = true\n')
        self.environment = {"CONTAINERS_REGISTRIES_CONF": str(settings)}
        threading.Thread(target=self._server.serve_forever, daemon=True).start()

    def __enter__(self):
        return self

    def __exit__(self, *_):
        self.is_open.set()
        self._server.shutdown()
        self._server.server_close()

    def answer(self, path: str) -> tuple[str, bytes]:
        """Return the type and the content of what is asked for."""
        name = path.rpartition("/")[2]
        if path == "/v2/site/manifests/1":
            return _MANIFEST, (self._folder / "manifest.json").read_bytes()
        return "application/octet-stream", (self._folder / name.removeprefix("sha256:")).read_bytes() if name else b""


class _Handler(BaseHTTPRequestHandler):
    """Answers a request of podman."""

    def __init__(self, images: ImageServer, *words) -> None:
        self._images = images
        super().__init__(*words)

    def do_GET(self) -> None:
        images = self._images
        images.asked.append(self.path)
        try:
            kind, content = images.answer(self.path)
        except FileNotFoundError:
            self.send_error(404)
            return
        self.send_response(200)
        self.send_header("Content-Type", kind)
        self.send_header("Content-Length", str(len(content)))
        self.end_headers()
        if self.command == "GET" and "/blobs/" in self.path:
            images.is_open.wait(_PATIENCE)
            if images.broken:
                images.broken -= 1
                content = content[: len(content) // 2]
        self.wfile.write(content if self.command == "GET" else b"")

    do_HEAD = do_GET  # noqa: N815 - the name is fixed

    def log_message(self, *_) -> None:
        """Write nothing."""
