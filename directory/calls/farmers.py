"""The calls with which farmers manage their nodes."""

from concurrent.futures import Future
from shlex import quote

from ...bcdb import Transaction
from ...common.words import date
from ...engine import expire_due
from ...engine.transactions._accepting import accept_waiting
from ...engine.transactions._farmer_decisions import announce_pause
from ...engine.transactions._inventories import forget_inventory
from ...engine.transactions._lost_nodes import mark_node_lost
from ...engine.transactions._reporting import stored_line
from ...errors import InputError
from ...models.documents import NodeEntry, PublicInterface
from ...rules import AVAILABLE, Availability, with_fields
from ...rules.reservation._terms import NodePause
from .._allowance import UNCLAIMED, move_unclaimed
from .._checks import node_key_problems, refuse, value_problems
from .._entries import AVAILABILITY, FARMS_LEFT, change_availability, without_unset_values
from .._names import name_node
from .._terms import last_farm
from ._base import UPDATED, EntryCall, refuse_reserved, reservations_of_node


class NodesSetPublicIface(EntryCall):
    """Set the public interface of a node, as its farmer.

    The server gives each change the next version; the node applies an interface with a higher version. An empty
    interface removes it.

    Errors: ``input`` with all invalid fields at once; ``not_found``; ``permission`` for nodes, and for users other than
    the farmer.

    ```in
    node_id = (S)                                           # the node
    public = (O) !tfgrid.directory.node.public_iface.1      # the public interface
    ```

    ```out
    node_id = (S)   # the node
    version = (I)   # the version that the interface has now
    ```
    """

    _unknown = "ignore"

    def nodes_set_public_iface(self, *, node_id: str, public: PublicInterface) -> Future[object]:
        self._check_owner(self._farmer_of(node_id), "node_id", guests=True)
        wanted = without_unset_values(public)
        nodes = self._directory.nodes
        refuse(value_problems("public_config", wanted, "public"))

        def change(transaction: Transaction) -> object:
            stored = without_unset_values(nodes.existing(transaction, node_id).public_config)
            if with_fields(wanted, version=stored.version) != stored:
                stored = with_fields(wanted, version=stored.version + 1)
                nodes.edit(transaction, node_id, public_config=stored, updated=self._context.clock())
            return self._output.type(node_id=node_id, version=stored.version)

        return self._write(change)


class NodesSetFreeToUse(EntryCall):
    """Set whether workloads on a node are free, as its farmer.

    Errors: ``input`` if ``free_to_use`` is missing; ``not_found``; ``permission`` for nodes, and for users other than
    the farmer.

    ```in
    node_id = (S)       # the node
    free_to_use = (B)   # true: they are free
    ```
    """

    _unknown = "ignore"
    _blocks = UPDATED

    def nodes_set_free_to_use(self, *, node_id: str, free_to_use: bool) -> Future[object]:
        self._check_owner(self._farmer_of(node_id), "node_id", guests=True)
        change = self._directory.part_change(node_id, "free_to_use", free_to_use, path="free_to_use")
        return self._write(change, self._updated)


class NodesEdit(EntryCall):
    """Change the name, the farm or the public key of a node.

    The node stays in its new farm, even if it still reports the old one. Existing reservations keep their farmers.

    Errors: ``input`` for a key that differs from the node id; ``not_found`` if there is no such node or farm;
    ``conflict`` if another node has the name; ``permission`` for everyone except the operator and the farmer, and for a
    farmer who gives the node to another one.

    ```in
    node_id = (S)      # the node
    name = (S)         # its new name
    farm_id = (I)      # its new farm; a farmer can choose only their own farms
    public_key = (S)   # hex of its new ed25519 public key, for a node whose id is no key
    ```

    ```out
    !tfgrid.directory.node.2
    ```
    """

    def nodes_edit(
        self, *, node_id: str, name: str = "", farm_id: int | None = None, public_key: str = ""
    ) -> Future[object]:
        self._check_owner(self._farmer_of(node_id), "node_id")
        if farm_id is not None:
            self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")
        refuse(node_key_problems(node_id, public_key, "public_key"))
        directory = self._directory

        def change(transaction: Transaction) -> NodeEntry:
            node = directory.nodes.existing(transaction, node_id)
            if name:
                name_node(transaction, node_id, name, again=True)
            if farm_id not in (None, node.farm_id):
                directory.farms.existing(transaction, farm_id, "farm_id")
                FARMS_LEFT.put(transaction, node_id, FARMS_LEFT.get(transaction, node_id) | {node.farm_id})
                move_unclaimed(transaction, node_id, farm_id)
                directory.note_former_node(transaction, node.farm_id, node_id)
            key = public_key.lower() or node.public_key_hex
            return directory.nodes.edit(transaction, node_id, farm_id=farm_id or node.farm_id, public_key_hex=key)

        return self._write(change)


