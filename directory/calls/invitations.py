"""The calls with which the operator invites users, and users accept (``docs/reference/access.md``, "Invitations").

The key of an invitation never enters the phonebook, so it can neither log in nor sign anything else. Until the user
accepts, her entry has a placeholder: a public key whose private half nobody has.
"""

from concurrent.futures import Future
from shlex import quote

import msgspec

from ...bcdb import Reader, Transaction
from ...common.words import DAY, date
from ...engine import Access
from ...errors import Conflict, InputError, PermissionDenied
from ...models.documents import UserEntry
from ...rules.reservation._signatures import invitation_bytes
from .._checks import key_problems, name_problems, refuse
from .._phonebook import verify_signature
from ._base import EntryCall

INVITATIONS = "user_invitation"
"""The collection with the latest invitation of each user, by threebot id."""

_LIFETIME = DAY
_REPLY = """\
tid = (I)          # the threebot id of the user
name = (S)         # her name
until = (T)        # when the invitation expires, in Unix time; 0 if she has her own key
public_key = (S)   # her own key; empty until she has one"""


class _Invitation(msgspec.Struct, frozen=True):
    """The stored record of an invitation to join the grid: its expiry, and the invited user's placeholder key."""

    until: int
    placeholder: str


_decode = msgspec.msgpack.Decoder(_Invitation).decode


def _find_pending(reader: Reader, user: UserEntry) -> _Invitation | None:
    """Return the invitation of a user, even an expired one; None if she has her own key."""
    body = reader.document(INVITATIONS, user.id)
    if body is None:
        return None
    invitation = _decode(body)
    return invitation if invitation.placeholder == user.pubkey else None


def _make_placeholder() -> str:
    from nacl.signing import SigningKey  # slow to import, and rarely needed

    return bytes(SigningKey.generate().verify_key).hex()


class _InvitationCall(EntryCall):
    """The base of the actors for the calls about invitations, which all answer with the invited user."""

    _service = "phonebook"
    _blocks = {"out": _REPLY}  # noqa: RUF012 - as the base has it

    def _find_user(self, reader: Reader, invitation: str) -> UserEntry:
        """Return the user whom a key invites. Refuse a key that is unknown, or has expired unused."""
        tid = next(reader.lookup(INVITATIONS, "key", invitation.lower()), None)
        if tid is None:
            raise PermissionDenied(
                "the invitation is mistyped or withdrawn, or a newer one has replaced it. "
                "Copy the latest link again, or ask the operator for a new one"
            )
        user = self._phonebook.users.existing(reader, tid)
        pending = _find_pending(reader, user)
        if pending and self._context.clock() >= pending.until:
            command = f"sudo workloadmanager user invite {quote(user.name)}"
            advice = f"The operator makes a new one by running “{command}” on the server"
            raise PermissionDenied(f"the invitation expired on {date(pending.until)}. {advice}")
        return user

    def _describe_user(self, reader: Reader, user: UserEntry) -> object:
        if pending := _find_pending(reader, user):
            return self._output.type(tid=user.id, name=user.name, until=pending.until, public_key="")
        return self._output.type(tid=user.id, name=user.name, until=0, public_key=user.pubkey)


class UsersInvite(_InvitationCall):
    """Invite a user: add an entry whose key the user chooses later, with `users_accept_invitation`.

    The invitation works once, for a day. A new one replaces it. If the user already has a key, nothing changes.

    Errors: ``input`` with all invalid fields at once; ``conflict`` if the name looks like another one, or the key
    invites another user; ``permission`` for everyone except the operator.

    ```in
    name = (S)         # the name of the user
    invitation = (S)   # hex of the public half of a new ed25519 key; the user gets its private half
    ```
    """

    _access = Access.operator

    def users_invite(self, *, name: str, invitation: str) -> Future[object]:
        refuse([*name_problems(name), *key_problems(invitation, "invitation")])
        phonebook = self._phonebook
        until = self._context.clock() + _LIFETIME
        placeholder = _make_placeholder()

        def change(transaction: Transaction) -> object:
            user = phonebook.users.named(transaction, name)
            if user is None:
                user = phonebook.put_new(transaction, {"name": name, "pubkey": placeholder}, "name")
            elif _find_pending(transaction, user) is None:
                return self._describe_user(transaction, user)
            body = msgspec.msgpack.encode(_Invitation(until, user.pubkey))
            transaction.put_document(INVITATIONS, user.id, body, unique={"key": invitation.lower()})
            return self._describe_user(transaction, user)

        return self._write(change)


class UsersGetInvitation(_InvitationCall):
    """Return which user an invitation is for, and whether that user has accepted it. This needs no login.

    Errors: ``input`` for a malformed key; ``permission`` for an invitation that is unknown or expired.

    ```in
    invitation = (S)   # hex of the public half of its key
    ```
    """

    _access = Access.anybody

    def users_get_invitation(self, *, invitation: str) -> object:
        refuse(key_problems(invitation, "invitation"))
        with self._context.store.read() as reader:
            return self._describe_user(reader, self._find_user(reader, invitation))


class UsersAcceptInvitation(_InvitationCall):
    """Accept an invitation by setting the user's own key. Repeating this with the same key succeeds without effect.

    Errors: ``input`` for a malformed key, or that of the invitation; ``permission`` for an invitation that is unknown
    or expired, or a signature that does not verify; ``conflict`` if the user has another key already.

    ```in
    invitation = (S)   # hex of the public half of its key
    public_key = (S)   # hex of the user's own ed25519 public key
    signature = (S)    # hex of the invitation's signature of "tfgrid.phonebook/1 accept", a newline, and public_key
    ```
    """

    _access = Access.anybody

    def users_accept_invitation(self, *, invitation: str, public_key: str, signature: str) -> Future[object]:
        refuse([*key_problems(invitation, "invitation"), *key_problems(public_key)])
        own_key = public_key.lower()
        if own_key == invitation.lower():
            raise InputError("this is the key of the invitation, which others know; use another", path="public_key")
        verify_signature(invitation, signature, invitation_bytes(public_key), "the key of the invitation")

        def change(transaction: Transaction) -> object:
            user = self._find_user(transaction, invitation)
            if _find_pending(transaction, user):
                user = self._phonebook.users.edit(transaction, user.id, pubkey=own_key)
            elif user.pubkey != own_key:
                raise Conflict("the invitation was used already; log in with the key that was chosen then")
            return self._describe_user(transaction, user)

        return self._write(change)
