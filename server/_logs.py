"""The log of the service, as text or JSON.

It has no queue: a `QueueHandler` would lose the last lines before a crash, and a full pipe would block its shutdown.
"""

import json
import logging
import os
import select
import sys
import threading
import time
import traceback
from collections.abc import Iterator, Mapping
from contextlib import contextmanager, suppress
from typing import Any, TextIO

from ..bcdb import next_origin, origin_name
from ..common.configuration import LEVELS
from ..errors import Internal, printable

_PIPE_BUF = 4096  # bytes that a pipe takes without blocking if it is ready for writing
_WRITE_TIMEOUT = 0.1  # seconds to wait until a line can be written; after a timeout, the next lines do not wait
_STANDARD_FIELDS = frozenset(vars(logging.makeLogRecord({}))) | {"message", "asctime", "taskName"}

logger = logging.getLogger(__name__)


class TextLines(logging.Formatter):
    """A log formatter that writes each record as a line: time in UTC, level, logger, message, and extra fields.

    A traceback follows on indented lines. Control characters are escaped, so that clients cannot add lines or control a
    terminal.
    """

    converter = staticmethod(time.gmtime)
    default_time_format = "%Y-%m-%dT%H:%M:%S"
    default_msec_format = "%s.%03dZ"

    def format(self, record: logging.LogRecord) -> str:
        """Return the line of a record."""
        extra = "".join(f" {name}={printable(str(value))}" for name, value in _extra_fields(record).items())
        message = f"{record.levelname:<8} {record.name}: {printable(record.getMessage())}{extra}"
        trace = (f"  {printable(each)}" for each in self.trace(record).splitlines())
        return "\n".join((f"{self.formatTime(record)} {message}", *trace))

    def trace(self, record: logging.LogRecord) -> str:
        """Return the traceback or the stack of a record; empty without either."""
        if record.exc_info and record.exc_info[0]:
            return self.formatException(record.exc_info)
        return record.stack_info or ""


class JsonLines(TextLines):
    """A log formatter that writes each record as JSON: ``time``, ``level``, ``logger``, ``message``, extra fields.

    The field ``exception`` has the traceback.
    """

    def format(self, record: logging.LogRecord) -> str:
        """Return the line of a record."""
        document: dict[str, Any] = {
            "time": self.formatTime(record),
            "level": record.levelname.lower(),
            "logger": record.name,
            "message": record.getMessage(),
        }
        if trace := self.trace(record):
            document["exception"] = trace
        return json.dumps({**_extra_fields(record), **document}, ensure_ascii=False, default=str)


class NonBlockingHandler(logging.Handler):
    """A logging handler that drops the lines it cannot write, as nobody reads the pipe or the disk is full.

    The next line that can be written comes after a warning with the number of dropped lines.
    """

    def __init__(self, descriptor: int) -> None:
        super().__init__()
        self.dropped = 0  # lines since the last one that was written
        self._descriptor = descriptor
        self._is_cut = False  # the last line was written only in part
        self._poll = select.poll()
        self._poll.register(descriptor, select.POLLOUT)

    def emit(self, record: logging.LogRecord) -> None:
        """Write the line of a record, or drop it."""
        try:
            lines = [self.format(record)]
            if self.dropped:
                message = f"{self.dropped} log lines were dropped before this one, as they could not be written"
                extra = {"name": __name__, "levelno": logging.WARNING, "levelname": "WARNING", "msg": message}
                lines.insert(0, self.format(logging.makeLogRecord(extra)))
        except Exception:  # noqa: BLE001 - a faulty record must not stop the code that logs it
            self.handleError(record)
            return
        for line in lines:
            if not self._write(line):
                self.dropped += 1
                return
            self.dropped = 0

    def _write(self, line: str) -> bool:
        """Write a line, and return whether all of it was written."""
        whole = f"{line}\n".encode(errors="backslashreplace")
        if self._is_cut:
            whole = b"\n" + whole
        left = memoryview(whole)
        with suppress(OSError):  # a disk that is full, or a pipe whose other end is closed
            while left and self._poll.poll(0 if self.dropped else 1000 * _WRITE_TIMEOUT):
                left = left[os.write(self._descriptor, left[:_PIPE_BUF]) :]
        if len(left) < len(whole):
            self._is_cut = bool(left)
        return not left


@contextmanager
def logging_to(stream: TextIO | None = None, *, form: str = "text", level: str = "info") -> Iterator[None]:
    """Send the log of the whole process to one stream, during a ``with`` block.

    Warnings of Python's `warnings`, and exceptions that end a thread, go to the log too.

    Arguments:
        stream: the stream; by default stderr, which drops lines that it cannot write.
        form: ``text`` or ``json``.
        level: the lowest level of this package's records: ``debug``, ``info``, ``warning`` or ``error``. Any other
            value means ``info``.
    """
    known = level if level in LEVELS else "info"
    levels = {
        "": "WARNING",  # of all other libraries
        "workloadmanager": known.upper(),
        # At debug, it logs the content of messages.
        "pykka": "INFO" if known == "debug" else known.upper(),
        # They warn of each failed attempt to reach the database, and of each invalid HTTP request.
        **dict.fromkeys(("psycopg", "uvicorn"), "WARNING" if known == "debug" else "ERROR"),
    }
    root = logging.getLogger()
    hook = threading.excepthook
    handlers = root.handlers[:]
    before = {name: logging.getLogger(name).level for name in levels}
    handler = _handler(stream)
    handler.setFormatter(JsonLines() if form == "json" else TextLines())
    root.handlers[:] = [handler]
    for name, each in levels.items():
        logging.getLogger(name).setLevel(each)
    logging.captureWarnings(capture=True)
    threading.excepthook = _log_thread_exception
    try:
        yield
    finally:
        logging.captureWarnings(capture=False)
        handler.flush()
        root.handlers[:] = handlers
        threading.excepthook = hook
        for name, earlier in before.items():
            logging.getLogger(name).setLevel(earlier)


def log_unexpected(error: BaseException, what: str, **extra: object) -> Internal:
    """Log an unexpected error without its message, which can include a secret, and return the error for the client."""
    request = origin_name(next_origin())
    frames = "".join(traceback.format_tb(error.__traceback__)).rstrip()
    extra |= {"request": request}
    logger.error("%s failed with %s\n%s", what, type(error).__name__, frames, extra=extra)
    return Internal.logged(request)


def _handler(stream: TextIO | None) -> logging.Handler:
    """Return the handler for a stream, by default stderr. If stderr is closed, nothing is logged."""
    if stream is not None:
        return logging.StreamHandler(stream)
    if sys.stderr is None:
        return logging.NullHandler()
    try:
        return NonBlockingHandler(sys.stderr.fileno())
    except OSError:  # stderr was replaced by an object without a file descriptor
        return logging.StreamHandler(sys.stderr)


def _log_thread_exception(arguments: threading.ExceptHookArgs) -> None:
    name = arguments.thread.name if arguments.thread else "(unknown)"
    error = arguments.exc_value or arguments.exc_type()
    logger.error("exception in thread %s", name, exc_info=error)


def _extra_fields(record: logging.LogRecord) -> Mapping[str, object]:
    """Return the fields that were given with ``extra=``, in order."""
    return {name: value for name, value in vars(record).items() if name not in _STANDARD_FIELDS}
