"""A PostgreSQL with two standbys on this machine, whose primary can be killed or frozen."""

import os
import shutil
import signal
import subprocess
import time
from contextlib import suppress
from pathlib import Path

import psycopg

USER = "postgres"
NODES = (0, 1, 2)
WAIT_TIMEOUT = 60.0  # seconds

SETTINGS = """
listen_addresses = ''
unix_socket_directories = '{folder}'
max_connections = 100
shared_buffers = 64MB
wal_keep_size = 256MB
wal_retrieve_retry_interval = 200ms
wal_receiver_timeout = 3s
"""


class Cluster:
    """Three servers, one of which accepts changes. A ``with`` block starts and stops them.

    A change is acknowledged when at least one of the two standbys has it.

    Arguments:
        folder: a new folder that every user can reach.

    Attributes:
        primary: the number of the server that accepts changes.
        address: the address of the database, with all hosts.
    """

    def __init__(self, folder):
        self.primary, self._folder = 0, folder
        self._binaries = max(Path("/usr/lib/postgresql").glob("*/bin"), key=lambda path: int(path.parent.name))
        hosts, ports = ",".join([str(folder)] * 3), ",".join(str(55_431 + each) for each in NODES)
        self.address = f"postgresql://{USER}@/{USER}?host={hosts}&port={ports}"

    def __enter__(self):
        if os.geteuid() == 0:
            shutil.chown(self._folder, USER)
        self._run("initdb", "-D", self._data(0), "-U", USER, "-A", "trust", "-E", "UTF8", "--locale=C", "-N")
        with (self._data(0) / "postgresql.conf").open("a", encoding="utf-8") as settings:
            settings.write(SETTINGS.format(folder=self._folder))
        self._start(0)
        for number in NODES[1:]:
            self.clone(number)
        for number in NODES:  # last, as changes would wait forever without standbys
            self._configure(number, "synchronous_standby_names = 'ANY 1 (n0, n1, n2)'")
        self._wait_for("SELECT count(*) = 2 FROM pg_stat_replication WHERE sync_state = 'quorum'")
        return self

    def __exit__(self, kind, error, at):
        for number in NODES:
            self.send(signal.SIGCONT, number)
            with suppress(subprocess.CalledProcessError):
                self._run("pg_ctl", "-D", self._data(number), "-m", "immediate", "-w", "stop")

    def send(self, sent, number, only=b""):
        """Send a signal to the processes of a server, or to those of one kind."""
        with suppress(OSError):
            postmaster = (self._data(number) / "postmaster.pid").read_text(encoding="utf-8").split()[0]
            children = Path(f"/proc/{postmaster}/task/{postmaster}/children").read_text(encoding="ascii").split()
            for process in (postmaster, *children):
                with suppress(OSError):
                    if only in Path(f"/proc/{process}/cmdline").read_bytes():
                        os.kill(int(process), sent)

    def hold_standbys(self, sent=signal.SIGSTOP):
        """Stop replication to the standbys, as behind a slow network. SIGCONT continues it."""
        for number in NODES:
            if number != self.primary:
                self.send(sent, number, only=b"walreceiver")

    def promote(self):
        """Promote the standby with the most changes, let the other one follow it, and return the lost primary."""
        received = "SELECT pg_wal_lsn_diff(pg_last_wal_receive_lsn(), '0/0')::bigint"
        lost, standbys = self.primary, [number for number in NODES if number != self.primary]
        self.primary = max(standbys, key=lambda number: self.ask(number, received))
        self.ask(self.primary, "SELECT pg_promote(true, 30)")
        for number in standbys:
            if number != self.primary:
                self._configure(number, self._following(number))
        return lost

    def clone(self, number):
        """Make a server a standby of the primary, whatever it was before, and wait until it follows."""
        self.send(signal.SIGKILL, number)
        shutil.rmtree(self._data(number), ignore_errors=True)
        # It has the number of the killed process, which may still exist.
        (self._folder / f".s.PGSQL.{55_431 + number}.lock").unlink(missing_ok=True)
        source = ["-h", str(self._folder), "-p", str(55_431 + self.primary), "-U", USER]
        self._run("pg_basebackup", *source, "-D", self._data(number), "-X", "stream", "-c", "fast")
        (self._data(number) / "standby.signal").touch()
        self._configure(number, self._following(number), reload=False)
        self._start(number)
        self._wait_for(f"SELECT count(*) > 0 FROM pg_stat_replication WHERE application_name = 'n{number}'")  # noqa: S608

    def cancel_commit(self):
        """Wait until a commit waits for the standbys, and cancel it, as an operator can."""
        self._wait_for("SELECT count(pg_cancel_backend(pid)) > 0 FROM pg_stat_activity WHERE wait_event = 'SyncRep'")

    def _wait_for(self, question):
        end = time.monotonic() + WAIT_TIMEOUT
        while not self.ask(self.primary, question):
            assert time.monotonic() < end, question
            time.sleep(0.05)  # a sample

    def ask(self, number, question):
        """Run a query for a number on a server."""
        where = f"host={self._folder} port={55_431 + number} user={USER} dbname={USER}"
        with psycopg.connect(where, autocommit=True) as connection:
            return int(connection.execute(question).fetchall()[0][0])

    def _following(self, number):
        """Return the setting that tells a standby where the primary is, as Patroni does."""
        where = f"host={self._folder} port={55_431 + self.primary} user={USER} application_name=n{number}"
        return f"primary_conninfo = '{where}'"

    def _configure(self, number, line, *, reload=True):
        with (self._data(number) / "postgresql.auto.conf").open("a", encoding="utf-8") as settings:
            settings.write(f"{line}\n")  # the last line of a name counts
        if reload:
            self.ask(number, "SELECT pg_reload_conf()")

    def _start(self, number):
        log = self._folder / f"log{number}"
        try:
            self._run("pg_ctl", "-D", self._data(number), "-o", f"-p {55_431 + number}", "-l", log, "-w", "start")
        except subprocess.CalledProcessError as error:
            error.add_note(log.read_text(encoding="utf-8", errors="replace")[-2000:])
            raise

    def _data(self, number):
        return self._folder / f"data{number}"

    def _run(self, program, *arguments):
        user = USER if os.geteuid() == 0 else None  # PostgreSQL refuses to run as root
        command = [str(self._binaries / program), *map(str, arguments)]
        with (self._folder / "programs.log").open("ab") as log:
            subprocess.run(command, check=True, user=user, cwd=self._folder, stdout=log, stderr=log)
