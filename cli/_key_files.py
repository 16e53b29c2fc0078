"""Key files: a folder of them, or a single one by its path.

A key file is JSON with an ed25519 seed in it, plain or encrypted: argon2id stretches the passphrase, and libsodium's
secret box seals the seed. As in ssh, a file that other users can read is refused, and so is a folder in which they can
replace the files (``docs/command-line.md``, "Key files").
"""

from __future__ import annotations

import getpass
import os
import re
import time
from collections.abc import Iterator
from contextlib import contextmanager, suppress
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated

import msgspec
from nacl.exceptions import CryptoError

from ..errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable, WorkloadManagerError, printable
from ..private_files import is_open_to_writers, replace_private_file, write_private_file
from ..text_files import text_of
from ._files import json_file, read_private
from ._lazy import schema, signing

if TYPE_CHECKING:
    from nacl.secret import SecretBox

OPERATIONS = 3  # passes of argon2id for new keys: about 0.2 s of one core
MEMORY = 64 * 1024 * 1024  # bytes for argon2id
SALT_BYTES = 16
BOX_BYTES = 24 + 16 + 32  # a secret box of 32 bytes, with its nonce and checksum
SUFFIX = ".key"
NAME = re.compile(r"(?!-)[^./\s](?:[^/]{0,62}[^/\s])?")
"""Valid names of keys, if they are printable. A slash would make a path of it, a dot in front a hidden file."""

VARIABLE = "WORKLOADMANAGER_PASSPHRASE"
FILE_VARIABLE = "WORKLOADMANAGER_PASSPHRASE_FILE"
NEW_VARIABLE = "WORKLOADMANAGER_NEW_PASSPHRASE"
"""Environment variables for passphrases. Arguments would be visible to other users."""


