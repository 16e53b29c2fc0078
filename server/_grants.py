"""Ends the logins of users and nodes whose key was replaced or removed (``docs/reference/access.md``)."""

import asyncio
from dataclasses import dataclass
from weakref import WeakSet

from ..engine import Caller, Context, Role
from ..rules import node_key


@dataclass(eq=False)
class Grant:
    """The server's revocable record of the role that a client has logged in as, held by a connection or a session."""

    caller: Caller
    key: bytes = b""  # the public key that verified the login; empty for a secret
    is_revoked: bool = False
    is_admitted: bool = True  # false for a node that has only made a key, which anybody can


class Grants:
    """Tracks logins, to revoke those whose key was replaced or removed. Use it only in the event loop."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._watched = WeakSet[Grant]()

    def watch(self, grant: Grant) -> None:
        """Let `revoke_outdated` check a login for as long as it is held."""
        caller = grant.caller
        is_replaceable = caller.role is Role.user or (caller.role is Role.node and node_key(caller.node_id) is None)
        if grant.key and is_replaceable:
            self._watched.add(grant)

    async def revoke_outdated(self) -> set[Caller]:
        """Revoke the logins whose key is no longer in the phonebook or the directory, and return their callers.

        It reads these, because another server or a command can have changed them.
        """
        grants = list(self._watched)
        if not grants:
            return set()
        keys = await asyncio.to_thread(self._read_keys, {grant.caller for grant in grants})
        outdated = [grant for grant in grants if keys[grant.caller] != grant.key.hex()]
        for grant in outdated:
            grant.is_revoked = True
            self._watched.discard(grant)
        return {grant.caller for grant in outdated}

    def _read_keys(self, callers: set[Caller]) -> dict[Caller, str]:
        """Return the present key of each caller in hex, or an empty string. May block."""
        users = {caller for caller in callers if caller.role is Role.user}
        user_keys = self._context.users.keys_of({user.tid for user in users})
        keys = {user: user_keys.get(user.tid, "").lower() for user in users}
        for node in callers - users:
            keys[node] = (self._context.node_key_of(node.node_id) or b"").hex()
        return keys
