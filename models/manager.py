"""What a workload manager in this process and a client of a server have in common."""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Protocol

from .calls import CallMethods
from .documents import FarmEntry, NodeEntry, UserEntry

if TYPE_CHECKING:
    from ..schema import Registry


class PhonebookMethods(Protocol):
    """The protocol of a manager's ``phonebook``, which adds and finds users, in this process or at a server."""

    def add(self, *, name: str, public_key: str, tid: int | None = None) -> UserEntry:
        """Add a user."""

    def get(self, tid: int, /) -> UserEntry:
        """Return the user with a threebot id."""

    def find(self, name: str) -> UserEntry:
        """Return the user with a name, ignoring case."""

    def list(self) -> Sequence[UserEntry]:
        """Return all users in the order of their threebot ids."""


class DirectoryMethods(Protocol):
    """The protocol of a manager's ``directory``, which adds and finds farms and nodes, locally or at a server."""

    def add_farm(self, *, name: str, farmer_tid: int) -> FarmEntry:
        """Add the farm of a user."""

    def get_farm(self, farm_id: int, /) -> FarmEntry:
        """Return the farm with an id."""

    def find_farm(self, name: str) -> FarmEntry:
        """Return the farm with a name, ignoring case."""

    def list_farms(self) -> list[FarmEntry]:
        """Return all farms in the order of their ids."""

    def add_node(
        self, *, node_id: str, farm_id: int, public_key: str | None = None, name: str | None = None
    ) -> NodeEntry:
        """Add a node to a farm."""

    def approve_node(self, node_id: str, /, *, approved: bool = True) -> NodeEntry:
        """Approve a node, or revoke the approval."""

    def get_node(self, node_id: str, /, *, proofs: bool = ...) -> NodeEntry:
        """Return the node with an id."""

    def names_of(self, node_ids: Iterable[str], /) -> Mapping[str, str]:
        """Return the names of those nodes that have one, by node id."""

    def list_nodes(self, farm_id: int | None = None) -> list[NodeEntry]:
        """Return the nodes of a farm, or all, sorted by id."""


class Manager(CallMethods, Protocol):
    """The common protocol of a local manager (`workloadmanager.start`) and a client (`workloadmanager.connect`)."""

    @property
    def phonebook(self) -> PhonebookMethods:
        """The users."""

    @property
    def directory(self) -> DirectoryMethods:
        """Farms and nodes."""

    @property
    def registry(self) -> Registry:
        """The schemas of models and calls."""

    async def acall(self, name: str, /, *positional: object, **arguments: Any) -> Any:  # noqa: ANN401 - the call's own
        """Make a call from a coroutine, without blocking its event loop."""


class CallProxy(CallMethods):
    """A proxy that has each API call as a method, and forwards the call's name and arguments to a given function."""

    def __init__(self, make_call: Callable[[str, Mapping[str, object]], object]) -> None:
        self._make_call = make_call

    if not TYPE_CHECKING:  # otherwise, type checkers accept every name

        def __getattr__(self, name: str) -> Callable[..., object]:
            if name.startswith("_"):
                raise AttributeError(name)
            return lambda **arguments: self._make_call(name, arguments)


def with_current_revision(manager: Manager) -> CallMethods:
    """Return a proxy whose `reservation_get` and `reservation_list` ask for the data of the current revision."""
    return CallProxy(lambda name, arguments: getattr(manager, name)(**arguments, current=True))
