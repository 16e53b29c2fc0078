"""All commands and a way to run them without the extras."""

from workloadmanager.cli._app import application  # no doorway: the tree is the command line's own

EXTRAS = ("dns", "jinja2", "psycopg", "psycopg_pool", "ptpython", "starlette", "uvicorn", "uvloop")
PROGRAM = f"""
import sys
sys.modules |= dict.fromkeys({EXTRAS})  # None stands for a module that cannot be imported
from workloadmanager.cli import main
sys.exit(main(sys.argv[1:]))
"""


def commands(command, path):
    """Yield the whole command line, each noun, and each shown verb, by what is typed for it."""
    yield path, command
    for name, _ in command.summaries() if hasattr(command, "commands") else ():
        yield from commands(command.get_command(None, name), f"{path} {name}")


COMMANDS = dict(commands(application(), "workloadmanager"))
VERBS = {path: command for path, command in COMMANDS.items() if not getattr(command, "commands", {})}
