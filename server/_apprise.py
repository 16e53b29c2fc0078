"""Sends notifications with the library apprise, in which each service is a URL.

See ``docs/reference/notifications.md``.
"""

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

from ..common.extras import describe_missing
from ..common.words import brief
from ..directory._preferences import ADDRESS, sends_mail, url_for
from ..errors import InputError
from ._logs import log_unexpected

if TYPE_CHECKING:
    from apprise import NotifyBase

_FORM = re.compile(r"\w+://([^/?]*@)?[^/?@{}]+([/?].*)?")
"""Matches URLs without a placeholder in the host: users must not choose where the server connects to."""
_SAMPLES = ("alice@example.org", "15551234567")
_PLACEHOLDER = "recipient@stand-in.example"
_MAX_REASON_LENGTH = 200

_reasons: ContextVar[list[str] | None] = ContextVar("reasons", default=None)


def _catch(record: logging.LogRecord) -> bool:
    """Log filter: capture apprise's records inside `_catching_log`. Outside, apply the root logger's level."""
    reasons = _reasons.get()
    if reasons is None:
        return logging.getLogger().isEnabledFor(record.levelno)
    if reason := _reason_of(sys.exception()):
        reasons.append(reason)
    elif record.levelno >= logging.WARNING:
        reasons.append(record.getMessage().rstrip("."))
    return False


# apprise returns no reason for a failure. It only logs while it handles the exception, sometimes at DEBUG.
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
    """Describe the root cause of a network error. Return "" for other errors, as they can contain secrets."""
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
        case OSError(strerror=str(reason)):
            return f"{reason[:1].lower()}{reason[1:]}"
    cause = _reason_of(error.__cause__ or error.__context__)
    return cause or (str(error) if isinstance(error, SMTPException) else "")


def validate_services(services: object) -> Iterator[tuple[str, str]]:
    """Yield the name and an error message for each service with an invalid URL. Messages contain no secrets."""
    for name, url in services.items() if isinstance(services, Mapping) else ():
        text = str(url)
        if text.count(ADDRESS) != 1 or not _FORM.fullmatch(text):
            example = f"mailtos://user:secret@host/?to={ADDRESS}"
            yield name, f"give a URL for apprise with {ADDRESS} after the host, as {example}"
        elif unknown := re.search(r"\{\w*\}", text.replace(ADDRESS, "")):
            yield name, f"{unknown[0]} is neither in the environment, nor below [notify] in the file of secrets"
        elif find_spec("apprise") is None:
            yield name, describe_missing("this", "apprise", "notify")
        elif all(_open(text, sample) is None for sample in _SAMPLES):
            yield name, "apprise does not take this URL; https://github.com/caronc/apprise has that of each service"


def _open(url: str, address: str, grid: str = "") -> NotifyBase | None:
    """Return the apprise plugin that sends to an address; None if the address or the URL is invalid."""
    try:
        target = url_for(url, address) if address else url.replace(ADDRESS, "")
    except InputError:
        return None
    if not (address and sends_mail(url)):
        return _instantiate(target, grid)
    # apprise parses what precedes an apostrophe as a display name, and would mail another person.
    service = _instantiate(url_for(url, _PLACEHOLDER), grid)
    targets = getattr(service, "targets", None)
    if isinstance(targets, list):
        for placeholder, real in ((_PLACEHOLDER, address), ((False, _PLACEHOLDER), (False, address))):
            if placeholder in targets:
                targets[targets.index(placeholder)] = real
                return service
    return None if "'" in address else _instantiate(target, grid)


def _instantiate(url: str, grid: str) -> NotifyBase | None:
    from apprise import Apprise, AppriseAsset  # slow to import, and optional

    with _catching_log():  # it logs invalid URLs, which can contain secrets
        asset = AppriseAsset(app_id=grid, app_desc=grid)
        return Apprise.instantiate(f"{url}{'&' if '?' in url else '?'}format=text", asset=asset)


def send(url: str, address: str, title: str, body: str, *, grid: str) -> str:
    """Send a message to an address of a service. Return the reason of a failure, or "" on success.

    ``grid`` is the name of the sender. With an empty address, a mail service writes to the sender.
    """
    try:
        if (service := _open(url, address, grid)) is None:
            return "it takes no such address"
        with _catching_log() as reasons:
            is_accepted = service.notify(title=title, body=body, body_format="text")
    except Exception as error:  # noqa: BLE001 - of any of a hundred services
        log_unexpected(error, "a service for notifications")
        return f"apprise raised {type(error).__name__}"
    return "" if is_accepted else brief(reasons[0], _MAX_REASON_LENGTH) if reasons else "it gave no reason"
