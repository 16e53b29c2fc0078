"""Shows what nodes do while a command waits: a line for each service, redrawn on a terminal and appended elsewhere."""

from __future__ import annotations

import sys
from collections.abc import Callable, Collection, Iterator, Sequence
from contextlib import contextmanager
from typing import TYPE_CHECKING, NamedTuple

from ...errors import printable
from ...words import duration
from .._lazy import rules
from .._session import Session
from .._text import status_of

if TYPE_CHECKING:
    from rich.console import Console, RenderableType

    from ...models.replies import ReservationWithStatus, StatusWorkload

_BYTES_INTERVAL = 10  # seconds between two appended lines about one pull
_STATES = {"ok": "running", "error": "failed", "pending": "waiting for its node"}
_BUSY = ("waiting", "pending")
_BAD = ("error", "reverted", "lost", "offline")
_WIDE = 72  # columns, from which a pull has a bar and names its image
_NARROW = 40  # columns, below which a pull has only its bytes
_BAR_WIDTH = 12


class Line(NamedTuple):
    """The progress of a workload on one node."""

    label: str
    node_id: str
    status: str  # as `status_of` returns it
    message: str  # what its node does, while it is pending
    seconds: int  # how long this command has waited for it

    @property
    def is_busy(self) -> bool:
        return self.status in _BUSY

    @property
    def text(self) -> str:
        return self.message or _STATES.get(self.status, self.status)


def label_of(workload: StatusWorkload) -> str:
    """Return how commands name a workload of a status: ``7/db``, or ``7-2`` if it has no name."""
    return f"{workload.workload_id.partition('-')[0]}/{workload.name}" if workload.name else workload.workload_id


class Progress:
    """Follows the status of a reservation. With ``only``, it leaves out the services with other global ids.

    Attributes:
        summary: that of the status.
        lines: one for each service, and for each other workload that its node is reporting on.
        retries: why gateways do not serve names yet.
    """

    def __init__(self, only: Collection[str] = ()) -> None:
        self.summary = ""
        self.lines: list[Line] = []
        self.retries: list[str] = []
        self._only = only
        self._now = 0.0
        self._began: dict[tuple[str, str], float] = {}
        self._ended: dict[tuple[str, str], float] = {}
        self._printed: dict[tuple[str, str], tuple[str, float]] = {}  # the last text of each line, and its time
        self._printed_retries: list[str] = []

    @property
    def has_waited(self) -> bool:
        """Whether any of its lines was busy."""
        return bool(self._began)

    def update(self, reply: ReservationWithStatus, now: float) -> None:
        """Read a status, at a value of `time.monotonic`."""
        data = reply.reservation.data_reservation
        services = {
            rules.format_gwid(reply.reservation.id, service.workload_id)
            for kind in (data.containers, data.zdbs, data.kubernetes)
            for service in kind
        }
        if self._only:
            services &= set(self._only)
        self._now = now
        self.summary = reply.status.summary
        self.lines = []
        for workload in reply.status.workloads:
            message = workload.message if workload.status == "pending" else ""
            if message or workload.workload_id in services:
                seconds = self._count_seconds(workload)
                self.lines.append(Line(label_of(workload), workload.node_id, status_of(workload), message, seconds))
        reasons = dict.fromkeys(site.message for site in reply.status.sites if site.status == "error")
        self.retries = [f"The gateway retries: {reason}" for reason in reasons]

    def take_new_lines(self) -> list[Line]:
        """Return the lines that have changed since they were last returned. More bytes count only now and then.

        There are none until a node says what it does: what runs at once needs no progress.
        """
        if not self._printed and not any(line.message for line in self.lines):
            return []
        new = []
        for line in self.lines:
            key = (line.label, line.node_id)
            text, time = self._printed.get(key, ("", 0.0))
            is_too_soon = rules.parse_pull(text) and rules.parse_pull(line.text) and self._now - time < _BYTES_INTERVAL
            if line.text != text and not is_too_soon:
                self._printed[key] = (line.text, self._now)
                new.append(line)
        return new

    def take_new_retries(self) -> list[str]:
        """Return the `retries` that were not there at the last call."""
        new = [retry for retry in self.retries if retry not in self._printed_retries]
        self._printed_retries = self.retries
        return new

    def _count_seconds(self, workload: StatusWorkload) -> int:
        key = (workload.workload_id, workload.node_id)
        if workload.status in _BUSY:
            self._ended.pop(key, None)
            return int(self._now - self._began.setdefault(key, self._now))
        ended = self._ended.setdefault(key, self._now)
        return int(ended - self._began.get(key, ended))


