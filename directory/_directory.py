"""The directory: farms, and the nodes in them."""

from collections.abc import Callable, Collection, Iterable, Mapping
from itertools import chain
from shlex import quote

from msgspec.structs import astuple

from ..actors import Phonebook as AnyPhonebook
from ..bcdb import Change, Key, Store, Transaction
from ..errors import Conflict, InputError, NotFound
from ..models.documents import FarmEntry, NodeEntry, Proof
from ..rules import AcceptRule, Hardware, KnownEntries, Settings, node_key, with_fields
from ..schema import NOT_SET, Registry, brief
from ._allowance import UNCLAIMED, add_unclaimed, check_farms, check_nodes
from ._checks import (
    checked,
    errors_by_argument,
    farm_problems,
    identity_problems,
    refuse,
    value_problems,
)
from ._entries import (
    AVAILABILITY,
    FARMS_LEFT,
    Entries,
    Facts,
    change_availability,
    check_farm_name,
    facts_of,
    without_unset_values,
)
from ._names import SHORTEST_BEGINNING, holder_of, meant_by, name_node, nodes_beginning_with
from ._terms import (
    NO_TERMS,
    TERMS,
    FarmTerms,
    change_terms,
    former_nodes,
    last_farm,
    note_former_node,
    tariff_of,
    with_name_price,
)

_AMOUNTS = ("total_resources", "used_resources", "reserved_resources")
_OWN = ("node_id_v1", "os_version", "address", "location", "uptime", *_AMOUNTS, "ifaces", "wg_ports")
"""The fields that a node sets itself."""

_Documents = Mapping[str, Mapping[Key, bytes]]  # by collection and key


