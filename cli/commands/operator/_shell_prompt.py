"""The shell: a Python prompt, or code from ``-c`` or stdin. At the end everything is stopped."""

import ast
import inspect
import os
import sys
import time
import traceback
from collections.abc import Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Any, get_args, get_type_hints

import platformdirs

from .... import errors, signing
from ....bcdb._examine import is_in_use
from ....common.extras import describe_missing
from ....errors import InputError, WorkloadManagerError
from ....host import WorkloadManager
from ....models import FOLDER
from ....schema import Property, Registry
from ....threebot._launcher import j, package
from ..._command import REFUSED, CommandLineError
from ..._session import Session
from ..._text import Column, Style, describe, error_lines, model_of, on_screen, paint, plain, table

WELCOME = """workloadmanager {version}
{begin}; fields(Reservation) explains a model; exit leaves and stops everything.
"""


class RawOutput(str):
    """A string that the interactive Python shell prints without quotes, and with its ANSI colours."""

    __slots__ = ()

    def __repr__(self) -> str:
        return plain(self)

    def __str__(self) -> str:  # for `print`
        return on_screen(self)

    def __pt_repr__(self) -> Any:  # noqa: ANN401 - ptpython calls it
        from prompt_toolkit.formatted_text import ANSI

        return ANSI(self)


def fields(model: object) -> RawOutput:
    """Explain the fields of a model, which is a class or an object of one: ``fields(Reservation)``."""
    schema = model_of(model)
    if schema is None:
        raise InputError("fields explains a class of the models or an object of one, as fields(Reservation)")
    hints = get_type_hints(schema.type, localns=dict(vars(schema.type)))
    columns: Sequence[Column[Property]] = (
        Column("field", lambda field: field.name),
        Column("type", lambda field: _type_name(hints[field.name])),
        Column("what it is", _help_of),
    )
    heading = f"{paint(Style.HEADING, schema.type.__name__)}  {paint(Style.DIM, schema.url)}"
    return RawOutput("\n".join(part for part in (heading, schema.help, table(columns, schema.properties)) if part))


def _type_name(annotation: Any) -> str:  # noqa: ANN401 - whatever a field is annotated with
    name = getattr(annotation, "__name__", str(annotation))
    inner = ", ".join(map(_type_name, get_args(annotation)))
    return f"{name}[{inner}]" if inner else name


def _help_of(field: Property) -> str:
    return "; ".join(part for part in (field.help, field.choices and f"one of {', '.join(field.choices)}") if part)


def names_at_hand() -> dict[str, Any]:
    """Return the globals of a shell, among them a class for each model, as ``ReservationContainer``."""
    registry = Registry(clock=lambda: int(time.time()))
    registry.add_folder(FOLDER)
    registry.resolve()
    names: dict[str, Any] = {"__name__": "__main__", "__doc__": None}
    names.update({schema.type.__name__: schema.type for schema in registry})
    return names | {"package": package, "j": j, "errors": errors, "signing": signing, "fields": fields}


def run(session: Session, code: str, packages: Sequence[str]) -> int:
    """Run code, or stdin, or a prompt if stdin is a terminal; return the exit status.

    ``wm`` is a client of the session's server. Without a server, it is a workload manager that starts here if a store,
    settings or the folders of packages are given.
    """
    names = names_at_hand()
    with ExitStack() as stack:
        stack.callback(package.stop)
        if session.server is not None:
            if packages:
                raise CommandLineError(
                    "--packages runs packages here, and not in a server; name its store with --store"
                )
            names["wm"] = session.manager
        elif session.option("store") is not None or session.configuration or session.settings() or packages:
            names["wm"] = _start(session, packages)
        if code:
            return _run(code, names, "<command>", show_last=True)
        if not sys.stdin.isatty():
            return _run(sys.stdin.read(), names, "<stdin>", show_last=False)
        _open_prompt(names)
        return 0


def _start(session: Session, packages: Sequence[str]) -> WorkloadManager:
    """Start a workload manager. It migrates no model while a server may be using the earlier version."""
    folders = [*packages, *(session.configuration.packages if session.configuration else ())]
    is_alone = not is_in_use(session.location())
    store = session.option("store")
    return package.workloadmanager.start(store, packages=folders, migrate_models=is_alone, **session.settings())


