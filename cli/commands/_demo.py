"""``workloadmanager demo``. The demos themselves are in ``cli/demo/``."""

from __future__ import annotations

from typing import TYPE_CHECKING, Annotated

import typer
from typer import Option

from .._command import command
from .._session import Session

if TYPE_CHECKING:
    pass

CALL_TIMEOUT = "The timeout of each call."
CallTimeout = Annotated[float, Option("--timeout", metavar="SECONDS", min=1, help=CALL_TIMEOUT)]


@command("demo", "", "--simulate", "--web", shared=())
def demo(
    session: Session,  # noqa: ARG001 - every command gets one
    *,
    gedis: Annotated[bool, Option("--gedis", help="Use a server, which is killed and restarted.")] = False,
    web: Annotated[bool, Option("--web", help="Run a small grid instead, with the dashboard.")] = False,
    simulate: Annotated[bool, Option("--simulate", help="Simulate the nodes in any case.")] = False,
    timeout: CallTimeout = 30,
) -> None:
    """Show the whole life of one reservation, in a temporary store.

    For root, its containers really run, if podman and WireGuard are there.
    """
    if web:
        from ..demo._grid import show

        show()
        return
    from ..demo._story import run

    raise typer.Exit(run(gedis=gedis, simulate=simulate, timeout=timeout))
