"""The notification preferences of users: service, address, topics, and opt-in (``docs/reference/notifications.md``)."""

import re
import secrets
from urllib.parse import quote

import msgspec
from msgspec.structs import replace

from ..bcdb import Reader, Transaction
from ..errors import InputError
from ._entries import SideCollection

ADDRESS = "{address}"
"""The placeholder for a user's address in the URL of a service."""
KINDS = ("waits", "fails", "ends")
_MAIL_PREFIXES = (
    *("mail", "azure:", "brevo:", "o365:", "postmark:", "resend:", "sendgrid:", "sendpulse:", "ses:", "smtp2go:"),
    "sparkpost:",
)
"""The URL prefixes of services that send mail."""
_MAIL = r"(?a)\w[\w'=+-]*(\.[\w'=+-]+)*@[\w-]+(\.[\w-]+)*"
_HANDLE = r"(?a)[+@-]?\w[\w-]*|@\w[\w.-]*:[\w-]+(\.[\w-]+)*"
"""A phone number, a handle such as ``@alice``, or a Matrix id. Services treat many other characters as separators."""
_MAX_ADDRESS_LENGTH = 254


class Preferences(msgspec.Struct, frozen=True, array_like=True):
    """The notification preferences of a user. Earlier versions stored only the first three fields."""

    service: str = ""  # the name of a service; empty for none
    address: str = ""
    about: tuple[str, ...] = ()
    since: int = 0  # from when the user wants messages, in Unix time
    confirmed: bool = True  # whether the address has opted in
    token: str = ""  # the secret in the confirmation link
    asked: int = 0  # when that link was sent, in Unix time; 0 for not yet
    entered: str = ""  # the email address in the phonebook, if the operator entered it

    def at(self, address: str, *, agreed: bool) -> Preferences:
        """Return a copy for another address. Unless that has ``agreed``, it gets a new confirmation token."""
        return replace(self, address=address, confirmed=agreed, token="" if agreed else secrets.token_hex(16), asked=0)


PREFERENCES = SideCollection("user_notification", Preferences())


def preferences_in(reader: Reader) -> dict[int, Preferences]:
    """Return the preferences of all users who want messages, by threebot id."""
    return {
        tid: each for tid, each in PREFERENCES.among(reader.documents(PREFERENCES.collection)).items() if each.service
    }


def put_preferences(transaction: Transaction, tid: int, preferences: Preferences) -> None:
    """Store the preferences of a user. Without a service, only the address that the operator entered is kept."""
    kept = preferences if preferences.service else Preferences(entered=preferences.entered)
    if kept != Preferences():
        PREFERENCES.put(transaction, tid, kept)
    else:
        transaction.delete_document(PREFERENCES.collection, tid)


def follow_email(transaction: Transaction, tid: int, before: str, after: str, *, by_operator: bool) -> None:
    """Redirect notifications from a user's old email address to the new one, or turn them off if there is none."""
    if before == after:
        return
    preferences = replace(PREFERENCES.get(transaction, tid), entered=after if by_operator else "")
    if preferences.service and is_same_mail(preferences.address, before) and not is_same_mail(before, after):
        address = _clean_mail(after)
        preferences = (
            preferences.at(address, agreed=by_operator) if _fits(_MAIL, address) else replace(preferences, service="")
        )
    put_preferences(transaction, tid, preferences)


def is_same_mail(one: str, other: str) -> bool:
    """Return whether two strings are the same mail address."""
    return "@" in one and _clean_mail(one).lower() == _clean_mail(other).lower()


def sends_mail(service: str) -> bool:
    """Return whether the URL of a service is one for mail."""
    return service.startswith(_MAIL_PREFIXES)


def address_for(service: str, typed: str) -> str:
    """Validate and normalize an address for a service, which is given by its URL.

    Raises:
        InputError: the address is not valid for this service.
    """
    is_mail = sends_mail(service)
    form, example = (_MAIL, "alice@example.org") if is_mail else (_HANDLE, "@alice or +41791234567")
    address = _clean_mail(typed) if is_mail else _clean_number(typed.strip(" "))
    if not _fits(form, address):
        raise InputError(f"must be an address of this service, such as {example}", path="address")
    return address


def url_for(service: str, address: str) -> str:
    """Insert an address into the URL of a service. It is quoted, so it cannot alter the rest of the URL.

    Raises:
        InputError: the address is not valid for this service.
    """
    return service.replace(ADDRESS, quote(address_for(service, address), safe=""))


def normal_form(address: str) -> str:
    """Return a key that is equal for all spellings of an address that may reach the same person.

    Use it only for rate limits: addresses of different people can have the same key.
    """
    name, at, domain = address.lower().lstrip("@").partition("@")
    if not at:
        return name.lstrip("+0")
    return f"{re.split('[+=-]', name)[0].replace('.', '')}@{domain.replace('googlemail.', 'gmail.')}"


def _fits(form: str, address: str) -> bool:
    return len(address) <= _MAX_ADDRESS_LENGTH and re.fullmatch(form, address) is not None


def _clean_mail(typed: str) -> str:
    """Return a mail address without blanks around it, and with a plain apostrophe for the one that phones type."""
    return typed.strip(" ").replace("\N{RIGHT SINGLE QUOTATION MARK}", "'")


def _clean_number(typed: str) -> str:
    """Return a phone number such as ``+41 79 123 45 67`` without its blanks; other strings stay."""
    return typed.replace(" ", "") if re.fullmatch(r"\+[0-9 ]{1,24}", typed) else typed
