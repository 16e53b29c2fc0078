"""The directory: farms, and the nodes in them."""

from collections.abc import Callable, Iterable, Mapping
from itertools import chain
from shlex import quote

from ..bcdb import Change, Store, Transaction
from ..common.words import brief
from ..engine import Phonebook as AnyPhonebook
from ..errors import Conflict, InputError, NotFound
from ..models.documents import FarmEntry, NodeEntry, Proof
from ..rules import Settings, node_key, with_fields
from ..schema import Registry
from ._allowance import UNCLAIMED, add_unclaimed, check_farms, check_nodes, check_waiting_nodes, check_waiting_size
from ._checks import checked, errors_by_argument, farm_problems, identity_problems, refuse, value_problems
from ._entries import FARMS_LEFT, Entries, change_availability, check_farm_name, without_unset_values
from ._lookups import NodeLookups
from ._names import MIN_PREFIX_LENGTH, holder_of, name_node, nodes_with_prefix, resolve_name
from ._terms import change_terms, former_nodes, last_farm, note_former_node

_AMOUNTS = ("total_resources", "used_resources", "reserved_resources")
_REPORTED_FIELDS = ("node_id_v1", "os_version", "address", "location", "uptime", *_AMOUNTS, "ifaces", "wg_ports")
"""The fields that a node sets itself."""


