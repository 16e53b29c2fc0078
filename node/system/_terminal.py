"""A pseudo-terminal for the stderr of a program that shows its progress only on a terminal."""

import os
import re
import termios
from collections import deque
from collections.abc import Callable
from contextlib import suppress

_SIZE = (500, 200)  # rows and columns; progress bars that do not fit are left out
_ESCAPE_CODE = re.compile(r"\x1b\[[0-9;?]*[A-Za-z]")
_KEPT_LINES = 100
_READ_SIZE = 4096  # bytes; Linux returns no more at once
_MAX_READS = 64  # more than a terminal buffers; a program that never stops writing does not hold its reader
_MAX_LINE_LENGTH = 2**16  # bytes


class Terminal:
    """A pseudo-terminal that captures the output of a program that shows progress only on a terminal.

    Passes each line that a program writes to ``descriptor`` to ``on_line``, without escape codes.
    """

    def __init__(self, on_line: Callable[[str], None]) -> None:
        self._on_line = on_line
        self._lines = deque[str](maxlen=_KEPT_LINES)
        self._unfinished = b""
        self._reader, self.descriptor = os.openpty()
        os.set_blocking(self._reader, False)
        termios.tcsetwinsize(self.descriptor, _SIZE)

    def read(self) -> None:
        """Pass on the lines that have arrived, without waiting for more."""
        data = self._unfinished
        with suppress(BlockingIOError):
            for _ in range(_MAX_READS):
                data += os.read(self._reader, _READ_SIZE)
        *lines, unfinished = data.split(b"\r\n")
        self._unfinished = unfinished[:_MAX_LINE_LENGTH]
        for line in lines:
            text = _ESCAPE_CODE.sub("", line.decode(errors="replace"))
            self._lines.append(text)
            self._on_line(text)

    def read_last_lines(self) -> str:
        """Return the end of the output of a program that has ended."""
        self.read()
        return "\n".join((*self._lines, self._unfinished.decode(errors="replace")))

    def close(self) -> None:
        os.close(self.descriptor)
        os.close(self._reader)
