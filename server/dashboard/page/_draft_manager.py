"""The object that pages give to `drafts` in place of a workload manager.

Its calls are made with the rights of the page's user. Only ``nodes_find`` is answered here, without its actor: the
order form asks it several times after each keystroke, and the actor reads all nodes each time. Everybody who can open a
page may make that call.
"""

from collections.abc import Mapping
from functools import cached_property
from typing import cast

import msgspec

from ....directory import Directory
from ....directory._finding import NodeQuery, NodeSnapshot, add_shares_for, find_nodes, fit_pools_to
from ....models.manager import CallProxy, DirectoryMethods, Manager, PhonebookMethods
from ....models.replies import FoundNode
from ._site import PageRequest

MAX_NODES = 8
"""The candidates from each farm when several farms are compared."""


def calls_of(page: PageRequest) -> Manager:
    """Return the manager for the drafts of one page request."""
    return cast("Manager", _DraftManager(page))  # drafts need no `acall`


class _FoundNodes(msgspec.Struct):
    """The nodes that match a search, in the shape of the reply of ``nodes_find``, for orders made in the dashboard."""

    nodes: list[FoundNode]


class _DraftManager(CallProxy):
    """The stand-in for the workload manager's API with which the dashboard prepares an unsigned order or revision.

    Makes calls as the user of a page, and finds nodes in one snapshot of the directory.
    """

    def __init__(self, page: PageRequest) -> None:
        context = page.site.context
        # The context declares only the methods that a host's own directory must have. Drafts need the built-in ones.
        self.directory = cast("DirectoryMethods", context.directory)
        self.phonebook = cast("PhonebookMethods", context.phonebook)
        self.registry = context.registry
        self._page = page
        self._found: dict[NodeQuery, _FoundNodes] = {}
        super().__init__(self._answer)

    @cached_property
    def _snapshot(self) -> NodeSnapshot:
        return NodeSnapshot(self._page.site.context, cast("Directory", self.directory))

    def _choose_snapshot(self, query: NodeQuery) -> NodeSnapshot:
        """Return the snapshot of all nodes, unless a query needs only one."""
        if query.node_id:
            return NodeSnapshot(self._page.site.context, cast("Directory", self.directory), node_id=query.node_id)
        return self._snapshot

    def _answer(self, name: str, arguments: Mapping[str, object]) -> object:
        given = {key: value for key, value in arguments.items() if value is not None}
        if name != "nodes_find" or "limit" in given:
            return self._page.make_call(name, arguments)
        if not given.get("farm_id"):
            given.setdefault("per_farm", MAX_NODES)
        query = msgspec.convert(given, NodeQuery)
        if query not in self._found:
            snapshot = self._choose_snapshot(query)
            nodes = add_shares_for(self._page.caller, snapshot, snapshot.describe(find_nodes(snapshot, query)))
            self._found[query] = _FoundNodes(fit_pools_to(self._page.caller, cast("Directory", self.directory), nodes))
        return self._found[query]
