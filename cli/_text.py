"""Text for people: styles, tables, errors, and objects of the models without unset fields and secrets.

``docs/reference/shell.md`` lists what is masked. Only the text is masked: the attributes of an object and the JSON of
the command line have the full values.
"""

from __future__ import annotations

import json
import os
import re
import shlex
import shutil
import sys
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from io import StringIO
from itertools import zip_longest
from operator import itemgetter
from textwrap import wrap
from typing import IO, TYPE_CHECKING, Any, NamedTuple, TextIO

from ..common.text_files import csv_of
from ..common.words import count, duration, moment
from ..errors import WorkloadManagerError, printable
from ._lazy import schema

if TYPE_CHECKING:
    from segno import QRCode

    from ..models.documents import FarmEntry, NodeEntry, Reservation, UserEntry, Workload
    from ..models.replies import HistoryEntry, StatusWorkload


GAP = "  "
MIN_COLUMN_WIDTH = 10
NOT_SET = 2**31 - 1  # the value of an unset number in the models, as in `workloadmanager.schema`, which is slow to load
STYLED = re.compile(r"\x1b\[[0-9;]*m")
ASCII = str.maketrans("╭╮╰╯─│✓✗→", "++++-|+x>")
UNSET: tuple[object, ...] = (None, "", [], {}, b"", NOT_SET)
SIGNATURES = frozenset({"customer_signature", "signature"})
SIGNATURE_SHOWN = 16
INDENT = "  "
MAX_LABEL_LENGTH = 24  # longer names do not widen the column


class Style:
    """The ANSI codes (SGR) of the text styles."""

    HEADING = "1"
    NAME = "36"
    DIM = "2"
    FINE = "32"
    SECRET = "33"  # noqa: S105 - a style of text
    WARNING = "33"
    ERROR = "31"


def paint(style: str, text: str) -> str:
    """Return a text with a style."""
    return f"\x1b[{style}m{text}\x1b[0m" if style and text else text


def plain(text: str) -> str:
    """Return a text without its styles."""
    return STYLED.sub("", text)


def is_terminal() -> bool:
    """Return whether the output is a terminal, or FORCE_COLOR is set."""
    return sys.stdout.isatty() or bool(os.environ.get("FORCE_COLOR"))


def is_journal() -> bool:
    """Return whether stdout is systemd's journal, where nobody can type. A terminal may have inherited the variable."""
    try:
        status = os.fstat(sys.stdout.fileno())
    except OSError, ValueError:  # stdout is no file
        return False
    return os.environ.get("JOURNAL_STREAM") == f"{status.st_dev}:{status.st_ino}"


def is_unicode(stream: TextIO) -> bool:
    """Return whether a stream takes all characters."""
    return (stream.encoding or "utf-8").lower().startswith("utf")


def json_text(document: object, stream: TextIO) -> str:
    """Return plain data, with objects of a schema in it, as one line of JSON in an encoding that ``stream`` takes.

    Control characters and invisible ones are escaped, so they cannot act on a terminal.
    """
    text = json.dumps(document, ensure_ascii=not is_unicode(stream), default=lambda each: schema.to_dict(each))
    if text.isprintable():
        return text
    return text.translate({ord(each): json.dumps(each)[1:-1] for each in set(text) if not each.isprintable()})


def on_screen(text: str) -> str:
    """Return a text as stdout can show it: without styles or special characters if necessary."""
    if not is_unicode(sys.stdout):
        text = text.translate(ASCII)
    has_styles = is_terminal() and not os.environ.get("NO_COLOR") and os.environ.get("TERM") != "dumb"
    return text if has_styles else plain(text)


def error_lines(error: WorkloadManagerError) -> list[str]:
    """Return the message of an error, one line for each validation error."""
    has_lines = len(error.errors) > 1 or any(problem.line for problem in error.errors)  # else the error says more
    return [printable(str(problem)) for problem in (error.errors if has_lines else (error,))]


class Column[Row](NamedTuple):
    """The definition of a column in a table for the terminal: its heading, its cell text and its layout."""

    title: str  # its heading
    text: Callable[[Row], str]  # returns the text of the column for an object
    right: bool = False  # align it to the right, as numbers
    folds: bool = False  # wrap its text if the table is too wide for the terminal
    ids_of: str = ""  # user or node, if lists show names instead of these ids
    keeps_words: bool = False  # wrap only at spaces, so that people can copy each word
    shorten: Callable[[str], str] = str  # returns its text for a terminal


