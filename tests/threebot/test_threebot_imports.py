"""What a program imports: no more than what it uses, since imports are most of what a short program waits for."""

import subprocess
import sys

import pytest

UNUSED = {
    "import workloadmanager; assert {'start', 'connect', 'NodeAgent'} <= set(dir(workloadmanager))": (
        "asyncio lmdb msgspec nacl pykka rich tomlkit typer workloadmanager.errors workloadmanager.threebot"
    ),
    "from workloadmanager import start; start(':memory:').stop()": (
        "nacl.bindings prompt_toolkit rich sqlite3 tomlkit typer "
        "workloadmanager.cli workloadmanager.client workloadmanager.server"
    ),
    "from workloadmanager import server; assert server.Gedis and server.serve": (
        "hiredis jinja2 redis starlette uvicorn uvloop"
    ),
    "from workloadmanager.cli import main; assert main(['--version']) == 0": "asyncio workloadmanager.server",
    "from workloadmanager.cli import main; assert main(['--help']) == 0": (
        "asyncio lmdb nacl prompt_toolkit pykka tomlkit "
        "workloadmanager.engine workloadmanager.bcdb workloadmanager.rules workloadmanager.threebot"
    ),
    "import workloadmanager.client.image_registry": "msgspec workloadmanager.rules",
    "import workloadmanager.node.ssh._listener": "pykka workloadmanager.drafts workloadmanager.node.containers",
}
"""Programs, each with modules that it does not need."""


@pytest.mark.process
@pytest.mark.parametrize("program", UNUSED)
def test_what_is_not_used_is_not_imported(program):
    """A program that waits for it would wait for nothing."""
    program += "; import sys; print('modules:', *sys.modules)"
    done = subprocess.run([sys.executable, "-c", program], check=True, capture_output=True, text=True)
    imported = done.stdout.partition("modules: ")[2].split()
    assert "workloadmanager" in imported
    assert {*imported} & {*UNUSED[program.partition("; import sys")[0]].split()} == set()
