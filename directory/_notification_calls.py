"""The calls about notifications: what users want to be told, and where (``docs/notifications.md``)."""

import re
from concurrent.futures import Future
from urllib.parse import quote

import msgspec

from ..bcdb import Reader, Transaction
from ..errors import InputError, NotFound
from ..schema import brief, shown
from ._calls import EntryCall
from ._entries import Notes

ADDRESS = "{address}"
"""Stands for the address of a user in the URL of a service."""
KINDS = ("waits", "fails", "ends")
_BY_MAIL = (
    *("mail", "azure:", "brevo:", "o365:", "postmark:", "resend:", "sendgrid:", "sendpulse:", "ses:", "smtp2go:"),
    "sparkpost:",
)
"""How the URLs of services that send mail begin."""
_MAIL = re.compile(r"\w[\w.+-]*@[\w-]+(\.[\w-]+)*", re.ASCII)
_OTHER = re.compile(r"[+@-]?\w[\w-]*|@\w[\w.-]*:[\w-]+(\.[\w-]+)*", re.ASCII)
"""A number, a name such as ``@alice``, or one of Matrix. Services split texts at many other characters."""
_LONGEST = 254


class Wishes(msgspec.Struct, frozen=True, array_like=True):
    """What a user wants to be told, and where."""

    service: str = ""  # the name of a service; empty for none
    address: str = ""
    about: tuple[str, ...] = ()


WISHES = Notes("user_notification", Wishes())


def wishes_in(reader: Reader) -> dict[int, Wishes]:
    """Return the wishes of all users, by threebot id."""
    return WISHES.among(reader.documents(WISHES.collection))


def url_for(service: str, address: str) -> str:
    """Return the URL of a service for one address, which can change nothing else in it.

    Raises:
        InputError: the service has no such addresses.
    """
    form, example = (_MAIL, "alice@example.org") if service.startswith(_BY_MAIL) else (_OTHER, "@alice or +41791234567")
    if len(address) > _LONGEST or not form.fullmatch(address):
        raise InputError(f"must be an address of this service, such as {example}", path="address")
    return service.replace(ADDRESS, quote(address, safe=""))


class _NotificationCall(EntryCall):
    """The base of both calls, which have the same reply."""

    _blocks = {  # noqa: RUF012 - as the base has it
        "out": """\
service = (S)     # the service that sends the messages; empty for none
address = (S)     # the user's address there
about = (LS)      # waits, fails and ends, or some of them
services = (LS)   # the services of this server"""
    }

    def _reply(self, wishes: Wishes) -> object:
        return self._output.type(
            service=wishes.service, address=wishes.address, about=list(wishes.about), services=[*self._context.services]
        )


class UsersGetNotifications(_NotificationCall):
    """Return what a user is told by mail or another service.

    Errors: ``permission`` for everybody but the user and the operator; ``not_found`` if there is no such user.

    ```in
    tid = (I)   # the threebot id of the user
    ```
    """

    def users_get_notifications(self, *, tid: int) -> object:
        self._check_owner(tid, "tid", who="the user")
        self._phonebook.get(tid)
        with self._context.store.read() as reader:
            return self._reply(WISHES.get(reader, tid))


class UsersSetNotifications(_NotificationCall):
    """Set what a user is told, and where. Without a service, messages end.

    Errors: ``permission`` for everybody but the user and the operator; ``not_found`` if there is no such user or
    service; ``input`` for an address that the service cannot have.

    ```in
    tid = (I)       # the threebot id of the user
    service = (S)   # a service of this server, such as mail
    address = (S)   # the user's address there; by default the email address in the phonebook
    about = (LS)    # of what: waits, fails, ends; all by default
    ```
    """

    def users_set_notifications(
        self, *, tid: int, service: str = "", address: str = "", about: list[str] | None = None
    ) -> Future[object]:
        self._check_owner(tid, "tid", who="the user")
        user, services, wishes = self._phonebook.get(tid), self._context.services, Wishes()
        if service:
            if service not in services:
                known = f"it has {', '.join(services)}" if services else "its operator can add one"
                raise NotFound(f'this server has no service "{brief(service)}"; {known}', path="service")
            if wrong := [each for each in about or () if each not in KINDS]:
                raise InputError(f"must be out of {', '.join(KINDS)}, not {shown(wrong[0])}", path="about")
            wishes = Wishes(service, address or user.email, tuple(about or KINDS))
            url_for(services[service], wishes.address)

        def change(transaction: Transaction) -> Wishes:
            self._phonebook.users.existing(transaction, tid)
            if service:
                WISHES.put(transaction, tid, wishes)
            else:
                transaction.delete_document(WISHES.collection, tid)
            return wishes

        return self._write(change, self._reply)