def table[Row](columns: Sequence[Column[Row]], rows: Sequence[Row], *, width: int | None = None) -> str:
    """Return a table: a heading, then a line for each object. Only a ``width``, that of a terminal, folds lines."""
    cells = [[column.title for column in columns]]
    cells += ([_format_cell(column, row, width) for column in columns] for row in rows)
    widths = [max(map(_width, texts)) for texts in zip(*cells, strict=True)]
    foldable = [index for index, column in enumerate(columns) if column.folds]
    if width is not None and foldable:
        index = foldable[0]
        too_wide = sum(widths) + len(GAP) * (len(widths) - 1) - width
        words = [word for texts in cells for word in texts[index].split()] if columns[index].keeps_words else []
        widths[index] = max(MIN_COLUMN_WIDTH, widths[index] - max(0, too_wide), *map(_width, words))
    lines = []
    for texts in cells:
        folded = [
            wrap(text, limit, break_on_hyphens=not column.keeps_words) if _width(text) > limit else [text]
            for column, limit, text in zip(columns, widths, texts, strict=True)
        ]
        for parts in zip_longest(*folded, fillvalue=""):
            padded = (
                " " * (limit - _width(text)) + text if column.right else text + " " * (limit - _width(text))
                for column, limit, text in zip(columns, widths, parts, strict=True)
            )
            lines.append(GAP.join(padded).rstrip())
    return "\n".join((paint(Style.HEADING, lines[0]), *lines[1:]))


def _format_cell[Row](column: Column[Row], row: Row, width: int | None) -> str:
    text = column.text(row)
    return printable(text if width is None else column.shorten(text))


def indented_rows(rows: Sequence[tuple[str, str, str]]) -> list[str]:
    """Return the indented lines of a table with three columns and no heading."""
    _, *lines = table([Column("", itemgetter(index)) for index in range(3)], rows).split("\n")
    return [f"{INDENT}{line}" for line in lines]


def print_csv[Row](pages: Iterable[tuple[Sequence[Column[Row]], Sequence[Row]]]) -> None:
    """Print the pages of a table, each with its columns. If it is not all ASCII, Excel needs a byte-order mark."""
    is_ascii = True
    with _spooling() as spool:
        for number, (columns, rows) in enumerate(pages):
            titles = [] if number else [[column.title for column in columns]]
            text = csv_of([*titles, *([column.text(row) for column in columns] for row in rows)], is_unicode=False)
            is_ascii = is_ascii and text.isascii()
            spool.write(text)
        if not is_ascii and is_unicode(sys.stdout):
            sys.stdout.write("\ufeff")


def print_json_list(name: str, entries: Iterable[object]) -> None:
    """Print an object whose only field is a list, in one line."""
    with _spooling() as spool:
        spool.write(f'{{"{name}": [')
        for number, entry in enumerate(entries):
            spool.write(f"{', ' if number else ''}{json_text(entry, sys.stdout)}")
        spool.write("]}\n")


@contextmanager
def _spooling() -> Iterator[IO[str]]:
    """Yield a temporary file, and print it unless the block raises. So an error leaves no half of a long list."""
    from tempfile import SpooledTemporaryFile  # slow to load

    with SpooledTemporaryFile(2**20, "w+", encoding="utf-8", newline="") as spool:
        yield spool
        spool.seek(0)
        shutil.copyfileobj(spool, sys.stdout)
        sys.stdout.flush()


def draw_qr_code(code: QRCode) -> str:
    """Return a QR code in fixed colours, so that no terminal theme inverts it."""
    lines = StringIO()
    code.terminal(lines, compact=True)
    return paint("97;40", lines.getvalue().rstrip())


def shell_argument(argument: str) -> str:
    """Return an argument as it is typed in a shell, or … for an address that may have a password in it."""
    return "…" if re.search(r"://.*@|password\s*=", argument) else shlex.quote(argument)


def _width(text: str) -> int:
    """Return the width of a text on a terminal, where some characters take two columns or none."""
    if text.isascii():
        return len(text)
    from rich.cells import cell_len  # slow to load

    return cell_len(text)