class NodesRemove(EntryCall):
    """Remove a node without open reservations. At its next start it adds itself again.

    ``lost`` marks a node as lost, even if it has reservations. Those that wait for it become invalid, and the status of
    the others lists the refunds that are due. If the node polls with its login or sends a signed report before they
    expire, it is no longer lost. It can then be marked as lost again.

    Errors: ``not_found`` if there is no such node; ``conflict`` if it has open reservations and is not ``lost``;
    ``permission`` for everyone except the operator and the farmer.

    ```in
    node_id = (S)   # the node
    lost = (B)      # whether its machine is gone for good
    ```

    ```out
    !tfgrid.directory.node.2   # the node as it was, without its proofs
    ```
    """

    def nodes_remove(self, *, node_id: str, lost: bool = False) -> Future[object]:
        context = self._context
        nodes = self._directory.nodes
        former = self._former(node_id) if lost else None
        if former is None:
            self._check_owner(self._farmer_of(node_id), "node_id")
        elif not self._is_operator:  # who can do it even if the farm is gone
            self._check_owner(self._directory.get_farm(former.farm_id).threebot_id, "node_id")
        expire_due(context)
        if lost:
            mark_node_lost(context, node_id, str(self._caller.tid or self._caller))

        def change(transaction: Transaction) -> NodeEntry:
            node = former or nodes.existing(transaction, node_id)
            if not lost:
                hint = f"; if its machine is gone for good: workloadmanager node remove {quote(node_id)} --lost"
                refuse_reserved(f'node "{node_id}"', reservations_of_node(transaction, node_id), "node_id", hint)
            for number in list(transaction.lookup("node_proof", "node_id", node_id)):
                transaction.delete_document("node_proof", number)
            for collection in (FARMS_LEFT.collection, "node_name", AVAILABILITY.collection, UNCLAIMED, "node"):
                transaction.delete_document(collection, node_id)
            self._directory.note_former_node(transaction, node.farm_id, node_id)
            forget_inventory(transaction, node_id)
            context.meters.polls.forget(node_id)
            return node

        return self._write(change)

    def _former(self, node_id: str) -> NodeEntry | None:
        """Return id and farm of a node that is not in the directory any more, but still has open reservations."""
        nodes = self._directory.nodes
        with self._context.store.read() as reader:
            farm_id = None if nodes.read(reader, node_id) else last_farm(reader, node_id)
        return None if farm_id is None else nodes.new(node_id=node_id, farm_id=farm_id)


class NodesApprove(EntryCall):
    """Approve a node, so that it takes reservations, or revoke the approval.

    A logged-in node that added itself waits for this. After a revocation, it takes no new reservations, but
    keeps its existing ones.

    Errors: ``not_found``; ``conflict`` beyond ``maximum_nodes``; ``permission`` for nodes, and for users other than the
    farmer.

    ```in
    node_id = (S)           # the node
    approved = true (B)     # false: revoke the approval
    ```

    ```out
    !tfgrid.directory.node.2
    ```
    """

    def nodes_approve(self, *, node_id: str, approved: bool = True) -> Future[object]:
        self._check_owner(self._farmer_of(node_id), "node_id", guests=True)
        return self._write(self._directory.approval_change(node_id, approved=approved, limits=self._limits))


class NodesPause(EntryCall):
    """Pause a node during a repair, or resume it. While paused, it takes no new reservations, and keeps the others.

    With a ``reason``, its customers are told. If it ``retires``, nothing is extended beyond that time, and what is left
    is then suspended. Both stay until they are replaced, or the node is resumed.

    Errors: ``input`` for a time that has passed, or has no reason; ``not_found``; ``permission`` for everyone except
    the operator and the farmer.

    ```in
    node_id = (S)         # the node
    paused = true (B)     # false: resume it
    reason = (S)          # why, for its customers
    retires = (T)         # from when nothing runs on it
    ```

    ```out
    !tfgrid.directory.node.2
    ```
    """

    def nodes_pause(self, *, node_id: str, paused: bool = True, reason: str = "", retires: int = 0) -> NodeEntry:
        self._check_owner(self._farmer_of(node_id), "node_id")
        reason = stored_line(reason)
        if not paused and (reason or retires):
            raise InputError("is false, which resumes the node; leave out reason and retires", path="paused")
        if retires and not reason:
            raise InputError("is missing; tell the customers why the node retires", path="reason")
        if retires and retires <= self._context.clock():
            raise InputError(f"{date(retires)} has passed; give the customers time to move", path="retires")

        def change(transaction: Transaction) -> tuple[NodeEntry, Availability]:
            node = self._directory.nodes.existing(transaction, node_id)
            if not paused:  # either of two clones can be the one that is left
                change_availability(transaction, node_id, is_cloned=False, boot_ids=())
            kept = AVAILABILITY.get(transaction, node_id) if paused else AVAILABLE
            notice = {"reason": reason or kept.reason, "retires": retires or kept.retires}
            change_availability(transaction, node_id, paused=paused, **notice)
            return node, AVAILABILITY.get(transaction, node_id)

        node, offer = self._context.store.write(change)
        pause = NodePause(offer.reason, offer.retires) if offer.reason else None
        announce_pause(self._context, node_id, pause, str(self._caller.tid or self._caller))
        accept_waiting(self._context, [node_id])
        return node
