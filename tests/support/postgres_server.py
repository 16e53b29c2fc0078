"""A PostgreSQL server for tests, trials and benchmarks, on a socket in a folder of its own."""

import os
import shutil
import subprocess
from contextlib import contextmanager
from dataclasses import dataclass
from pathlib import Path

USER = "postgres"
OPTIONS = "-c listen_addresses= -c max_connections=100"


class Missing(RuntimeError):
    """PostgreSQL is not installed."""


@dataclass(frozen=True, slots=True)
class Server:
    """A server that is running."""

    folder: Path  # where its data and its socket are
    programs: Path  # the folder of its programs

    @property
    def address(self):
        """The address of its database, as the store takes it."""
        return f"postgresql:///{USER}?host={self.folder}&user={USER}"

    def run(self, program, *arguments):
        """Run one of PostgreSQL's programs and return what it prints."""
        done = subprocess.run(
            [str(self.programs / program), *arguments],
            user=USER if os.geteuid() == 0 else None,  # it refuses to run as root
            cwd=self.folder,
            env={"PGHOST": str(self.folder), "PATH": os.defpath, "LC_ALL": "C"},
            capture_output=True,
            text=True,
            check=False,
        )
        if done.returncode:
            raise RuntimeError(f"{program}: {done.stderr.strip()}")
        return done.stdout

    def execute(self, statements):
        """Run statements, each in its own transaction, and return the rows of the last one, a line each."""
        commands = [word for statement in statements for word in ("-c", statement)]
        return self.run("psql", "-qAtX", "-U", USER, *commands, USER)


@contextmanager
def running_server(folder, options=""):
    """Start PostgreSQL with an empty database in an empty folder, and stop it at the end of the block."""
    installed = sorted(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name))
    if not installed:
        raise Missing("PostgreSQL is not installed; on Debian it is in the package postgresql")
    server = Server(folder, installed[-1])
    if os.geteuid() == 0:
        shutil.chown(folder, USER)
    data = str(folder / "data")
    server.run("initdb", "-D", data, "-A", "trust", "-U", USER, "-E", "UTF8")
    options = f"{OPTIONS} -c unix_socket_directories={folder} {options}"
    server.run("pg_ctl", "start", "-w", "-D", data, "-o", options, "-l", str(folder / "log"))
    try:
        yield server
    finally:
        server.run("pg_ctl", "stop", "-w", "-m", "fast", "-D", data)