@contextmanager
def show_services(session: Session, progress: Progress) -> Iterator[Callable[[], None]]:
    """Yield the function that shows ``progress`` after an update. On a terminal, its last state stays."""
    console = _open_terminal(session)
    if console is None:
        yield lambda: _append_lines(session, progress)
        return
    from rich.live import Live

    try:
        with Live(console=console, auto_refresh=False, transient=True, redirect_stdout=False) as live:
            yield lambda: live.update(_draw_screen(console, progress), refresh=True)
    finally:
        if progress.has_waited and progress.lines:
            console.print(_draw_lines(console, progress.lines))


def _open_terminal(session: Session) -> Console | None:
    """Return the console of stderr if lines can be redrawn there."""
    if session.as_json or not sys.stderr.isatty():
        return None
    from rich.console import Console

    console = Console(stderr=True)
    return console if console.is_interactive else None


def _append_lines(session: Session, progress: Progress) -> None:
    for line in progress.take_new_lines():
        time = f" ({duration(line.seconds)})" if line.seconds else ""
        session.note(f"{line.label}: {line.text}{time}")
    for retry in progress.take_new_retries():
        session.note(retry)


def _draw_screen(console: Console, progress: Progress) -> RenderableType:
    """Return the summary, and as many lines as the terminal has room for. Pulls are the last to be left out."""
    from rich.console import Group
    from rich.text import Text

    heading = Text("\n".join(map(printable, (progress.summary, *progress.retries))), "dim")
    room = max(console.height - len(heading.wrap(console, console.width)) - 1, 2)
    if len(progress.lines) <= room:
        return Group(heading, _draw_lines(console, progress.lines))
    ranked = sorted(progress.lines, key=lambda line: (not line.is_busy, not rules.parse_pull(line.message)))
    hidden = set(ranked[room - 1 :])
    shown = [line for line in progress.lines if line not in hidden]
    return Group(heading, _draw_lines(console, shown), Text(f"  and {len(hidden)} more", "dim"))


def _draw_lines(console: Console, lines: Sequence[Line]) -> RenderableType:
    """Return a table whose rows never wrap. Its cells are `Text`, so that rich reads no markup in what a node says."""
    from rich.table import Table
    from rich.text import Text

    table = Table.grid(padding=(0, 1), expand=True)
    table.add_column()
    table.add_column(max_width=console.width // 4)
    table.add_column(ratio=1)
    table.add_column(justify="right", style="dim")
    for column in table.columns:
        column.no_wrap = True
        column.overflow = "crop" if console.options.ascii_only else "ellipsis"
    for line in lines:
        label = Text(printable(line.label), "cyan")
        table.add_row(_draw_mark(console, line), label, _draw_state(console, line), Text(f"{line.seconds} s"))
    return table


def _draw_mark(console: Console, line: Line) -> RenderableType:
    from rich.spinner import Spinner
    from rich.text import Text

    is_ascii = console.options.ascii_only
    if line.is_busy:
        spinner = Spinner("line" if is_ascii else "dots", speed=0.4)
        spinner.start_time = 0.0  # else each new one shows its first frame
        return spinner
    if line.status in _BAD:
        return Text("x" if is_ascii else "✗", "red")
    return Text("+" if is_ascii else "✓", "green")


def _draw_state(console: Console, line: Line) -> RenderableType:
    """Return what a workload does. The bytes of a pull come before its image, as the end may be cut off."""
    from rich.progress_bar import ProgressBar
    from rich.text import Text

    pull = rules.parse_pull(line.message)
    if pull is None:
        return Text(printable(line.text))
    if console.width < _WIDE:
        amount = f"{pull.done:.0f}/{pull.total:.0f} MiB"
        return Text(amount if console.width < _NARROW else f"pulling {amount}")
    segments = console.render(ProgressBar(pull.total, pull.done, width=_BAR_WIDTH))
    bar = Text.assemble(*((segment.text, segment.style or "") for segment in segments))
    bar.align("left", _BAR_WIDTH)  # without colours, rich draws only the part that is done
    image = Text(printable(pull.image.rpartition("/")[2]), "dim")
    return Text.assemble("pulling ", bar, f" {pull.done:.1f} of {pull.total:.1f} MiB  ", image)
