"""The calls about users."""

from collections.abc import Sequence
from concurrent.futures import Future
from functools import partial
from json import loads

from ...bcdb import Change, Transaction
from ...common.words import count
from ...engine import Access, Caller, PageBudget, Role, check_numbers, expire_due
from ...engine.balances._book import iter_balances
from ...errors import Conflict, InputError, PermissionDenied
from ...models.documents import FarmEntry, UserEntry
from ...rules import with_fields
from .._allowance import count_today
from .._entries import Entries
from .._preferences import PREFERENCES
from ._base import EntryCall, Relay, first_few, refuse_reserved, reservations_of_user
from .invitations import INVITATIONS

_MAX_PAGE_SIZE = 1000
_SEE_ADDRESSES = frozenset({Role.host, Role.operator, Role.guest})
"""The roles that see the email addresses of all users."""


class _UserCall(EntryCall):
    """The base of the calls that users sign, or that show users. Most answer with the user."""

    _service = "phonebook"
    _blocks = {"out": "!tfgrid.phonebook.user.1"}  # noqa: RUF012 - as the base has it

    @property
    def _is_strict(self) -> bool:
        """Whether the input comes from somebody other than the operator."""
        return not self._is_operator or isinstance(self._caller, Relay)

    def _check_signed(self, signature: str) -> None:
        if not signature and not self._is_operator:
            needed = "the signature of the user"
            typed = "the user's key, as --sign-with KEY"
            message = f"{self._call.name} needs {needed}; only the operator can leave it out"
            raise PermissionDenied(message, path="signature", next_step=typed, advice=needed)

    def _check_change(self, counter: int | None, signature: str) -> None:
        """Refuse a change without a signature, except from the operator, or a signature without a counter."""
        self._check_signed(signature)
        if counter is None and signature:
            raise InputError(f"is missing; {self._call.name} needs it with a signature", path="counter")
        if counter is not None and counter < 1:
            raise InputError(f"must be 1 or more, not {counter}", path="counter")

    def _shown(self, user: UserEntry) -> UserEntry:
        return _as_seen_by(self._caller, user)

    def _write_entry(self, change: Change[UserEntry], text: str) -> Future[object]:
        """Store a signed text. Anybody can send it again, so others get back no address but the one in it."""
        caller = self._caller
        sent_email = loads(text).get("email")
        return self._write(change, lambda user: user if user.email == sent_email else _as_seen_by(caller, user))


def _as_seen_by(caller: Caller, user: UserEntry) -> UserEntry:
    is_own = caller.role is Role.user and caller.tid == user.id
    return user if is_own or caller.role in _SEE_ADDRESSES else with_fields(user, email="")


class UsersRegister(_UserCall):
    """Add a user. The user signs the entry with the key in it.

    The user gets the next free threebot id, which is the ``id`` in the reply. Registering the same name and
    key again returns the same user.

    Errors: ``input`` with all invalid fields at once; ``permission`` for a signature that is missing or does not
    verify, or if the operator lets nobody join; ``conflict`` if the name is taken or looks like another one, and beyond
    ``maximum_daily_newcomers``.

    ```in
    json = (S)        # the entry as JSON text: name and pubkey; optionally email, ipaddr and description
    signature = (S)   # hex of the user's ed25519 signature; the operator can leave it out
    ```
    """

    _access = Access.anybody

    def users_register(self, *, json: str, signature: str = "") -> Future[object]:
        self._check_signed(signature)
        if not self._context.settings.newcomers and not self._is_operator:
            raise PermissionDenied("only the operator adds users here; ask for an entry")
        register = self._phonebook.register(json, signature, strict=self._is_strict)
        return self._write_entry(partial(self._admit_newcomer, register) if self._is_strict else register, json)

    def _admit_newcomer(self, register: Change[UserEntry], transaction: Transaction) -> UserEntry:
        """Add a user, unless too many have added themselves today."""
        last_tid = transaction.number("user")
        user = register(transaction)
        maximum = self._context.settings.maximum_daily_newcomers
        if user.id > last_tid and count_today(transaction, "newcomers", self._context.clock()) > maximum:
            full = f"this grid takes {count(maximum, 'new user')} a day (maximum_daily_newcomers)"
            raise Conflict(f"{full}; try again tomorrow, or ask the operator for an invitation")
        return user


class UsersGet(_UserCall):
    """Return a user by threebot id or by name.

    Other users and nodes do not see the ``email``.

    Errors: ``input`` if neither or both are given; ``not_found`` if there is no such user.

    ```in
    tid = (I)    # the threebot id
    name = (S)   # or the name, ignoring case
    ```
    """

    def users_get(self, *, tid: int | None = None, name: str = "") -> UserEntry:
        if (tid is None) == (name == ""):
            raise InputError("give either tid or name", path="tid")
        return self._shown(self._phonebook.find(name) if tid is None else self._phonebook.get(tid))


