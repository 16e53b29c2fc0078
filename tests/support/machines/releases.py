"""Earlier releases of the package, from the history of this repository."""

import subprocess
import sys
from pathlib import Path

import pytest


def command_of_release(commit, folder):
    """Unpack a release into a folder, and return its command ``workloadmanager``, with the libraries of today."""
    repository = Path(__file__).resolve().parents[3]
    argv = ["git", "archive", "--prefix=workloadmanager/", commit]
    archive = subprocess.run(argv, cwd=repository, capture_output=True, check=False)
    if archive.returncode:
        pytest.skip(f"this needs the commit {commit}, which a shallow clone or a copy without history lacks")
    subprocess.run(["tar", "-x", "-C", folder], input=archive.stdout, check=True)
    return ("env", f"PYTHONPATH={folder}", sys.executable, "-m", "workloadmanager.cli")
