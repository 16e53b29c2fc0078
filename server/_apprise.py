"""The services that send notifications, each with a URL for the library apprise (``docs/notifications.md``)."""

from __future__ import annotations

import logging
import re
import sys
from collections.abc import Iterator, Mapping
from contextlib import contextmanager
from contextvars import ContextVar
from importlib.util import find_spec
from smtplib import SMTPException, SMTPRecipientsRefused, SMTPResponseException
from ssl import SSLCertVerificationError
from typing import TYPE_CHECKING

from ..directory import ADDRESS, sends_mail, url_for
from ..errors import InputError
from ..schema import brief
from ._logs import log_fault

if TYPE_CHECKING:
    from apprise import NotifyBase

_FORM = re.compile(r"\w+://([^/?]*@)?[^/?@{}]+([/?].*)?")
"""The form of a URL in whose host there is no address of a user."""
_SAMPLES = ("alice@example.org", "15551234567")
_STAND_IN = "recipient@stand-in.example"
_MAX_REASON_LENGTH = 200

_reasons: ContextVar[list[str] | None] = ContextVar("reasons", default=None)


def _catch(record: logging.LogRecord) -> bool:
    """Keep what apprise logs in `_catching_log` out of the log. Elsewhere, the level of the root logger counts."""
    reasons = _reasons.get()
    if reasons is None:
        return logging.getLogger().isEnabledFor(record.levelno)
    if reason := _reason_of(sys.exception()):
        reasons.append(reason)
    elif record.levelno >= logging.WARNING:
        reasons.append(record.getMessage().rstrip("."))
    return False


# apprise returns no reason for a failure. It logs while it handles the error, some errors only for debugging.
logging.getLogger("apprise").addFilter(_catch)
logging.getLogger("apprise").setLevel(logging.DEBUG)


@contextmanager
def _catching_log() -> Iterator[list[str]]:
    """Collect the reasons of the failures that apprise logs in this thread."""
    reasons = list[str]()
    before = _reasons.set(reasons)
    try:
        yield reasons
    finally:
        _reasons.reset(before)


def _reason_of(error: BaseException | None) -> str:
    """Return the first cause of an error of the network, in words; empty for others, whose texts can have secrets."""
    if isinstance(error, SMTPRecipientsRefused):
        error = SMTPResponseException(*next(iter(error.recipients.values())))
    match error:
        case None:
            return ""
        case SMTPResponseException(smtp_code=code, smtp_error=text):
            return f"the server answered {code} {text.decode(errors='replace') if isinstance(text, bytes) else text}"
        case SSLCertVerificationError():
            return f"its certificate is not trusted: {error.verify_message}"
        case TimeoutError():
            return "it did not answer in time"
        case OSError(strerror=str(words)):
            return f"{words[:1].lower()}{words[1:]}"
    cause = _reason_of(error.__cause__ or error.__context__)
    return cause or (str(error) if isinstance(error, SMTPException) else "")


def mistakes_in_services(services: object) -> Iterator[tuple[str, str]]:
    """Yield what is wrong with the URLs of services, as the name and a message without secrets."""
    for name, url in services.items() if isinstance(services, Mapping) else ():
        text = str(url)
        if text.count(ADDRESS) != 1 or not _FORM.fullmatch(text):
            example = f"mailtos://user:secret@host/?to={ADDRESS}"
            yield name, f"give a URL for apprise with {ADDRESS} after the host, as {example}"
        elif unknown := re.search(r"\{\w*\}", text.replace(ADDRESS, "")):
            yield name, f"{unknown[0]} is neither in the environment, nor below [notify] in the file of secrets"
        elif find_spec("apprise") is None:
            yield name, "this needs apprise, which is not installed: pip install 'workloadmanager[notify]'"
        elif all(_open(text, sample) is None for sample in _SAMPLES):
            yield name, "apprise does not take this URL; https://github.com/caronc/apprise has that of each service"


def _open(url: str, address: str, grid: str = "") -> NotifyBase | None:
    """Return a service for an address, or None if it takes no such addresses, or apprise does not take the URL."""
    try:
        target = url_for(url, address) if address else url.replace(ADDRESS, "")
    except InputError:
        return None
    if not (address and sends_mail(url)):
        return _instantiate(target, grid)
    # apprise takes what stands before an apostrophe for a name, and would write to another person.
    service = _instantiate(url_for(url, _STAND_IN), grid)
    targets = getattr(service, "targets", None)
    if isinstance(targets, list):
        for stand_in, real in ((_STAND_IN, address), ((False, _STAND_IN), (False, address))):
            if stand_in in targets:
                targets[targets.index(stand_in)] = real
                return service
    return None if "'" in address else _instantiate(target, grid)


def _instantiate(url: str, grid: str) -> NotifyBase | None:
    from apprise import Apprise, AppriseAsset  # slow to import, and optional

    with _catching_log():  # what it logs of a URL that it does not take can have the secrets in it
        asset = AppriseAsset(app_id=grid, app_desc=grid)
        return Apprise.instantiate(f"{url}{'&' if '?' in url else '?'}format=text", asset=asset)


def send(url: str, address: str, title: str, body: str, *, grid: str) -> str:
    """Send a message to an address of a service. Return why the service did not take it; empty if it did.

    ``grid`` is the name of the sender. An empty address is that of the sender, if the service sends mail.
    """
    try:
        if (service := _open(url, address, grid)) is None:
            return "it takes no such address"
        with _catching_log() as reasons:
            is_taken = service.notify(title=title, body=body, body_format="text")
    except Exception as error:  # noqa: BLE001 - of any of a hundred services
        log_fault(error, "a service for notifications")
        return f"apprise raised {type(error).__name__}"
    return "" if is_taken else brief(reasons[0], _MAX_REASON_LENGTH) if reasons else "it gave no reason"
