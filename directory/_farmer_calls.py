"""The calls about farms, and those by which farmers decide on their nodes."""

from concurrent.futures import Future
from itertools import chain
from shlex import quote

from ..actors import Page, check_numbers, expire_due, give_up_node
from ..bcdb import Transaction
from ..errors import Conflict, InputError
from ..models.documents import FarmEntry, NodeEntry, Price, PublicInterface
from ..rules import with_fields
from ._calls import UPDATED, EntryCall, first_few, is_located, refuse_reserved, reservations_of_node
from ._checks import check_name, name_node, name_problems, node_key_problems, refuse, value_problems
from ._entries import AVAILABILITY, FARMS_LEFT, change_availability, without_unset_values


class NodesSetPublicIface(EntryCall):
    """Set the public interface of a node, as its farmer.

    The server gives each change the next version; the node applies an interface with a higher version. An empty
    interface removes it.

    Errors: ``input`` for all mistakes at once; ``not_found``; ``permission`` for nodes, and for users other than the
    farmer.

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
        wanted, nodes = without_unset_values(public), self._directory.nodes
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
            key = public_key.lower() or node.public_key_hex
            return directory.nodes.edit(transaction, node_id, farm_id=farm_id or node.farm_id, public_key_hex=key)

        return self._write(change)


class NodesRemove(EntryCall):
    """Remove a node without open reservations. At its next start it adds itself again.

    With ``lost``, its machine is gone for good, and it may have reservations: those that wait for it become invalid,
    and the status of the others names the payments to return. If it polls again before their end, it is not lost.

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
        self._check_owner(self._farmer_of(node_id), "node_id")
        context = self._context
        expire_due(context)
        if lost:
            give_up_node(context, node_id, str(self._caller.tid or self._caller))

        def change(transaction: Transaction) -> NodeEntry:
            node = self._directory.nodes.existing(transaction, node_id)
            if not lost:
                way = f"; if its machine is gone for good: workloadmanager node remove {quote(node_id)} --lost"
                refuse_reserved(f'node "{node_id}"', reservations_of_node(transaction, node_id), "node_id", way)
            for number in list(transaction.lookup("node_proof", "node_id", node_id)):
                transaction.delete_document("node_proof", number)
            for collection in (FARMS_LEFT.collection, "node_name", AVAILABILITY.collection, "node"):
                transaction.delete_document(collection, node_id)
            context.meters.polls.forget(node_id)
            return node

        return self._write(change)


