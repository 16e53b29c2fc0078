"""What the tests of the command line share: a run of it in this process, and a small grid to run it on."""

import io
import json
import os
import shutil
import signal
import subprocess
import sys
from contextlib import ExitStack, contextmanager, redirect_stdout
from dataclasses import dataclass
from functools import partial

import pytest

import workloadmanager
from workloadmanager.cli import main
from workloadmanager.server import Gedis
from workloadmanager.signing import Key, sign

COMMAND = [sys.executable, "-c", "import sys; from workloadmanager.cli import main; sys.exit(main())"]
ALICE, BOB, CAROL, FARMER, NODE = (Key(bytes([number]) * 32) for number in range(1, 6))
NAMES = {"alice": ALICE, "bob": BOB, "carol": CAROL, "farmer": FARMER, "node": NODE}
TIDS = {"alice": 1, "bob": 2, "carol": 3, "farmer": 4}
SECRET = "p7Qm.x2Vt~9Lk_w4Hs-Zc.and.more"  # noqa: S105 - of servers that live as long as their tests


@dataclass(frozen=True)
class Finished:
    """How a run of the command line ended."""

    status: int
    out: str
    err: str

    @property
    def document(self):
        """The JSON document on stdout."""
        return json.loads(self.out)

    @property
    def error(self):
        """The JSON document on stderr."""
        return json.loads(self.err)


@pytest.fixture
def folder(tmp_path, monkeypatch):
    """The folder that a test works in, with a store and key files of its own, and nothing of this machine's user."""
    for name in [name for name in os.environ if name.startswith("WORKLOADMANAGER_")]:
        monkeypatch.delenv(name)
    monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "no")
    for name in ("FORCE_COLOR", "NO_COLOR", "COLUMNS"):
        monkeypatch.delenv(name, raising=False)
    monkeypatch.setenv("WORKLOADMANAGER_STORE", str(tmp_path / "store"))
    monkeypatch.setenv("WORKLOADMANAGER_KEYS", str(tmp_path / "keys"))
    monkeypatch.setenv("XDG_CONFIG_HOME", str(tmp_path / "config"))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("XDG_STATE_HOME", str(tmp_path / "state"))
    monkeypatch.setenv("PROMPT_TOOLKIT_NO_CPR", "1")  # the prompt does not ask a terminal that nobody draws
    monkeypatch.setattr("workloadmanager.client.key_files.MEMORY", 8192)  # argon2id at its lowest cost
    installed = tmp_path / "etc/serve.toml"
    for module in ("_session", "_target"):
        finder = f"workloadmanager.cli.{module}.find_server_configuration"
        monkeypatch.setattr(finder, lambda: installed if installed.exists() else None)
    monkeypatch.chdir(tmp_path)
    return tmp_path


@pytest.fixture
def set_up_here(folder, monkeypatch):
    """The store belongs to a server that ``setup`` has installed on this machine, and no variable names it."""
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    (folder / "etc").mkdir()
    configuration = folder / "etc/serve.toml"
    configuration.write_text('store = "../store"\n[web]\nurl = "http://127.0.0.1"\n')
    return configuration


@pytest.fixture
def cli(folder, capsys, monkeypatch):
    """Run the command line in this process; what stdin holds may be given."""
    assert folder.is_dir()

    def run(*arguments, stdin=""):
        capsys.readouterr()
        monkeypatch.setattr("sys.stdin", io.TextIOWrapper(io.BytesIO(stdin.encode())))
        status = main(arguments)
        captured = capsys.readouterr()
        return Finished(status, captured.out, captured.err)

    return run


@pytest.fixture
def on_another_terminal(folder):  # noqa: ARG001
    """Run a command that has to succeed while another one is running here."""

    def run(*arguments):
        with redirect_stdout(io.StringIO()) as out:
            assert main(arguments) == 0, out.getvalue()

    return run


def private(path, text):
    """Write a file for its owner alone."""
    path.touch(mode=0o600)
    path.write_text(text, encoding="utf-8")
    return path


def key_file(path, key, *, public_key=""):
    """Write the file of a key that has no passphrase, as `workloadmanager key export` does."""
    halves = {"public_key": public_key or key.public_key, "seed": key.seed_hex()}
    return private(
        path, json.dumps({"format": "workloadmanager-key/1", "name": "", "created": 1_780_000_000, **halves})
    )


@pytest.fixture
def keys(folder):
    """The folder with the keys of everybody on the grid."""
    (folder / "keys").mkdir(mode=0o700)
    for name, key in NAMES.items():
        key_file(folder / "keys" / f"{name}.key", key)
    return folder / "keys"


def reservation_of_alice():
    """What alice asks for: a volume, which bob and carol have to agree to."""
    return {
        "customer_tid": TIDS["alice"],
        "data_reservation": {
            "description": "a disk",
            "signing_request_provision": {"signers": [TIDS["bob"], TIDS["carol"]], "quorum_min": 2},
            "volumes": [{"workload_id": 1, "node_id": NODE.node_id, "size": 10, "type": "SSD"}],
            "expiration_provisioning": "+1d",
            "expiration_reservation": "+30d",
        },
    }


@pytest.fixture
def reservation():
    """What alice asks for, to be changed and registered."""
    return reservation_of_alice()


