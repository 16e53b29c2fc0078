"""The command line: ``workloadmanager``.

This folder has the parsing, the session, the output and the key files. The commands are in ``commands/``.
Begin with ``_app.py``, which finds and runs a command, and ``_session.py``, which every command uses.
"""

import atexit
import gc
import sys
from collections.abc import Sequence

__all__ = ["main"]

_YOUNG_OBJECTS = 250_000  # until the first collection of garbage; imports create over 100,000, and free few


def main(arguments: Sequence[str] | None = None) -> int:
    """Run the command line and return its exit status.

    Arguments:
        arguments: what follows the program's name; None takes them from `sys.argv`.

    Returns:
        0 if it is done, 1 if it was refused, 2 if the command line is wrong, 130 after Ctrl-C, 141 if the
        reader of the output has closed it, 143 after SIGTERM.
    """
    if sys.platform == "win32":
        sys.stderr.write(
            "workloadmanager does not run on Windows itself. Run `wsl --install`, and install it in WSL.\n"
        )
        return 1
    gc.set_threshold(_YOUNG_OBJECTS)
    atexit.register(gc.freeze)  # skips the last collection, which takes a fifth of the time of a short command
    from ._app import run

    return run(sys.argv[1:] if arguments is None else arguments)