class NodesApprove(EntryCall):
    """Approve a node, so that it gets orders, or revoke the approval.

    A logged-in node that added itself waits for this. After a revocation, it gets no new orders; what was ordered
    before goes on.

    Errors: ``not_found``; ``permission`` for nodes, and for users other than the farmer.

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
        return self._write(self._directory.approval_change(node_id, approved=approved))


class NodesPause(EntryCall):
    """Pause a node during a repair, so that it gets no new orders, or resume it. What was ordered before goes on.

    Errors: ``not_found``; ``permission`` for everyone except the operator and the farmer.

    ```in
    node_id = (S)         # the node
    paused = true (B)     # false: it gets orders again
    ```

    ```out
    !tfgrid.directory.node.2
    ```
    """

    def nodes_pause(self, *, node_id: str, paused: bool = True) -> Future[object]:
        self._check_owner(self._farmer_of(node_id), "node_id")

        def change(transaction: Transaction) -> NodeEntry:
            node = self._directory.nodes.existing(transaction, node_id)
            change_availability(transaction, node_id, paused=paused)
            return node

        return self._write(change)


class FarmsRegister(EntryCall):
    """Add a farm, or update the farmer's farm of that name.

    Errors: ``input`` for mistakes in the farm, all at once; ``not_found`` if the phonebook does not know the farmer;
    ``conflict`` if another farmer's farm has the name; ``permission`` for nodes, and for users who are not the farmer.

    ```in
    farm = (O) !tfgrid.directory.farm.1   # the farm, with its name and threebot_id, the farmer
    ```

    ```out
    farm_id = (I)   # the id of the farm
    ```
    """

    _unknown = "ignore"

    def farms_register(self, *, farm: FarmEntry) -> Future[object]:
        self._check_owner(farm.threebot_id, "farm.threebot_id", guests=True)
        return self._write(self._directory.farm_change(farm), lambda stored: self._output.type(farm_id=stored.id))


class FarmsGet(EntryCall):
    """Return a farm by its id or by its name.

    Errors: ``input`` if neither or both are given; ``not_found`` if there is no such farm.

    ```in
    farm_id = (I)   # the farm
    name = (S)      # or its name, ignoring case
    ```

    ```out
    !tfgrid.directory.farm.1
    ```
    """

    def farms_get(self, *, farm_id: int | None = None, name: str = "") -> FarmEntry:
        if (farm_id is None) == (name == ""):
            raise InputError("give either farm_id or name", path="farm_id")
        return self._directory.find_farm(name) if farm_id is None else self._directory.get_farm(farm_id)


class FarmsList(EntryCall):
    """Return the farms in a city or a country, sorted by id.

    For the next page, set ``cursor`` to the last id + 1, until a page is empty.

    Errors: ``input`` for a negative number.

    ```in
    city = (S)      # only in this city, ignoring case
    country = (S)   # only in this country, ignoring case
    cursor = (I)    # only with this id or a higher one
    limit = (I)     # the maximum number; 0 for all
    ```

    ```out
    farms = (LO) !tfgrid.directory.farm.1
    ```
    """

    def farms_list(self, *, city: str = "", country: str = "", cursor: int = 0, limit: int = 0) -> object:
        check_numbers(cursor=cursor, limit=limit)
        page = Page(limit, self._request.page_bytes)
        farms = self._directory.farms.list(
            page, after=max(cursor - 1, 0), fits=lambda farm: is_located(farm.location, city, country)
        )
        return self._output.type(farms=farms)


class FarmsEdit(EntryCall):
    """Change the name, the farmer, the prices or the accounts of a farm.

    Existing reservations keep their farmers and prices.

    Errors: ``input`` for mistakes in the new values, all at once; ``not_found`` if there is no such farm or farmer;
    ``conflict`` if another farm has the name; ``permission`` for everyone except the operator and the farmer, and for a
    farmer who gives the farm away.

    ```in
    farm_id = (I)             # the farm
    name = (S)                # its new name
    farmer_tid = (I)          # its new farmer, which only the operator can set
    # all its prices, for 30 days; orders cost the first one, and an empty list makes them free
    resource_prices = (LO) !tfgrid.directory.node.resource.price.1
    wallet_addresses = (LS)   # all its accounts, in the farmer's words; customers pay to the first one
    ```

    ```out
    !tfgrid.directory.farm.1
    ```
    """

    def farms_edit(
        self,
        *,
        farm_id: int,
        name: str = "",
        farmer_tid: int | None = None,
        resource_prices: list[Price] | None = None,
        wallet_addresses: list[str] | None = None,
    ) -> Future[object]:
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")
        if farmer_tid is not None:
            self._check_owner(farmer_tid, "farmer_tid")
            self._context.phonebook.get(farmer_tid)
        given = {"resource_prices": without_unset_values(resource_prices), "wallet_addresses": wallet_addresses}
        lists = {field: value for field, value in given.items() if value is not None}
        problems = (value_problems(field, value, field) for field, value in lists.items())
        refuse(chain(name_problems(name) if name else (), *problems))

        def change(transaction: Transaction) -> FarmEntry:
            farm = self._directory.farms.existing(transaction, farm_id)
            if name:
                check_name(transaction, "farm", name, "name", own=farm_id)
            edited = with_fields(farm, name=name or farm.name, threebot_id=farmer_tid or farm.threebot_id, **lists)
            return self._directory.farms.put(transaction, farm_id, edited)

        return self._write(change)


class FarmsRemove(EntryCall):
    """Remove a farm that has no nodes. Its id is never reused.

    Errors: ``not_found`` if there is no such farm; ``conflict`` if it has nodes; ``permission`` for everyone except the
    operator and the farmer.

    ```in
    farm_id = (I)   # the farm
    ```

    ```out
    !tfgrid.directory.farm.1   # the farm as it was
    ```
    """

    def farms_remove(self, *, farm_id: int) -> Future[object]:
        self._check_owner(self._directory.get_farm(farm_id).threebot_id, "farm_id")

        def change(transaction: Transaction) -> FarmEntry:
            farm = self._directory.farms.existing(transaction, farm_id)
            if few := first_few(transaction.lookup("node", "farm_id", farm_id)):
                advice = "move or remove them first: workloadmanager node edit NODE --farm FARM"
                raise Conflict(f"farm {farm_id} has nodes: {few}; {advice}", path="farm_id")
            transaction.delete_document("farm", farm_id)
            return farm

        return self._write(change)
