"""Docker Compose itself, from conda-forge. Its command ``config`` needs no engine and no network."""

import fcntl
import shutil
import subprocess

import pytest
from platformdirs import user_cache_path

VERSION = "5.5.1"


def install_docker_compose():
    """Return the program. The first call puts it into the cache of the tests."""
    prefix = user_cache_path("workloadmanager-tests", ensure_exists=True) / f"docker-compose-{VERSION}"
    program = prefix / "bin/docker-compose"
    with prefix.with_name("docker-compose.lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not program.exists():
            if not shutil.which("micromamba"):
                pytest.skip("Docker Compose comes from conda-forge, which needs micromamba")
            create = ["micromamba", "create", "--quiet", "--yes", "--prefix", prefix, "--channel", "conda-forge"]
            subprocess.run([*create, "--no-deps", f"docker-compose={VERSION}"], check=True)
    return program
