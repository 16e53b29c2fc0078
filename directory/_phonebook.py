"""The phonebook: threebot ids, names and public keys, and their signed changes."""

import builtins
import hashlib
import re
from collections import Counter
from collections.abc import Callable, Collection, Iterable, Iterator, Mapping
from json import loads

import msgspec

from ..bcdb import Change, Key, Store, Transaction
from ..common.words import brief, shown
from ..engine import PageBudget
from ..engine.balances._references import seed_references
from ..errors import Conflict, InputError, PermissionDenied, Problem
from ..models.documents import UserEntry
from ..rules import user_bytes, verifies, with_fields
from ..schema import Registry, near_miss
from ._checks import key_problems, name_problems, number_problems, refuse, same_name, text_problems
from ._entries import Entries, SideCollection, summaries_of
from ._names import check_name
from ._preferences import follow_email

type UserChange = Callable[[Transaction, UserEntry], UserEntry]
"""Changes the entry of an existing user, and returns it."""

_FIELDS = ("name", "email", "pubkey", "ipaddr", "description")  # those that users set
_EMAIL = re.compile(r"[^@\s]+@[^@\s]+")
_SIGNATURE = re.compile(r"[0-9a-fA-F]{128}")
_MAX_JSON_LENGTH = 8192
_MAX_EMAIL_LENGTH = 254
_MAX_DESCRIPTION_LENGTH = 1000


class LastChange(msgspec.Struct, frozen=True, array_like=True):
    """The counter (0 for none) and signed text's SHA-256 of the last change to a user's entry, to refuse replays."""

    counter: int = 0
    digest: bytes = b""

    def refuse_replay(self, counter: int) -> None:
        """Raise `Conflict` if the counter of a new change is not higher."""
        if counter <= self.counter:
            message = (
                f"this is a replay: the entry already has change {self.counter}; "
                f"sign the next one with counter {self.counter + 1}"
            )
            raise Conflict(message, path="counter")


_LAST_CHANGES = SideCollection("user_change", LastChange())
"""The last change of each user. It is kept after the user is removed, so that the id is not reused."""


class KeyChange(msgspec.Struct, frozen=True, array_like=True):
    """A change of a user's key. Text and signature are empty if the operator made it."""

    old_key: str
    signed: str  # the text that the old key signed
    signature: str


class _KeyChanges(msgspec.Struct, frozen=True, array_like=True):
    """The stored history of a user's public key: its latest changes, and the first key that the user had."""

    changes: tuple[KeyChange, ...] = ()
    first_key: str = ""  # it stays when the oldest changes are dropped

    def find_first_key(self) -> str:
        return self.first_key or next((change.old_key for change in self.changes), "")


_KEY_CHANGES = SideCollection("user_keys", _KeyChanges())
"""The last changes of each user's key. Nodes follow them from the key that they have pinned."""
_MAX_KEY_CHANGES = 100


