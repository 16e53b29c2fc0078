"""``workloadmanager completion`` prints a script for a shell. ``cli/_completion.py`` answers that script."""

from __future__ import annotations

from enum import StrEnum
from typing import Annotated

from typer import Argument, echo

from .._command import COMPLETE, PROGRAM, command
from .._session import Session

Shell = StrEnum("Shell", ["bash", "zsh", "fish"])
ShellName = Annotated[Shell, Argument(metavar="SHELL", help="bash, zsh or fish.")]


@command(
    "completion",
    'eval "$(workloadmanager completion bash)"',
    'eval "$(workloadmanager completion zsh)"',
    "workloadmanager completion fish > ~/.config/fish/completions/workloadmanager.fish",
    shared=(),
)
def completion(_session: Session, shell: ShellName) -> None:
    """Print a script that completes commands, options, names and ids in your shell.

    To install it, add `eval "$(workloadmanager completion bash)"` to ~/.bashrc, or the same for zsh to ~/.zshrc. For
    fish, write it to ~/.config/fish/completions/workloadmanager.fish.
    """
    from typer.completion import get_completion_script  # type: ignore[attr-defined]

    echo(get_completion_script(prog_name=PROGRAM, complete_var=COMPLETE, shell=shell))
