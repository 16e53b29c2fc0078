"""Runs the workload manager and its server as a service, until a signal stops it."""

import ctypes
import gc
import logging
import os
import queue
import signal
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import ExitStack, suppress
from functools import partial
from itertools import count

from ..bcdb import without_password
from ..common.address import parse_address, parse_http_address
from ..common.guest_secret import find_guest_secret, locate_guest_secret
from ..errors import Unavailable
from ..host import Runtime, WorkloadManager, default_path, start_host
from ._configuration import CheckedConfiguration
from ._options import METRICS_PATH, read_options

logger = logging.getLogger(__name__)

_OPEN = "open: anyone who connects can read everything, even environment variables, and report for any node"
_CLOSED = "closed: log in to read and poll"
_OWN = "closed: your own commands and programs get in as guests, and others log in"
_LEGACY = "open without a login: anyone who connects can read every reservation, and write users, farms and nodes"
_METRICS = "open: anyone who connects can read health and metrics, which include node ids"
_STOPPING = (signal.SIGTERM, signal.SIGINT)
_SWITCH_INTERVAL = 1e-4
"""Seconds after which a busy thread lets others run. Python's default, fifty times as long, is too slow here: the store
releases the GIL at every read and write, and has to get it back."""
_COLLECTION_THRESHOLD = 50_000
"""New objects before the garbage collector runs. Most objects of a request are freed without it."""
_M_ARENA_MAX = -8  # the parameter of mallopt(3)
_MAX_ARENAS = 2
"""The heaps of glibc. By default, each actor's thread gets its own, which stays as large as its largest request."""
_TRIM_INTERVAL = 15  # seconds
_CATCH_UP_TIMEOUT = 60  # seconds that the service waits for its dashboard before it is ready; systemd allows 90


class ReadyService:
    """What the server announces once it is ready: its addresses, and its database's path without a password.

    ``addresses`` and ``http`` say for each whether clients that are not logged in are guests there, ``metrics`` has
    those that serve only metrics, and ``legacy`` those for clients of the successor system, which do not log in.
    ``has_operator`` says whether a secret or a key logs in as the operator. ``secret_file`` has the secret
    with which this user gets in as a guest at the addresses ``own``; it is empty if there are none.
    """

    def __init__(self, checked: CheckedConfiguration, manager: WorkloadManager) -> None:
        place = checked.configuration.store
        self.store = without_password(default_path() if place is None else place)
        self.has_operator = "operator" in checked.gedis.secrets or bool(checked.gedis.operator_keys)
        web = [address for address in manager.addresses if address.startswith("http")]
        self.metrics = tuple(each.removesuffix(METRICS_PATH) for each in web if each.endswith(METRICS_PATH))
        gedis = [parse_address(address) for address in manager.addresses if address not in web]
        http = [parse_http_address(address) for address in web if not address.endswith(METRICS_PATH)]
        self.addresses, self.http = (
            tuple((address, checked.gedis.is_open(address)) for address in found) for found in (gedis, http)
        )
        self.legacy = tuple(f"{address}/explorer" for address in http if checked.http.legacy)
        self.own = [
            address
            for address in (*gedis, *http)
            if checked.gedis.admits_owner(address) and find_guest_secret(address.host, address.port)
        ]
        self.secret_file = str(locate_guest_secret()) if self.own else ""

    def described(self) -> Iterator[tuple[str, str, bool]]:
        """Yield each address, what clients can do there without logging in, and whether to warn of that."""
        for address, is_open in (*self.addresses, *self.http):
            closed = _OWN if address in self.own else _CLOSED
            yield str(address), _OPEN if is_open else closed, is_open and not address.is_local
        for each in self.legacy:
            yield each, _LEGACY, True
        for each in self.metrics:
            yield f"{each}{METRICS_PATH}", _METRICS, not parse_http_address(each).is_local