class UsersList(_UserCall):
    """Return users, sorted by threebot id.

    A server can return fewer than ``limit``, and then adds ``more``. For the next page, set ``cursor`` to the last
    threebot id + 1. Users and nodes do not see the ``email`` of others.

    Errors: ``input`` for a negative number; ``permission`` for a user or a node that gives ``email``.

    ```in
    name = (S)     # only with this name, ignoring case
    email = (S)    # only with this address, ignoring case
    cursor = (I)   # only with this threebot id or a higher one
    limit = (I)    # the maximum number; 0 for all
    tids = (LI)    # only with one of these threebot ids
    pubkeys = (LS) # only with one of these public keys
    ```

    ```out
    users = (LO) !tfgrid.phonebook.user.1
    ```
    """

    def users_list(
        self,
        *,
        name: str = "",
        email: str = "",
        cursor: int = 0,
        limit: int = 0,
        tids: Sequence[int] = (),
        pubkeys: Sequence[str] = (),
    ) -> object:
        check_numbers(cursor=cursor, limit=limit)
        if email and self._caller.role not in _SEE_ADDRESSES:
            raise PermissionDenied("only the operator can search by email address", path="email")
        page = PageBudget.of(self._request, limit, _MAX_PAGE_SIZE)
        users = self._phonebook.fill_page(page, name=name, email=email, cursor=cursor, tids={*tids}, pubkeys={*pubkeys})
        return self._output.type(users=[self._shown(user) for user in users])


class UsersUpdate(_UserCall):
    """Replace a user's entry. The user signs the new entry with the previous key.

    The counter has to be higher than that of the last change, so that nobody can replay an old one. Repeating the last
    change succeeds and changes nothing. The operator can leave out signature and counter.

    Errors: ``input`` with all invalid fields at once; ``not_found`` if there is no such user; ``permission`` for
    a signature that is missing or does not verify; ``conflict`` if the counter is not higher than that of the last
    change, or the name is taken or looks like another one.

    ```in
    tid = (I)         # the threebot id of the user
    json = (S)        # the whole new entry as JSON text
    counter = (I)     # higher than the last one, which users_counter returns
    signature = (S)   # hex of the user's ed25519 signature; the operator can leave it out
    ```
    """

    _access = Access.anybody

    def users_update(self, *, tid: int, json: str, counter: int | None = None, signature: str = "") -> Future[object]:
        self._check_change(counter, signature)
        change = self._phonebook.update(tid, json, counter=counter, signature=signature, strict=self._is_strict)
        return self._write_entry(change, json)


class UsersEdit(_UserCall):
    """Change some fields of a user's entry.

    Signature and counter are as in `users_update`, with the purpose ``edit``. The operator can leave them out.

    Errors: those of `users_update`.

    ```in
    tid = (I)         # the threebot id of the user
    json = (S)        # the fields that change as JSON text: name, pubkey, email, ipaddr, description
    counter = (I)     # higher than the last one, which users_counter returns
    signature = (S)   # hex of the user's ed25519 signature; the operator can leave it out
    ```
    """

    _access = Access.anybody

    def users_edit(self, *, tid: int, json: str, counter: int | None = None, signature: str = "") -> Future[object]:
        self._check_change(counter, signature)
        change = self._phonebook.update(
            tid, json, counter=counter, signature=signature, purpose="edit", strict=self._is_strict
        )
        return self._write_entry(change, json)


class UsersRemove(_UserCall):
    """Remove a user. The threebot id is never reused. The reply is the entry as it was.

    Signature and counter are as in `users_update`, with the purpose ``remove`` and an empty string. The operator can
    leave them out.

    Errors: ``conflict`` for a user who has a farm or a balance, is customer or farmer of an open reservation, or has
    signed one; ``not_found`` if there is no such user; ``permission`` for a signature that is missing or does not
    verify.

    ```in
    tid = (I)         # the threebot id of the user
    counter = (I)     # higher than the last one, which users_counter returns
    signature = (S)   # hex of the user's ed25519 signature; the operator can leave it out
    ```
    """

    _access = Access.anybody

    def users_remove(self, *, tid: int, counter: int | None = None, signature: str = "") -> Future[object]:
        self._check_change(counter, signature)
        expire_due(self._context)
        context = self._context
        what = f"threebot {tid}"
        farms = Entries[FarmEntry](context.store, context.registry, "tfgrid.directory.farm.1")

        def change(transaction: Transaction, user: UserEntry) -> UserEntry:
            refuse_reserved(what, reservations_of_user(transaction, context.documents, tid, after=seen), "tid")
            if farm_ids := [farm.id for farm in farms.each(transaction) if farm.threebot_id == tid]:
                advice = f"set another farmer first: workloadmanager farm edit {farm_ids[0]} --farmer TID"
                raise Conflict(f"{what} is the farmer of farm {first_few(farm_ids)}; {advice}", path="tid")
            for balance in iter_balances(transaction, tid):
                if balance.amount:
                    held = f"{what} is customer or farmer of a balance of {balance.amount:f} {balance.key.currency}"
                    raise Conflict(f"{held}; its farmer has to settle that first", path="tid", next_step="balance")
            transaction.delete_document("user", tid)
            transaction.delete_document(PREFERENCES.collection, tid)
            transaction.delete_document(INVITATIONS, tid)
            self._phonebook.forget_keys(transaction, tid)
            return user

        removal = self._phonebook.signed(change, tid, "", counter=counter, signature=signature, purpose="remove")
        # All reservations are read outside of the transaction, so that other changes do not wait.
        with context.store.read() as reader:
            seen = reader.number("reservation")
            refuse_reserved(what, reservations_of_user(reader, context.documents, tid), "tid")
        return self._write(removal)


class UsersCounter(_UserCall):
    """Return the counter of the last change of a user's entry. The next change needs a higher one.

    Errors: ``not_found`` if there is no such user.

    ```in
    tid = (I)   # the threebot id of the user
    ```

    ```out
    counter = (I)   # 0 for an entry that was never changed
    ```
    """

    def users_counter(self, *, tid: int) -> object:
        return self._output.type(counter=self._phonebook.counter(tid))
