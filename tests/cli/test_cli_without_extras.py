"""The command line where only the package itself is installed, without the libraries of its extras."""

import subprocess
import sys

import pytest
from support.steps.commands import PROGRAM


def run(*arguments):
    return subprocess.run([sys.executable, "-c", PROGRAM, *arguments], capture_output=True, text=True, check=False)


@pytest.mark.process
@pytest.mark.parametrize(
    ("arguments", "extra"),
    [
        (("serve", "--store", "{folder}/grid"), "server"),
        (("reservation", "list", "--connect", "tcp://127.0.0.1:8901"), "server"),
        (("user", "list", "--store", "postgresql:///grid"), "postgres"),
    ],
    ids=["a server", "a client", "a database"],
)
def test_what_needs_an_extra_names_it(tmp_path, arguments, extra):
    done = run(*(argument.format(folder=tmp_path) for argument in arguments))
    assert f"which is not installed: pip install 'workloadmanager[{extra}]'" in done.stderr
    assert "fault" not in done.stderr
    assert done.returncode == 1
