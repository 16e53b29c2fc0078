"""Connections to a database: a pool for readers, and single ones for changes."""

import logging
import os
import time
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, cast

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.pq import TransactionStatus
from psycopg_pool import ConnectionPool

from ...common.greenlets import halt_if_forked, run_shielded
from ...errors import InputError, Unavailable

Row = tuple[Any, ...]
Parameters = Sequence[Any] | Mapping[str, Any]

OUTAGE_TIMEOUT = 30.0  # seconds to wait for a database that is down: a failover can take as long
QUERY_TIMEOUT = 10.0  # seconds to wait for an answer
FIRST_QUERY_TIMEOUT = 3.0  # seconds to wait for the first answer on a connection, which shows whether the server works
SCAN_TIMEOUT = 3600.0  # seconds to wait for a statement that reads a whole table
_DEFAULTS = {
    "target_session_attrs": "read-write",  # of several hosts, the primary, also after a failover
    "connect_timeout": "5",
    "keepalives_idle": "10",
    "keepalives_interval": "3",
    "keepalives_count": "3",
    "tcp_user_timeout": "10000",  # milliseconds; by default, a lost machine is noticed after 15 minutes
    "application_name": "workloadmanager",
    "client_encoding": "utf8",
}

_SETTINGS = (
    # Always use the indexes: the plan for a small table would be kept for minutes after the table has grown.
    "SET enable_seqscan = off",
    # Planning takes longer than most statements. As they all use indexes, their plans can be reused.
    "SET plan_cache_mode = force_generic_plan",
    # Statements without an index look expensive then. They would be compiled, which takes a tenth of a second.
    "SET jit = off",
    # The locks of a server are released some seconds after its machine is lost.
    "SET tcp_keepalives_idle = 10; SET tcp_keepalives_interval = 3; SET tcp_keepalives_count = 3; "
    "SET tcp_user_timeout = 10000",
)

_TIMELINE = "SELECT left(pg_walfile_name(pg_current_wal_lsn()), 8)"  # rises whenever a standby takes over
_MAX_READERS = 16
_CHECKOUT_TIMEOUT = 2.0  # seconds that a reader waits for a free connection, before that counts as a failed attempt

_log = logging.getLogger(__name__)

logging.getLogger("psycopg").setLevel(logging.ERROR)  # it would log each retry; `FailoverBackoff` logs the outage


class DatabaseLostError(Unavailable):
    """Raised when the PostgreSQL database has been down for too long."""


class FailoverBackoff:
    """Waits between retries during a PostgreSQL failover. After `OUTAGE_TIMEOUT`, each operation is tried once."""

    def __init__(self) -> None:
        self._attempts = 0
        self._since = 0.0

    def reset(self) -> None:
        """Reset the backoff, because the database answered."""
        if self._attempts > 1:
            _log.warning("the database answers again after %.1f s", time.monotonic() - self._since)
        self._attempts = 0

    def wait(self, error: Exception, *, is_unsure: bool = False) -> None:
        """Sleep before a retry, or raise `DatabaseLostError` after the timeout.

        ``is_unsure``: the change may be stored.
        """
        self._attempts += 1
        if self._attempts == 1:  # often a single connection was lost, and is replaced at once
            self._since = time.monotonic()
            return
        reason = str(error).strip().partition("\n")[0]
        if self._attempts == 2:
            _log.warning("the database does not answer; trying again: %s", reason)
        if time.monotonic() - self._since > OUTAGE_TIMEOUT:
            unsure = "it is not known whether this was stored; look before you try again"
            raise DatabaseLostError(
                f"the database does not answer: {reason}; {unsure if is_unsure else 'nothing was stored'}"
            )
        process_id = os.getpid()
        time.sleep(0.1)
        halt_if_forked(process_id)