def _run(code: str, names: dict[str, Any], source: str, *, show_last: bool) -> int:
    """Run code, optionally print the value of its last expression, and return the exit status."""
    try:
        tree = ast.parse(code, source)
        last = tree.body.pop() if show_last and tree.body and isinstance(tree.body[-1], ast.Expr) else None
        exec(compile(tree, source, "exec", dont_inherit=True), names)  # noqa: S102 - running what its user types is what a shell is for
        value = None
        if isinstance(last, ast.Expr):
            value = eval(compile(ast.Expression(last.value), source, "eval", dont_inherit=True), names)  # noqa: S307 - as above
        if value is not None:
            sys.stdout.write(f"{plain(describe(value) or repr(value))}\n")
    except WorkloadManagerError as error:
        sys.stderr.writelines(f"{type(error).__name__}: {line}\n" for line in error_lines(error))
        return REFUSED
    except SystemExit as error:
        if error.code is None or isinstance(error.code, int):
            return error.code or 0
        sys.stderr.write(f"{error.code}\n")
        return REFUSED
    except BrokenPipeError, KeyboardInterrupt:
        raise
    except Exception as error:  # noqa: BLE001 - the user's code can raise anything
        frames = error.__traceback__
        while frames is not None and frames.tb_frame.f_code.co_filename != source:
            frames = frames.tb_next
        traceback.print_exception(type(error), error, frames)  # from the user's code on
        return REFUSED
    return 0


def _open_prompt(names: dict[str, Any]) -> None:
    """Run a prompt at the terminal until its user leaves."""
    from importlib.metadata import version  # slow to load

    try:
        prompt = make_prompt(names, history=history_file())
    except ModuleNotFoundError as error:
        library = (error.name or "").partition(".")[0]
        if library not in ("prompt_toolkit", "ptpython"):
            raise
        raise CommandLineError(describe_missing("the prompt", library, "shell")) from error
    begin = "wm is running" if "wm" in names else "start with wm = package.workloadmanager.start()"
    prompt.app.output.write(WELCOME.format(version=version("workloadmanager"), begin=begin))
    prompt.run()


def make_prompt(names: dict[str, Any], *, history: Path | None = None, **terminal: Any) -> Any:  # noqa: ANN401 - of an extra
    """Return a prompt of ptpython with these globals. ``input`` and ``output`` replace those of the terminal."""
    import asyncio  # slow to load

    from ptpython.completer import CompletePrivateAttributes
    from ptpython.repl import PythonRepl

    class Repl(PythonRepl):
        """The Python prompt of ``workloadmanager shell``."""

        def eval(self, line: str) -> object:
            """Run a line. `_` keeps the value itself; the return value is what is shown, as commands show it."""
            awaits = _awaits(line, self.get_compiler_flags())
            try:
                value = asyncio.run(self.eval_async(line)) if awaits else super().eval(line)
            except WorkloadManagerError as error:
                name = paint(Style.ERROR, type(error).__name__)
                return RawOutput("\n".join(f"{name}: {each}" for each in error_lines(error)))
            text = describe(value)
            return value if text is None else RawOutput(text)

    repl = Repl(get_globals=lambda: names, history_filename=None if history is None else str(history), **terminal)
    repl.title = "workloadmanager "
    repl.terminal_title = "workloadmanager"
    repl.show_signature = repl.show_docstring = repl.complete_while_typing = True
    repl.complete_private_attributes = CompletePrivateAttributes.IF_NO_PUBLIC
    repl.confirm_exit = False
    return repl


def _awaits(line: str, flags: int) -> bool:
    """Return whether a line awaits something, and so needs an event loop."""
    try:
        code = compile(line, "<stdin>", "exec", flags=flags, dont_inherit=True)
    except SyntaxError, ValueError:
        return False
    return bool(code.co_flags & inspect.CO_COROUTINE)


def history_file() -> Path | None:
    """Return the private file for the history; None if it cannot be created."""
    try:
        folder = platformdirs.user_state_path("workloadmanager", appauthor=False, ensure_exists=True)
        file = folder / "shell-history"
        descriptor = os.open(file, os.O_WRONLY | os.O_CREAT | os.O_NOFOLLOW | os.O_CLOEXEC, 0o600)
        os.fchmod(descriptor, 0o600)
        os.close(descriptor)
    except OSError:
        return None
    return file
