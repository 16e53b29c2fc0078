"""Reading logs from a node's HTTP server."""

import socket
from concurrent.futures import ThreadPoolExecutor

import pytest

from workloadmanager.client import read_logs
from workloadmanager.errors import NotFound, Overloaded, Unavailable


def read_from(answer, **options):
    """Return the first line of the request, and the logs that a node with this answer gives."""

    def node(listener):
        with listener.accept()[0] as connection:
            request = connection.recv(4096)
            connection.sendall(answer)
        return request.splitlines()[0]

    with socket.create_server(("127.0.0.1", 0)) as listener, ThreadPoolExecutor() as pool:
        asked = pool.submit(node, listener)
        logs = b"".join(read_logs("127.0.0.1", "7-2", port=listener.getsockname()[1], **options))
        return asked.result(), logs


def test_the_last_lines_are_asked_for_and_come_as_they_are():
    asked, logs = read_from(b"HTTP/1.1 200 OK\r\n\r\n\xffready\n", lines=100, follow=True)
    assert (asked, logs) == (b"GET /7-2/log?lines=100&follow HTTP/1.1", b"\xffready\n")


@pytest.mark.parametrize(
    ("answer", "error"),
    [(b"HTTP/1.1 404 No\r\n\r\n", NotFound), (b"HTTP/1.1 503 Busy\r\n\r\n", Overloaded), (b"", Unavailable)],
)
def test_each_refusal_has_its_own_error(answer, error):
    with pytest.raises(error, match="7-2"):
        read_from(answer)
