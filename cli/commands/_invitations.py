"""The steps of ``user invite`` and of ``login LINK``."""

from shlex import quote
from typing import NamedTuple

from ... import client, drafts
from ...client import invitations
from ...common.address import parse_address, server_beside
from ...common.words import date
from ...errors import Conflict, InputError, PermissionDenied, Unavailable, printable
from ...models.documents import FarmEntry
from ...models.replies import InvitedUser
from ...signing import Key
from .._command import naming_option
from .._connecting import CONNECT_TIMEOUT
from .._session import Session
from .._target import names_grid


def invite_user(session: Session, name: str, farm: str, url: str) -> None:
    """Invite a user, admit her to the private farms, and print her link."""
    if not names_grid(session) and session.grid.get("role") != "operator":
        raise PermissionDenied(
            "only the operator can invite: run this with sudo on the server, or log in with --operator"
        )
    manager = session.manager
    url = url or _find_dashboard(session)
    farms = _choose_farms(session, farm)
    with naming_option("url", "--url"):
        invitation = invitations.invite(manager, name, url)
    if not (invitation.link or farm):
        farms = []  # the user with this name may be another person than the operator means
    for entry in farms:
        manager.farms_accept(farm_id=entry.id, add=[invitation.tid])

    name = invitation.name
    document = {**vars(invitation), "farms": [entry.id for entry in farms]}
    if invitation.link:
        heading = f"Send this link to {name} alone. It works once, until {date(invitation.until)}:"
        session.result(document, f"{printable(heading)}\n\n  {invitation.link}\n")
        session.note("It opens in a browser, or in a terminal with: workloadmanager login 'LINK'")
    else:
        session.say(document, f"{name} has a key already, and needs no invitation.")
        replacement = session.command_line(f"user edit {quote(name)} --public-key HEX")
        session.note(f"If that key is lost, or somebody else has used the link, replace it: {replacement}")
    for entry in farms:
        session.note(f"The apps of {name} start at the farm {entry.name} without confirmation.")
    if not farms:
        session.note(f"To let the apps of {name} start at a farm without confirmation, repeat this with --farm FARM.")


def _find_dashboard(session: Session) -> str:
    """Return the address of the dashboard: that of the configuration, or the host of an encrypted connection."""
    if session.configuration and session.configuration.url:
        return session.configuration.url
    if session.server:
        server = parse_address(session.server)
        if server.scheme == "tls":
            return str(server).replace("tls://", "https://").removesuffix(f":{server.port}")
    raise InputError("the link needs the address of the dashboard, such as https://grid.example", path="--url")


def _choose_farms(session: Session, farm: str) -> list[FarmEntry]:
    """Return the named farm, or else the private ones. With several farmers, none is assumed to be the operator's."""
    manager = session.manager
    if farm:
        return [manager.directory.get_farm(drafts.farm_of(manager, farm))]
    farms = manager.directory.list_farms()
    if len({entry.threebot_id for entry in farms}) > 1:
        return []
    return [entry for entry in farms if manager.farms_terms(farm_id=entry.id).private]


class AcceptedInvitation(NamedTuple):
    """The server address, user and key with which somebody logs in after accepting an invitation to a grid."""

    address: str
    user: str
    key: str


def accept_link(session: Session, link: str, key_name: str, *, no_passphrase: bool) -> AcceptedInvitation:
    """Accept an invitation. A new key is stored first and never removed, so the command can be repeated."""
    address, invitation = invitations.read_link(link)
    with client.connect(server_beside(address), connect_timeout=CONNECT_TIMEOUT) as grid:
        user = grid.users_get_invitation(invitation=invitation.public_key)
        if user.public_key:
            return AcceptedInvitation(address, user.name, _find_accepted_key(session, address, user, key_name))
        key_name = key_name or _ensure_key(session, user.name, no_passphrase=no_passphrase)
        key = session.key(key_name)  # a key whose passphrase is forgotten must not use up the invitation
        try:
            invitations.accept(grid, invitation, key.public_key)
        except Unavailable as error:
            error.add_note("Your key is kept. Run the same command again.")
            raise
    return AcceptedInvitation(address, user.name, key_name)


def _ensure_key(session: Session, name: str, *, no_passphrase: bool) -> str:
    """Create the key with the name of a user unless it exists, and return that name."""
    keyring = session.keyring()
    try:
        path = keyring.path(name)
    except InputError as error:
        raise InputError(f"{error.message}; create one with `key new KEY`, and add --key KEY") from error
    if name in keyring.names():
        session.note(f"This uses your key {name}, which is in {path}.")
        return name
    key = Key.generate()
    passphrase = keyring.add_new(name, key, no_passphrase=no_passphrase)
    session.key_chain.note_new_key(keyring.get(name), key, passphrase)
    session.note(f"Your new key is in {path}. Keep a copy of it elsewhere: your apps and their backups need it.")
    return name


def _find_accepted_key(session: Session, address: str, user: InvitedUser, key_name: str) -> str:
    """Return the name of the key with which an invitation was accepted, if this computer has it."""
    key_name = key_name or session.keyring().name_of(user.public_key)
    if key_name and session.key_file(key_name).public_key == user.public_key:
        return key_name
    name = quote(printable(user.name))
    error = Conflict("the invitation was used already, with another key")
    error.add_note("If you accepted it in a browser or on another computer, log in with the key file from there:")
    error.add_note(f"  workloadmanager key import {name} FILE")
    error.add_note(f"  workloadmanager login {quote(address)} --user {name} --key {name}")
    error.add_note("If it was not you, tell the operator at once.")
    raise error


def explain_browser_login(session: Session, accepted: AcceptedInvitation) -> None:
    """Say how the key gets into a browser."""
    page = f"{accepted.address}/login" if accepted.address.startswith("http") else "the dashboard"
    session.note(f"For the browser, open {page}, and choose “Log in with a key of another device”.")
    command = session.command_line(f"key export {quote(accepted.key)} - --plain")
    session.note(f"Type the name {accepted.user} there, and paste the key that this prints: {command}")
