"""``workloadmanager key``: keys are made, kept, moved and removed, and nobody else can use them."""

import json
import os
import shlex
import shutil
import subprocess
from pathlib import Path

import pytest

from workloadmanager.cli import main
from workloadmanager.client.key_files import parse
from workloadmanager.signing import Key

from ..conftest import ALICE, COMMAND, NODE, Finished, key_file, private

SEED = "07" * 32
KEY = Key.from_hex(SEED)
SHOWN = ("key", "export", "alice", "-", "--plain")
"""The command that gives the seed away."""


@pytest.fixture(scope="module")
def locked(tmp_path_factory):
    """The file of a key that a passphrase locks, which takes its time; tests get copies."""
    folder = tmp_path_factory.mktemp("locked")
    (folder / "seed").write_text(SEED)
    with pytest.MonkeyPatch.context() as variables:
        variables.setenv("WORKLOADMANAGER_PASSPHRASE", "correct horse")
        assert main(["key", "import", "alice", str(folder / "seed"), "--keys", str(folder / "keys")]) == 0
    return folder / "keys" / "alice.key"


@pytest.fixture
def alice(locked, folder, monkeypatch):
    """The file of that key; the passphrase is in the environment."""
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "correct horse")
    shutil.copytree(locked.parent, folder / "keys")
    return folder / "keys" / "alice.key"


def test_a_new_key_is_for_its_owner_alone(cli, folder):
    done = cli("key", "new", "alice", "--no-passphrase", "--json")
    file = folder / "keys" / "alice.key"
    assert [oct(path.stat().st_mode & 0o777) for path in (file, file.parent)] == ["0o600", "0o700"]
    made = done.document
    key = Key.from_hex(json.loads(file.read_text())["seed"])
    assert (made["public_key"], made["node_id"]) == (key.public_key, key.node_id)


def test_a_key_is_encrypted_with_its_passphrase(cli, alice):
    cli("key", "import", "again", "-", stdin=SEED)
    one, other = (json.loads((alice.parent / f"{name}.key").read_text())["lock"] for name in ("alice", "again"))
    assert SEED not in alice.read_text()
    assert not {one["salt"], one["box"]} & {other["salt"], other["box"]}
    alice.chmod(0o400)
    alice.parent.chmod(0o755)  # others may look, and change nothing
    assert cli(*SHOWN).out == f"{SEED}\n"


@pytest.mark.parametrize("passphrase", ["ключ\x01", "\udcff\udcfe"], ids=ascii)
def test_a_passphrase_is_whatever_the_terminal_sends(cli, monkeypatch, passphrase):
    """Bytes of another encoding reach Python as halves of characters, and open what they locked."""
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", passphrase)
    cli("key", "import", "alice", "-", stdin=SEED)
    assert cli(*SHOWN).out == f"{SEED}\n"
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", passphrase[1:])
    assert "wrong passphrase" in cli(*SHOWN).err


def lock(**changes):
    """Return what changes the lock in a key file."""

    def change(path):
        document = json.loads(path.read_bytes())
        document["lock"] |= changes
        path.write_text(json.dumps(document), encoding="ascii")

    return change


def put_in_place(make):
    """Return what puts something else in the place of a key file."""

    def change(path):
        path.unlink()
        make(path)

    return change


LOCK = "this is not a key file, or it is damaged: Expected"
SPOILED = {
    "read by a group": (lambda path: path.chmod(0o640), "its mode is 0640: chmod 600 "),
    "read by all": (lambda path: path.chmod(0o604), "its mode is 0604: chmod 600 "),
    "written by others": (lambda path: path.chmod(0o622), "its mode is 0622: chmod 600 "),
    "in an open folder": (lambda path: path.parent.chmod(0o770), "other users can replace the keys in "),
    "a folder": (put_in_place(lambda path: path.mkdir(0o600)), "is not a regular file, or too large"),
    "a pipe": (put_in_place(lambda path: os.mkfifo(path, 0o600)), "is not a regular file, or too large"),
    "too large": (put_in_place(lambda path: private(path, " " * 65537)), "is not a regular file, or too large"),
    "too much memory": (lock(memory=64 * 1024**3), LOCK),
    "too little memory": (lock(memory=0), LOCK),
    "too many passes": (lock(operations=2**31), LOCK),
    "no pass": (lock(operations=0), LOCK),
    "a short salt": (lock(salt="AAAA"), LOCK),
    "an empty box": (lock(box=""), LOCK),
    "another box": (lock(box="A" * 96), "wrong passphrase, or the key file was changed"),
    "two halves": (
        put_in_place(lambda path: key_file(path, KEY, public_key=ALICE.public_key)),
        "damaged: its seed and its public key do not match",
    ),
    "no key": (lambda path: path.write_text("{}"), "not a key file"),
}


