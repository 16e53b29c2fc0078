"""Earlier releases of the package, from the history of this repository."""

import configparser
import fcntl
import hashlib
import shutil
import subprocess
import sys
from pathlib import Path
from unittest.mock import patch

import pytest
from platformdirs import user_cache_path

from workloadmanager.directory.calls.nodes import NodesOffer

_REPOSITORY = Path(__file__).resolve().parents[3]
_CACHE = user_cache_path("workloadmanager-tests") / "pythons"

_unpacked = {}  # by commit; a later test finds the release compiled there


@pytest.fixture
def earlier_server():
    """Lets nodes before 0.22 get orders as in their time, by passing them off as those of another maker.

    Calling it ends that, for new offers.
    """
    store_offer = NodesOffer.nodes_offer

    def disguise(self, *, version="", architecture="", **offer):
        return store_offer(self, version=version, architecture=architecture if version else "", **offer)

    stand_in = patch.object(NodesOffer, "nodes_offer", disguise)
    stand_in.start()
    yield stand_in.stop
    stand_in.stop()


def install_release(commit, folder):
    """Return the command of a release for a node. That has Debian's Python, as releases up to 0.21 refuse conda's."""
    return command_of_release(commit, folder, provide_debian_python())


def command_of_release(commit, folder, python=sys.executable):
    """Unpack a release into a folder, and return its command ``workloadmanager``, with the libraries of today."""
    if commit in _unpacked and _unpacked[commit].exists():
        shutil.copytree(_unpacked[commit], folder / "workloadmanager", ignore=shutil.ignore_patterns("tests", "docs"))
    else:
        _unpack(commit, folder)
        _unpacked[commit] = folder / "workloadmanager"
    return ("env", f"PYTHONPATH={folder}", python, "-m", "workloadmanager.cli")


def list_server_requirements(setup=""):
    """Return the libraries that a server needs, by the ``setup.cfg`` of today or by another one."""
    settings = configparser.ConfigParser()
    settings.read_string(setup or (_REPOSITORY / "setup.cfg").read_text(encoding="utf-8"))
    extras = settings["options.extras_require"]
    lines = settings["options"]["install_requires"] + extras["server"] + extras["notify"]
    return lines.strip().splitlines()


def provide_debian_python():
    """Return Debian's Python, with the libraries of 0.22.0. Of several processes, one installs them."""
    requirements = list_server_requirements(_run_git("show", "a015e94:setup.cfg").decode())
    version = Path("/usr/bin/python3").resolve().name
    folder = _CACHE / hashlib.sha256(repr((version, requirements)).encode()).hexdigest()[:16]
    python = str(folder / "bin/python")
    _CACHE.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "complete").exists():
            subprocess.run(["/usr/bin/python3", "-m", "venv", "--clear", folder], check=True)
            subprocess.run([python, "-m", "pip", "install", "--quiet", *requirements], check=True)
            (folder / "complete").touch()
    return python


def _unpack(commit, folder):
    archive = _run_git("archive", "--prefix=workloadmanager/", commit)
    subprocess.run(["tar", "-x", "-C", folder], input=archive, check=True)


def _run_git(*arguments):
    done = subprocess.run(["git", *arguments], cwd=_REPOSITORY, capture_output=True, check=False)
    if done.returncode:
        pytest.skip(f"this needs {arguments[-1]}, which a shallow clone or a copy without history lacks")
    return done.stdout
