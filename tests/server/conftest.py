"""What the tests of the server share: a workload manager with two slow calls, servers for it, and clients."""

from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path

import pytest
from support.guests import opened, with_guests
from support.wire import make_state
from support.world import Clock

import workloadmanager
from workloadmanager.server import Gedis
from workloadmanager.server._server import Server
from workloadmanager.server._state import CommandNames  # private: these servers get the tests' own clocks

from .hosting import NAMES, TCP, Client, Gate, logged, write_gates


@contextmanager
def running(folder, **options):
    """Run a workload manager with the package of the gates, and open these at the end."""
    with workloadmanager.start(":memory:", packages=[folder], **with_guests(options)) as manager:
        calls = [manager.actors[name].actor_class for name in NAMES]
        try:
            yield manager
        finally:
            for call in calls:  # a test that fails does not keep its actors waiting
                call._gate.set()


@pytest.fixture(scope="module", autouse=True)
def _small_trust_store():
    """Each HTTP client and each mail loads the trusted CAs, which takes 0.1 s for the system's. No test needs those."""
    with pytest.MonkeyPatch.context() as patch:
        patch.setenv("SSL_CERT_FILE", str(Path(__file__).parent / "certificates" / "expired.pem"))
        yield


@pytest.fixture(scope="session")
def gates(tmp_path_factory):
    """The folder of a package whose calls answer when they are let."""
    return write_gates(tmp_path_factory.mktemp("package"))


@pytest.fixture
def host(gates):
    """Start workload managers for tests that stop or break them: ``host(gedis=TCP)``."""
    with ExitStack() as stack:
        yield lambda **options: stack.enter_context(running(gates, **options))


@pytest.fixture(scope="module")
def host_of_module(gates):
    """Start workload managers that the tests of a file share."""
    with ExitStack() as stack:
        yield lambda **options: stack.enter_context(running(gates, timeout=10_000, **options))


@pytest.fixture(scope="module")
def manager(host_of_module):
    """A workload manager that the tests of a file share."""
    return host_of_module(gedis=TCP, unknown_nodes="declared")


@pytest.fixture
def gate(manager):
    """The gate of the shared workload manager, which opens at the end."""
    gate = Gate(manager)
    yield gate
    gate.open()


@pytest.fixture
def seconds():
    """The seconds of the servers, which are moved by hand."""
    return Clock(1000)


@pytest.fixture
def serve(manager, seconds):
    """Serve the calls of the shared workload manager once more, with the clock of the test: ``serve(closed=True)``."""
    packages = [("test.gates", {name: manager.actors[name].actor_class for name in NAMES})]
    names = CommandNames(packages=packages)
    with ExitStack() as servers:

        def serve_one(**given):
            options = opened(Gedis(**{"listen": TCP, **given}))
            state = make_state(
                replace(manager._runtime.context, clock=lambda: int(seconds())),
                manager._runtime.calls,
                options,
                monotonic=seconds,
                names=names,
                health=manager.health,
                metrics=manager.metrics,
                info=lambda: {"clients": {"connected_clients": 3}},
            )
            server = Server(state, sweep_interval=0.005)
            server.start()
            servers.callback(server.stop)
            return server

        yield serve_one


@pytest.fixture
def connect():
    """Connect clients that close with the test, to an address or the first one of a server: ``connect(manager)``."""
    with ExitStack() as clients:

        def connect_one(where):
            client = Client(where if isinstance(where, str) else where.addresses[0])
            clients.callback(client.close)
            return client

        yield connect_one


@pytest.fixture
def log():
    """What the server logs."""
    with logged() as handler:
        yield handler


@pytest.fixture
def write(tmp_path):
    """Write a file that only its owner can read, and return where it is."""

    def write(name, text, *, mode=0o600):
        path = tmp_path / name
        path.write_text(text, encoding="utf-8")
        path.chmod(mode)
        return path

    return write
