"""The services that send notifications, each with a URL for the library apprise (``docs/notifications.md``)."""

from __future__ import annotations

import logging
import re
from collections.abc import Iterator, Mapping
from contextvars import ContextVar
from importlib.util import find_spec
from typing import TYPE_CHECKING

from ..directory import ADDRESS, url_for
from ..errors import InputError
from ._logs import log_fault

if TYPE_CHECKING:
    from apprise import NotifyBase

_FORM = re.compile(r"\w+://([^/?]*@)?[^/?@{}]+([/?].*)?")
"""The form of a URL in whose host there is no address of a user."""
_SAMPLES = ("alice@example.org", "15551234567")

# What apprise logs of a URL that it does not take can have the secrets in it.
_reads_url = ContextVar("reads_url", default=False)
logging.getLogger("apprise").addFilter(lambda _: not _reads_url.get())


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
    from apprise import Apprise, AppriseAsset  # slow to import, and optional

    try:
        target = url_for(url, address) if address else url.replace(ADDRESS, "")
    except InputError:
        return None
    target += f"{'&' if '?' in target else '?'}format=text"
    before = _reads_url.set(True)
    try:
        return Apprise.instantiate(target, asset=AppriseAsset(app_id=grid, app_desc=grid))
    finally:
        _reads_url.reset(before)


def send(url: str, address: str, title: str, body: str, *, grid: str) -> bool:
    """Send a message to an address of a service, and return whether the service took it.

    ``grid`` is the name of the sender. An empty address is that of the sender, if the service sends mail.
    """
    try:
        service = _open(url, address, grid)
        return service is not None and service.notify(title=title, body=body, body_format="text")
    except Exception as error:  # noqa: BLE001 - of any of a hundred services
        log_fault(error, "a service for notifications")
        return False
