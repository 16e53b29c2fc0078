"""The progress bar of commands that go through a whole store."""

from __future__ import annotations

import sys
from collections.abc import Iterator
from contextlib import contextmanager

from ..._lazy import bcdb
from ..._session import Session


@contextmanager
def show_progress(session: Session, what: str) -> Iterator[bcdb.Progress]:
    """Show a progress bar on a terminal, and yield the function that updates it."""
    if session.as_json or not sys.stderr.isatty():
        yield lambda _done, _total: None
        return
    from rich.console import Console
    from rich.progress import Progress

    with Progress(console=Console(stderr=True), transient=True) as bar:
        task = bar.add_task(what, total=None)
        yield lambda done, total: bar.update(task, completed=done, total=total or None)
