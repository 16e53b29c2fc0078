"""The protocol between the listener and the agent. The agent trusts none of it, and accepts no file descriptors.

The listener sends questions on one socket, and gets an `AgentReply` at once. Longer work gets its own socket, the
*line*: the outcome arrives there, and the work ends when either side closes it. The agent sends events on a second
socket.
"""

import socket
from collections.abc import Sequence
from typing import Annotated, Any

import msgspec

from ...client import ssh_protocol

_MAX_MESSAGE = ssh_protocol.MAX_REQUEST + 1000  # bytes
_MAX_DESCRIPTORS = 4

Gwid = Annotated[str, msgspec.Meta(pattern=r"\A[0-9]{1,10}-[0-9]{1,10}\Z")]


class _Message(msgspec.Struct, frozen=True, tag=True, forbid_unknown_fields=True):
    """The base of the messages between the node agent and its unprivileged process that accepts SSH connections."""


class SignRequest(_Message, frozen=True):
    """The SSH listener asks the agent to sign a key exchange, as it never has the node's key."""

    digest: Annotated[bytes, msgspec.Meta(min_length=32, max_length=32)]


class LookUpRequest(_Message, frozen=True):
    """The SSH listener asks the agent to look up a customer's key rotations. Its socket closes when that is done."""

    user: Gwid


class LogInRequest(_Message, frozen=True):
    """A message that asks the node agent to verify a signed SSH login. The reply has the login's number."""

    user: Gwid
    data: Annotated[bytes, msgspec.Meta(max_length=1000)]
    signature: Annotated[bytes, msgspec.Meta(min_length=64, max_length=64)]


class LogOut(_Message, frozen=True):
    """A message from the SSH listener to the node agent that a customer has disconnected."""

    login: int


class RunRequest(_Message, frozen=True):
    """The SSH listener asks the agent to run a customer's request, such as exec. The answer has its streams."""

    login: int
    request: str
    terminal: Annotated[str, msgspec.Meta(pattern=r"\A[\w.+-]{0,64}\Z")]


class ConnectRequest(_Message, frozen=True):
    """The SSH listener asks the agent for a TCP connection to a container, for a forwarded port."""

    login: int
    host: Annotated[str, msgspec.Meta(max_length=64)]
    port: Annotated[int, msgspec.Meta(ge=1, le=65_535)]


Question = SignRequest | LookUpRequest | LogInRequest | LogOut | RunRequest | ConnectRequest


class AgentReply(_Message, frozen=True):
    """The node agent's reply to a message of the SSH listener, or the outcome of an SSH request such as exec."""

    number: int = 0  # a login, or an exit status
    signature: bytes = b""
    kind: str = ""  # of an error
    message: str = ""


class Listen(_Message, frozen=True):
    """A message that gives the SSH listener a named socket to listen on, or without a socket closes that one."""

    name: str


class Revoke(_Message, frozen=True):
    """A message from the node agent to the SSH listener that a customer's login has been ended."""

    login: int
    reason: str


Event = Listen | Revoke


def pair() -> tuple[socket.socket, socket.socket]:
    return socket.socketpair(socket.AF_UNIX, socket.SOCK_SEQPACKET)


def send(channel: socket.socket, message: _Message, descriptors: Sequence[int] = ()) -> None:
    socket.send_fds(channel, [msgspec.msgpack.encode(message)], descriptors)


def receive(channel: socket.socket, kind: Any) -> tuple[Any, list[int]]:  # noqa: ANN401 - a class of messages, or some
    """Return a message of the agent with its descriptors; None if it has closed the socket."""
    data, descriptors, _, _ = socket.recv_fds(channel, _MAX_MESSAGE, _MAX_DESCRIPTORS)
    return msgspec.msgpack.decode(data, type=kind) if data else None, descriptors


def receive_question(channel: socket.socket) -> Question | None:
    """Return a message of the listener; None if it has ended. Raises `msgspec.DecodeError` for any other bytes."""
    data = channel.recv(_MAX_MESSAGE)
    return msgspec.msgpack.decode(data, type=Question) if data else None
