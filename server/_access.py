"""Authenticates the clients of all protocols."""

import asyncio
import hashlib
import logging
import re
import secrets as random
from collections import Counter, OrderedDict
from collections.abc import Awaitable, Callable, Iterable, Iterator, Mapping
from functools import partial
from typing import Any, NamedTuple

from ..common.words import shown
from ..directory._checks import MAX_NODE_ID_LENGTH
from ..engine import Actor, Caller, Context, Role, id_of
from ..engine.runtime._admission import is_admitted
from ..errors import InputError, NotFound, Overloaded, PermissionDenied, WorkloadManagerError
from ..rules import login_bytes, verifies
from ..schema import NOT_SET, near_miss
from ._grants import Grant, Grants
from ._sessions import StoredSession, add_session, read_sessions, remove_session

logger = logging.getLogger(__name__)

SESSION_LIFETIME = 12 * 3600
"""The lifetime of a session token, in seconds."""

_MAX_SESSIONS = 100_000  # each node that polls over HTTP has one
_CHALLENGE_BYTES = 32
_CHALLENGE_LIFETIME = 60  # seconds
_MAX_FAILED_LOGINS = 5
_SIGNATURE = re.compile(r"[0-9a-fA-F]{128}")


class Challenge(NamedTuple):
    """A nonce that a client signs to log in. The code that stores it must accept only one answer."""

    role: str  # the requested role
    text: str  # 64 random hex digits
    signed: str  # the text to sign, which includes both
    until: float  # when it expires, in seconds of a monotonic clock


class _Session(NamedTuple):
    """A login that a session token stands for."""

    grant: Grant
    until: float  # in seconds of a monotonic clock
    proof: bytes  # as in `StoredSession`


class TooManyRequests(Overloaded):
    """Raised when one IP address has made too many failed logins, or too many calls without a login."""


class MinuteCounter:
    """A counter for rate limits, with one count for each client address, which is reset every minute."""

    def __init__(self, monotonic: Callable[[], float]) -> None:
        self._monotonic = monotonic
        self._counts = Counter[str]()
        self._minute_end = 0.0

    def add(self, host: str) -> int:
        """Count one more, and return the count of this minute."""
        if (now := self._monotonic()) >= self._minute_end:
            self._counts.clear()
            self._minute_end = now + 60
        self._counts[host] += 1
        return self._counts[host]

    def subtract(self, host: str) -> None:
        """Count one less, unless the count has begun anew."""
        if self._counts[host]:
            self._counts[host] -= 1

    def get(self, host: str) -> int:
        """Return the count of the latest minute."""
        return self._counts[host]