class Directory(NodeLookups):
    """The built-in register of nodes and farms, which reads and changes their entries in the database.

    The methods that end in ``_change`` check their arguments, and return a change for the store to run. Their
    ``limits`` are the settings with the limits for one user, or None for no limits.

    Arguments:
        store: has the collections ``farm``, ``node``, and those that begin with ``farm_`` or ``node_``.
        registry: has the models ``tfgrid.directory.*``.
        phonebook: has the farmers.
        clock: returns the current Unix time.

    Attributes:
        farms, nodes, proofs: the entries, for the calls.
    """

    def __init__(self, store: Store, registry: Registry, phonebook: AnyPhonebook, clock: Callable[[], int]) -> None:
        super().__init__(store, Entries[FarmEntry](store, registry, "tfgrid.directory.farm.1"))
        self.nodes = Entries[NodeEntry](store, registry, "tfgrid.directory.node.2", key=str, index="farm_id")
        self.proofs = Entries[Proof](store, registry, "tfgrid.directory.node.proof.1")
        self._phonebook = phonebook
        self._clock = clock

    def __repr__(self) -> str:
        return "<directory in bcdb>"

    def add_farm(self, *, name: str, farmer_tid: int) -> FarmEntry:
        """Add a farm; adding the same one again changes nothing and succeeds.

        Arguments:
            name: the farm's name, 1 to 40 characters, unique ignoring case.
            farmer_tid: the threebot id of the farmer, who is in the phonebook.

        Raises:
            InputError: name or id are invalid; both are reported at once.
            NotFound: the phonebook does not know the farmer.
            Conflict: another farmer's farm has the name.
        """
        with errors_by_argument(threebot_id="farmer_tid"):
            farm = self.farms.new(name=name, threebot_id=farmer_tid)
            return self._store.write(self.farm_change(farm, again=False))

    def farm_change(self, farm: FarmEntry, *, again: bool = True, limits: Settings | None = None) -> Change[FarmEntry]:
        """Add a farm. If the farmer has a farm of this name, replace it, or keep it if ``again`` is False.

        A price in a currency outside the farm model is kept, unless ``farm`` has prices.
        """
        entry = without_unset_values(farm)
        refuse(farm_problems(entry))
        try:
            self._phonebook.get(entry.threebot_id)
        except NotFound as error:
            message = f"there is no user with threebot id {entry.threebot_id} in the phonebook; add the farmer first"
            raise NotFound(message, path="farm.threebot_id", next_step="user list") from error

        def change(transaction: Transaction) -> FarmEntry:
            known = self.farms.named(transaction, entry.name)
            if known is not None and known.threebot_id != entry.threebot_id:
                there = f'farm {known.id} already has the name "{entry.name}"'
                advice = f"to give it to this farmer: workloadmanager farm edit {known.id} --farmer {entry.threebot_id}"
                raise Conflict(f"{there}; {advice}", path="farm.name")
            if known is not None and not again:
                return known
            named = with_fields(entry, id=0 if known is None else known.id)
            check_farm_name(transaction, self.farms, named, "farm.name", strict=limits is not None)
            if known is None and limits:
                check_farms(transaction, entry.threebot_id, limits.maximum_farms, "farm.threebot_id")
            if known is not None and entry.resource_prices:
                change_terms(transaction, known.id, price=None)
            stored = with_fields(entry, id=named.id or transaction.next_number("farm"))
            return self.farms.put(transaction, stored.id, stored)

        return change

    def get_farm(self, farm_id: int, /) -> FarmEntry:
        """Return the farm with an id; raise `NotFound` if there is none."""
        return self.farms.get(farm_id)

    def find_farm(self, name: str) -> FarmEntry:
        """Return the farm with a name, ignoring case; raise `NotFound` if there is none."""
        return self.farms.find(name)

    def list_farms(self) -> list[FarmEntry]:
        """Return all farms in the order of their ids."""
        return self.farms.list()

    def add_node(
        self, *, node_id: str, farm_id: int, public_key: str | None = None, name: str | None = None
    ) -> NodeEntry:
        """Add a node; adding the same one again changes nothing and succeeds.

        Arguments:
            node_id: base58 of the node's ed25519 public key, or another string of 1 to 255 bytes.
            farm_id: its farm.
            public_key: the node's ed25519 public key, 64 hex digits, which verifies its results. It is not needed if
                the id is the key. To set it later, add the node again.
            name: its name, 1 to 40 characters, unique ignoring case. It can be set later.

        Raises:
            InputError: an argument is invalid, or the key differs from the node id; all errors are reported at once.
            NotFound: there is no such farm.
            Conflict: the node is in another farm, or has another key or name; or another node has the name.
        """
        with errors_by_argument(public_key_hex="public_key"):
            node = self.nodes.new(node_id=node_id, farm_id=farm_id, public_key_hex=public_key)
            return self._store.write(self.node_change(node, name=name or ""))

    def node_change(
        self,
        node: NodeEntry,
        *,
        approved: bool = False,
        name: str = "",
        waits: bool = False,
        limits: Settings | None = None,
        unclaimed: bool = False,
    ) -> Change[NodeEntry]:
        """Add a node, or update its entry.

        Only fields that a node reports itself are updated, and only if they are not empty. ``approved`` can approve
        the node, but not revoke an approval. ``name`` is for a node without one. With ``waits``, a new node takes no
        reservations until it is approved. ``unclaimed`` means that neither its farmer nor the operator adds it.
        """
        entry = without_unset_values(node)
        blank = self.nodes.new()
        reported = {name: value for name in _REPORTED_FIELDS if (value := getattr(entry, name)) != getattr(blank, name)}
        parts = (value_problems(name, value, f"node.{name}") for name, value in reported.items())
        refuse(chain(identity_problems(entry), *parts))
        own_key = node_key(entry.node_id)
        key = entry.public_key_hex.lower() if own_key is None else own_key.hex()

        def change(transaction: Transaction) -> NodeEntry:
            known = self.nodes.read(transaction, entry.node_id)
            left = FARMS_LEFT.get(transaction, entry.node_id)
            if entry.farm_id not in left:  # a node keeps reporting the farm that it was moved from
                self.farms.existing(transaction, entry.farm_id, "node.farm_id")
            if known is None:
                self._admit(transaction, entry, limits, unclaimed=unclaimed, waits=waits)
                known = self.nodes.new(node_id=entry.node_id, farm_id=entry.farm_id, created=self._clock())
                change_availability(transaction, entry.node_id, waits=waits)
            if known.farm_id != entry.farm_id and entry.farm_id not in left:
                there = f'node "{entry.node_id}" is already in farm {known.farm_id}'
                advice = f"to move it: workloadmanager node edit {quote(entry.node_id)} --farm {entry.farm_id}"
                raise Conflict(f"{there}; {advice}", path="node.node_id")
            if key and known.public_key_hex not in ("", key):
                raise Conflict(f'node "{entry.node_id}" already has another public key', path="node.public_key_hex")
            if name:
                name_node(transaction, entry.node_id, name, again=False)
            if approved:
                self._claim(transaction, known, limits, "node.approved")
                change_availability(transaction, entry.node_id, waits=False)
            others = {"public_key_hex": key or known.public_key_hex, "approved": approved or known.approved}
            stored = with_fields(known, **reported, **others, updated=self._clock())
            check_waiting_size(transaction, known.node_id, stored)
            return self.nodes.put(transaction, known.node_id, stored)

        return change

    def _admit(
        self, transaction: Transaction, node: NodeEntry, limits: Settings | None, *, unclaimed: bool, waits: bool
    ) -> None:
        """Refuse a new node whose id is a name, that another farmer has lost, or whose farmer has too many."""
        if (holder := holder_of(transaction, "node_name", node.node_id)) is not None:
            message = f'node "{holder}" already has the name "{node.node_id}"; rename it first'
            raise Conflict(message, path="node.node_id")
        if limits:
            farmer = self.farms.existing(transaction, node.farm_id, "node.farm_id").threebot_id
            self._refuse_lost_by_another(transaction, node.node_id, farmer)
            if waits:
                check_waiting_nodes(transaction, farmer, limits.maximum_waiting_nodes)
            if unclaimed:
                add_unclaimed(transaction, node.node_id, node.farm_id, farmer, limits.maximum_nodes)
            else:
                check_nodes(transaction, farmer, limits.maximum_nodes, "node.farm_id")

    def _refuse_lost_by_another(self, transaction: Transaction, node_id: str, farmer_tid: int) -> None:
        """Keep a lost node for its farmer while it has reservations. Whoever has a node can suspend its apps."""
        farm_id = last_farm(transaction, node_id)
        if farm_id is None:
            return
        farm = self.farms.read(transaction, farm_id)
        if farm is None or farm.threebot_id != farmer_tid:
            there = f'node "{node_id}" still has reservations from farm {farm_id}'
            raise Conflict(f"{there}; only the operator can give it to another farmer", path="node.node_id")

    def _claim(self, transaction: Transaction, node: NodeEntry, limits: Settings | None, path: str) -> None:
        """If a node is unclaimed, count it towards its farmer's limit from now on."""
        if transaction.document(UNCLAIMED, node.node_id) is not None:
            if limits:
                farmer = self.farms.existing(transaction, node.farm_id).threebot_id
                check_nodes(transaction, farmer, limits.maximum_nodes, path)
            transaction.delete_document(UNCLAIMED, node.node_id)

    def part_change(self, node_id: str, name: str, value: object, *, path: str) -> Change[NodeEntry]:
        """Set one field of a node. ``path`` names the value in errors."""
        part = without_unset_values(value)
        refuse(value_problems(name, part, path))

        def change(transaction: Transaction) -> NodeEntry:
            node = self.nodes.edit(transaction, node_id, **{name: part}, updated=self._clock())
            check_waiting_size(transaction, node_id, node)
            return node

        return change

    def note_poll(self, node_id: str, /) -> None:
        """Store that a node polls now, if it is in the directory."""
        now = self._clock()  # the change is written later

        def change(transaction: Transaction) -> None:
            if transaction.document("node", node_id) is not None:
                change_availability(transaction, node_id, seen=now)

        self._store.submit(change)

    def approve_node(self, node_id: str, /, *, approved: bool = True) -> NodeEntry:
        """Approve a node, or revoke the approval: it then takes no new reservations. Raises `NotFound`."""
        return self._store.write(self.approval_change(node_id, approved=approved))

    def approval_change(self, node_id: str, *, approved: bool, limits: Settings | None = None) -> Change[NodeEntry]:
        """Approve a node, or revoke the approval."""

        def change(transaction: Transaction) -> NodeEntry:
            if approved:
                self._claim(transaction, self.nodes.existing(transaction, node_id), limits, "node_id")
            change_availability(transaction, node_id, waits=not approved)
            return self.nodes.edit(transaction, node_id, approved=approved, updated=self._clock())

        return change

    def get_node(self, node_id: str, /, *, proofs: bool = False) -> NodeEntry:
        """Return the node with an id, or raise `NotFound`. Its proofs are large, so they are left out by default."""
        with self._store.read() as reader:
            node = self.nodes.existing(reader, node_id)
            if not proofs:
                return node
            return with_fields(node, proofs=list(self.proofs.having(reader, "node_id", node_id).values()))

    def names_of(self, node_ids: Iterable[str], /) -> Mapping[str, str]:
        """Return the names of those nodes that have one, by node id."""
        found = self._store.get_documents({"node_name": node_ids})["node_name"]
        return {str(node_id): name.decode() for node_id, name in found.items()}

    def find_node(self, text: str, /, *, declared: bool = False) -> str:
        """Return the id of a node, given its id, its name, or a prefix of its id.

        An exact id comes first, then a name, ignoring case, then the first 6 or more characters of one id. With
        ``declared``, unknown strings are returned unchanged. So is the id of a lost node with open reservations.

        Raises:
            InputError: it is a prefix of several ids.
            NotFound: there is no such node.
        """
        with self._store.read() as reader:
            if reader.document("node", checked(text, str, "name")) is not None:
                return text
            if (named := resolve_name(reader, "node_name", text)) is not None:
                return str(named)
            if declared or last_farm(reader, text):
                return text
            fitting = nodes_with_prefix(reader, text)
        if len(fitting) > 1:
            several = " and ".join(f'"{node_id}"' for node_id in fitting)
            raise InputError(f'"{text}" is the beginning of {several}; give more of it', path="name")
        if not fitting:
            message = f'there is no node "{brief(text)}" in the directory; add it first'
            if len(text) < MIN_PREFIX_LENGTH:
                message += f", or give {MIN_PREFIX_LENGTH} or more characters of its id"
            raise NotFound(message, path="name", next_step="node list")
        return fitting[0]

    def list_nodes(self, farm_id: int | None = None) -> list[NodeEntry]:
        """Return the nodes of a farm, or all, sorted by id and without their proofs."""
        return self.nodes.list(where=None if farm_id is None else ("farm_id", checked(farm_id, int, "farm_id")))

    def list_proofs(self, node_id: str, /) -> list[Proof]:
        """Return the descriptions of a node's hardware, oldest first."""
        return self.proofs.list(where=("node_id", checked(node_id, str, "node_id")))

    def former_nodes(self, farm_id: int, /) -> list[str]:
        """Return the ids of the nodes that were removed, lost or moved from a farm, sorted. Some may be back."""
        with self._store.read() as reader:
            return former_nodes(reader, checked(farm_id, int, "farm_id"))

    note_former_node = staticmethod(note_former_node)