def time_text(seconds: int) -> str:
    """Return a Unix time as ``2026-11-24 10:00:00``, in UTC; empty if it is not set."""
    return moment(seconds).removesuffix(" UTC") if 0 < seconds < NOT_SET else ""


def status_of(workload: StatusWorkload) -> str:
    """Return the status of a workload in one word, given its entry in the status of its reservation."""
    from ..rules.status._workloads import summarize_workload  # slow to load

    return summarize_workload(workload)


def minute(seconds: int) -> str:
    """Return a time without its seconds."""
    return time_text(seconds)[: len("2026-11-24 10:00")]


def _number(value: int) -> str:
    return "" if value == NOT_SET else str(value)


def _workloads(reservation: Reservation) -> str:
    """Return how many workloads of each kind a reservation asks for, as ``1 network, 2 containers``."""
    data = reservation.data_reservation
    numbers = {
        "network": len(data.networks),
        "container": len(data.containers),
        "volume": len(data.volumes),
        "zdb": len(data.zdbs),
        "kubernetes machine": len(data.kubernetes),
    }
    return ", ".join(count(number, noun) for noun, number in numbers.items() if number)


def _nodes(workload: Workload) -> str:
    content = workload.content
    nodes = [content.get("node_id"), *(part.get("node_id") for part in content.get("network_resources") or ())]
    return ", ".join(dict.fromkeys(node for node in nodes if node))


RESERVATION_COLUMNS: Sequence[Column[Reservation]] = (
    Column("id", lambda reservation: str(reservation.id), right=True),
    Column("state", lambda reservation: str(reservation.next_action)),
    Column("customer", lambda reservation: _number(reservation.customer_tid), right=True, ids_of="user"),
    Column("registered (UTC)", lambda reservation: minute(reservation.epoch)),
    Column("expires (UTC)", lambda reservation: minute(reservation.data_reservation.expiration_reservation)),
    Column("workloads", _workloads, folds=True),
)
WORKLOAD_COLUMNS: Sequence[Column[Workload]] = (
    Column("workload", lambda workload: workload.workload_id),
    Column("type", lambda workload: str(workload.type)),
    Column("wanted", lambda workload: "delete" if workload.to_delete else "run"),
    Column("lasts", lambda workload: duration(workload.duration)),
    Column("node", _nodes, folds=True, ids_of="node"),
)
HISTORY_COLUMNS: Sequence[Column[HistoryEntry]] = (
    Column("when (UTC)", lambda entry: time_text(entry.epoch)),
    Column("what", lambda entry: entry.call),
    Column("who", lambda entry: entry.who, folds=True),
    Column("from", lambda entry: entry.from_state),
    Column("to", lambda entry: entry.to_state),
)
USER_COLUMNS: Sequence[Column[UserEntry]] = (
    Column("tid", lambda user: str(user.id), right=True),
    Column("name", lambda user: user.name),
    Column("public key", lambda user: user.pubkey, folds=True),
)
FARM_COLUMNS: Sequence[Column[FarmEntry]] = (
    Column("id", lambda farm: str(farm.id), right=True),
    Column("name", lambda farm: farm.name),
    Column("farmer", lambda farm: _number(farm.threebot_id), right=True, ids_of="user"),
)
NODE_COLUMNS: Sequence[Column[NodeEntry]] = (
    Column("node", lambda node: node.node_id, folds=True),
    Column("farm", lambda node: _number(node.farm_id), right=True),
    Column("created (UTC)", lambda node: minute(node.created)),
)
COLUMNS: Mapping[str, Sequence[Column[Any]]] = {
    "tfgrid.workloads.reservation.1": RESERVATION_COLUMNS,
    "tfgrid.workloads.reservation.workload.1": WORKLOAD_COLUMNS,
    "tfgrid.workloads.reservation.history.entry.1": HISTORY_COLUMNS,
    "tfgrid.phonebook.user.1": USER_COLUMNS,
    "tfgrid.directory.farm.1": FARM_COLUMNS,
    "tfgrid.directory.node.2": NODE_COLUMNS,
}
"""The columns of tables by the url of the objects' schema."""