class Authenticator:
    """Verifies the logins of the server's clients, by secret, key or session token. The actors authorize the calls.

    Secrets and tokens are looked up by their hashes, so lookups leak nothing to a timing attack.
    """

    def __init__(
        self,
        secrets: Mapping[str, str],
        operator_keys: Iterable[str],
        context: Context,
        ask: Callable[[str, Callable[[], object]], Awaitable[Any]],
        monotonic: Callable[[], float],
    ) -> None:
        self._operator_keys = tuple(bytes.fromhex(key) for key in operator_keys)
        self._context = context
        self._ask = ask
        self._monotonic = monotonic
        self._key = random.token_bytes(32)
        self._secrets = {self._digest(secret.encode()): read_role(role) for role, secret in secrets.items()}
        self.has_secrets = bool(self._secrets)  # whether anybody can log in with a secret
        self.grants = Grants(context)
        self._secret_of = {read_role(role): secret for role, secret in secrets.items()}
        self._sessions = OrderedDict[bytes, _Session]()
        self._outsider_sessions = OrderedDict[bytes, _Session]()  # these push out none of a member
        self._restored = set[bytes]()  # the sessions from before the start, which another server can have too
        self._challenges = OrderedDict[str, Challenge]()
        self._failures = MinuteCounter(monotonic)  # of logins

    def admit_guests(self, secret: str) -> None:
        """Let a secret log in as a guest."""
        self._secrets[self._digest(secret.encode())] = Caller(Role.guest)
        self._secret_of[Caller(Role.guest)] = secret
        self.has_secrets = True

    def by_secret(self, secret: bytes, role: str = "", *, host: str = "") -> Caller:
        """Return the caller that a secret belongs to. A ``role`` that does not exist is ignored.

        Wrong secrets are counted by ``host``, if it is given. A right one is always accepted: it cannot be guessed, and
        one broken program must not lock out others behind the same address.

        Raises:
            PermissionDenied: nobody has this secret, or another role has it.
            TooManyRequests: the same, after too many wrong secrets from this host.
        """
        if not self.has_secrets:
            advice = "auth.challenge, and sign it with a key"
            message = f"the server has no secrets: log in with {advice}"
            raise PermissionDenied(message, next_step="--role and --login", advice=advice)
        claimed = _role(role)
        caller = self._secrets.get(self._digest(secret))
        if caller is None or claimed not in (None, caller):
            self._count_failure(host)
            raise PermissionDenied(f"wrong secret of {claimed}" if claimed else "wrong secret")
        return caller

    def challenge(self, role: str, origin: str = "") -> Challenge:
        """Create a challenge for a login with a key.

        Over HTTP, it includes the ``origin`` of the server, and is stored for `by_signature`.
        """
        kind, _, name = role.partition(":")
        if kind != Role.user or not _is_name(name) or _NUMBER.fullmatch(name):  # a user can be named
            role = str(read_role(role))
        text = random.token_hex(_CHALLENGE_BYTES)
        signed = login_bytes(role, text, origin).decode()
        challenge = Challenge(role, text, signed, self._monotonic() + _CHALLENGE_LIFETIME)
        if origin:
            remember(self._challenges, text, challenge)
        return challenge

    async def by_signature(self, role: str, text: str, signature: str, *, host: str) -> Grant:
        """Return the login of whoever signed the challenge with this text, over HTTP. ``host`` is as in `by_secret`."""
        challenge = self._challenges.pop(text, None)
        if challenge is None or challenge.role != role:
            raise PermissionDenied("there is no such challenge for this role; request a new one")
        try:
            grant: Grant = await self._ask(LOGIN, self.verifier(challenge, signature))
        except PermissionDenied:
            self._count_failure(host)
            raise
        return grant

    def verifier(self, challenge: Challenge | None, signature: str) -> Callable[[], Grant]:
        """Return a function that verifies the signature and returns the login. It may block: send it to `LOGIN`.

        Raises:
            PermissionDenied: the challenge is missing or too old.
        """
        if challenge is None or self._monotonic() >= challenge.until:
            raise PermissionDenied(
                f"there is no valid challenge: call auth.challenge, and answer within {_CHALLENGE_LIFETIME} s",
                next_step="try again, and log in",
                advice="call auth.challenge, and answer",
            )
        return partial(self._verify, challenge, signature)

    def _verify(self, challenge: Challenge, signature: str) -> Grant:
        caller = self._named(challenge.role)
        if not _SIGNATURE.fullmatch(signature):
            raise InputError("must be hex text of 128 digits", path="signature")
        raw = bytes.fromhex(signature)
        if caller is not None:
            for key in self._keys(caller):
                if verifies(key, challenge.signed.encode(), raw):
                    return Grant(caller, key, is_admitted=self._is_admitted(caller))
        raise PermissionDenied(f"the signature does not verify with the key of {challenge.role}", path="signature")

    def _is_admitted(self, caller: Caller) -> bool:
        """Return whether the owner of a key belongs to the grid. One that keeps no list of nodes admits them all."""
        settings = self._context.settings
        takes_any_node = settings.newcomers and settings.unknown_nodes == "declared"
        return caller.role is not Role.node or takes_any_node or is_admitted(self._context, caller.node_id)

    def _named(self, role: str) -> Caller | None:
        """Return the caller for a role with an id or a name, such as ``user:alice``; None for an unknown name."""
        kind, _, owner = role.partition(":")
        caller = _role(role)
        if caller and (caller.role is not Role.node or self._context.node_key_of(owner) is not None):
            return caller
        argument = "node_id" if kind == Role.node else "tid"
        try:
            return read_role(f"{kind}:{id_of(self._context, argument, owner)}")
        except InputError, NotFound:  # strangers do not learn which names exist
            return caller

    def _keys(self, caller: Caller) -> tuple[bytes, ...]:
        if caller.role is Role.user:
            return (self._context.key_of(caller.tid, path="role"),)
        if caller.role is Role.node:
            key = self._context.node_key_of(caller.node_id)
            if key is None:
                message = "the key of this node is not known: its id is not a key, and the directory has none for it"
                raise PermissionDenied(message, path="role")
            return (key,)
        if not self._operator_keys:
            raise PermissionDenied("the server has no operator keys: set operator_keys", path="role")
        return self._operator_keys

    async def open_session(self, grant: Grant) -> str:
        """Open a session, and return its token."""
        token = random.token_urlsafe(32)
        digest = _digest_token(token)
        session = _Session(grant, self._monotonic() + SESSION_LIFETIME, self._prove(grant, token))
        self.grants.watch(grant)
        if grant.is_admitted:
            remember(self._sessions, digest, session, max_size=_MAX_SESSIONS)
        else:
            remember(self._outsider_sessions, digest, session)
        if grant.caller.role is not Role.node:
            now = self._context.clock()
            stored = StoredSession(digest, str(grant.caller), now + SESSION_LIFETIME, grant.key, session.proof)
            try:
                await asyncio.to_thread(add_session, self._context.store, stored, now)
            except WorkloadManagerError as error:  # the operator has to get in while the store is full
                logger.warning("a login ends with the next restart, as it cannot be stored: %s", error)
        return token

    def restore_sessions(self) -> None:
        """Take up the stored sessions, except those whose key was withdrawn. It blocks, so call it before serving."""
        now = self._context.clock()
        sessions = read_sessions(self._context.store, now)
        callers = [_role(session.role) or Caller(Role.guest) for session in sessions]
        user_keys = self._context.users.keys_of({caller.tid for caller in callers if caller.role is Role.user})
        for session, caller in zip(sessions, callers, strict=True):
            keys = (bytes.fromhex(user_keys.get(caller.tid, "")),) if caller.tid else self._operator_keys
            if not session.key or session.key in keys:
                grant = Grant(caller, session.key)
                self.grants.watch(grant)
                until = self._monotonic() + min(session.until - now, SESSION_LIFETIME)
                self._sessions[session.digest] = _Session(grant, until, session.proof)
                self._restored.add(session.digest)

    async def end_closed_sessions(self) -> None:
        """End the restored sessions that another server has closed since."""
        if self._restored:
            stored = await asyncio.to_thread(read_sessions, self._context.store, self._context.clock())
            for digest in self._restored - {session.digest for session in stored}:
                self._restored.remove(digest)
                self._sessions.pop(digest, None)

    def by_token(self, token: str) -> Caller | None:
        """Return the caller of a session, or None if the token is unknown, expired or revoked."""
        grant = self._find_session(token)
        return grant.caller if grant else None

    def find_grant(self, credential: str) -> Grant | None:
        """Return the login of a token or a secret, or None. A wrong one is not counted as a failed login."""
        caller = self._secrets.get(self._digest(credential.encode()))
        return Grant(caller) if caller else self._find_session(credential)

    def _find_session(self, token: str) -> Grant | None:
        digest = _digest_token(token)
        session = self._sessions.get(digest) or self._outsider_sessions.get(digest)
        if session is None or session.grant.is_revoked or self._monotonic() >= session.until:
            return None
        return session.grant if session.proof == self._prove(session.grant, token) else None

    def _prove(self, grant: Grant, token: str) -> bytes:
        """Return what ties a session to the secret that its role has now; nothing for a login with a key."""
        if grant.key:
            return b""
        return hashlib.blake2b(self._secret_of.get(grant.caller, "").encode(), key=token.encode()).digest()

    async def close_session(self, token: str) -> None:
        """Close a session. An unknown token is ignored."""
        digest = _digest_token(token)
        session = self._sessions.pop(digest, None) or self._outsider_sessions.pop(digest, None)
        if session and session.grant.caller.role is not Role.node:
            try:
                await asyncio.to_thread(remove_session, self._context.store, str(session.grant.caller), digest)
            except WorkloadManagerError as error:
                logger.warning("the token of a logout counts again after a restart, as it is still stored: %s", error)

    def _digest(self, secret: bytes) -> bytes:
        return hashlib.blake2b(secret, key=self._key).digest()

    def _count_failure(self, host: str) -> None:
        """Count a failed login; raise `TooManyRequests` after a few from one host in a minute."""
        if host and self._failures.add(host) > _MAX_FAILED_LOGINS:
            raise TooManyRequests(f"more than {_MAX_FAILED_LOGINS} wrong logins came from your address; wait a minute")


