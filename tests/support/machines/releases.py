"""Earlier releases of the package, from the history of this repository."""

import shutil
import subprocess
import sys
from pathlib import Path

import pytest

_unpacked = {}  # by commit; a later test finds the release compiled there


def command_of_release(commit, folder):
    """Unpack a release into a folder, and return its command ``workloadmanager``, with the libraries of today."""
    if commit in _unpacked and _unpacked[commit].exists():
        shutil.copytree(_unpacked[commit], folder / "workloadmanager", ignore=shutil.ignore_patterns("tests", "docs"))
    else:
        _unpack(commit, folder)
        _unpacked[commit] = folder / "workloadmanager"
    return ("env", f"PYTHONPATH={folder}", sys.executable, "-m", "workloadmanager.cli")


def _unpack(commit, folder):
    repository = Path(__file__).resolve().parents[3]
    argv = ["git", "archive", "--prefix=workloadmanager/", commit]
    archive = subprocess.run(argv, cwd=repository, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this needs the commit {commit}, which a shallow clone or a copy without history lacks")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