@pytest.mark.parametrize("what", SPOILED)
def test_a_key_that_cannot_be_trusted_is_refused(cli, alice, monkeypatch, what):
    """As ssh does, with what to type. Nobody is asked for the passphrase of a file that is hostile."""
    spoil, said = SPOILED[what]
    spoil(alice)
    if said == LOCK:
        monkeypatch.delenv("WORKLOADMANAGER_PASSPHRASE")
    finished = cli(*SHOWN)
    assert (finished.status, finished.out, finished.err.count("\n")) == (1, "", 1)
    assert said in finished.err


def test_a_private_half_is_never_shown(cli, keys):
    seed = json.loads((keys / "alice.key").read_text())["seed"]
    for command in (("list",), ("show", "alice")):
        assert seed not in cli("key", *command).out + cli("key", *command, "--json").out
    assert seed not in repr(parse((keys / "alice.key").read_bytes()))


def test_a_code_takes_a_key_to_a_phone(cli, keys):
    """In the fragment of a link, which browsers do not send. Without an address, no phone looks the text up."""
    seed = json.loads((keys / "alice.key").read_text())["seed"]
    code = cli("key", "show", "alice", "--qr").out
    assert seed not in code
    assert len({len(line) for line in code.splitlines()}) == 1
    assert set(code) <= set(" ▀▄█\n")
    output = cli("key", "show", "alice", "--qr", "--web", "https://grid.example/", "--json").document
    assert output["link"] == f"https://grid.example/login#key={seed}&name=alice"
    assert cli("key", "show", "alice", "--qr", "--json").document["link"] == f"workloadmanager:#key={seed}&name=alice"


def test_a_file_is_signed_byte_for_byte(cli, alice):
    for name, data in (("alice", b""), (str(alice), b"one line\n"), ("alice", b"\xff\x00\r\n" * 40_000)):
        Path("message").write_bytes(data)
        assert cli("key", "sign", name, "message") == Finished(0, f"{KEY.sign_bytes(data).hex()}\n", "")
    signature = KEY.sign_bytes("é\n".encode()).hex()
    assert cli("key", "sign", "alice", "-", "--json", stdin="é\n").document == {"signature": signature}


def test_nobody_signs_with_a_key_that_stays_locked(cli, alice, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "wrong horse")
    for file, said in ((str(alice), "wrong passphrase"), ("nothing", "there is no file")):
        finished = cli("key", "sign", "alice", file)
        assert (finished.status, finished.out, said in finished.err) == (1, "", True)


def test_a_passphrase_is_exchanged_by_who_knows_it(cli, alice, monkeypatch):
    before = alice.read_bytes()
    for old, new in (("correct horse", ""), ("wrong horse", "another horse")):
        monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", old)
        monkeypatch.setenv("WORKLOADMANAGER_NEW_PASSPHRASE", new)
        assert cli("key", "passphrase", "alice").status == 1
        assert alice.read_bytes() == before
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "correct horse")
    assert cli("key", "passphrase", "alice", "--json").document["public_key"] == KEY.public_key
    assert cli(*SHOWN).status == 1
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "another horse")
    assert cli(*SHOWN).out == f"{SEED}\n"
    assert cli("key", "passphrase", "alice", "--no-passphrase", "--json").document["encrypted"] is False


