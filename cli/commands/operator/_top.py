"""``workloadmanager clock``, and the commands without a noun: attention, completion, demo, doctor, metrics, shell."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Sequence
from enum import StrEnum
from typing import TYPE_CHECKING, Annotated

import typer
from typer import Argument, Option

from ....common.words import count, duration
from ..._command import COMPLETE, NO_JSON, NO_SETTINGS, PROGRAM, command
from ..._files import CONFIGURATION, SINGLE_HOST
from ..._lazy import rules
from ..._session import Session
from ..._text import Column, time_text

if TYPE_CHECKING:
    from ....models.replies import AttentionActor

DOES = {
    "sign_customer": "sign as the customer",
    "sign_provision": "sign for provision",
    "sign_farmer": "sign that they were paid",
    "set_workload_result": "report on workloads",
    "workload_deleted": "delete workloads",
    "look": "look at a workload that failed",
    "upload": "run up, to upload an image",
    "check_backups": "find out why a backup is overdue or damaged",
    "check_certificate": "find why a certificate is not renewed",
    "allow_pause": "allow backups a longer pause",
    "free_space": "enlarge a volume that is nearly full, or delete files",
    "free_port": "stop a program that has taken an open port",
    "outage": "ask the farmer about an offline node",
    "sign_extend": "agree to an extension",
    "sign_extend_paid": "sign that an extension is paid",
    "sign_change": "agree to a change",
    "sign_change_paid": "sign that more capacity is paid",
    "payment_returned": "say that a payment is back",
    "refund": "return a payment",
    "end": "extend what ends soon, or copy its data",
    "nodes_approve": "approve nodes",
    "node_offline": "bring nodes back online",
    "node_clone": "shut down the copy of a node, then resume it",
    "node_disk": "free space on the disk of nodes",
    "node_images": "free space for images on nodes",
    "node_run": "free space in /run of nodes",
    "node_names": "repair the name servers of nodes",
    "node_firewall": "fix the firewall of nodes",
    "node_certificate": "find why a certificate is not renewed at",
    "node_pool": "free space in the pool of nodes",
    "node_memory": "free memory on nodes",
    "compare_payments": "compare `farm earnings` with the payments received",
}
"""The actions by the call that performs them."""
DOES_FREE = {
    "sign_farmer": "accept what is free",
    "sign_extend_paid": "accept a free extension",
    "sign_change_paid": "accept more capacity, which is free",
}
SHOWN_BY_NODE = ("nodes_approve", "node_")  # how the tasks begin for which `node show` has advice
MAX_SHOWN = 5  # how many reservations are listed for each actor
SHORT_ID = 12  # how much of a node's id is shown; commands take its beginning


def _who(actor: AttentionActor) -> str:
    if actor.name:
        return f"{actor.name} ({actor.who})"
    if actor.silent > rules.OFFLINE_AFTER:
        return f"{actor.who} (offline for {duration(actor.silent)})"
    return actor.who


def _first(things: Sequence[object], number: int) -> str:
    return ", ".join(map(str, things[:MAX_SHOWN])) + (f" and {number - MAX_SHOWN} more" if number > MAX_SHOWN else "")


def _does(actor: AttentionActor) -> str:
    action = (DOES | DOES_FREE if actor.free else DOES).get(actor.does, actor.does)
    if actor.nodes and actor.does != "compare_payments":
        return f"{action}: {_first([node_id[:SHORT_ID] for node_id in actor.nodes], actor.number)}"
    return action


def _reservations(actor: AttentionActor) -> str:
    return _first(actor.reservations, len(actor.reservations) if actor.nodes else actor.number)


COLUMNS: Sequence[Column[AttentionActor]] = (
    Column("", lambda actor: "!" if actor.urgent else ""),
    Column("who", _who, folds=True),
    Column("has to", _does),
    Column("reservations", _reservations),
    Column("until (UTC)", lambda actor: time_text(actor.until)),
)
Full = Annotated[bool, Option("--full", help="Check the whole store, even a large one.")]
Code = Annotated[str, Option("-c", metavar="CODE", help="Run this code, print its value, and exit.")]
PACKAGES = "Also run the package in this folder. Can be repeated."
Packages = Annotated[list[str] | None, Option("--packages", metavar="FOLDER", help=PACKAGES)]
CALL_TIMEOUT = "The timeout of each call."
CallTimeout = Annotated[float, Option("--timeout", "--patience", metavar="SECONDS", min=1, help=CALL_TIMEOUT)]
Shell = StrEnum("Shell", ["bash", "zsh", "fish"])
ShellName = Annotated[Shell, Argument(metavar="SHELL", help="bash, zsh or fish.")]


@command("attention", "", "--connect tcp://127.0.0.1:8901")
def attention(session: Session) -> None:
    """Show who has to act next, the most urgent first.

    A ! marks what needs attention: a reservation that becomes invalid within three hours, a failed workload, a
    volume that is nine tenths full, a node that takes more than ten minutes to report, or one that should run
    something and is offline.
    """
    reply = session.manager.reservations_attention()
    empty = "The operator has to act." if reply.recovery else "Nobody has to act."
    session.rows(reply, reply.actors, columns=COLUMNS, empty=empty)
    if reply.recovery:
        session.note(reply.recovery)
        if session.may_act_as("operator"):
            session.next_step("recovery show")
    if reply.clock:
        session.note(reply.clock)
        if session.may_act_as("operator"):
            session.next_step("clock confirm")
    elif waiting := [actor for actor in reply.actors if actor.does.startswith(SHOWN_BY_NODE)]:
        session.next_step(f"node show {shlex.quote(waiting[0].nodes[0])}")


@command("clock confirm", "", "--connect tcp://127.0.0.1:8901")
def confirm(session: Session) -> None:
    """Confirm that the clock is right after it jumped, or after the server was off.

    From then on, deadlines follow the clock again, so reservations can end at once.
    """
    reply = session.manager.clock_confirm()
    hours = count(abs(reply.gap) // 3600, "hour")
    if reply.gap > 0:
        session.say(reply, f"Deadlines follow the clock again; they were {hours} behind it.")
    else:
        session.say(reply, f"The clock is right{f'; it was set back by {hours}' if reply.gap else ''}.")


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
        from ...demo._grid import show

        show()
        return
    from ...demo._story import run

    raise typer.Exit(run(gedis=gedis, simulate=simulate, timeout=timeout))


@command(
    "doctor",
    "",
    "--config /etc/workloadmanager/serve.toml --full",
    "--store postgresql://grid@db1,db2,db3/grid",
    "--connect tcp://127.0.0.1:8901 --json",
    shared=NO_SETTINGS,
)
def doctor(session: Session, *, full: Full = False) -> None:
    """Find the problems of a store or a server, and how to fix them.

    This changes nothing. The exit status is 1 if something is wrong, and 0 if there are only warnings.
    """
    from ._app_backups import check_app_backups
    from ._doctor import check_manager, report  # not at the top, as the help of all commands does not need the store

    checks = check_manager(session, full=full)
    is_logged_in = any(check.name == "login" for check in checks)
    if is_logged_in and session.role.startswith("user:"):
        checks += check_app_backups(session.manager, int(session.role.removeprefix("user:")))
    if session.given("config") == str(CONFIGURATION) and SINGLE_HOST.exists() and not os.geteuid():
        from ..setup._single_host import check_installed

        checks += check_installed()
    report(session, checks)


@command(
    "shell",
    "",
    "--store shop -c 'wm.reservation_list()'",
    "--connect tcp://127.0.0.1:8901",
    "< script.py",
    shared=NO_JSON,
)
def shell(session: Session, *, code: Code = "", packages: Packages = None) -> None:
    """Open a Python prompt with package, j, errors, signing and the models.

    With --store, --config, --set or --packages, wm is a workload manager that starts here; with --connect, wm is a
    client of that server. Without a terminal, the code on stdin runs. Leaving the shell stops all that it started.
    """
    from ._shell import run

    raise typer.Exit(run(session, code, packages or ()))


@command(
    "completion",
    'eval "$(workloadmanager completion bash)"',
    'eval "$(workloadmanager completion zsh)"',
    "workloadmanager completion fish > ~/.config/fish/completions/workloadmanager.fish",
    shared=(),
)
def completion(session: Session, shell: ShellName) -> None:
    """Print a script that completes commands, options, names and ids in your shell.

    To install it, add `eval "$(workloadmanager completion bash)"` to ~/.bashrc, or the same for zsh to ~/.zshrc. For
    fish, write it to ~/.config/fish/completions/workloadmanager.fish.
    """
    os.environ[COMPLETE] = f"source_{shell}"
    session.call_on_close(lambda: os.environ.pop(COMPLETE))
    session.find_root().command.main(prog_name=PROGRAM, obj={})


@command(
    "metrics",
    "--connect tcp://127.0.0.1:8901",
    "--connect unix:///run/workloadmanager/gedis.sock > /var/lib/node_exporter/grid.prom",
    shared=NO_JSON,
)
def metrics(session: Session) -> None:
    """Print metrics in the text format of Prometheus.

    Without --connect, the workload manager starts on the store, and the metrics describe the store alone.
    """
    sys.stdout.write(session.handle_or_client.metrics())
