"""Shows what nodes do while a command waits: a line for each service, redrawn on a terminal and appended elsewhere."""

from __future__ import annotations

import sys
from collections.abc import Callable, Iterator, Sequence
from contextlib import contextmanager
from functools import partial
from typing import TYPE_CHECKING

from ...errors import printable
from .._lazy import apps
from .._session import Session

if TYPE_CHECKING:
    from rich.console import Console, RenderableType


_BAD = ("error", "reverted", "lost", "offline")
_WIDE = 72  # columns, from which a pull has a bar and names its image
_NARROW = 40  # columns, below which a pull has only its bytes
_BAR_WIDTH = 12


def choose_display(session: Session) -> apps.Display:
    """Return how a command shows its waits."""
    return partial(_show_wait, session)


@contextmanager
def _show_wait(session: Session, progress: apps.ProgressTracker) -> Iterator[Callable[[], None]]:
    console = _open_terminal(session)
    display = partial(_redraw, console) if console else apps.report_progress(lambda event: session.note(event.text))
    try:
        with display(progress) as refresh:
            yield refresh
    except KeyboardInterrupt:
        if not session.as_json:  # on stderr, as the same signal may have ended the reader of a pipe
            sys.stderr.write("What is signed stays signed, and the node goes on with it.\n")
        raise


@contextmanager
def _redraw(console: Console, progress: apps.ProgressTracker) -> Iterator[Callable[[], None]]:
    """Yield the function that draws ``progress`` after an update. Its last state stays on the terminal."""
    from rich.live import Live

    progress.is_watched = True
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


def _draw_screen(console: Console, progress: apps.ProgressTracker) -> RenderableType:
    """Return the summary, and as many lines as the terminal has room for. Pulls are the last to be left out."""
    from rich.console import Group
    from rich.text import Text

    heading = Text("\n".join(map(printable, (progress.summary, *progress.retries))), "dim")
    room = max(console.height - len(heading.wrap(console, console.width)) - 1, 2)
    if len(progress.lines) <= room:
        return Group(heading, _draw_lines(console, progress.lines))
    ranked = sorted(progress.lines, key=lambda line: (not line.is_busy, not line.pull))
    hidden = set(ranked[room - 1 :])
    shown = [line for line in progress.lines if line not in hidden]
    return Group(heading, _draw_lines(console, shown), Text(f"  and {len(hidden)} more", "dim"))


def _draw_lines(console: Console, lines: Sequence[apps.ProgressLine]) -> RenderableType:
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


def _draw_mark(console: Console, line: apps.ProgressLine) -> RenderableType:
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


def _draw_state(console: Console, line: apps.ProgressLine) -> RenderableType:
    """Return what a workload does. The bytes of a pull come before its image, as the end may be cut off."""
    from rich.progress_bar import ProgressBar
    from rich.text import Text

    pull = line.pull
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
