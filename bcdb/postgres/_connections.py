"""Connections to a database: a pool for readers, and single ones for changes."""

import logging
import time
from collections.abc import Callable, Generator, Iterator, Mapping, Sequence
from contextlib import contextmanager, suppress
from typing import Any, cast

import psycopg
from psycopg.conninfo import conninfo_to_dict, make_conninfo
from psycopg.pq import TransactionStatus
from psycopg_pool import ConnectionPool

from ...errors import InputError, Unavailable
from .._records import T

Row = tuple[Any, ...]
Parameters = Sequence[Any] | Mapping[str, Any]

OUTAGE = 30.0  # seconds to wait for a database that is down: a failover can take as long
ANSWER = 10.0  # seconds to wait for an answer
PROMPT = 3.0  # seconds to wait for the first answer on a connection, which shows whether the server works
LONG = 3600.0  # seconds to wait for a statement that reads a whole table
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
_READERS = 16
_CHECKOUT = 2.0  # seconds that a reader waits for a free connection, before that counts as a failed try

_log = logging.getLogger(__name__)

logging.getLogger("psycopg").setLevel(logging.ERROR)  # it would log each try; `Patience` logs the outage


class LostError(Unavailable):
    """The database has been down for too long."""


class Patience:
    """Waits between retries during a failover. In a longer outage, each further change or reader tries once."""

    def __init__(self) -> None:
        self._tries = 0
        self._since = 0.0

    def renew(self) -> None:
        """Note that the database answers."""
        if self._tries > 1:
            _log.warning("the database answers again after %.1f s", time.monotonic() - self._since)
        self._tries = 0

    def wait(self, error: Exception, *, is_unsure: bool = False) -> None:
        """Wait before the next try. After `OUTAGE`, raise `LostError`, which says whether the change may be stored."""
        self._tries += 1
        if self._tries == 1:  # often a single connection was lost, and is replaced at once
            self._since = time.monotonic()
            return
        reason = str(error).strip().partition("\n")[0]
        if self._tries == 2:
            _log.warning("the database does not answer; trying again: %s", reason)
        if time.monotonic() - self._since > OUTAGE:
            unsure = "it is not known whether this was stored; look before you try again"
            raise LostError(f"the database does not answer: {reason}; {unsure if is_unsure else 'nothing was stored'}")
        time.sleep(0.1)


class Connection(psycopg.Connection[Row]):
    """A connection that closes if the server does not answer in time, and that counts warnings."""

    def __init__(self, pgconn: psycopg.pq.abc.PGconn) -> None:
        super().__init__(pgconn)
        self.limit = 0.0  # the seconds that the server may take for an answer; 0 for the usual limit
        self.warnings = 0  # how many the server sent
        self.timeline = ""  # a number of the server that rises with each failover; empty if it has none
        self.add_notice_handler(self._count_warnings)
        # These cursors are reused, as a cursor caches how to convert each type.
        self._querying, self._sending = self.cursor(binary=True), self.cursor(binary=True)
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
        """Collect the statements of `send` in a block, and send them with the next `query` or at the end."""
        with self.pipeline() as self._open_pipeline:
            try:
                yield
            finally:
                self._open_pipeline = None

    def wait(self, gen: Any, *arguments: Any, **options: Any) -> Any:  # noqa: ANN401 - it differs between versions
        """Wait for the server, with a timeout. All methods of psycopg call this."""
        return super().wait(self._in_time(gen), *arguments, **options)

    def _in_time(self, answering: Generator[Any, Any, T]) -> Generator[Any, Any, T]:
        """Wrap a generator of psycopg that waits for an answer, and close the connection after the timeout."""
        limit = self.limit or ANSWER
        end = time.monotonic() + limit
        try:
            wanted = next(answering)
            while True:
                ready = yield wanted
                if not ready and time.monotonic() > end:
                    self.close()
                    raise psycopg.OperationalError(f"no answer for {limit:.0f} s")
                wanted = answering.send(ready)
        except StopIteration as answered:
            return cast("T", answered.value)

    def _count_warnings(self, notice: psycopg.errors.Diagnostic) -> None:
        self.warnings += notice.severity_nonlocalized == "WARNING"