def _digest_token(token: str) -> bytes:
    return hashlib.sha256(token.encode()).digest()


def remember(cache: OrderedDict[Any, Any], key: object, value: object, max_size: int = 10_000) -> None:
    """Add an entry to an LRU cache. The cache is bounded, so that clients cannot fill the memory."""
    cache[key] = value
    cache.move_to_end(key)
    if len(cache) > max_size:
        cache.popitem(last=False)


_TID = re.compile(r"[1-9][0-9]{0,9}")
_NUMBER = re.compile(r"[-+]?[\d.]+")
_MIN_SECRET_LENGTH = 20  # characters
_MIN_DISTINCT = 8  # distinct characters in a secret
_SECRET = re.compile(r"[A-Za-z0-9._~-]+")
_MAX_ROLE_LENGTH = 300


def read_role(text: object) -> Caller:
    """Parse a role, and return its caller: ``operator``, ``node:<node id>`` or ``user:<threebot id>``.

    Raises:
        InputError: it is none of the three.
    """
    if (caller := _role(text)) is None:
        raise InputError(f"must be operator, node:<node id> or user:<threebot id>, not {shown(text)}", path="role")
    return caller


def _role(text: object) -> Caller | None:
    """Parse a role. Return None if it is invalid."""
    name, _, owner = text.partition(":") if isinstance(text, str) else ("", "", "")
    if text == Role.operator:
        return Caller(Role.operator)
    if name == Role.node and _is_name(owner):
        return Caller(Role.node, node_id=owner)
    if name == Role.user and _TID.fullmatch(owner) and int(owner) < NOT_SET:
        return Caller(Role.user, tid=int(owner))
    return None


