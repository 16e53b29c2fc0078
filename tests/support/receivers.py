"""An SMTP server and a web server on loopback, which keep the messages that they get."""

import asyncio
import json
import queue
import threading
from contextlib import contextmanager
from email import message_from_bytes, policy
from functools import partial
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import unquote

from aiosmtpd.smtp import SMTP, AuthResult

WAIT = 30


class MailServer:
    """The mails that arrived, and where the server is."""

    def __init__(self):
        self.port = 0
        self.is_away = False
        self.passwords = []
        self._mails = queue.SimpleQueue()

    @property
    def url(self):
        """The server as a service for notifications."""
        return f"mailto://127.0.0.1:{self.port}/?from=grid@example.org&to={{address}}"

    def take_login(self, _server, _session, _envelope, _mechanism, login):
        """Keep the password."""
        self.passwords.append(login.password.decode())
        return AuthResult(success=True)

    async def handle_RCPT(self, _server, _session, envelope, address, _options):  # noqa: N802 - the name is aiosmtpd's
        """Take all recipients, unless the server is away."""
        if self.is_away:
            return "451 try again later"
        envelope.rcpt_tos.append(address)
        return "250 OK"

    async def handle_DATA(self, _server, _session, envelope):  # noqa: N802 - as above
        """Keep a mail."""
        self._mails.put((envelope.rcpt_tos, message_from_bytes(envelope.content, policy=policy.default)))
        return "250 OK"

    def next(self):
        """Return the recipients, the subject and the text of the next mail; wait for it."""
        recipients, mail = self._mails.get(timeout=WAIT)
        return recipients, mail["subject"], mail.get_content().replace("\r\n", "\n").strip()

    def is_empty(self):
        """Whether there is no further mail."""
        return self._mails.empty()


@contextmanager
def serving_mail(tls=None):
    """Run a server for a ``with`` block. With the context ``tls``, it offers STARTTLS, and takes any login."""
    mails, loop = MailServer(), asyncio.new_event_loop()
    protocol = partial(SMTP, mails, loop=loop, tls_context=tls, authenticator=mails.take_login)
    server = loop.run_until_complete(loop.create_server(protocol, "127.0.0.1", 0))
    mails.port = server.sockets[0].getsockname()[1]
    thread = threading.Thread(target=loop.run_forever)
    thread.start()
    try:
        yield mails
    finally:
        loop.call_soon_threadsafe(loop.stop)
        thread.join()
        server.close()
        loop.run_until_complete(server.wait_closed())
        loop.close()


class Hook(BaseHTTPRequestHandler):
    """Keeps the path and the title of each message, and answers when it may."""

    def do_POST(self):
        """Keep a message."""
        message = json.loads(self.rfile.read(int(self.headers["content-length"])))
        self.server.messages.put((unquote(self.path), message["title"]))  # not all versions of apprise quote an @
        self.server.gate.wait(WAIT)
        self.send_response(204)
        self.end_headers()

    def log_message(self, *_):
        """Print nothing."""


@contextmanager
def serving_hooks():
    """Run a web server for a ``with`` block. It has the queue ``messages``, and answers while its ``gate`` is open."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Hook) as server:
        server.messages, server.gate = queue.SimpleQueue(), threading.Event()
        server.gate.set()
        server.url = f"json://127.0.0.1:{server.server_port}/to/{{address}}"
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield server
        server.gate.set()
        server.shutdown()
        thread.join()