@pytest.fixture(scope="session")
def stores(tmp_path_factory):
    """Three stores that tests copy: ``grid``, and on it a reservation that is ``registered``, then ``deployed``."""
    folder = tmp_path_factory.mktemp("stores")
    with workloadmanager.start(path=folder / "grid", packages=None) as manager:
        for name, tid in TIDS.items():
            manager.phonebook.add(name=name, public_key=NAMES[name].public_key, tid=tid)
        manager.directory.add_farm(name="green", farmer_tid=TIDS["farmer"])
        manager.directory.add_node(node_id=NODE.node_id, farm_id=1)
    shutil.copytree(folder / "grid", folder / "registered")
    with workloadmanager.start(path=folder / "registered", packages=None) as manager:
        made = manager.reservation_register(reservation=reservation_of_alice())
        signed = partial(sign, json=made.json, reservation_id=1)
        manager.sign_customer(reservation_id=1, signature=signed(ALICE, "customer", tid=1))
    shutil.copytree(folder / "registered", folder / "deployed")
    with workloadmanager.start(path=folder / "deployed", packages=None) as manager:
        for tid, key in ((2, BOB), (3, CAROL)):
            manager.sign_provision(reservation_id=1, tid=tid, signature=signed(key, "provision", tid=tid))
        manager.sign_farmer(reservation_id=1, tid=4, signature=signed(FARMER, "farmer", tid=4))
    return folder


def _with_store(name, what):
    """Return a fixture: the folder with the keys of everybody, and one of these stores."""

    def copied(folder, keys, stores):
        shutil.copytree(stores / name, keys.parent / "store")
        return folder

    copied.__doc__ = what
    return pytest.fixture(copied, name=name)


grid = _with_store("grid", "A store that knows four users, a farm and a node, and the key files of them all.")
registered = _with_store("registered", "The same with reservation 1, which its customer has signed.")
deployed = _with_store("deployed", "The same with reservation 1 in deploy; its node is to run workload 1-1.")


@contextmanager
def answering(store, **options):
    """Serve a store from this process for a ``with`` block."""
    gedis = Gedis(listen="tcp://127.0.0.1:0", secrets={"operator": SECRET}, **options)
    with workloadmanager.start(path=store, gedis=gedis, packages=None) as manager:
        yield manager


def ask_at(address, monkeypatch):
    """Let commands ask a server, as its operator, so that none of them starts the actors again."""
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    monkeypatch.setenv("WORKLOADMANAGER_CONNECT", address)
    monkeypatch.setenv("WORKLOADMANAGER_SECRET", SECRET)


@pytest.fixture(scope="module")
def running(stores, tmp_path_factory):
    """The address of a server with reservation 1 in deploy, for the tests of a module that leave it as it is."""
    store = tmp_path_factory.mktemp("running") / "store"
    shutil.copytree(stores / "deployed", store)
    with answering(store, insecure=True) as manager:  # each test has a home of its own, without the guests' secret
        yield manager.addresses[0]


@pytest.fixture
def asked(running, keys, monkeypatch):
    """Let commands ask the server that the module shares; the key files of everybody are there."""
    ask_at(running, monkeypatch)
    return keys.parent


@pytest.fixture
def served(folder, monkeypatch):
    """Let commands ask a server on the store of this test, which another fixture put there before."""
    with answering(folder / "store") as manager:
        ask_at(manager.addresses[0], monkeypatch)
        yield manager


class Served:
    """A service in a process of its own, which answers; it is ``ready`` with what it said then."""

    def __init__(self, process, log):
        line = process.stdout.readline()
        assert line, log.read_text()
        self.process, self.log = process, log
        self.ready = json.loads(line)
        self.address = self.ready["addresses"][0]["address"]
        self.port = int(self.address.rpartition(":")[2])

    def stop(self, number=signal.SIGTERM):
        """Send a signal and return the status that the process ended with."""
        self.process.send_signal(number)
        return self.process.wait(timeout=60)

    def lines(self):
        """The lines of its log."""
        return self.log.read_text().splitlines()


@contextmanager
def serving(folder, *arguments, **environment):
    """Run the service for a ``with`` block in a folder, on a port that is free, with a store there."""
    inherited = {name: value for name, value in os.environ.items() if not name.startswith("WORKLOADMANAGER_")}
    variables = {"WORKLOADMANAGER_STORE": "store", "WORKLOADMANAGER_LISTEN": "tcp://127.0.0.1:0"}
    log = folder / "serve.log"
    with (
        log.open("w") as stderr,
        subprocess.Popen(
            [*COMMAND, "serve", "--json", *arguments],
            stdout=subprocess.PIPE,
            stderr=stderr,
            text=True,
            cwd=folder,
            env={**inherited, **variables, **environment},
        ) as process,
    ):
        try:
            yield Served(process, log)
        finally:
            if process.poll() is None:
                process.kill()


@pytest.fixture
def serve(folder):
    """Run a service in the folder of the test, with some options and variables."""
    with ExitStack() as stack:
        yield lambda *arguments, **environment: stack.enter_context(serving(folder, *arguments, **environment))


@pytest.fixture
def on_a_terminal(folder, ctrl_c):  # noqa: ARG001
    """Run the command line, or another program, on a terminal; each answer is typed when its question is there."""
    spawn = "import os, pty, sys; sys.exit(os.waitstatus_to_exitcode(pty.spawn(sys.argv[1:])))"

    def run(*arguments, answers, program=COMMAND):
        with subprocess.Popen(
            [sys.executable, "-c", spawn, *program, *arguments],
            stdin=subprocess.PIPE,
            stdout=subprocess.PIPE,
            cwd=folder,
        ) as process:
            seen = ""
            for question, answer in answers:
                while question not in seen:
                    piece = os.read(process.stdout.fileno(), 65536).decode(errors="replace")
                    assert piece, f"it ended without asking {question!r}: {seen}"
                    seen += piece
                seen = seen.partition(question)[2]
                process.stdin.write(f"{answer}\r".encode())
                process.stdin.flush()
            seen += process.stdout.read().decode(errors="replace")
            return process.wait(), seen

    return run
