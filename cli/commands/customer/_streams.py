"""The local streams of the container tools: the terminal, and archives that have to be complete."""

import os
import re
import signal
import stat
import sys
from codecs import getincrementaldecoder
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from functools import partial
from itertools import chain
from pathlib import Path
from typing import BinaryIO, TextIO

from ....errors import InputError, printable
from ..._command import PROGRAM
from ..._files import STANDARD, open_output, refuse_existing
from ..._lazy import apps

Write = Callable[[bytes], object]

_CHUNK = 2**18  # bytes
_BLOCK = 512  # bytes, in tar
_END = bytes(2 * _BLOCK)  # of an archive
_TAIL = 22 * _BLOCK  # has the end, which tar pads to 20 blocks
_PACKERS = {b"\x1f\x8b": "gunzip", b"\xfd7zXZ": "unxz", b"\x28\xb5\x2f\xfd": "unzstd", b"BZh": "bunzip2"}


def writer_of(stream: TextIO) -> Write:
    """Return a function that writes raw bytes to stdout or stderr, and flushes."""

    def write(data: bytes) -> None:
        stream.buffer.write(data)
        stream.buffer.flush()

    return write


def escaping_writer_of(stream: TextIO) -> Write:
    """Return a function like that of `writer_of`, which escapes control characters if the stream is a terminal."""
    write = writer_of(stream)
    decode = getincrementaldecoder("utf-8")(errors="replace").decode

    def write_escaped(data: bytes) -> None:
        text = re.sub(r"[^\n\t]+", lambda part: printable(part[0]), decode(data).replace("\r\n", "\n"))
        write(text.encode(stream.encoding, "backslashreplace"))

    return write_escaped if stream.isatty() else write


def complain(reason: str) -> None:
    """Report a failure on stderr, for a command that goes on."""
    sys.stderr.write(f"{PROGRAM}: {printable(reason)}\n")


def chunks_of(stream: BinaryIO) -> Iterator[bytes]:
    """Yield what a file or stdin has, as it comes. It takes no lock, so the program can end while a thread waits."""
    with suppress(ValueError):  # it is closed
        try:
            yield from iter(partial(os.read, stream.fileno(), _CHUNK), b"")
        except OSError as error:
            raise InputError(f"the input cannot be read: {error.strerror}") from error


@contextmanager
def raw_terminal(resize: Callable[[int, int], None]) -> Iterator[None]:
    """Pass each key on as it is, also Ctrl-C, and report new sizes of the window. Then restore the terminal."""
    import termios
    import tty

    settings = termios.tcgetattr(0)
    before = signal.signal(signal.SIGWINCH, lambda *_: resize(*os.get_terminal_size()))
    try:
        tty.setraw(0, termios.TCSADRAIN)  # keeps what was typed ahead
        yield
    finally:
        with suppress(termios.error):  # the window is closed
            termios.tcsetattr(0, termios.TCSADRAIN, settings)
        signal.signal(signal.SIGWINCH, before)


@contextmanager
def new_archive(file: str) -> Iterator[Write]:
    """Yield a function that writes an archive to a new file or stdout. A failed archive never looks complete.

    A file is renamed only on success. A pipe gets the archive's end marker only on success, so `Archive` refuses it
    otherwise.
    """
    refuse_existing(file)
    if file == STANDARD and sys.stdout.isatty():
        raise InputError("an archive is nothing for a terminal; name a file, or pipe it into a program")
    unfinished = file if file == STANDARD else f"{file}.{os.getpid()}.partial"
    held = bytearray()
    with open_output(unfinished) as stream, _emptied_on_failure(stream):

        def write(data: bytes) -> None:
            held.extend(data)
            stream.write(held[:-_TAIL])
            del held[:-_TAIL]

        yield write
        stream.write(held)
        stream.flush()
        if file != STANDARD:
            os.fsync(stream.fileno())
            refuse_existing(file)
            Path(unfinished).rename(file)


@contextmanager
def _emptied_on_failure(stream: BinaryIO) -> Iterator[None]:
    """Truncate a regular file to its earlier size if the block fails, as after ``> backup.tar``."""
    before = os.fstat(stream.fileno())
    try:
        yield
    except BaseException:
        if stat.S_ISREG(before.st_mode):
            with suppress(OSError):
                stream.flush()
            with suppress(OSError):
                os.ftruncate(stream.fileno(), before.st_size)
        raise


class Archive:
    """Reads a tar archive in chunks, for an import of files into a container.

    Another format than tar, or a truncated file, is refused at once.
    """

    def __init__(self, stream: BinaryIO, name: str) -> None:
        if stream.isatty():
            raise InputError("name the archive, or pipe it into this command")
        self._chunks = chunks_of(stream)
        self._head = b""
        self._name = name
        while len(self._head) < len(_END) and (data := next(self._chunks, b"")):
            self._head += data
        if self._head[257:262] != b"ustar":
            packer = next((each for magic, each in _PACKERS.items() if self._head.startswith(magic)), "")
            advice = f"; it is compressed: {packer} < FILE | workloadmanager workload import …" if packer else ""
            raise InputError(f"{name} is not a tar archive{advice}" if self._head else f"{name} is empty")
        status = os.fstat(stream.fileno())
        if (
            stat.S_ISREG(status.st_mode)
            and os.pread(stream.fileno(), len(_END), max(status.st_size - len(_END), 0)) != _END
        ):
            raise InputError(f"{name} is cut off: it lacks the end of a tar archive; nothing is imported")

    def __iter__(self) -> Iterator[bytes]:
        """Yield its bytes, and raise if a pipe ends early."""
        error = InputError(f"{self._name} is cut off: it lacks the end of a tar archive; import a whole one")
        return apps.require_end(chain([self._head], self._chunks), error)