class Phonebook:
    """The built-in register of users and their public keys, which reads and changes them in the database.

    Arguments:
        store: has the collections ``user``, ``user_change`` and ``user_keys``.
        registry: has the model of users.

    Attributes:
        users: the entries.
    """

    def __init__(self, store: Store, registry: Registry) -> None:
        self.users = Entries[UserEntry](
            store, registry, "tfgrid.phonebook.user.1", index="email", path="tid", title="user with threebot id"
        )
        self._store = store

    def __repr__(self) -> str:
        return "<phonebook in bcdb>"

    def add(self, *, name: str, public_key: str, tid: int | None = None) -> UserEntry:
        """Add a user; adding the same one again changes nothing and succeeds.

        Arguments:
            name: the user's name, 1 to 40 characters, unique ignoring case.
            public_key: the ed25519 public key, 64 hex digits.
            tid: the threebot id, 1 or more; the next free one by default.

        Raises:
            InputError: name, key or id are invalid; all errors are reported at once.
            Conflict: another user has the name or the id.
        """
        wrong_id = [] if tid is None else number_problems(tid, "tid", "a threebot id")
        refuse([*name_problems(name), *key_problems(public_key), *wrong_id])
        fields = {"name": name, "pubkey": public_key.lower()}
        return self._store.write(lambda transaction: self.put_new(transaction, fields, "name", tid))

    def get(self, tid: int, /) -> UserEntry:
        """Return the user with a threebot id; raise `NotFound` if nobody has it."""
        return self.users.get(tid)

    def find(self, name: str) -> UserEntry:
        """Return the user with a name, ignoring case; raise `NotFound` if nobody has it."""
        return self.users.find(name)

    def keys_of(self, tids: Iterable[int], /) -> Mapping[int, str]:
        """Return the ed25519 public keys of known users, as 64 hex digits, by threebot id."""
        return self.keys_among(self._store.get_documents({"user": tids}))

    def keys_among(self, found: Mapping[str, Mapping[Key, bytes]]) -> Mapping[int, str]:
        """Return the public keys of the users in some documents."""
        return {int(tid): user.pubkey for tid, user in summaries_of(found["user"]).items()}

    def list(self) -> builtins.list[UserEntry]:
        """Return all users in the order of their threebot ids."""
        return self.users.list()

    def counter(self, tid: int, /) -> int:
        """Return the counter of the last change of a user's entry; 0 if it was never changed."""
        with self._store.read() as reader:
            self.users.existing(reader, tid)
            return _LAST_CHANGES.get(reader, tid).counter

    def key_changes(self, tid: int, /) -> tuple[KeyChange, ...]:
        """Return the last hundred changes of a user's key, oldest first."""
        with self._store.read() as reader:
            return _KEY_CHANGES.get(reader, tid).changes

    def find_first_key(self, tid: int, /) -> str:
        """Return the key that a user had first; empty if she has never changed it."""
        with self._store.read() as reader:
            return _KEY_CHANGES.get(reader, tid).find_first_key()

    def forget_keys(self, transaction: Transaction, tid: int) -> None:
        """Delete the changes of the key of a user who is removed."""
        transaction.delete_document(_KEY_CHANGES.collection, tid)

    def put_new(
        self,
        transaction: Transaction,
        fields: Mapping[str, str],
        path: str,
        tid: int | None = None,
        *,
        strict: bool = False,
    ) -> UserEntry:
        """Add a user in a transaction, or return the same one if it exists. ``path`` is the argument with the name.

        ``strict`` is for entries that the operator did not choose: it also refuses a name that looks like another one
        in plain ASCII, as ``rnary`` like ``mary``, and the email address does not count as confirmed.
        """
        namesake = self.users.named(transaction, fields["name"])
        if namesake is not None and namesake.pubkey == fields["pubkey"] and tid in (None, namesake.id):
            return namesake
        check_name(transaction, self.users, fields["name"], path, guards=lambda _: strict)
        if tid is None:
            tid = transaction.next_number("user")
        elif (holder := self.users.read(transaction, tid)) is not None:
            raise Conflict(f'threebot id {tid} already belongs to "{holder.name}"', path="tid")
        elif _LAST_CHANGES.get(transaction, tid).counter:
            raise Conflict(f"threebot id {tid} belonged to a removed user, and cannot be reused", path="tid")
        transaction.raise_number("user", tid)
        seed_references(transaction)
        if not (strict or fields.get("signature")):
            follow_email(transaction, tid, "", fields.get("email", ""), by_operator=True)
        return self.users.put(transaction, tid, self.users.new(id=tid, **fields))

    def register(self, json: str, signature: str, *, strict: bool = False) -> Change[UserEntry]:
        """Return the change that adds a user, as `put_new`, after verifying the signature, if there is one."""
        fields = {**_read_entry(json), "signature": signature.lower()}
        if signature:
            verify_signature(fields["pubkey"], signature, user_bytes(json), "the key in the entry")
        return lambda transaction: self.put_new(transaction, fields, "json.name", strict=strict)

    def update(
        self, tid: int, json: str, *, counter: int | None, signature: str, purpose: str = "update", strict: bool = False
    ) -> Change[UserEntry]:
        """Return the change that replaces a user's entry, or with the purpose ``edit`` some of its fields.

        ``strict`` is for changes that the operator did not choose, as in `put_new`.
        """
        whole = purpose == "update"
        given = _read_entry(json, None if whole else self.get(tid))

        def change(transaction: Transaction, user: UserEntry) -> UserEntry:
            if "name" in given:
                check_name(transaction, self.users, given["name"], "json.name", own=tid, guards=lambda _: strict)
            # a signature of some fields does not cover the whole entry
            edited = with_fields(user, **given, signature=signature.lower() if whole else "")
            follow_email(transaction, tid, user.email, edited.email, by_operator=not (signature or strict))
            if edited.pubkey != user.pubkey:
                signed = user_bytes(json, tid=tid, counter=counter or 0, purpose=purpose).decode() if signature else ""
                earlier = _KEY_CHANGES.get(transaction, tid)
                changes = (*earlier.changes, KeyChange(user.pubkey, signed, signature))
                _KEY_CHANGES.put(transaction, tid, _KeyChanges(changes[-_MAX_KEY_CHANGES:], earlier.find_first_key()))
            return self.users.put(transaction, tid, edited)

        return self.signed(change, tid, json, counter=counter, signature=signature, purpose=purpose)

    def signed(
        self, change: UserChange, tid: int, json: str, *, counter: int | None, signature: str, purpose: str
    ) -> Change[UserEntry]:
        """Verify the signature of a change, if there is one, and return a change that is made only once.

        The signature is verified here, outside of the transaction, so that other changes do not wait.
        """
        digest = hashlib.sha256((json if purpose == "update" else f"{purpose} {json}").encode()).digest()
        with self._store.read() as reader:
            key = self.users.existing(reader, tid).pubkey
            last = _LAST_CHANGES.get(reader, tid)
        if signature and counter is not None and LastChange(counter, digest) != last:
            last.refuse_replay(counter)  # check this first: after a key change, a replay would look like a forgery
            message = user_bytes(json, tid=tid, counter=counter, purpose=purpose)
            verify_signature(key, signature, message, "the key in the phonebook")

        def once(transaction: Transaction) -> UserEntry:
            user = self.users.existing(transaction, tid)
            last = _LAST_CHANGES.get(transaction, tid)
            made = LastChange(last.counter + 1 if counter is None else counter, digest)
            if made == last:
                return user
            last.refuse_replay(made.counter)
            if signature and user.pubkey != key:
                raise PermissionDenied("the key has just been changed; sign again with the new one", path="signature")
            _LAST_CHANGES.put(transaction, tid, made)
            return change(transaction, user)

        return once

    def page(
        self, *, name: str = "", email: str = "", cursor: int = 0, limit: int = 1000, size: int = 0
    ) -> builtins.list[UserEntry]:
        """Return users from a threebot id on, with a name or an email address if it is not empty.

        ``size`` limits their stored bytes.
        """
        return self.fill_page(PageBudget(limit, size), name=name, email=email, cursor=cursor)

    def fill_page(
        self,
        page: PageBudget,
        *,
        name: str,
        email: str,
        cursor: int,
        tids: Collection[int] = (),
        pubkeys: Collection[str] = (),
    ) -> builtins.list[UserEntry]:
        """Return as many of those users as a page holds. If there are ``tids`` or ``pubkeys``, only those count."""

        def fits(user: UserEntry) -> bool:
            is_listed = (not tids or user.id in tids) and (not pubkeys or user.pubkey in pubkeys)
            return is_listed and (not email or same_name(user.email) == same_name(email))

        where = ("name", same_name(name)) if name else ("email", same_name(email)) if email else None
        return self.users.list(page, where=where, after=max(cursor - 1, 0), fits=fits)