class DatabaseConnection(psycopg.Connection[Row]):
    """A PostgreSQL connection that closes if the database does not answer in time, and that counts its warnings."""

    def __init__(self, pgconn: psycopg.pq.abc.PGconn) -> None:
        super().__init__(pgconn)
        self.timeout = 0.0  # for each answer of the server, in seconds; 0 for `QUERY_TIMEOUT`
        self.warnings = 0  # how many the server sent
        self.timeline = ""  # the WAL timeline, which rises with each failover; empty if the server has none
        self.add_notice_handler(self._count_warnings)
        # These cursors are reused, as a cursor caches how to convert each type.
        self._querying = self.cursor(binary=True)
        self._sending = self.cursor(binary=True)
        self._open_pipeline: psycopg.Pipeline | None = None

    def query(self, statement: str, parameters: Parameters = ()) -> list[Row]:
        found = self._querying.execute(statement, parameters)
        if self._open_pipeline is not None:
            self._open_pipeline.sync()  # not only a flush, so that the database releases its locks if it stays idle
        return found.fetchall()

    def send(self, statement: str, parameters: Parameters = ()) -> psycopg.Cursor[Row]:
        """Run a statement. Inside `together`, its rows can be read after the next `query`."""
        return self._sending.execute(statement, parameters)

    @contextmanager
    def together(self) -> Iterator[None]:
        """Pipeline the statements of `send`: they go out with the next `query`, or at the end of the block."""
        with self.pipeline() as self._open_pipeline:
            try:
                yield
            finally:
                self._open_pipeline = None

    def wait(self, gen: Any, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - it differs between versions
        """Wait for the server, with a timeout. All methods of psycopg call this."""
        return super().wait(self._with_timeout(gen), *arguments, **options)

    def _with_timeout[T](self, answering: Generator[Any, Any, T]) -> Generator[Any, Any, T]:
        """Wrap a generator of psycopg that waits for an answer, and close the connection after the timeout."""
        timeout = self.timeout or QUERY_TIMEOUT
        end = time.monotonic() + timeout
        process_id = os.getpid()
        try:
            wanted = next(answering)
            while True:
                ready = yield wanted
                halt_if_forked(process_id)
                if not ready and time.monotonic() > end:
                    self.close()
                    raise psycopg.OperationalError(f"no answer for {timeout:.0f} s")
                wanted = answering.send(ready)
        except StopIteration as answered:
            return cast("T", answered.value)

    def _count_warnings(self, notice: psycopg.errors.Diagnostic) -> None:
        self.warnings += notice.severity_nonlocalized == "WARNING"


class DatabaseConnections:
    """Manages the connections to PostgreSQL: a pool for reads, which the caller opens, and single ones for writes."""

    def __init__(self, url: str) -> None:
        given = _parse_url(url)
        self.location = f"postgresql://{given.get('host', '')}/{given.get('dbname', '')}"  # without a password
        self._options = {**_DEFAULTS, **given}
        self._timeline = ""
        self._backoff = FailoverBackoff()
        self.pool: ConnectionPool[DatabaseConnection] = ConnectionPool(
            make_conninfo(**self._options),
            connection_class=DatabaseConnection,
            kwargs={"autocommit": True},
            configure=self._configure,
            min_size=1,
            max_size=_MAX_READERS,
            timeout=_CHECKOUT_TIMEOUT,
            reconnect_timeout=_CHECKOUT_TIMEOUT,  # else the pool's exponential backoff outlasts a failover
            open=False,
            name=f"readers of {self.location}",
        )

    def open(self, timeout: float = 0) -> DatabaseConnection:
        """Open a connection for changes, with a timeout in seconds for each answer; the caller closes it."""
        connection = DatabaseConnection.connect(make_conninfo(**self._options), autocommit=True)
        connection.timeout = timeout
        self._configure(connection)
        return connection

    def refuse_replaced(self, connection: DatabaseConnection) -> None:
        """Close a connection to a server that was replaced in a failover: after a hang, it may not know that yet."""
        if connection.timeline < self._timeline:
            connection.close()
            raise psycopg.OperationalError("another server has taken over from this one")

    def run[T](self, query: Callable[[DatabaseConnection], T], *, waits: bool = True) -> T:
        """Run a query, as `take` does, and return its answer."""
        connection, answer = self.take(query, waits=waits)
        self.release(connection)
        return answer

    def take[T](self, query: Callable[[DatabaseConnection], T], *, waits: bool = True) -> tuple[DatabaseConnection, T]:
        """Check out a connection for a reader, and return it with the result of a first query, which must be quick.

        A broken connection is replaced, and the query repeated, so callers do not notice when a server is lost. Raises
        `Unavailable` if the query fails, or no server answers for a long time; with ``waits`` unset, at once.
        """
        while True:
            connection = None
            try:
                # The pool would hand a connection to a greenlet that no longer waits, and never get it back.
                connection = run_shielded(self.pool.getconn, undo=self.pool.putconn)
                self.refuse_replaced(connection)
                connection.timeout = FIRST_QUERY_TIMEOUT
                answer = query(connection)
            except psycopg.Error as error:
                is_refused = not waits if connection is None else not connection.closed
                if connection is not None:
                    self.release(connection)
                if is_refused:
                    raise translated(error) from error
                if waits:
                    self._backoff.wait(error)
            except BaseException:  # such as a timeout of gevent, which must not cost the pool a connection
                if connection is not None:
                    self.release(connection)
                raise
            else:
                connection.timeout = 0
                self._backoff.reset()
                return connection, answer

    def release(self, connection: DatabaseConnection) -> None:
        """Return a connection to the pool, even if the caller is interrupted meanwhile."""
        run_shielded(lambda: self._put_back(connection))

    def _put_back(self, connection: DatabaseConnection) -> None:
        try:
            status = connection.info.transaction_status
            if status == TransactionStatus.ACTIVE:  # its reader was interrupted
                if psycopg.capabilities.has_cancel_safe():  # a query that waits for a lock outlives its connection
                    connection.cancel_safe(timeout=_CHECKOUT_TIMEOUT)
                connection.close()
            elif status != TransactionStatus.IDLE:
                connection.commit()  # psycopg drops prepared statements at a rollback
        except psycopg.Error:
            connection.close()
        finally:
            self.pool.putconn(connection)

    def _configure(self, connection: DatabaseConnection) -> None:
        """Set up a new connection."""
        for statement in _SETTINGS:
            with suppress(psycopg.errors.UndefinedObject):  # other engines do not have all of these settings
                connection.execute(statement)
        with suppress(psycopg.DatabaseError):  # nor this function
            connection.timeline = connection.query(_TIMELINE)[0][0]
        try:
            self.refuse_replaced(connection)
        except psycopg.OperationalError:
            for name in ("host", "hostaddr", "port"):  # the next attempt begins with the next host
                first, comma, others = self._options.get(name, "").partition(",")
                self._options[name] = f"{others}{comma}{first}"
            self.pool.conninfo = make_conninfo(**self._options)
            raise
        self._timeline = connection.timeline


def _parse_url(url: str) -> dict[str, str]:
    """Parse a database URL. Refuse passwords with a bare ``@`` or ``/``, which would be misread."""
    try:
        given = {name: str(value) for name, value in conninfo_to_dict(url).items()}
    except psycopg.ProgrammingError:  # the message of psycopg can have a part of the password
        given = {"port": "unreadable"}
    port = given.get("port", "").replace(",", "")
    parts = (given.get(option, "") for option in ("host", "dbname"))
    if (port and not port.isdecimal()) or any("@" in part[1:] and part in url for part in parts):
        raise InputError(
            "the address of the database cannot be read; write postgresql://user:password@host/name, "
            "and in the password %40 for @, %2F for / and %25 for %"
        )
    return given


def translated(error: psycopg.Error) -> Unavailable:
    """Translate an error of psycopg to ours."""
    if isinstance(error, psycopg.errors.UndefinedTable):  # every layout has a table that no other has
        return Unavailable("the store has another layout now; restart this server with the version that upgraded it")
    reason = str(error).strip().partition("\n")[0] or type(error).__name__
    if isinstance(error, psycopg.errors.InsufficientPrivilege):
        return Unavailable(f"the database refuses this role: {reason}; connect as the role that owns the tables")
    return Unavailable(f"the database failed, or does not answer: {reason}")
