"""The tokens with which machines join a farm (``docs/reference/directory.md``, "Tokens")."""

import hashlib
import secrets
from concurrent.futures import Future
from itertools import islice, takewhile

import msgspec

from ...bcdb import Key, Reader, Transaction
from ...engine import acting_node
from ...errors import Conflict, InputError, NotFound, PermissionDenied
from ...rules import with_fields
from .._checks import errors_by_argument
from .._names import name_after_host
from ._base import EntryCall

TOKENS = "farm_token"
"""The collection of tokens, by their numbers, which rise with time."""

_LIFETIME = 3600  # seconds
_RETENTION = 86_400  # seconds after its expiry, in which the machine that used it can repeat its join
_MAX_TOKENS = 100  # for each farm
_PRUNE_BATCH_SIZE = 1000
_LETTERS = "abcdefghjkmnpqrstuvwxyz23456789"  # none looks like another, or means something to a shell
_LENGTH = 26  # 128 bits, so a plain hash protects it
_ANOTHER = "get a new one from the dashboard, under Offer a machine"


class _Token(msgspec.Struct, frozen=True):
    """A stored token with which a node joins a farm."""

    farm_id: int
    farmer_tid: int  # when it was made
    until: int
    digest: str
    by_operator: bool
    node_id: str = ""  # the node that has used it


_decode = msgspec.msgpack.Decoder(_Token).decode


def token_in(text: str) -> str:
    """Normalize the case and whitespace of a typed token, and check its form. Errors do not quote it."""
    token = "".join(text.split()).lower()
    if len(token) != _LENGTH or not set(token) <= set(_LETTERS):
        raise InputError(f"is not a token, which has {_LENGTH} letters and digits; copy it again", path="token")
    return token


def _digest(token: str) -> str:
    return hashlib.sha256(token.encode()).hexdigest()


def _read(reader: Reader, number: Key, now: int) -> _Token | None:
    body = reader.document(TOKENS, number)
    token = None if body is None else _decode(body)
    return token if token and now < token.until + _RETENTION else None


def _put(transaction: Transaction, number: Key, token: _Token) -> None:
    body = msgspec.msgpack.encode(token)
    transaction.put_document(TOKENS, number, body, unique={"digest": token.digest}, indexed={"farm_id": token.farm_id})


def _prune(transaction: Transaction, farm_id: int, now: int) -> None:
    """Delete the tokens of all farms that are past their retention, and this farm's oldest if it is at the limit."""
    old = takewhile(lambda each: now >= _decode(each[1]).until + _RETENTION, transaction.documents(TOKENS))
    for number, _ in list(islice(old, _PRUNE_BATCH_SIZE)):
        transaction.delete_document(TOKENS, number)
    for number in list(transaction.lookup(TOKENS, "farm_id", farm_id))[: 1 - _MAX_TOKENS]:
        transaction.delete_document(TOKENS, number)


class FarmsToken(EntryCall):
    """Make a token with which one machine joins a farm, and needs no approval.

    It works once, for an hour, and while the farm has the same farmer. The server keeps only its hash, and only the
    newest 100 of a farm.

    Errors: ``not_found`` if there is no such farm; ``permission`` for everyone except the operator and the farmer.

    ```in
    farm_id = (I)   # the farm
    ```

    ```out
    token = (S)     # the secret for `nodes_join`
    until = (T)     # when it expires, in Unix time
    number = (I)    # its number, for `farms_joined`; it is no secret
    ```
    """

    def farms_token(self, *, farm_id: int) -> Future[object]:
        farmer = self._directory.get_farm(farm_id).threebot_id
        now = self._context.clock()
        self._check_owner(farmer, "farm_id")
        secret = "".join(secrets.choice(_LETTERS) for _ in range(_LENGTH))
        token = _Token(farm_id, farmer, now + _LIFETIME, _digest(secret), self._is_operator)

        def change(transaction: Transaction) -> object:
            _prune(transaction, farm_id, now)
            _put(transaction, number := transaction.next_number(TOKENS), token)
            return self._output.type(token=secret, until=token.until, number=number)

        return self._write(change)


class FarmsJoined(EntryCall):
    """Return which node has joined a farm with a given join token, which `farms_token` has made.

    Errors: ``not_found`` if there is no such farm or token, also a day after the token expired; ``permission`` for
    everyone except the operator and the farmer.

    ```in
    farm_id = (I)   # the farm
    number = (I)    # the number of the token
    ```

    ```out
    node_id = (S)   # the node; empty if none has used the token
    until = (T)     # when the token expires, in Unix time
    ```
    """

    def farms_joined(self, *, farm_id: int, number: int) -> object:
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")
        with self._context.store.read() as reader:
            token = _read(reader, number, self._context.clock()) if number > 0 else None
        if token is None or token.farm_id != farm_id:
            raise NotFound(f"farm {farm_id} has no token {number}", path="number")
        return self._output.type(node_id=token.node_id, until=token.until)


class NodesJoin(EntryCall):
    """Add a node to the farm of a token, as approved, and use the token up.

    The same node can repeat the call until a day after the token expired, which changes nothing. A refusal leaves
    the token as it is.

    Errors: ``input`` for a malformed token; ``permission`` for a token that is unknown, used or expired, or whose
    farm has another farmer, and for other nodes and users; ``conflict`` for a node that is in another farm, and beyond
    ``maximum_nodes``.

    ```in
    node_id = (S)     # the node
    token = (S)       # of `farms_token`
    hostname = (S)    # names a node that has no name; if that name is taken, a part of the node's id is added
    ```

    ```out
    node_id = (S)     # the node
    farm_id = (I)     # its farm
    farm_name = (S)   # the name of that farm
    ```
    """

    def nodes_join(self, *, node_id: str, token: str, hostname: str = "") -> Future[object]:
        node_id = acting_node(self._caller, node_id)
        digest = _digest(token_in(token))
        directory = self._directory
        now = self._context.clock()

        def change(transaction: Transaction) -> object:
            number = next(transaction.lookup(TOKENS, "digest", digest), 0)
            found = _read(transaction, number, now)
            if found is None:
                raise PermissionDenied(f"this server does not know the token; {_ANOTHER}", path="token")
            node = directory.nodes.read(transaction, node_id)
            if node is None or found.node_id != node_id:
                self._check(transaction, found, now)
                if node is not None and node.farm_id != found.farm_id:
                    there = f'this node is already in the farm "{directory.farms.name_of(transaction, node.farm_id)}"'
                    raise Conflict(f"{there}; its farmer has to move or remove it first", path="node_id")
                with errors_by_argument(farm_id="token", approved="token"):
                    entry = directory.nodes.new(node_id=node_id, farm_id=found.farm_id)
                    limits = None if found.by_operator else self._context.settings
                    node = directory.node_change(entry, approved=True, limits=limits)(transaction)
                name_after_host(transaction, node_id, hostname)
                _put(transaction, number, with_fields(found, node_id=node_id))
            name = directory.farms.name_of(transaction, node.farm_id)
            return self._output.type(node_id=node_id, farm_id=node.farm_id, farm_name=name)

        return self._write(change)

    def _check(self, reader: Reader, token: _Token, now: int) -> None:
        """Refuse a token that is used or expired, or whose farm was removed or changed hands."""
        farm = self._directory.farms.read(reader, token.farm_id)
        if token.node_id:
            why = "the token was used already"
        elif now >= token.until:
            why = "the token is more than an hour old"
        elif farm is None or farm.threebot_id != token.farmer_tid:
            why = "the farm of the token was removed, or has another farmer now"
        else:
            return
        raise PermissionDenied(f"{why}; {_ANOTHER}", path="token")