def verify_signature(public_key: str, signature: str, message: bytes, title: str) -> None:
    """Raise `PermissionDenied` unless a signature verifies. ``title`` is what the error calls the key."""
    if not _SIGNATURE.fullmatch(signature):
        raise PermissionDenied("a signature is hex text of 128 digits", path="signature")
    if not verifies(bytes.fromhex(public_key), message, bytes.fromhex(signature)):
        raise PermissionDenied(f"the signature does not verify with {title}", path="signature")


def _read_entry(text: str, before: UserEntry | None = None) -> dict[str, str]:
    """Return all fields of an entry, or only the changed ones of an entry ``before``.

    Parsing is strict, so that a signed text has only one meaning.
    """
    if len(text) > _MAX_JSON_LENGTH:
        raise InputError(f"has at most {_MAX_JSON_LENGTH} characters, not {len(text)}", path="json")
    try:
        given = loads(text, object_pairs_hook=_object)
    except (ValueError, RecursionError) as error:
        raise InputError("is not valid JSON", path="json") from error
    if not isinstance(given, dict):
        raise InputError(f"must be a JSON object, not {shown(given)}", path="json")
    refuse(_shape_problems(given))
    fields = {name: str(given.get(name, getattr(before, name, ""))) for name in _FIELDS}
    refuse(_field_problems(fields))
    fields["pubkey"] = fields["pubkey"].lower()
    return fields if before is None else {name: fields[name] for name in given}


def _object(pairs: list[tuple[str, object]]) -> dict[str, object]:
    """Refuse duplicate fields, as parsers differ in which one they use."""
    fields = dict(pairs)
    if len(fields) != len(pairs):
        ((twice, _),) = Counter(name for name, _ in pairs).most_common(1)
        raise InputError(f"has the field '{brief(twice)}' twice", path="json")
    return fields


def _shape_problems(given: Mapping[str, object]) -> Iterator[Problem]:
    for name, value in given.items():
        path = f"json.{brief(name, 80)}"
        if name not in _FIELDS:
            yield Problem(f"is not a field of an entry{near_miss(name, _FIELDS)}", path)
        elif not isinstance(value, str):
            yield Problem(f"must be a text, not {shown(value)}", path)


def _field_problems(fields: Mapping[str, str]) -> Iterator[Problem]:
    yield from name_problems(fields["name"], "json.name")
    yield from key_problems(fields["pubkey"], "json.pubkey")
    yield from text_problems(fields["email"], "json.email")
    yield from text_problems(fields["ipaddr"], "json.ipaddr")
    yield from text_problems(fields["description"], "json.description", _MAX_DESCRIPTION_LENGTH, lines=True)
    if fields["email"] and not _EMAIL.fullmatch(fields["email"]):
        yield Problem("must be an email address, such as someone@example.org", "json.email")
    if (size := len(same_name(fields["email"]).encode(errors="replace"))) > _MAX_EMAIL_LENGTH:
        yield Problem(f"has at most {_MAX_EMAIL_LENGTH} bytes, not {size}", "json.email")  # the index limits it
    if " " in fields["ipaddr"]:
        yield Problem("must be an address or a host name, without spaces", "json.ipaddr")
