"""A small reverse proxy, which serves another server below a path."""

import http.client
import threading
from contextlib import closing, contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

_OWN = ("connection", "transfer-encoding")  # headers of one connection


@contextmanager
def proxied(where, root, *, strips=True):
    """Serve ``where`` below the path ``root``, and return the address. With ``strips``, requests lose the path."""

    class Proxy(BaseHTTPRequestHandler):
        def do_GET(self):
            if not self.path.startswith(f"{root}/"):
                self.send_error(404, "another site of this web server")
                return
            headers = {**self.headers, "X-Forwarded-For": self.client_address[0]}
            body = self.rfile.read(int(self.headers.get("content-length", 0)))
            with closing(http.client.HTTPConnection(where.removeprefix("http://"), timeout=20)) as behind:
                behind.request(self.command, self.path.removeprefix(root) if strips else self.path, body, headers)
                self.answer(behind.getresponse())

        do_POST = do_PUT = do_DELETE = do_GET  # noqa: N815 - as the library calls them

        def answer(self, reply):
            self.send_response_only(reply.status)
            for name, value in reply.getheaders():
                if name.lower() not in _OWN:
                    self.send_header(name, value)
            self.end_headers()  # HTTP/1.0: the end of the connection ends the body
            with suppress(ConnectionError):  # the client has seen enough
                while part := reply.read1(65536):
                    self.wfile.write(part)
                    self.wfile.flush()

        def log_message(self, *_):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Proxy) as server:
        server.daemon_threads = True
        thread = threading.Thread(target=server.serve_forever, kwargs={"poll_interval": 0.01})
        thread.start()
        yield f"http://127.0.0.1:{server.server_port}{root}"
        server.shutdown()
        thread.join()
