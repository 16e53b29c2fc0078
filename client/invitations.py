"""Makes, reads and accepts the links that invite users (``docs/reference/access.md``, "Invitations")."""

import re
from dataclasses import dataclass, field
from urllib.parse import unquote

from ..errors import InputError, printable
from ..models.calls import CallMethods
from ..rules.reservation._signatures import invitation_bytes
from ..signing import Key

__all__ = ["Invitation", "accept", "invite", "read_link"]

_DASHBOARD = re.compile(r"https?://[^\s/?#]+[^\s?#]*", re.IGNORECASE)
_LINK = re.compile(r"\W*(?P<address>\w+://[^#]+)#invitation=(?P<seed>[0-9a-fA-F]{64})\W*")


@dataclass(frozen=True)
class Invitation:
    """A new user's name and id, with the expiring link by which they join the grid. `invite` returns it."""

    tid: int
    name: str  # as the phonebook spells it
    link: str | None = field(repr=False)  # None if the user has her own key already
    until: int  # when the link expires, in Unix time


def invite(grid: CallMethods, name: str, url: str) -> Invitation:
    """Invite a user, as the operator. ``url`` is the address of the dashboard, such as ``https://grid.example``.

    An earlier link of the user stops working. If she has her own key already, nothing changes.
    """
    if not _DASHBOARD.fullmatch(url):
        message = f'"{printable(url)}" is not the address of a dashboard, such as https://grid.example'
        raise InputError(message, path="url")
    key = Key.generate()
    user = grid.users_invite(name=name, invitation=key.public_key)
    if user.public_key:
        return Invitation(user.tid, user.name, None, 0)
    link = f"{url.rstrip('/')}/login#invitation={key.seed_hex()}"  # browsers send no fragment to the server
    return Invitation(user.tid, user.name, link, user.until)


def read_link(link: str) -> tuple[str, Key]:
    """Return the address in a link, and the key of its invitation. Errors do not quote the link.

    Line breaks, escapes and surrounding punctuation, which mail programs and shells add, are ignored.
    """
    found = _LINK.fullmatch(re.sub(r"[\s\\]", "", unquote(link)))
    if found is None:
        form = "it begins with https://, and ends with #invitation= and 64 letters and digits"
        raise InputError(f"the link is damaged. Copy all of it again: {form}")
    return found["address"].removesuffix("/login"), Key.from_hex(found["seed"])


def accept(grid: CallMethods, invitation: Key, public_key: str) -> int:
    """Give the invited user her own key, and return her threebot id. Store its private half before you call this."""
    signature = invitation.sign_bytes(invitation_bytes(public_key)).hex()
    user = grid.users_accept_invitation(invitation=invitation.public_key, public_key=public_key, signature=signature)
    return user.tid
