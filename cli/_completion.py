"""Completion in the shells, for the scripts that typer installs there.

The metavar of a parameter says which values complete it, so commands need no code of their own.
"""

from __future__ import annotations

import io
import os
import re
import shlex
import signal
import sys
from collections.abc import Callable, Iterable, Mapping
from contextlib import redirect_stderr, suppress
from itertools import chain
from typing import TYPE_CHECKING, Any, NamedTuple, get_args

from ._command import PROGRAM, Group
from ._files import read_logins
from ._lazy import bcdb, client
from ._session import Session

if TYPE_CHECKING:
    from ..models.manager import Manager

SERVER_TIMEOUT = 1.0  # seconds to wait for a server; then nothing is completed
MAX_RESERVATIONS = 200  # how many reservations are offered, the newest first
JOINS = re.compile(r"[:=]+")  # what bash splits off as separate words
SPECIAL = re.compile(r"[^\w@%+,./:=-]")

type Items = Iterable[tuple[str, str]]
"""Completions, each with a description that may be empty."""


class CompletionLine(NamedTuple):
    """The line that a shell wants completed: its whole words, the partial last one, and the prefix that bash keeps."""

    words: list[str]
    last: str
    kept: int = 0
    quote: str = ""


def answer(program: Group, asked: str) -> int:
    """Write the completions for a shell, and return the exit status. Errors are never shown."""
    line = CompletionLine([], "")
    found = None
    with suppress(Exception), redirect_stderr(io.StringIO()):  # an error would spoil the line that is being typed
        line = _bash_line() if asked == "complete_bash" else _split(os.environ["_TYPER_COMPLETE_ARGS"])
        items = _following(program, line)
        if os.environ.get("_TYPER_COMPLETE_FISH_ACTION") == "is-args":  # fish asks this first: 1 means files
            return int(items is None)
        if items is not None:
            found = {value: about for value, about in items if value.casefold().startswith(line.last.casefold())}
    sys.stdout.write(WRITERS[asked](line, found))
    return 0


def _split(text: str) -> CompletionLine:
    """Split an unfinished line into words; the last one may be empty or have an open quote."""
    for quote in ("", '"', "'"):
        with suppress(ValueError):
            *words, last = shlex.split(f"{text}\0{quote}")
            return CompletionLine(
                [os.path.expandvars(word) for word in words[1:]], last.removesuffix("\0"), quote=quote
            )
    return CompletionLine([], "")


def _bash_line() -> CompletionLine:
    """Join the words that bash splits at colons and equals signs; it replaces only the last part of them."""
    parts = os.environ["COMP_WORDS"].split("\n")[: int(os.environ["COMP_CWORD"]) + 1]
    words: list[str] = []
    for before, part in zip(["", *parts], parts, strict=False):
        if words and (JOINS.fullmatch(before) or JOINS.fullmatch(part)):
            words[-1] += part
        else:
            words.append(part)
    kept = len(words[-1]) - (0 if JOINS.fullmatch(parts[-1]) else len(parts[-1]))
    return _split(" ".join(words))._replace(kept=kept)


def _following(program: Group, line: CompletionLine) -> Items | None:
    """Return the completions of the last word; None for files."""
    parts = (word.split("=", 1) if word.startswith("--") else [word] for word in (*line.words, line.last))
    *words, last = chain.from_iterable(parts)
    here, given, parameter = _walk(program, words)
    if parameter and parameter.param_type_name == "option":
        values = _values(parameter, last, given)
        flag = line.last.removesuffix(last)
        return values and ((f"{flag}{value}", about) for value, about in values)
    if last.startswith("-"):
        options = [parameter for parameter in here.params if parameter.param_type_name == "option"]
        return [(option.opts[0], option.help) for option in options]
    if isinstance(here, Group):
        return [(name, about.partition(".")[0]) for name, about in here.summaries()]
    return _values(parameter, last, given) if parameter else []


def _walk(command: Any, words: list[str]) -> tuple[Any, dict[str, str], Any]:  # noqa: ANN401 - typer's type has no public name
    """Parse complete words. Return the command, the options given so far, and the parameter that comes next."""
    given = dict[str, str]()
    arguments = 0
    option = None
    for word in words:
        if option is not None:
            given[option.name] = word
            option = None
        elif word.startswith("-") and word != "-":
            valued = (parameter for parameter in command.params if not getattr(parameter, "is_flag", True))
            option = next((each for each in valued if word in each.opts), None)
        elif isinstance(command, Group):
            command = command.get_command(None, word)
        else:
            arguments += 1
    left = [parameter for parameter in command.params if parameter.param_type_name == "argument"][arguments:]
    return command, given, option or next(iter(left), None)


