"""Installs a 3Bot with the commands of the guide. Nothing of the 3Bot runs here."""

import os
import re
import shutil
import subprocess
import sys
from pathlib import Path

HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[1]
HEADINGS = {"beside": "Beside the server", "inside": "Inside the 3Bot"}


def read_block(way, language):
    """Return the lines of a block in the guide's section about one way."""
    section = (REPOSITORY / "docs/threebot.md").read_text("utf-8").split(f"\n## {HEADINGS[way]}\n")[1]
    block = re.search(rf"(?s)```{language}\n(.*?)```", section)[1]
    return [line.removeprefix("$ ") for line in block.splitlines()]


def list_pyenv_folders():
    """Return the folders with the Pythons of pyenv, of which uv would find only the selected one."""
    root = Path(os.environ.get("PYENV_ROOT") or Path.home() / ".pyenv")
    return [str(folder) for folder in sorted(root.glob("versions/3.*/bin"))]


def install(way, home):
    """Put a copy of the repository and a 3Bot into a home folder."""
    clone = home / "workloadmanager"
    shutil.copytree(REPOSITORY, clone, ignore=shutil.ignore_patterns(".*", "build", "*.egg-info", "__pycache__"))
    *commands, shell = read_block(way, "console")
    assert shell == "jsng"
    assert all(command.startswith(("uv ", ". ")) for command in commands)
    pins = f"trials/threebot/{way}.txt"
    path = os.pathsep.join([str(Path(sys.executable).parent), *list_pyenv_folders(), os.environ["PATH"]])
    environment = os.environ | {"PATH": path, "UV_CONSTRAINT": pins, "UV_BUILD_CONSTRAINT": pins}
    script = "\n".join([*commands, "uv pip freeze --exclude workloadmanager"])
    installed = subprocess.check_output(["bash", "-ec", script], cwd=clone, env=environment, text=True)
    assert set(installed.splitlines()) <= set((clone / pins).read_text().splitlines()), "a library has no pin"
