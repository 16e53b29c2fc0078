"""What users want to be told, at which address, and whether that address agreed (``docs/notifications.md``)."""

import re
import secrets
from urllib.parse import quote

import msgspec
from msgspec.structs import replace

from ..bcdb import Reader, Transaction
from ..errors import InputError
from ._entries import Notes

ADDRESS = "{address}"
"""Stands for the address of a user in the URL of a service."""
KINDS = ("waits", "fails", "ends")
_BY_MAIL = (
    *("mail", "azure:", "brevo:", "o365:", "postmark:", "resend:", "sendgrid:", "sendpulse:", "ses:", "smtp2go:"),
    "sparkpost:",
)
"""How the URLs of services that send mail begin."""
_MAIL = re.compile(r"\w[\w'=+-]*(\.[\w'=+-]+)*@[\w-]+(\.[\w-]+)*", re.ASCII)
_OTHER = re.compile(r"[+@-]?\w[\w-]*|@\w[\w.-]*:[\w-]+(\.[\w-]+)*", re.ASCII)
"""A number, a name such as ``@alice``, or one of Matrix. Services split texts at many other characters."""
_LONGEST = 254


class Wishes(msgspec.Struct, frozen=True, array_like=True):
    """What a user wants to be told, and where. Earlier versions stored the first three fields."""

    service: str = ""  # the name of a service; empty for none
    address: str = ""
    about: tuple[str, ...] = ()
    since: int = 0  # from when the user wants messages, in Unix time
    confirmed: bool = True  # whether the address agreed to them
    token: str = ""  # the secret of the link by which it agrees
    asked: int = 0  # when that link was sent, in Unix time; 0 for not yet
    entered: str = ""  # the email address in the phonebook, if the operator entered it

    def at(self, address: str, *, agreed: bool) -> "Wishes":
        """Return the same wishes for another address. Unless it has agreed, it gets a link of its own."""
        return replace(self, address=address, confirmed=agreed, token="" if agreed else secrets.token_hex(16), asked=0)


WISHES = Notes("user_notification", Wishes())


def wishes_in(reader: Reader) -> dict[int, Wishes]:
    """Return the wishes of all users who want messages, by threebot id."""
    return {tid: each for tid, each in WISHES.among(reader.documents(WISHES.collection)).items() if each.service}


def put_wishes(transaction: Transaction, tid: int, wishes: Wishes) -> None:
    """Store the wishes of a user. Of one who wants no messages, it keeps only what the operator entered."""
    kept = wishes if wishes.service else Wishes(entered=wishes.entered)
    if kept != Wishes():
        WISHES.put(transaction, tid, kept)
    else:
        transaction.delete_document(WISHES.collection, tid)


def follow_email(transaction: Transaction, tid: int, before: str, after: str, *, by_operator: bool) -> None:
    """Send the messages that went to a user's email address to the new one; they end if there is none."""
    if before == after:
        return
    wishes = replace(WISHES.get(transaction, tid), entered=after if by_operator else "")
    if wishes.service and is_same_mail(wishes.address, before) and not is_same_mail(before, after):
        address = _clean_mail(after)
        wishes = wishes.at(address, agreed=by_operator) if _fits(_MAIL, address) else replace(wishes, service="")
    put_wishes(transaction, tid, wishes)


def is_same_mail(one: str, other: str) -> bool:
    """Return whether two texts are the same mail address."""
    return "@" in one and _clean_mail(one).lower() == _clean_mail(other).lower()


def sends_mail(service: str) -> bool:
    """Return whether the URL of a service is one for mail."""
    return service.startswith(_BY_MAIL)


def address_for(service: str, typed: str) -> str:
    """Return an address as the service with a URL takes it.

    Raises:
        InputError: the service has no such addresses.
    """
    is_mail = sends_mail(service)
    form, example = (_MAIL, "alice@example.org") if is_mail else (_OTHER, "@alice or +41791234567")
    address = _clean_mail(typed) if is_mail else _clean_number(typed.strip(" "))
    if not _fits(form, address):
        raise InputError(f"must be an address of this service, such as {example}", path="address")
    return address


def url_for(service: str, address: str) -> str:
    """Return the URL of a service for one address, which can change nothing else in it.

    Raises:
        InputError: the service has no such addresses.
    """
    return service.replace(ADDRESS, quote(address_for(service, address), safe=""))


def normal_form(address: str) -> str:
    """Return one text for all spellings of an address that may reach the same person.

    It is only for limits: some of the addresses that it joins belong to different people.
    """
    name, at, domain = address.lower().lstrip("@").partition("@")
    if not at:
        return name.lstrip("+0")
    return f"{re.split('[+=-]', name)[0].replace('.', '')}@{domain.replace('googlemail.', 'gmail.')}"


def _fits(form: re.Pattern[str], address: str) -> bool:
    return len(address) <= _LONGEST and form.fullmatch(address) is not None


def _clean_mail(typed: str) -> str:
    """Return a mail address without blanks around it, and with a plain apostrophe for the one that phones type."""
    return typed.strip(" ").replace("\N{RIGHT SINGLE QUOTATION MARK}", "'")


def _clean_number(typed: str) -> str:
    """Return a phone number such as ``+41 79 123 45 67`` without its blanks; other texts stay."""
    return typed.replace(" ", "") if re.fullmatch(r"\+[0-9 ]{1,24}", typed) else typed
