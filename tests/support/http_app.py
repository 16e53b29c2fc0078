"""The application of HTTP requests over a workload manager in memory, asked without a socket."""

import asyncio
from collections import ChainMap

import httpx
from support.wire import make_state

from workloadmanager.server import Address, Gedis, Http
from workloadmanager.server._access import LOGIN, Login
from workloadmanager.server.http import http_app
from workloadmanager.threebot import CallDispatcher

SECRET = "operator-0123456789-abcdefgh"  # noqa: S105 - of this test
_HOSTS = {8900: "127.0.0.1", 8443: "10.0.0.1"}
"""Where the application is served, by port."""


class _OpenAtLoopback(Gedis):
    """Options that are `insecure` at the first address alone, so that one server has guests and strangers."""

    def is_open(self, address):
        return self.insecure or (address.is_local and not self.closed)


class Server:
    """Sends requests to the application, at an address of its choice."""

    def __init__(self, world, **options):
        manager = world.manager
        gedis = _OpenAtLoopback(**options)
        self._login = Login.start()
        calls = CallDispatcher(
            ChainMap({LOGIN: self._login}, manager.actors), 30
        )  # each actor starts at its first call
        self.state = make_state(
            manager._runtime.context,
            calls,
            gedis,
            monotonic=world.clock,
            http=Http(hosts="grid.example", origins="https://shop.example", legacy=True),
            bound=tuple(Address("http", host, port) for port, host in _HOSTS.items()),
            health=manager.health,
            metrics=manager.metrics,
        )
        self._app = http_app(self.state)

    def __call__(self, method, path, *, at="http://127.0.0.1:8900", **options):
        """Send a request, and return the response."""

        async def app(scope, receive, send):
            _, port = scope["server"]
            await self._app({**scope, "server": (_HOSTS[port], port)}, receive, send)  # as a socket tells it

        async def sent():
            transport = httpx.ASGITransport(app)
            async with httpx.AsyncClient(transport=transport, base_url=at) as client:
                return await client.request(method, path, **options)

        return asyncio.run(sent())

    def stop(self):
        """Stop the actor that verifies logins."""
        self._login.stop()