class Lock(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """An encrypted seed. If its costs are too high, it is refused before the passphrase is asked for."""

    salt: Annotated[bytes, msgspec.Meta(min_length=SALT_BYTES, max_length=SALT_BYTES)]
    operations: Annotated[int, msgspec.Meta(ge=1, le=16)]  # the costs of argon2id, as above
    memory: Annotated[int, msgspec.Meta(ge=8192, le=1024 * 1024 * 1024)]
    box: Annotated[bytes, msgspec.Meta(min_length=BOX_BYTES, max_length=BOX_BYTES)]  # the secret box with its nonce

    @classmethod
    def of(cls, key: signing.Key, passphrase: str) -> Lock:
        """Encrypt the seed of a key."""
        salt = os.urandom(SALT_BYTES)
        box = _box_of(passphrase, salt, OPERATIONS, MEMORY).encrypt(bytes.fromhex(key.seed_hex()))
        return cls(salt=salt, operations=OPERATIONS, memory=MEMORY, box=bytes(box))

    def open(self, passphrase: str) -> bytes:
        """Return the seed."""
        try:
            return _box_of(passphrase, self.salt, self.operations, self.memory).decrypt(self.box)
        except CryptoError as error:
            raise PermissionDenied("wrong passphrase, or the key file was changed; try again") from error


class KeyFile(
    msgspec.Struct,
    frozen=True,
    forbid_unknown_fields=True,
    omit_defaults=True,
    tag_field="format",
    tag="workloadmanager-key/1",
):
    """The content of a key file. Its ``repr`` shows the public key only."""

    name: str  # what its owner calls the key
    public_key: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")]  # 64 hex digits
    created: int  # Unix time
    lock: Lock | None = None  # the encrypted seed; None if the key has no passphrase
    seed: str = ""  # the seed itself, 64 hex digits; empty if there is a lock

    def __repr__(self) -> str:
        return f"KeyFile(name={self.name!r}, public_key={self.public_key!r})"

    @classmethod
    def of(cls, name: str, key: signing.Key, *, created: int = 0, passphrase: str = "") -> KeyFile:
        """Make the file of a key, encrypted if there is a passphrase."""
        lock = Lock.of(key, passphrase) if passphrase else None
        return cls(name, key.public_key, created, lock, seed="" if lock else key.seed_hex())

    @property
    def node_id(self) -> str:
        """The id of a node that has this key: base58 of the public key."""
        import base58

        return base58.b58encode(bytes.fromhex(self.public_key)).decode()

    def open(self, name: str) -> signing.Key:
        """Return the key pair; the passphrase of an encrypted one is asked for by this name."""
        if self.lock is None:
            key = signing.Key.from_hex(self.seed)
        else:
            given = _given()
            passphrase = ask_secret(f"Passphrase of the key {name}: ", VARIABLE) if given is None else given
            key = signing.Key(self.lock.open(passphrase))
        if key.public_key != self.public_key:
            raise InputError(f"the file of the key {self.name!r} is damaged: its seed and its public key do not match")
        return key


class Keyring:
    """The key files in a folder. The folder is created with the first key, for its owner only."""

    def __init__(self, folder: Path) -> None:
        self.folder = folder

    def path(self, name: str) -> Path:
        """Return where the key of this name is, or would be."""
        if not _is_name(name):
            rule = "use at most 64 characters, without a slash, and begin with a letter or digit"
            raise InputError(f"{name!r} is not a valid name for a key: {rule}")
        return self.folder / f"{name}{SUFFIX}"

    def names(self) -> list[str]:
        """Return the names of the keys, in order."""
        found = (path.name.removesuffix(SUFFIX) for path in self.folder.glob(f"*{SUFFIX}"))
        return sorted(filter(_is_name, found))

    def get(self, name: str) -> KeyFile:
        """Return a key file."""
        with self._accessing(name) as path:
            self._refuse_open_folder()
            return parse(read_private(path))

    def name_of(self, public_key: str) -> str:
        """Return the name of the key with this public key; empty if there is none."""
        for name in self.names():
            with suppress(WorkloadManagerError):  # one bad file hides no other
                if self.get(name).public_key == public_key:
                    return name
        return ""

    def require_free(self, name: str) -> None:
        """Refuse a name that is taken, before a secret is asked for."""
        with self._accessing(name) as path:
            if os.path.lexists(path):
                raise FileExistsError

    def add(self, key: KeyFile, *, replace: bool = False) -> None:
        """Store a new key file, or replace an existing one atomically."""
        with self._accessing(key.name) as path:
            self.make_folder()
            (replace_private_file if replace else write_private_file)(path, json_file(key))

    def add_new(self, name: str, key: signing.Key, *, no_passphrase: bool) -> None:
        """Store a new key pair. Its owner chooses a passphrase, unless `no_passphrase` is set."""
        self.require_free(name)
        passphrase = "" if no_passphrase else choose_passphrase(name)
        self.add(KeyFile.of(name, key, created=int(time.time()), passphrase=passphrase))

    def ensure(self, name: str, *, no_passphrase: bool) -> bool:
        """Create a key unless there is one of this name, and return whether it is new."""
        try:
            self.add_new(name, signing.Key.generate(), no_passphrase=no_passphrase)
        except Conflict:
            return False
        return True

    def remove(self, name: str) -> None:
        """Delete the file of a key, even a damaged one."""
        with self._accessing(name) as path:
            path.unlink()

    def make_folder(self) -> Path:
        """Return the folder, made if it is missing. One in which other users can replace files is refused."""
        self.folder.mkdir(mode=0o700, parents=True, exist_ok=True)
        self._refuse_open_folder()
        return self.folder

    def _refuse_open_folder(self) -> None:
        if is_open_to_writers(self.folder.stat()):
            raise PermissionDenied(f"other users can replace the keys in {self.folder}: chmod 700 {self.folder}")

    @contextmanager
    def _accessing(self, name: str) -> Iterator[Path]:
        """Yield the path of a key, and translate errors of the system."""
        path = self.path(name)
        try:
            yield path
        except FileExistsError as error:
            raise Conflict(f"the key {name!r} already exists; choose another name, or move {path} away") from error
        except (FileNotFoundError, NotFound) as error:
            names = self.names()
            similar = schema.near_miss(name, names)
            known = similar or (f"; your keys are {', '.join(names)}" if names else "")
            next_step = "key list" if similar else f"key new {quote(name)}"
            raise NotFound(f"there is no key {name!r}{known}", next_step=next_step) from error
        except OSError as error:
            raise Unavailable(f"the keys in {self.folder} cannot be accessed: {error.strerror}") from error


def _is_name(text: str) -> bool:
    spaced = text.replace("\u3000", " ").replace("\xa0", " ")  # the spaces of Japanese and French keyboards
    return printable(spaced) == spaced and NAME.fullmatch(spaced) is not None


def key_of(content: bytes, source: str) -> KeyFile:
    """Return the key in the content of a file, which is a key file or a seed of 64 hex digits."""
    try:
        text = text_of(content, source).strip()
        if not text.startswith("{"):
            return KeyFile.of("", signing.Key.from_hex(text))
    except InputError:  # without its message, as the file may hold a secret
        raise InputError(f"{source} is neither a key file nor a seed of 64 hex digits") from None
    return parse(text.encode())


def parse(text: bytes) -> KeyFile:
    """Read the text of a key file."""
    try:
        return msgspec.json.decode(text, type=KeyFile)
    except (msgspec.DecodeError, UnicodeDecodeError) as error:
        raise InputError(f"this is not a key file, or it is damaged: {error}") from error


def _box_of(passphrase: str, salt: bytes, operations: int, memory: int) -> SecretBox:
    """Return the secret box that a passphrase opens."""
    from nacl import pwhash  # slow to load, and not needed to list keys
    from nacl.secret import SecretBox

    try:
        encoded = passphrase.encode("utf-8", "surrogateescape")  # as a terminal with another encoding sends it
    except UnicodeEncodeError:
        raise InputError("the passphrase has an invalid character; choose another one") from None
    try:
        return SecretBox(pwhash.argon2id.kdf(SecretBox.KEY_SIZE, encoded, salt, opslimit=operations, memlimit=memory))
    except CryptoError as error:
        raise Unavailable(f"not enough memory: a passphrase takes {memory >> 20} MiB") from error


def ask_secret(question: str, variable: str) -> str:
    """Ask for a secret at the terminal, even if stdin is a pipe. Without a terminal, the error names the variable."""
    try:
        os.close(os.open("/dev/tty", os.O_RDWR | os.O_NOCTTY))
    except OSError as error:
        raise InputError(f"cannot ask for it without a terminal; set {variable}") from error
    try:
        return getpass.getpass(question)
    except EOFError:  # Ctrl-D, treated as Ctrl-C, as at all other prompts
        raise KeyboardInterrupt from None


def choose_passphrase(name: str, *, again: bool = False) -> str:
    """Return a passphrase for a new key, or a new one for an old key (`again`); it is typed twice."""
    given, variable = (os.environ.get(NEW_VARIABLE), NEW_VARIABLE) if again else (_given(), VARIABLE)
    chosen = given if given is not None else ask_secret(f"Passphrase for the new key {name}: ", variable)
    if not chosen:
        raise InputError("the passphrase is empty; use --no-passphrase for a key without one")
    if given is None and ask_secret("The same passphrase again: ", variable) != chosen:
        raise InputError("the two passphrases differ; try again")
    return chosen


def _given() -> str | None:
    """Return the passphrase from the environment, or from the file that it names; None if there is none."""
    given = os.environ.get(VARIABLE)
    file = os.environ.get(FILE_VARIABLE)
    if given is not None or not file:
        return given
    try:
        text = read_private(Path(file))
    except NotFound as error:
        error.message += f"; check {FILE_VARIABLE}"
        raise
    try:
        passphrase = text_of(text, file)
    except InputError:
        passphrase = text.decode("utf-8", "surrogateescape")  # as a terminal with another encoding sends it
    return passphrase.split("\n", 1)[0].removesuffix("\r")