def _values(parameter: Any, typed: str, given: Mapping[str, str]) -> Items | None:  # noqa: ANN401 - as above
    """Return the possible values of a parameter; None for files."""
    kind = parameter.type_descriptor.annotation
    kind = (*get_args(kind), kind)[0]  # of the items of a list
    if choices := getattr(kind, "__members__", None):
        return [(str(choice), "") for choice in choices]
    metavar = str(parameter.metavar).strip("[]")
    metavar = parameter.name.upper() if metavar == "ID" else metavar
    if metavar == "ID|APP":
        metavar = "RESERVATION"
    if parameter.name in ("service", "services") and parameter.param_type_name == "argument":
        metavar = "GWID"
    if metavar in FILES or (metavar == "KEY" and "/" in typed):
        return None
    return _live(metavar, Session(Group(name=PROGRAM), obj={**given, "settings": ()}))


def _live(metavar: str, session: Session) -> Items:
    """Yield the values for a metavar from key files, the models, a store or a server."""
    if metavar == "KEY":
        yield from ((name, "") for name in session.keyring().names())
    elif metavar.endswith("LOGIN"):
        yield from ((name, login["connect"]) for name, login in read_logins(session.logins)["grids"].items())
    elif metavar == "PART":
        from .commands.farmer._node import Kind

        yield from ((kind, "") for kind in Kind)
    elif metavar in LIVE and _may_ask(session):
        with session.handle_or_client as manager:
            yield from LIVE[metavar](manager)


def _may_ask(session: Session) -> bool:
    """Return whether there is a store, or a server that needs no passphrase. The timeout for a server starts here.

    A store with an older layout is not opened, because that would upgrade it without a backup.
    """
    if not session.server:
        return bcdb.recognise_store(session.folder(), full=None).layout == str(bcdb.LAYOUT)
    _ = client.Client  # imported before the timeout starts
    signal.signal(signal.SIGALRM, lambda *_: os._exit(0))
    signal.setitimer(signal.ITIMER_REAL, SERVER_TIMEOUT)
    login = session.option("login")
    if not login:
        return not session.option("role") or bool(session.given("secret")) or "@" in session.server
    return session.key_file(login).lock is None


def _nodes(manager: Manager) -> Items:
    """Return the names of nodes, then the ids of all."""
    found = manager.nodes_find().nodes
    names = [(node.name, f"node {node.node_id}") for node in found if node.name]
    return [*names, *((node.node_id, node.name) for node in found)]


def _workloads(manager: Manager) -> Items:
    """Yield the workloads of the newest reservations that nodes have, by name and by global id."""
    for status in manager.reservation_list(
        state=["deploy", "delete"], status=True, order="newest", limit=MAX_RESERVATIONS
    ).statuses:
        for workload in status.workloads:
            if workload.name:
                yield f"{workload.workload_id.partition('-')[0]}/{workload.name}", workload.status
            yield workload.workload_id, workload.name


LIVE: Mapping[str, Callable[[Manager], Items]] = {
    "RESERVATION": lambda manager: (
        (str(reservation.id), str(reservation.next_action))
        for reservation in manager.reservation_list(order="newest", limit=MAX_RESERVATIONS).reservations
    ),
    "TID|NAME": lambda manager: ((user.name, f"user {user.id}") for user in manager.phonebook.list()),
    "ID|NAME": lambda manager: ((farm.name, f"farm {farm.id}") for farm in manager.directory.list_farms()),
    "NODE": _nodes,
    "GWID": _workloads,
}
"""The values that a store or a server has, by metavar."""
FILES = frozenset({"FILE", "FILE|APP|SERVICE...", "FILE|SERVICE...", "PATH", "DIR", "FOLDER", "FROM", "TO", "BACKUP"})


def _for_bash(line: CompletionLine, found: Mapping[str, str] | None) -> str:
    r"""Return a line for each value, escaped for bash; without any, bash completes files."""
    values = [each[line.kept :] for each in found or ()]
    if line.quote == "'":
        values = [value.replace("'", r"'\''") for value in values]
    else:
        special = re.compile(r'["$`\\]') if line.quote else SPECIAL
        values = [special.sub(r"\\\g<0>", value) for value in values]
    return "".join(f"{value}{line.quote}\n" for value in values)


def _for_zsh(_: CompletionLine, found: Mapping[str, str] | None) -> str:
    """Return the command that zsh runs. The names in it are escaped, as other people may have chosen them."""
    if found is None:
        return "compset -P '--*='; _files"
    values = " ".join(map(_quoted, found))
    shown = " ".join(_quoted(f"{value}  -- {about}" if about else value) for value, about in found.items())
    return f"local -a values=({values}) shown=({shown}); compadd -U -l -V {PROGRAM} -d shown -a values"


def _quoted(text: str) -> str:
    return "$'" + re.sub(r"[^\w]", lambda each: "".join(f"\\x{byte:02x}" for byte in each[0].encode()), text) + "'"


WRITERS: Mapping[str, Callable[[CompletionLine, Mapping[str, str] | None], str]] = {
    "complete_bash": _for_bash,
    "complete_zsh": _for_zsh,
    "complete_fish": lambda _, found: "".join(f"{value}\t{about}\n" for value, about in (found or {}).items()),
}
