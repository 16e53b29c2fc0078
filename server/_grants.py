"""Ends the logins of users whose key was replaced, or who were removed (``docs/reference/access.md``)."""

import asyncio
from dataclasses import dataclass
from weakref import WeakSet

from ..actors import Caller, Context, Role


@dataclass(eq=False)
class Grant:
    """The role that one login has earned. A connection or a session token holds it."""

    caller: Caller
    key: bytes = b""  # the public key that verified the login; empty for a secret
    is_revoked: bool = False


class Grants:
    """The logins of users with keys. Use it only in the event loop."""

    def __init__(self, context: Context) -> None:
        self._context = context
        self._watched = WeakSet[Grant]()

    def watch(self, grant: Grant) -> None:
        """Let `revoke_outdated` check a login for as long as it is held."""
        if grant.key and grant.caller.role is Role.user:
            self._watched.add(grant)

    async def revoke_outdated(self) -> set[Caller]:
        """Revoke the logins whose key is no longer in the phonebook, and return their callers.

        It reads the phonebook, because another server or a command can have changed that.
        """
        grants = list(self._watched)
        if not grants:
            return set()
        keys = await asyncio.to_thread(self._context.keys_of, {grant.caller.tid for grant in grants})
        outdated = [grant for grant in grants if keys.get(grant.caller.tid, "").lower() != grant.key.hex()]
        for grant in outdated:
            grant.is_revoked = True
            self._watched.discard(grant)
        return {grant.caller for grant in outdated}