def serve(checked: CheckedConfiguration, announce: Callable[[ReadyService], None]) -> None:
    """Run the workload manager and its server until a signal asks it to stop.

    SIGTERM and SIGINT stop it cleanly: it accepts nothing new, finishes the requests in progress, and closes the store.
    A second signal ends the process at once. The end of its terminal stops it too, unless it runs under ``nohup``.

    Arguments:
        checked: the result of `check`.
        announce: called once, when the service is ready.

    Raises:
        WorkloadManagerError: it does not start.
        Unavailable: it ended without a signal.
    """
    configuration = checked.configuration
    gedis = checked.gedis
    with ExitStack() as stack:
        requests = _stop_requests(stack)
        _tune(stack)
        starter = server_starter(gedis, checked.http, _CATCH_UP_TIMEOUT)
        manager = start_host(
            configuration.store, configuration.settings, packages=configuration.packages, start_server=starter
        )
        stack.callback(manager.stop)
        gc.freeze()  # the collector can skip what exists now, as it lives until the end
        ready = ReadyService(checked, manager)
        _report(ready)
        announce(ready)
        notify("READY=1", f"STATUS=serves {ready.store}")
        arrived = None
        seconds = count()
        while arrived is None and manager.running and manager.addresses:
            if next(seconds) % _TRIM_INTERVAL == 0:
                _trim_heap()
            with suppress(queue.Empty):
                arrived = requests.get(timeout=1)
        notify("STOPPING=1")
        if arrived is None:
            raise Unavailable("the server or the workload manager stopped unexpectedly; the log has the cause")
        logger.info("stopping after %s", arrived.name)
    logger.info("stopped; everything that was answered is stored")


def server_starter(gedis: object, http: object, catch_up_timeout: float = 0) -> Callable[[Runtime], None]:
    """Check the options of a server, and return a function that starts it for a workload manager."""
    options = read_options(gedis, http)  # says what to install, before the import fails
    from ._server import start_server

    return partial(start_server, options, catch_up_timeout)


def _report(ready: ReadyService) -> None:
    """Warn of open addresses, and log that the service is ready."""
    for place, how, is_risk in ready.described():
        if is_risk:
            logger.warning("%s is %s", place, how)
    where = [str(address) for address, _ in (*ready.addresses, *ready.http)]
    logger.info("serving", extra={"store": ready.store, "addresses": where})


def notify(*states: str) -> bool:
    """Send states to the service manager (systemd), as ``READY=1``. Has no effect without one; errors are only logged.

    Arguments:
        states: assignments, each on a line of the message.

    Returns:
        Whether it was sent.
    """
    address = os.environ.get("NOTIFY_SOCKET", "")
    if not address.startswith(("/", "@")):
        return False
    try:
        with socket.socket(socket.AF_UNIX, socket.SOCK_DGRAM) as channel:
            channel.connect(f"\0{address[1:]}" if address.startswith("@") else address)
            channel.sendall("\n".join(states).encode())
    except OSError as error:
        logger.warning("cannot send %s to the service manager at %s: %s", states[0], address, error.strerror)
        return False
    return True


def _stop_requests(stack: ExitStack) -> queue.SimpleQueue[signal.Signals]:
    """Return a queue that receives SIGTERM, SIGINT and SIGHUP, until the stack is closed.

    A `queue.SimpleQueue` is reentrant. The signal handler can interrupt the main thread in ``get``, where an event
    would deadlock.
    """
    requests: queue.SimpleQueue[signal.Signals] = queue.SimpleQueue()

    def arrive(number: int, _frame: object) -> None:
        for each in _STOPPING:
            signal.signal(each, signal.SIG_DFL)  # the next one ends the process
        requests.put(signal.Signals(number))

    is_free = signal.getsignal(signal.SIGHUP) is signal.SIG_DFL  # nohup ignores it
    for each in (*_STOPPING, signal.SIGHUP) if is_free else _STOPPING:  # a terminal that ends may send SIGHUP twice
        before = signal.signal(each, arrive)
        stack.callback(signal.signal, each, signal.SIG_DFL if before is None else before)
    return requests


def _tune(stack: ExitStack) -> None:
    """Tune the interpreter for many threads that wait for each other, until the stack is closed."""
    stack.callback(sys.setswitchinterval, sys.getswitchinterval())
    stack.callback(gc.set_threshold, *gc.get_threshold())
    stack.callback(gc.unfreeze)
    sys.setswitchinterval(_SWITCH_INTERVAL)
    gc.set_threshold(_COLLECTION_THRESHOLD)
    with suppress(AttributeError):  # other C libraries lack it
        ctypes.CDLL(None).mallopt(_M_ARENA_MAX, _MAX_ARENAS)


def _trim_heap() -> None:
    """Give the system the pages that answered requests have freed. glibc keeps all that are not at a heap's end."""
    with suppress(AttributeError):  # other C libraries lack it
        ctypes.CDLL(None).malloc_trim(0)
