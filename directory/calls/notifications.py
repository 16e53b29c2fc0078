"""The calls that read, set and confirm the notification preferences of users (``docs/reference/notifications.md``)."""

from concurrent.futures import Future
from hmac import compare_digest

from msgspec.structs import replace

from ...bcdb import Transaction
from ...common.words import brief, shown
from ...engine import Access
from ...errors import InputError, NotFound, PermissionDenied
from .._preferences import KINDS, PREFERENCES, Preferences, address_for, is_same_mail, put_preferences
from ._base import EntryCall

_RESEND_INTERVAL = 600  # seconds after which setting the same address resends its confirmation link


class _NotificationCall(EntryCall):
    """The base of the actors that get or set a user's notification preferences, which have the same reply."""

    _service = "phonebook"
    _blocks = {  # noqa: RUF012 - as the base has it
        "out": """\
service = (S)     # the service that sends the messages; empty for none
address = (S)     # the user's address there
about = (LS)      # waits, fails and ends, or some of them
services = (LS)   # the services of this server
unconfirmed = (B) # whether messages wait until somebody at the address follows the link in the first one
asked = (T)       # when that link was sent; 0 if it was not sent yet, or is not needed"""
    }

    def _reply(self, preferences: Preferences) -> object:
        return self._output.type(
            service=preferences.service,
            address=preferences.address,
            about=list(preferences.about),
            services=[*self._context.services],
            unconfirmed=not preferences.confirmed,
            asked=0 if preferences.confirmed else preferences.asked,
        )


class UsersGetNotifications(_NotificationCall):
    """Return the notification preferences of a user.

    Errors: ``permission`` for everybody but the user and the operator; ``not_found`` if there is no such user.

    ```in
    tid = (I)   # the threebot id of the user
    ```
    """

    def users_get_notifications(self, *, tid: int) -> object:
        self._check_owner(tid, "tid", who="the user")
        self._phonebook.get(tid)
        with self._context.store.read() as reader:
            return self._reply(PREFERENCES.get(reader, tid))


class UsersSetNotifications(_NotificationCall):
    """Set the notification preferences of a user. Without a service, notifications are turned off.

    A new address first gets a link for `users_confirm_notifications`, unless the operator entered it. Setting the same
    address ten minutes later resends the link.

    Errors: ``permission`` for everybody but the user and the operator; ``not_found`` if there is no such user or
    service; ``input`` for an address that is not valid for the service.

    ```in
    tid = (I)       # the threebot id of the user
    service = (S)   # a service of this server, such as mail
    address = (S)   # the user's address there; by default the email address in the phonebook
    about = (LS)    # the topics: waits, fails, ends; all by default
    ```
    """

    def users_set_notifications(
        self, *, tid: int, service: str = "", address: str = "", about: list[str] | None = None
    ) -> Future[object]:
        self._check_owner(tid, "tid", who="the user")
        user = self._phonebook.get(tid)
        services = self._context.services
        now = self._context.clock()
        if service:
            if service not in services:
                known = f"it has {', '.join(services)}" if services else "its operator can add one"
                raise NotFound(f'this server has no service "{brief(service)}"; {known}', path="service")
            if wrong := [each for each in about or () if each not in KINDS]:
                raise InputError(f"must be out of {', '.join(KINDS)}, not {shown(wrong[0])}", path="about")
            address = address_for(services[service], address or user.email)
        is_entered = self._is_operator

        def change(transaction: Transaction) -> Preferences:
            self._phonebook.users.existing(transaction, tid)
            before = PREFERENCES.get(transaction, tid)
            preferences = Preferences(entered=before.entered)
            if service:
                agreed = is_entered or is_same_mail(address, before.entered)
                preferences = replace(
                    _with_address(before, service, address, now, agreed=agreed), about=tuple(about or KINDS)
                )
            put_preferences(transaction, tid, preferences)
            return preferences

        return self._write(change, self._reply)


def _with_address(before: Preferences, service: str, address: str, now: int, *, agreed: bool) -> Preferences:
    """Return the preferences with an address. An unchanged address keeps its opt-in, or its confirmation link."""
    is_same = is_same_mail(before.address, address) or (before.service, before.address) == (service, address)
    preferences = replace(before, service=service, address=address, since=before.since if before.service else now)
    if not is_same:
        return preferences.at(address, agreed=agreed)
    is_recent = 0 <= now - before.asked < _RESEND_INTERVAL
    return replace(preferences, confirmed=agreed or before.confirmed, asked=before.asked if is_recent else 0)


class UsersConfirmNotifications(EntryCall):
    """Confirm the address for a user's notifications. The token is in the first message to that address.

    Confirming again changes nothing.

    Errors: ``permission`` if the token is wrong, or the user has chosen another address since.

    ```in
    tid = (I)     # the threebot id of the user
    token = (S)   # from the link
    ```

    ```out
    service = (S)   # the service that sends the messages
    address = (S)   # the confirmed address
    ```
    """

    _service = "phonebook"
    _access = Access.anybody

    def users_confirm_notifications(self, *, tid: int, token: str) -> Future[object]:
        given = token.strip().lower().encode(errors="replace")

        def check(preferences: Preferences) -> Preferences:
            if not (preferences.token and compare_digest(preferences.token.encode(), given)):
                message = "this link is incomplete, or no longer valid; choose the address again to get a new one"
                raise PermissionDenied(message, path="token")
            return preferences

        def change(transaction: Transaction) -> Preferences:
            preferences = replace(check(PREFERENCES.get(transaction, tid)), confirmed=True)
            put_preferences(transaction, tid, preferences)
            return preferences

        with self._context.store.read() as reader:  # so that wrong tokens never hold up the writer
            check(PREFERENCES.get(reader, tid))
        return self._write(change, lambda stored: self._output.type(service=stored.service, address=stored.address))
