"""What tests share: a clean registry of actors after each, workload managers on either store, keys, a clock."""

import gc
import itertools
import os
import signal
import socket
from contextlib import ExitStack, contextmanager
from pathlib import Path
from tempfile import TemporaryDirectory

import pykka
import pytest
from hypothesis import HealthCheck, settings
from support.postgres_server import Missing, running_server
from support.programs import lacks
from support.world import Clock, World

import workloadmanager
from workloadmanager.models import FOLDER
from workloadmanager.schema import Registry
from workloadmanager.signing import Key

REPOSITORY = Path(__file__).resolve().parent.parent
FAILING = REPOSITORY / "tests/support/programs/failing"
"""Its programs keep the quick tests away from the containers of whoever runs them."""
FIRST_ON_PATH = pytest.StashKey()

# No test asks a real registry, or reads the logins of whoever runs it.
os.environ |= {"WORKLOADMANAGER_CHECK_IMAGES": "no", "REGISTRY_AUTH_FILE": os.devnull}
os.environ["PYTHON_KEYRING_BACKEND"] = "keyring.backends.fail.Keyring"

# However busy a machine is, and whatever a module shares, properties hold. Each run tries the same examples.
settings.register_profile(
    "tests",
    max_examples=30,
    deadline=None,
    derandomize=True,
    suppress_health_check=[HealthCheck.too_slow, HealthCheck.function_scoped_fixture],
)
settings.register_profile("explore", settings.get_profile("tests"), max_examples=1000, derandomize=False)
settings.load_profile("tests")


def pytest_configure(config):
    """Collect garbage less often, as the collector walks all tests again and again. Make a place for `FAILING`."""
    gc.set_threshold(50_000)
    folder = TemporaryDirectory(prefix="programs-")
    config.add_cleanup(folder.cleanup)
    os.environ["XDG_STATE_HOME"] = f"{folder.name}/state"  # for the secret of servers, which is not that of the user
    config.stash[FIRST_ON_PATH] = Path(folder.name) / "failing"
    os.environ["PATH"] = os.pathsep.join((str(config.stash[FIRST_ON_PATH]), os.environ["PATH"]))


@pytest.hookimpl(tryfirst=True)
def pytest_runtest_setup(item):
    """Give a test without a mark, and its fixtures, a podman and a docker that fail."""
    if not any(item.get_closest_marker(mark) for mark in ("process", "browser", "node", "sweep", "long")):
        item.config.stash[FIRST_ON_PATH].symlink_to(FAILING)


@pytest.hookimpl(wrapper=True)
def pytest_runtest_teardown(item):
    try:
        return (yield)
    finally:
        item.config.stash[FIRST_ON_PATH].unlink(missing_ok=True)


def pytest_collection_finish():
    """Let the garbage collector skip the tests and their modules, which live until the end."""
    gc.freeze()


@pytest.fixture(scope="session")
def repository():
    """The folder of the checkout, whatever it is called."""
    return REPOSITORY


@pytest.fixture(scope="module", autouse=True)
def _no_actor_is_left_behind():
    """An actor that outlives the tests of its module is a bug of a test, or of `stop`."""
    before = set(pykka.ActorRegistry.get_all())  # those of the session
    yield
    left = [reference for reference in pykka.ActorRegistry.get_all() if reference not in before]
    for reference in left:
        reference.stop()
    assert not left, f"still running: {', '.join(map(str, left))}"


@pytest.fixture
def new_program(monkeypatch, tmp_path):
    """Let this process forget the stores and workload managers of other tests, as a new program knows none."""
    monkeypatch.setattr("workloadmanager.host._instances._instances", [])
    monkeypatch.setattr("workloadmanager.host._instances._stores", [])
    monkeypatch.setattr("workloadmanager.host._instances._Marker._path", tmp_path / "stores")
    monkeypatch.setattr("workloadmanager.host._instances._marker._writer", 0)


@pytest.fixture(scope="module")
def world():
    """People, farms and nodes on a workload manager that the tests of a module share."""
    with World() as shared:
        yield shared


@pytest.fixture
def new_world(request):
    """A world for one test, which may change its clock and its nodes. Parametrize it indirectly with settings."""
    with World(getattr(request, "param", {})) as alone:
        yield alone


@pytest.fixture(scope="session")
def start_postgres():
    """Starts a PostgreSQL for a block, in an empty folder and with options of the server."""

    @contextmanager
    def start(folder, options=""):
        with ExitStack() as stack:
            try:
                # No test here is about a power failure, so commits need not wait for the disk.
                server = stack.enter_context(running_server(folder, f"-c fsync=off {options}"))
            except Missing as error:
                lacks(str(error))
            yield server

    return start


@pytest.fixture(scope="session")
def new_database(start_postgres):
    """Returns at each call the address of an empty database, on a PostgreSQL that runs for the tests."""
    numbers = itertools.count()
    with (
        TemporaryDirectory(prefix="workloadmanager-") as folder,
        start_postgres(Path(folder), "-c shared_buffers=32MB") as running,
    ):

        def new():
            name = f"store{next(numbers)}"
            running.execute([f"CREATE SCHEMA {name}"])
            return f"postgresql:///postgres?host={folder}&user=postgres&options=-csearch_path%3D{name}"

        yield new


@pytest.fixture(scope="session")
def nobody():
    """The host and port of a socket of these tests that takes no connections, as ``127.0.0.1:40123``."""
    with socket.socket() as silent:
        silent.bind(("127.0.0.1", 0))
        yield f"127.0.0.1:{silent.getsockname()[1]}"


@pytest.fixture
def ctrl_c():
    """Programs that are started can be interrupted; those of a shell's background job would ignore it."""
    before = signal.signal(signal.SIGINT, signal.default_int_handler)
    yield
    signal.signal(signal.SIGINT, before)


@pytest.fixture
def last_change():
    """Returns the inode of a file, and when it was last changed: ``last_change(path)``. Reading is no change."""

    def of(path):
        found = path.stat()
        return found.st_ino, found.st_mtime_ns, found.st_ctime_ns

    return of


@pytest.fixture
def clock():
    """A clock at a second of the year 2020."""
    return Clock(1_585_000_000)


@pytest.fixture(params=["memory", "lmdb"])
def store_path(request, tmp_path):
    """Where a store is: in memory, and in a folder."""
    return ":memory:" if request.param == "memory" else str(tmp_path / "store")


@pytest.fixture
def start(clock):
    """Start workload managers that stop with the test: ``start(path)``, in memory and without packages by default."""
    handles = []

    def start_one(path=":memory:", **options):
        handles.append(workloadmanager.start(path, **{"clock": clock, "packages": None, **options}))
        return handles[-1]

    yield start_one
    for handle in reversed(handles):
        handle.stop()


@pytest.fixture
def key():
    """Make a numbered key pair, the same each time."""
    return lambda number: Key(number.to_bytes(32))


@pytest.fixture(scope="session")
def models():
    """The shipped models, read once."""
    registry = Registry()
    registry.add_folder(FOLDER)
    return registry
