"""The shell: a Python prompt, or code from ``-c`` or stdin. At the end everything is stopped."""

import ast
import sys
import time
import traceback
from contextlib import ExitStack
from typing import Any

from .. import errors, signing
from ..errors import WorkloadManagerError
from ..launcher import j, package
from ..models import FOLDER
from ..schema import Registry
from ._command import REFUSED, Misuse
from ._printing import describe, fields
from ._session import Session
from ._text import mistakes, plain

INSTALL = "pip install 'workloadmanager[shell]'"


def names_at_hand() -> dict[str, Any]:
    """Return the globals of a shell, among them a class for each model, as ``ReservationContainer``."""
    registry = Registry(clock=lambda: int(time.time()))
    registry.add_folder(FOLDER)
    registry.resolve()
    names: dict[str, Any] = {"__name__": "__main__", "__doc__": None}
    names.update({schema.type.__name__: schema.type for schema in registry})
    return names | {"package": package, "j": j, "errors": errors, "signing": signing, "fields": fields}


def run(session: Session, code: str) -> int:
    """Run code, or stdin, or a prompt if stdin is a terminal; return the exit status.

    ``wm`` is a client of the session's server. Without a server, it is a workload manager that starts here if a store
    or settings are given.
    """
    names, store, settings = names_at_hand(), session.option("store"), session.settings()
    with ExitStack() as stack:
        stack.callback(package.stop)
        if session.server is not None:
            names["wm"] = session.manager
        elif store is not None or settings:
            names["wm"] = package.workloadmanager.start(store, **settings)
        if code:
            return _run(code, names, "<command>", show_last=True)
        if not sys.stdin.isatty():
            return _run(sys.stdin.read(), names, "<stdin>", show_last=False)
        _open_prompt(names)
        return 0


def _open_prompt(names: dict[str, Any]) -> None:
    try:
        from ._prompt import open_prompt
    except ModuleNotFoundError as error:
        missing = (error.name or "").partition(".")[0]
        if missing not in ("prompt_toolkit", "ptpython"):
            raise
        raise Misuse(f"the prompt needs {missing}, which is not installed: {INSTALL}") from error
    open_prompt(names)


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
        sys.stderr.writelines(f"{type(error).__name__}: {line}\n" for line in mistakes(error))
        return REFUSED
    except SystemExit as error:
        if error.code is None or isinstance(error.code, int):
            return error.code or 0
        sys.stderr.write(f"{error.code}\n")
        return REFUSED
    except (BrokenPipeError, KeyboardInterrupt):
        raise
    except Exception as error:  # noqa: BLE001 - the user's code can raise anything
        place = error.__traceback__
        while place is not None and place.tb_frame.f_code.co_filename != source:
            place = place.tb_next
        traceback.print_exception(type(error), error, place)  # from the user's code on
        return REFUSED
    return 0
