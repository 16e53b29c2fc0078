"""The node's probe tells a name server that resolves from one that only has a cache."""

import socket
import threading
from types import SimpleNamespace

from workloadmanager.node.network import _resolvers

NXDOMAIN = 3
SERVFAIL = 2


def test_a_cache_hides_the_loss_of_its_upstream_for_ten_seconds_at_most(monkeypatch):
    clock = SimpleNamespace(monotonic=lambda: 1000)
    cached = set()
    has_upstream = True

    def answer():
        query, peer = server.recvfrom(512)
        if has_upstream:
            cached.add(query[12:])
        server.sendto(query[:2] + bytes([0x81, NXDOMAIN if query[12:] in cached else SERVFAIL]) + query[4:], peer)

    def is_working():
        threading.Thread(target=answer).start()
        return _resolvers.is_working("127.0.0.1")

    with socket.socket(type=socket.SOCK_DGRAM) as server:
        server.bind(("127.0.0.1", 0))
        monkeypatch.setattr(_resolvers, "_PORT", server.getsockname()[1])
        monkeypatch.setattr(_resolvers, "time", clock)
        assert is_working()
        has_upstream = False
        assert is_working()
        clock.monotonic = lambda: 1010
        assert not is_working()