def describe(value: object) -> str | None:
    """Return an object of a schema, or a list of them, as text; None for anything else.

    A reply whose only field is a list is shown as that list.
    """
    model = model_of(type(value))
    rows = value
    if model is not None:
        held = [getattr(value, name) for name in model.type.__struct_fields__]
        rows = held[0] if len(held) == 1 else None
        if rows == []:
            return paint(Style.DIM, "nothing there")
    row_models = {model_of(type(row)) for row in rows} if isinstance(rows, list) else set()
    if isinstance(rows, list) and len(row_models) == 1 and (row_model := row_models.pop()):
        columns = COLUMNS.get(row_model.url)
        return table(columns, rows) if columns else "\n".join(_describe_object(row_model, row) for row in rows)
    return (
        None if model is None else _describe_object(model, value if type(value) is model.type else model.convert(value))
    )


def describe_mapping(document: Mapping[str, Any]) -> str:
    """Return plain data as text, by the same rules."""
    return "\n".join(_mapping(document, ""))


def model_of(kind: object) -> schema.Schema | None:
    """Return the schema of a class of the models, or of its object; None for anything else."""
    model = getattr(kind, "__schema__", None)
    return model if isinstance(model, schema.Schema) else None


def _describe_object(model: schema.Schema, value: object) -> str:
    document = _without_blanks(value)
    identity = document.pop("id", None)
    parts = [part for part in model.url.split(".") if not part.isdigit()]
    noun = " ".join(parts[-2:] if parts[-1] in {"data", "request", "signature"} else parts[-1:])
    heading = paint(Style.HEADING, noun if identity is None else f"{noun} {identity}")
    return "\n".join((heading, *_mapping(document, INDENT)))


def _without_blanks(value: object) -> dict[str, Any]:
    """Return the human form of an object, without inner objects that only have defaults."""
    document = dict(schema.to_human(value))
    for name in list(document):
        held = getattr(value, name)
        if model := model_of(held):
            document[name] = None if held == model.new() else _without_blanks(held)
        elif isinstance(held, list) and held and model_of(held[0]):
            document[name] = [_without_blanks(item) for item in held]
    return document


def _mapping(document: Mapping[str, Any], indent: str) -> Iterator[str]:
    """Yield a line for each field that is set: first the short ones, their values in one column, then the blocks."""
    given = {printable(name): value for name, value in document.items() if value not in UNSET}
    if not given:
        yield indent + paint(Style.DIM, "nothing set")
    parts = {name: value if isinstance(value, list) else [value] for name, value in given.items()}
    blocks = [name for name, values in parts.items() if any(isinstance(value, Mapping) for value in values)]
    short = [name for name in given if name not in blocks]
    width = max((len(name) for name in short if len(name) <= MAX_LABEL_LENGTH), default=0)
    for name in short:
        yield f"{indent}{paint(Style.NAME, f'{name:{width}}')}  {_short(name, given[name])}"
    for name in blocks:
        yield indent + paint(Style.NAME, name)
        if isinstance(given[name], Mapping):
            yield from _mapping(
                dict.fromkeys(given[name], schema.MASK) if schema.is_secret(name) else given[name], indent + INDENT
            )
            continue
        for item in given[name]:
            first, *rest = _mapping(item, "") if isinstance(item, Mapping) else [_short(name, item)]
            yield f"{indent}{INDENT}{paint(Style.DIM, '-')} {first}"
            yield from (f"{indent}{INDENT * 2}{line}" for line in rest)


def _short(name: str, value: object) -> str:
    """Return one or several values as text, masked or shortened if necessary."""
    if isinstance(value, list):
        return ", ".join(_short(name, item) for item in value)
    if value == schema.MASK or schema.is_secret(name):
        return paint(Style.SECRET, schema.MASK)
    if isinstance(value, bool):
        return "yes" if value else "no"
    if name == "duration" and isinstance(value, int):
        return f"{duration(value)} ({value} s)"
    text = str(value)
    if name == "json":
        return paint(Style.DIM, f"{len(text)} characters")
    if name in SIGNATURES and len(text) > SIGNATURE_SHOWN:
        return paint(Style.DIM, f"{printable(text[:SIGNATURE_SHOWN])}… ({len(text)} characters)")
    return printable(text)
