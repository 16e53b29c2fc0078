"""A certificate authority that is busy now and then, and certificates that are due for renewal."""

import json
import ssl
import threading
import time
from contextlib import closing, contextmanager
from datetime import UTC, datetime, timedelta
from http.client import HTTPSConnection
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

from cryptography import x509
from cryptography.hazmat.primitives import hashes, serialization

BUSY_SECONDS = 3
PROBLEM = json.dumps({"type": "urn:ietf:params:acme:error:rateLimited", "detail": "Service busy"}).encode()


class BusyFront(ThreadingHTTPServer):
    """Takes the place of an `Authority`, and passes requests on to it."""

    def __init__(self, authority):
        self.authority = authority
        self.busy_until = 0  # None until the next validation begins
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        context.load_cert_chain(authority.home / "own.pem", authority.home / "own.key")
        with authority.network():
            super().__init__((authority.address, 14001), _Handler)
            self.socket = context.wrap_socket(self.socket, server_side=True)
            threading.Thread(target=self.serve_forever, daemon=True).start()
        authority.url = f"https://{authority.address}:14001/dir"
        authority.internet.add(self)

    @contextmanager
    def busy_once(self):
        """Answer 503 for some seconds, from the first validation in a block on."""
        self.busy_until = None
        yield
        assert self.busy_until, "no certificate was asked for"

    def close(self):
        self.shutdown()
        self.server_close()


class _Handler(BaseHTTPRequestHandler):
    def answer(self):
        front = self.server
        body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        if front.busy_until is None and "/authz" in self.path.lower():
            front.busy_until = time.monotonic() + BUSY_SECONDS
        if self.command == "POST" and time.monotonic() < (front.busy_until or 0):
            self.reply(503, [("Content-Type", "application/problem+json")], PROBLEM)
            return
        context = ssl.create_default_context(cafile=front.authority.bundle)
        with closing(HTTPSConnection(front.authority.address, 14000, context=context)) as pebble:
            pebble.request(self.command, self.path, body or None, dict(self.headers))
            response = pebble.getresponse()
            self.reply(response.status, response.getheaders(), response.read())

    do_GET = do_HEAD = do_POST = answer  # noqa: N815 - as http.server calls them

    def reply(self, status, headers, body):
        self.send_response_only(status)
        for name, value in headers:
            if name != "Transfer-Encoding":
                self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body)


def age_certificate(file):
    """Replace a certificate of Caddy by one for the same key, with 10 of its 90 days left. No visitor trusts it."""
    old = x509.load_pem_x509_certificate(file.read_bytes())
    key = serialization.load_pem_private_key(file.with_suffix(".key").read_bytes(), None)
    end = datetime.now(UTC) + timedelta(days=10)
    builder = x509.CertificateBuilder(old.subject, old.subject, key.public_key(), 1, end - timedelta(days=90), end)
    names = old.extensions.get_extension_for_class(x509.SubjectAlternativeName).value
    aged = builder.add_extension(names, critical=False).sign(key, hashes.SHA256())
    file.write_bytes(aged.public_bytes(serialization.Encoding.PEM))