class Directory:
    """The directory in the store: nodes and farms.

    The methods that end in ``_change`` check their arguments, and return a change for the store to run. Their
    ``limits`` are the settings with the limits for one user, or None for no limits.

    Arguments:
        store: has the collections ``farm``, ``node``, and those that begin with ``farm_`` or ``node_``.
        registry: has the models ``tfgrid.directory.*``.
        phonebook: has the farmers.
        clock: returns the current time in seconds since 1970.

    Attributes:
        farms, nodes, proofs: the entries, for the calls.
    """

    def __init__(self, store: Store, registry: Registry, phonebook: AnyPhonebook, clock: Callable[[], int]) -> None:
        self.farms = Entries[FarmEntry](store, registry, "tfgrid.directory.farm.1")
        self.nodes = Entries[NodeEntry](store, registry, "tfgrid.directory.node.2", key=str, index="farm_id")
        self.proofs = Entries[Proof](store, registry, "tfgrid.directory.node.proof.1")
        self._store = store
        self._phonebook = phonebook
        self._clock = clock
        self._farm_ids: dict[str, int] = {}  # farm ids of nodes that were looked up

    def __repr__(self) -> str:
        return "<directory in bcdb>"

    def add_farm(self, *, name: str, farmer_tid: int) -> FarmEntry:
        """Add a farm; adding the same one again changes nothing and succeeds.

        Arguments:
            name: the farm's name, 1 to 40 characters, unique ignoring case.
            farmer_tid: the threebot id of the farmer, who is in the phonebook.

        Raises:
            InputError: name or id are invalid; both mistakes at once.
            NotFound: the phonebook does not know the farmer.
            Conflict: another farmer's farm has the name.
        """
        with errors_by_argument(threebot_id="farmer_tid"):
            farm = self.farms.new(name=name, threebot_id=farmer_tid)
            return self._store.write(self.farm_change(farm, again=False))

    def farm_change(self, farm: FarmEntry, *, again: bool = True, limits: Settings | None = None) -> Change[FarmEntry]:
        """Add a farm. If the farmer has a farm of this name, replace it, or keep it if ``again`` is False.

        A price in a currency that the entry cannot name stays, unless the entry has prices.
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
            node_id: base58 of the node's ed25519 public key, or another text of 1 to 255 bytes.
            farm_id: its farm.
            public_key: the node's ed25519 public key, hex text of 64 digits, which its results are verified with. An
                id that is the key has it already. A key can be given later, by adding the node again.
            name: its name, 1 to 40 characters, unique ignoring case. It can be set later.

        Raises:
            InputError: an argument is invalid, or the key differs from the node id; all mistakes at once.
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

        Empty fields do not change, nor do those that a node does not decide itself. ``approved`` can approve the node,
        but not revoke an approval. ``name`` is for a node without one. With ``waits``, a new node gets no orders until
        it is approved. ``unclaimed`` says that neither its farmer nor the operator adds it.
        """
        entry = without_unset_values(node)
        blank = self.nodes.new()
        reported = {name: value for name in _OWN if (value := getattr(entry, name)) != getattr(blank, name)}
        parts = (value_problems(name, value, f"node.{name}") for name, value in reported.items())
        refuse(chain(identity_problems(entry), *parts))
        own_key = node_key(entry.node_id)
        key = entry.public_key_hex.lower() if own_key is None else own_key.hex()

        def change(transaction: Transaction) -> NodeEntry:
            known, left = self.nodes.read(transaction, entry.node_id), FARMS_LEFT.get(transaction, entry.node_id)
            if entry.farm_id not in left:  # a node keeps reporting the farm that it was moved from
                self.farms.existing(transaction, entry.farm_id, "node.farm_id")
            if known is None:
                self._admit(transaction, entry, limits, unclaimed=unclaimed)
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
            return self.nodes.put(transaction, known.node_id, stored)

        return change

    def _admit(self, transaction: Transaction, node: NodeEntry, limits: Settings | None, *, unclaimed: bool) -> None:
        """Refuse a new node whose id is a name, or whose farmer has too many."""
        if (holder := holder_of(transaction, "node_name", node.node_id)) is not None:
            message = f'node "{holder}" already has the name "{node.node_id}"; rename it first'
            raise Conflict(message, path="node.node_id")
        if limits:
            farmer = self.farms.existing(transaction, node.farm_id, "node.farm_id").threebot_id
            if unclaimed:
                add_unclaimed(transaction, node.node_id, node.farm_id, farmer, limits.maximum_nodes)
            else:
                check_nodes(transaction, farmer, limits.maximum_nodes, "node.farm_id")

    def _claim(self, transaction: Transaction, node: NodeEntry, limits: Settings | None, path: str) -> None:
        """Count a node that added itself among those of its farmer."""
        if transaction.document(UNCLAIMED, node.node_id) is not None:
            if limits:
                farmer = self.farms.existing(transaction, node.farm_id).threebot_id
                check_nodes(transaction, farmer, limits.maximum_nodes, path)
            transaction.delete_document(UNCLAIMED, node.node_id)

    def part_change(self, node_id: str, name: str, value: object, *, path: str) -> Change[NodeEntry]:
        """Set one field of a node. The argument ``path`` has the new value."""
        part = without_unset_values(value)
        refuse(value_problems(name, part, path))
        return lambda transaction: self.nodes.edit(transaction, node_id, **{name: part}, updated=self._clock())

    def note_poll(self, node_id: str, /) -> None:
        """Store that a node polls now, if it is in the directory."""

        def change(transaction: Transaction) -> None:
            if transaction.document("node", node_id) is not None:
                change_availability(transaction, node_id, seen=self._clock())

        self._store.submit(change)

    def approve_node(self, node_id: str, /, *, approved: bool = True) -> NodeEntry:
        """Approve a node, or revoke the approval: it then gets no new orders. Raise `NotFound` if there is none."""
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
        """Return the id of a node, given its id, its name, or the beginning of its id.

        An exact id comes first, then a name, ignoring case, then the first 6 or more characters of one id. With
        ``declared``, unknown texts are returned unchanged. So is the id of a lost node with open reservations.

        Raises:
            InputError: it is the beginning of several ids.
            NotFound: there is no such node.
        """
        with self._store.read() as reader:
            if reader.document("node", checked(text, str, "name")) is not None:
                return text
            if (named := meant_by(reader, "node_name", text)) is not None:
                return str(named)
            if declared or last_farm(reader, text):
                return text
            fitting = nodes_beginning_with(reader, text)
        if len(fitting) > 1:
            several = " and ".join(f'"{node_id}"' for node_id in fitting)
            raise InputError(f'"{text}" is the beginning of {several}; give more of it', path="name")
        if not fitting:
            message = f'there is no node "{brief(text)}" in the directory; add it first'
            if len(text) < SHORTEST_BEGINNING:
                message += f", or give {SHORTEST_BEGINNING} or more characters of its id"
            raise NotFound(message, path="name", next_step="node list")
        return fitting[0]

    def list_nodes(self, farm_id: int | None = None) -> list[NodeEntry]:
        """Return the nodes of a farm, or all, sorted by id and without their proofs."""
        return self.nodes.list(where=None if farm_id is None else ("farm_id", checked(farm_id, int, "farm_id")))

    def list_proofs(self, node_id: str, /) -> list[Proof]:
        """Return the descriptions of a node's hardware, oldest first."""
        return self.proofs.list(where=("node_id", checked(node_id, str, "node_id")))

    def farmers_of(self, node_ids: Iterable[str], /) -> Mapping[str, int]:
        """Return the threebot ids of the farmers of those nodes that are in the directory, by node id."""
        return self.look_up(node_ids)[0]

    def hardware_of(self, node_ids: Iterable[str], /) -> Mapping[str, Hardware]:
        """Return the capacity of nodes: cores, and GiB of memory and disks. Nodes that did not report it are absent."""
        return self.look_up(node_ids)[1]

    def look_up(
        self, node_ids: Iterable[str], tids: Iterable[int] = ()
    ) -> tuple[Mapping[str, int], Mapping[str, Hardware], _Documents]:
        """Return the results of `farmers_of` and `hardware_of`, and the documents of `known_entries`."""
        known, found = self.known_entries(list(node_ids), tids)
        return known.farmers, known.hardware, found

    def known_entries(self, node_ids: Collection[str], tids: Iterable[int] = ()) -> tuple[KnownEntries, _Documents]:
        """Return what a registration has to know about nodes, and documents for `Phonebook.keys_among`.

        This takes one query if the nodes were looked up before and have not moved since.
        """
        offers = AVAILABILITY.collection
        nodes, found = self._with_farms(node_ids, ("farm", TERMS.collection), {"user": tids, offers: node_ids})
        farms, terms = facts_of(found["farm"]), TERMS.among(found[TERMS.collection].items())
        asked = {
            key: tariff_of(self.farms.decode(found["farm"][key]), terms.get(key, NO_TERMS))
            for key, farm in farms.items()
            if farm.resource_prices or terms.get(key, NO_TERMS).price
        }
        farmers, hardware, tariffs, ports, free = {}, {}, {}, {}, []
        availability = AVAILABILITY.among(found[offers].items())
        for node_id, node in nodes.items():
            ports[node_id] = node.wg_ports
            if any(0 < amount < NOT_SET for amount in astuple(node.total_resources)):
                hardware[node_id] = node.total_resources
            if node.farm_id in farms:
                farmers[node_id] = farms[node.farm_id].threebot_id
            if node.free_to_use:
                free.append(node_id)
            elif tariff := asked.get(node.farm_id):
                tariffs[node_id] = with_name_price(tariff, availability.get(node_id))
        known = KnownEntries(
            farmers=farmers,
            hardware=hardware,
            availability=availability,
            tariffs=tariffs,
            ports=ports,
            free_nodes=tuple(free),
            accept_rules=_rules_by_node(nodes, terms),
        )
        return known, found

    def accept_rules_of(self, node_ids: Collection[str], /) -> Mapping[str, AcceptRule]:
        """Return the accept rules of the present farms of some nodes, by node id. Nodes without one are absent."""
        nodes, found = self._with_farms(node_ids, (TERMS.collection,), {})
        return _rules_by_node(nodes, TERMS.among(found[TERMS.collection].items()))

    def last_polls(self, node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return when nodes last polled or updated their entries, as Unix time. Nodes that never polled are absent.

        A poll is stored only once an hour; the meters of a server know the later ones.
        """
        found = self._store.get_documents({"node": node_ids, AVAILABILITY.collection: node_ids})
        nodes, offers = facts_of(found["node"]), AVAILABILITY.among(found[AVAILABILITY.collection].items())
        return {key: max(nodes[key].updated, each.seen) for key, each in offers.items() if each.seen and key in nodes}

    def former_nodes(self, farm_id: int, /) -> list[str]:
        """Return the ids of the nodes that were removed, lost or moved from a farm, sorted. Some may be back."""
        with self._store.read() as reader:
            return former_nodes(reader, checked(farm_id, int, "farm_id"))

    note_former_node = staticmethod(note_former_node)

    def _with_farms(
        self, node_ids: Collection[str], of_farms: Collection[str], others: Mapping[str, Iterable[Key]]
    ) -> tuple[dict[str, Facts], _Documents]:
        """Return some nodes, and documents: theirs, those of their farms in some collections, and others."""
        likely = {self._farm_ids[node_id] for node_id in node_ids if node_id in self._farm_ids}
        found = self._store.get_documents({**others, "node": node_ids, **dict.fromkeys(of_farms, likely)})
        nodes = {str(node_id): node for node_id, node in facts_of(found["node"]).items()}
        if missing := {node.farm_id for node in nodes.values()} - likely:
            for collection, documents in self._store.get_documents(dict.fromkeys(of_farms, missing)).items():
                found[collection] |= documents
            self._farm_ids.update((node_id, node.farm_id) for node_id, node in nodes.items())
        return nodes, found


def _rules_by_node(nodes: Mapping[str, Facts], terms: Mapping[int, FarmTerms]) -> dict[str, AcceptRule]:
    """Return the rules that accept somebody, by the ids of the nodes of their farms."""
    rules = {farm_id: each.rule for farm_id, each in terms.items() if each.rule.customers or each.rule.everybody}
    return {node_id: rules[node.farm_id] for node_id, node in nodes.items() if node.farm_id in rules} if rules else {}