@pytest.mark.usefixtures("alice")
def test_a_passphrase_is_in_a_file(cli, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_PASSPHRASE")
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE_FILE", "passphrase")
    assert "there is no file passphrase" in cli(*SHOWN).err
    file = private(Path("passphrase"), "correct horse\r\nand more\n")
    assert cli(*SHOWN).out == f"{SEED}\n"
    file.chmod(0o640)
    assert "chmod 600" in cli(*SHOWN).err


def test_a_key_moves_to_another_machine(cli, alice, folder):
    assert cli("key", "export", "alice", "moved.key").status == 0
    assert (folder / "moved.key").stat().st_mode & 0o777 == 0o600
    assert "moved.key" in cli("key", "export", "alice", "moved.key").err
    copied = cli("key", "import", "copy", "moved.key", "--json").document
    assert (copied["name"], copied["public_key"], copied["encrypted"]) == ("copy", KEY.public_key, True)
    before = alice.read_bytes()
    assert "already" in cli("key", "new", "alice").err
    assert "already" in cli("key", "import", "alice", "not-read.key").err
    assert alice.read_bytes() == before


@pytest.mark.parametrize("text", ["", "zz" * 32, "07" * 31, "{}", "{", '{"format": "workloadmanager-key/2"}'])
def test_what_is_no_key_is_not_imported(cli, folder, text):
    finished = cli("key", "import", "alice", "-", "--no-passphrase", stdin=text)
    assert (finished.status, finished.err.count("\n")) == (1, 1)
    assert text.startswith("{") or "- is neither a key file nor a seed of 64 hex digits" in finished.err
    assert len(text) < 4 or text not in finished.err
    assert not (folder / "keys").exists()


@pytest.mark.parametrize("name", ["", "../evil", "a/b", ".hidden", "a" * 65, " a", "a ", "a\nb"])
def test_a_name_stays_inside_the_folder_of_the_keys(cli, folder, name):
    assert "is not a valid name for a key" in cli("key", "new", name, "--no-passphrase").err
    assert not (folder / "keys").exists()


@pytest.mark.parametrize("name", ["José Ángel", "O'Brien", "王伟", "हिन्दी", "a&b"])
def test_a_user_has_a_key_of_any_name_that_people_have(cli, name):
    added = cli("user", "add", name, "--no-passphrase")
    assert (added.status, added.err) == (0, "")
    assert [key["name"] for key in cli("key", "list", "--json").document["keys"]] == [name]
    farmer = shlex.split(added.out.splitlines()[-1])
    assert farmer == ["Next:", "workloadmanager", "farm", "add", f"{name}-farm", "--farmer", name]
    assert cli(*farmer[2:]).status == 0


@pytest.mark.usefixtures("grid")
def test_a_refused_user_leaves_no_key_behind(cli, folder):
    for name in ("ALICE", "12"):
        refused = cli("user", "add", name, "--no-passphrase")
        assert (refused.status, refused.out, (folder / "keys" / f"{name}.key").exists()) == (1, "", False)


def test_keys_are_listed(cli, keys):
    (keys / "bob.key").write_text("{}")
    lines = cli("key", "list").out.splitlines()
    assert lines[0].split() == ["key", "public", "key", "locked"]
    assert "not a key file" in lines[2]
    listed = [key["name"] for key in cli("key", "list", "--json").document["keys"]]
    assert listed == ["alice", "bob", "carol", "farmer", "node"]
    assert "your keys are alice, bob, carol, farmer, node" in cli("key", "show", "emil").err
    assert (
        "there is no key 'alicia'; did you mean 'alice'?\nNext: workloadmanager key list"
        in cli("key", "show", "alicia").err
    )


def test_without_any_key_the_next_step_is_said(cli):
    assert "workloadmanager key new" in cli("key", "list").out
    assert "workloadmanager key new" in cli("key", "show", "alice").err


def test_a_key_is_removed_by_who_means_it(cli, alice):
    assert "--yes" in cli("key", "remove", "alice").err
    alice.write_text("{}", encoding="ascii")
    assert cli("key", "remove", "alice", "--yes").status == 0
    assert not alice.exists()
    assert "there is no key 'alice'" in cli("key", "remove", "alice", "--yes").err


def test_a_key_is_named_by_the_path_of_its_file(cli, grid):
    """A service has the key of its own in a file that is handed to it, as a seed or as an exported key."""
    for file in (private(grid / "seed", f"{SEED}\n"), key_file(grid / "exported", KEY)):
        added = cli("user", "add", f"{file.name}.example", "--key", str(file), "--json").document
        assert added["pubkey"] == KEY.public_key
    private(grid / "noise", "not-a-seed-but-a-secret")
    finished = cli("user", "add", "agent", "--key", "./noise")
    assert "nor a seed" in finished.err
    assert "secret" not in finished.err


@pytest.mark.process
@pytest.mark.parametrize(
    ("second", "status", "said"), [("secret", 0, "public_key"), ("other", 1, "the two passphrases differ")]
)
def test_a_passphrase_is_typed_twice(on_a_terminal, folder, second, status, said):
    answers = [("Passphrase for the new key alice: ", "secret"), ("The same passphrase again: ", second)]
    ended, seen = on_a_terminal("key", "new", "alice", answers=answers)
    assert (ended, said in seen, "secret" in seen) == (status, True, False)
    assert (folder / "keys" / "alice.key").exists() == (status == 0)


@pytest.mark.process
def test_ctrl_d_at_a_question_is_quiet(on_a_terminal, folder):
    ended, seen = on_a_terminal("key", "new", "alice", answers=[("new key alice: ", "\x04")])
    assert (ended, "workloadmanager" in seen, (folder / "keys").exists()) == (130, False, False)


@pytest.mark.process
def test_without_a_terminal_nobody_is_asked(folder):
    options = {"stdin": subprocess.DEVNULL, "start_new_session": True, "cwd": folder, "check": False}
    finished = subprocess.run([*COMMAND, "key", "new", "alice"], capture_output=True, text=True, **options)
    assert (finished.returncode, finished.stderr.count("\n")) == (1, 1)
    assert "WORKLOADMANAGER_PASSPHRASE" in finished.stderr


@pytest.mark.usefixtures("grid")
@pytest.mark.parametrize("name", ["山田\u3000太郎", "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627"])
def test_a_key_has_the_name_of_its_user_as_her_keyboard_types_it(cli, name):
    assert cli("user", "add", name, "--no-passphrase").status == 0
    order = f"expiration_reservation: 1 day\nvolumes: [{{node_id: {NODE.node_id}, size: 1}}]"
    assert cli("reservation", "register", "-", "--sign-with", name, stdin=order).status == 0
