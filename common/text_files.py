"""Reads text files in any Unicode encoding and with any line endings, and writes CSV."""

import io
import re
from collections.abc import Iterable
from json import detect_encoding
from pathlib import Path
from typing import IO

from ..errors import InputError, Problem, printable

MAX_TEXT_BYTES = 32 * 2**20

_UNSEEN = {
    "\xa0": "a no-break space, as in text copied from a web page",
    "\u200b": "an invisible character, as in text copied from a web page",
    **dict.fromkeys("\u201c\u201d\u201e\u2018\u2019", "a curly quotation mark where a straight one may be meant"),
}
"""Characters that are easy to overlook in a line with an error."""
_FORMULA = re.compile(r"^(?=[=+@-])(?!-[0-9]+(?:\.[0-9]+)?\Z)")  # a negative number is none
_INNER_FORMULA = r"""(?=['" ]*[=+@-])"""  # after a semicolon


def read_bounded(stream: IO[bytes], source: str) -> bytes:
    """Return all of a file that people write. Refuse a far larger one, before it fills the memory."""
    data = stream.read(MAX_TEXT_BYTES + 1)
    if len(data) > MAX_TEXT_BYTES:
        message = f"is larger than {MAX_TEXT_BYTES // 2**20} MiB, the maximum for a text file; is it the right file?"
        raise InputError.of([Problem(message, source=source)])
    return data


def read_small_file(path: Path) -> bytes:
    """Do as `read_bounded` does, for a path."""
    with path.open("rb") as stream:
        return read_bounded(stream, str(path))


def text_of(data: bytes, source: str) -> str:
    r"""Decode a text in UTF-8, UTF-16 or UTF-32. Remove its byte-order mark, and end all lines with ``\n``.

    Errors name the ``source``. Other encodings are not guessed, as the same bytes are other letters in each.
    """
    try:
        return io.TextIOWrapper(io.BytesIO(data), detect_encoding(data)).read()
    except UnicodeDecodeError as error:
        line = error.object.count(b"\n", 0, error.start) + 1
        message = "is not UTF-8; save it as UTF-8, not in an older encoding such as Windows-1252"
        raise InputError.of([Problem(message, source=source, line=line)]) from None


def unseen_near(text: str, line: int) -> str:
    """Return a hint if a character that is easy to overlook is near an error; otherwise an empty string."""
    lines = text.split("\n")
    before = next((each for each in reversed(lines[: max(line - 1, 0)]) if each.strip()), "")  # where some errors are
    near = "".join(lines[line - 1 : line]) + before
    return next((f"; there is {_UNSEEN[sign]}" for sign in near if sign in _UNSEEN), "")


def csv_of(lines: Iterable[Iterable[str]], *, is_unicode: bool = True) -> str:
    """Return rows as CSV. A cell that a spreadsheet would run as a formula gets a leading apostrophe.

    So does such a text after a semicolon, where the spreadsheets of many countries begin a new cell.

    With ``is_unicode``, non-ASCII output begins with a byte-order mark. Without one, Excel reads it as Latin-1.
    """
    import csv

    cells = ([_escape_formulas(printable(cell)) for cell in line] for line in lines)
    csv.writer(stream := io.StringIO(), lineterminator="\n").writerows(cells)
    text = stream.getvalue()
    return f"\ufeff{text}" if is_unicode and not text.isascii() else text


def _escape_formulas(cell: str) -> str:
    return re.sub(f";{_INNER_FORMULA}", ";'", _FORMULA.sub("'", cell))


def unescape_semicolons(cell: str) -> str:
    """Return a cell without the apostrophes that `csv_of` has put after its semicolons."""
    return re.sub(f";'{_INNER_FORMULA}", ";", cell)
