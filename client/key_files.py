"""The format of key files: JSON with an ed25519 seed in it, plain or encrypted.

Argon2id stretches the passphrase, and libsodium's secret box seals the seed.
"""

from __future__ import annotations

import os
from pathlib import Path
from typing import TYPE_CHECKING, Annotated

import msgspec
from nacl.exceptions import CryptoError

from ..common.private_files import read_private
from ..common.text_files import text_of
from ..errors import InputError, PermissionDenied, Unavailable

if TYPE_CHECKING:
    from nacl.secret import SecretBox

    from ..signing import Key

OPERATIONS = 3  # passes of argon2id for new keys: about 0.2 s of one core
MEMORY = 64 * 1024 * 1024  # bytes for argon2id
SALT_BYTES = 16
BOX_BYTES = 24 + 16 + 32  # a secret box of 32 bytes, with its nonce and checksum


class EncryptedSeed(msgspec.Struct, frozen=True, forbid_unknown_fields=True):
    """The ed25519 seed of a signing key, encrypted with a passphrase for a key file.

    If its costs are too high, it is refused before the passphrase is asked for.
    """

    salt: Annotated[bytes, msgspec.Meta(min_length=SALT_BYTES, max_length=SALT_BYTES)]
    operations: Annotated[int, msgspec.Meta(ge=1, le=16)]  # the costs of argon2id, as above
    memory: Annotated[int, msgspec.Meta(ge=8192, le=1024 * 1024 * 1024)]
    box: Annotated[bytes, msgspec.Meta(min_length=BOX_BYTES, max_length=BOX_BYTES)]  # the secret box with its nonce

    @classmethod
    def of(cls, key: Key, passphrase: str) -> EncryptedSeed:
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
    """The parsed JSON file that holds a signing key. Its ``repr`` shows the public key only."""

    name: str  # what its owner calls the key
    public_key: Annotated[str, msgspec.Meta(pattern="^[0-9a-f]{64}$")]  # 64 hex digits
    created: int  # Unix time
    lock: EncryptedSeed | None = None  # the encrypted seed; None if the key has no passphrase
    seed: str = ""  # the seed itself, 64 hex digits; empty if there is a lock

    def __repr__(self) -> str:
        return f"KeyFile(name={self.name!r}, public_key={self.public_key!r})"

    @classmethod
    def of(cls, name: str, key: Key, *, created: int = 0, passphrase: str = "") -> KeyFile:
        """Make the file of a key, encrypted if there is a passphrase."""
        lock = EncryptedSeed.of(key, passphrase) if passphrase else None
        return cls(name, key.public_key, created, lock, seed="" if lock else key.seed_hex())

    @property
    def node_id(self) -> str:
        """The id of a node that has this key: base58 of the public key."""
        import base58

        return base58.b58encode(bytes.fromhex(self.public_key)).decode()

    def open(self, passphrase: str = "") -> Key:
        """Return the key pair. An encrypted one needs its passphrase."""
        from ..signing import Key  # slow to load, and not needed to list keys

        key = Key(self.lock.open(passphrase)) if self.lock else Key.from_hex(self.seed)
        if key.public_key != self.public_key:
            raise InputError(f"the file of the key {self.name!r} is damaged: its seed and its public key do not match")
        return key


def read_key(path: str | os.PathLike[str], passphrase: str = "") -> Key:
    """Return the key in a file of the command line, or in one with a seed. Only its owner may have access to it."""
    expanded = Path(path).expanduser()
    return key_of(read_private(expanded), str(expanded)).open(passphrase)


def key_of(content: bytes, source: str) -> KeyFile:
    """Return the key in the content of a file, which is a key file or a seed of 64 hex digits."""
    from ..signing import Key  # as above

    try:
        text = text_of(content, source).strip()
        if not text.startswith("{"):
            return KeyFile.of("", Key.from_hex(text))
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