class Connections:
    """Opens connections to the database at an address: a pool for readers, which is not open yet, and single ones."""

    def __init__(self, url: str) -> None:
        given = _read(url)
        self.place = f"postgresql://{given.get('host', '')}/{given.get('dbname', '')}"  # without a password
        self._options = {**_DEFAULTS, **given}
        self._timeline = ""
        self._patience = Patience()
        self.pool: ConnectionPool[Connection] = ConnectionPool(
            make_conninfo(**self._options),
            connection_class=Connection,
            kwargs={"autocommit": True},
            configure=self._admit,
            min_size=1,
            max_size=_READERS,
            timeout=_CHECKOUT,
            reconnect_timeout=_CHECKOUT,  # else its pauses between tries to connect get longer than a failover
            open=False,
            name=f"readers of {self.place}",
        )

    def open(self, limit: float = 0) -> Connection:
        """Open a connection for changes, with a limit in seconds for each answer; the caller closes it."""
        connection = Connection.connect(make_conninfo(**self._options), autocommit=True)
        connection.limit = limit
        self._admit(connection)
        return connection

    def refuse_replaced(self, connection: Connection) -> None:
        """Close a connection to a server that was replaced in a failover: after a hang, it may not know that yet."""
        if connection.timeline < self._timeline:
            connection.close()
            raise psycopg.OperationalError("another server has taken over from this one")

    def run(self, question: Callable[[Connection], T], *, waits: bool = True) -> T:
        """Run a query, as `take` does, and return its answer."""
        connection, answer = self.take(question, waits=waits)
        self.give_back(connection)
        return answer

    def take(self, question: Callable[[Connection], T], *, waits: bool = True) -> tuple[Connection, T]:
        """Take a connection for a reader, and return it with the answer to a first query, which is quick.

        A broken connection is replaced, and the query repeated, so callers do not notice when a server is lost. Raises
        `Unavailable` if the query fails, or no server answers for a long time; with ``waits`` unset, at once.
        """
        while True:
            connection = None
            try:
                connection = self.pool.getconn()
                self.refuse_replaced(connection)
                connection.limit = PROMPT
                answer = question(connection)
            except psycopg.Error as error:
                is_refused = not waits if connection is None else not connection.closed
                if connection is not None:
                    self.give_back(connection)
                if is_refused:
                    raise translated(error) from error
                if waits:
                    self._patience.wait(error)
            else:
                connection.limit = 0
                self._patience.renew()
                return connection, answer

    def give_back(self, connection: Connection) -> None:
        """Return a connection to the pool. It is committed, as psycopg drops prepared statements at a rollback."""
        if connection.info.transaction_status != TransactionStatus.IDLE:
            try:
                connection.commit()
            except psycopg.Error:
                connection.close()
        self.pool.putconn(connection)

    def _admit(self, connection: Connection) -> None:
        """Set up a new connection."""
        for statement in _SETTINGS:
            with suppress(psycopg.errors.UndefinedObject):  # other engines do not have all of these settings
                connection.execute(statement)
        with suppress(psycopg.DatabaseError):  # nor this function
            connection.timeline = connection.query(_TIMELINE)[0][0]
        try:
            self.refuse_replaced(connection)
        except psycopg.OperationalError:
            for name in ("host", "hostaddr", "port"):  # the next try begins with the next host
                first, comma, others = self._options.get(name, "").partition(",")
                self._options[name] = f"{others}{comma}{first}"
            self.pool.conninfo = make_conninfo(**self._options)
            raise
        self._timeline = connection.timeline


def _read(url: str) -> dict[str, str]:
    """Return the parts of an address. Refuse passwords with a bare ``@`` or ``/``, which would be misread."""
    try:
        given = {name: str(value) for name, value in conninfo_to_dict(url).items()}
    except psycopg.ProgrammingError:  # the message of psycopg can have a part of the password
        given = {"port": "unreadable"}
    port = given.get("port", "").replace(",", "")
    places = (given.get(option, "") for option in ("host", "dbname"))
    if (port and not port.isdecimal()) or any("@" in place[1:] and place in url for place in places):
        raise InputError(
            "the address of the database cannot be read; write postgresql://user:password@host/name, "
            "and in the password %40 for @, %2F for / and %25 for %"
        )
    return given


def translated(error: psycopg.Error) -> Unavailable:
    """Return the error that the caller gets for one of psycopg."""
    if isinstance(error, psycopg.errors.UndefinedTable):  # every layout has a table that no other has
        return Unavailable("the store has another layout now; restart this server with the version that upgraded it")
    reason = str(error).strip().partition("\n")[0] or type(error).__name__
    return Unavailable(f"the database failed, or does not answer: {reason}")
