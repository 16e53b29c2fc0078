"""The prompt: ptpython with readable objects and errors."""

import asyncio
import inspect
import os
from importlib.metadata import version
from pathlib import Path
from typing import Any

import platformdirs
from prompt_toolkit.input import Input
from prompt_toolkit.output import Output
from ptpython.completer import CompletePrivateAttributes
from ptpython.repl import PythonRepl

from ..errors import WorkloadManagerError
from ._printing import Shown, describe
from ._text import Look, mistakes, paint

WELCOME = """workloadmanager {version}
{begin}; fields(Reservation) explains a model; exit leaves and stops everything.
"""


class Repl(PythonRepl):
    """A prompt that prints as the command line does."""

    def eval(self, line: str) -> object:
        """Run a line. `_` keeps the value itself; the return value is what is shown."""
        try:
            value = asyncio.run(self.eval_async(line)) if self._awaits(line) else super().eval(line)
        except WorkloadManagerError as error:
            name = paint(Look.ERROR, type(error).__name__)
            return Shown("\n".join(f"{name}: {mistake}" for mistake in mistakes(error)))
        text = describe(value)
        return value if text is None else Shown(text)

    def _awaits(self, line: str) -> bool:
        """Tell whether a line awaits something, and so needs an event loop."""
        try:
            code = compile(line, "<stdin>", "exec", flags=self.get_compiler_flags(), dont_inherit=True)
        except (SyntaxError, ValueError):
            return False
        return bool(code.co_flags & inspect.CO_COROUTINE)


def make_prompt(
    names: dict[str, Any], *, history: Path | None = None, source: Input | None = None, target: Output | None = None
) -> Repl:
    """Return a prompt with these globals, by default on the terminal."""
    repl = Repl(
        get_globals=lambda: names,
        history_filename=None if history is None else str(history),
        input=source,
        output=target,
    )
    repl.title, repl.terminal_title = "workloadmanager ", "workloadmanager"
    repl.show_signature = repl.show_docstring = repl.complete_while_typing = True
    repl.complete_private_attributes = CompletePrivateAttributes.IF_NO_PUBLIC
    repl.confirm_exit = False
    return repl


def open_prompt(names: dict[str, Any]) -> None:
    """Run a prompt at the terminal until its user leaves."""
    prompt = make_prompt(names, history=history_file())
    begin = "wm is running" if "wm" in names else "start with wm = package.workloadmanager.start()"
    prompt.app.output.write(WELCOME.format(version=version("workloadmanager"), begin=begin))
    prompt.run()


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
