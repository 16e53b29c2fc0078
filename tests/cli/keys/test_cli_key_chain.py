"""The passphrase of a login, in a real GNOME Keyring."""

import shutil
import subprocess
from contextlib import ExitStack

import pytest
from support.programs import lacks
from support.waiting import until

from ..conftest import COMMAND

pytestmark = pytest.mark.process

ASKED = "Passphrase of the key alice: "
OFFER = "until you log out?"


@pytest.fixture
def key_chain(folder, monkeypatch):
    if not all(map(shutil.which, ("dbus-daemon", "gnome-keyring-daemon"))):
        lacks("this needs the packages dbus-daemon and gnome-keyring")
    monkeypatch.setenv("XDG_RUNTIME_DIR", str(folder))
    monkeypatch.setenv("PYTHON_KEYRING_BACKEND", "keyring.backends.SecretService.Keyring")
    with ExitStack() as running:

        def start(*argv):
            process = running.enter_context(subprocess.Popen(argv, stdin=subprocess.PIPE, stdout=subprocess.PIPE))
            running.callback(process.kill)
            return process

        bus = start("dbus-daemon", "--session", "--print-address")
        monkeypatch.setenv("DBUS_SESSION_BUS_ADDRESS", bus.stdout.readline().decode().strip())
        with start("gnome-keyring-daemon", "--foreground", "--unlock", "--components=secrets").stdin as password:
            password.write(b"of her account")
        until(
            lambda: "org.freedesktop.secrets" in ask_bus("org.freedesktop.DBus", "/", "DBus.ListNames"), "the key chain"
        )
        yield


def ask_bus(service, path, method, *arguments):
    argv = ["dbus-send", "--print-reply", f"--dest={service}", path, f"org.freedesktop.{method}", *arguments]
    return subprocess.check_output(argv, text=True)


def count_entries():
    search = ("Secret.Service.SearchItems", "dict:string:string:service,workloadmanager")
    return ask_bus("org.freedesktop.secrets", "/org/freedesktop/secrets", *search).count("object path")


@pytest.fixture
def login(cli, start, monkeypatch):
    """The command with which Alice logs in."""
    address = str(start(gedis="tcp://127.0.0.1:0").addresses[0])
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "open sesame")
    assert cli("user", "add", "alice", "--connect", address).status == 0
    monkeypatch.delenv("WORKLOADMANAGER_PASSPHRASE")
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    return "login", address, "--user", "alice", "--key", "alice"


@pytest.mark.usefixtures("key_chain")
def test_she_types_it_once_and_again_after_a_change_and_logout_forgets_it(login, on_a_terminal, folder, monkeypatch):
    def works_unasked(*words):
        return subprocess.run([*COMMAND, *words], start_new_session=True, check=False).returncode == 0

    on_a_terminal(*login, answers=[(ASKED, "open sesame"), (OFFER, "n")])
    assert count_entries() == 0
    on_a_terminal(*login, answers=[(ASKED, "open sesame"), (OFFER, "")])
    assert works_unasked("whoami")
    assert not [path for path in folder.rglob("*") if path.is_file() and b"sesame" in path.read_bytes()]

    monkeypatch.setenv("WORKLOADMANAGER_NEW_PASSPHRASE", "another")
    assert works_unasked("key", "passphrase", "alice")
    assert on_a_terminal("whoami", answers=[(ASKED, "another")])[0] == 0
    assert (works_unasked("whoami"), count_entries()) == (True, 1)
    assert (works_unasked("logout"), count_entries()) == (True, 0)


@pytest.mark.usefixtures("key_chain")
@pytest.mark.parametrize(
    "damaged", [["logins.json"], pytest.param(["logins.json", "alice.key"], marks=pytest.mark.long)]
)
def test_logout_of_all_forgets_it_although_the_file_of_logins_is_damaged(login, on_a_terminal, folder, damaged):
    on_a_terminal(*login, answers=[(ASKED, "open sesame"), (OFFER, "")])
    assert count_entries() == 1
    for name in damaged:
        next(folder.rglob(name)).write_text("{")
    subprocess.run([*COMMAND, "logout", "--all"], check=True)
    assert count_entries() == 0


def test_a_backend_that_is_no_key_chain_of_the_system_is_not_offered(login, on_a_terminal, monkeypatch):
    monkeypatch.setenv("PYTHON_KEYRING_BACKEND", "keyring.backends.null.Keyring")
    status, printed = on_a_terminal(*login, answers=[(ASKED, "open sesame")])
    assert (status, OFFER in printed) == (0, False)


def test_a_guest_who_has_a_key_is_told_to_log_in_with_it(login, cli):
    assert f"Next: workloadmanager {' '.join(login)}" in cli(*login[:2]).out