def _is_name(text: str) -> bool:
    return text.isprintable() and text == text.strip() and 1 <= len(text.encode()) <= MAX_NODE_ID_LENGTH


def validate_secrets(secrets: object, *, others: tuple[str, ...] = ()) -> Iterator[tuple[str, str]]:
    """Yield the role and an error message for each invalid secret.

    A secret has at least 20 characters, 8 of them different: letters, digits and ``. _ ~ -``, because it is part of
    addresses (``docs/reference/server.md``, "Secrets"). Each role needs its own. The names in ``others`` are suggested
    for misspelt roles too.
    """
    owners: dict[str, str] = {}
    for role, secret in secrets.items() if isinstance(secrets, Mapping) else ():
        if _role(role) is None:
            near = near_miss(role, (Role.operator, *others)) if isinstance(role, str) else ""
            yield role, f'a role is operator, "node:<node id>" or "user:<threebot id>"{near}'
        if not isinstance(secret, str):
            yield role, "a secret is a string in quotes"
        elif len(secret) < _MIN_SECRET_LENGTH or len(set(secret)) < _MIN_DISTINCT:
            needed = f"it needs {_MIN_SECRET_LENGTH} characters, {_MIN_DISTINCT} of them different"
            yield role, f"this secret is easy to guess; {needed}: `workloadmanager key secret` creates one"
        elif not _SECRET.fullmatch(secret):
            allowed = "letters, digits and . _ ~ -, because addresses include it: tcp://SECRET@host:8901"
            yield role, f"a secret has only {allowed}"
        elif owner := owners.get(secret):
            yield role, f"this is also the secret of {owner}; give each role its own"
        elif _role(role):
            owners[secret] = role


def safe_name(role: object) -> str:
    """Return a role for use in a message; empty if it could be a misplaced secret."""
    if not isinstance(role, str) or not role.isprintable() or len(role) > _MAX_ROLE_LENGTH:
        return ""
    is_near = role.startswith((f"{Role.node}:", f"{Role.user}:")) or near_miss(role, (Role.operator,))
    return role if is_near else ""


# The names of `Login` and `Watch` among the actors.
LOGIN = "_login"
WATCH = "_watch"


class Worker(Actor):
    """An actor that runs slow work for the event loop of the server.

    Calls the functions that it is sent, and replies with their results. The log shows the name of the subclass.
    """

    def on_receive(self, message: Callable[[], object]) -> object:
        """Call a function."""
        return message()


class Login(Worker):
    """The actor that verifies the logins of clients, so that this work does not block the server's event loop."""


class Watch(Worker):
    """The actor that collects the server's health status and metrics, so that this does not block the event loop."""
