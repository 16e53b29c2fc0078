"""Bulk lookups of nodes and their farms. Each registration makes one, so they use as few queries as possible."""

from collections.abc import Collection, Iterable, Mapping

from msgspec.structs import astuple

from ..bcdb import Key, Store
from ..models.documents import FarmEntry
from ..rules import AcceptRule, Availability, Hardware, KnownEntries, Tariff
from ..schema import NOT_SET
from ._entries import AVAILABILITY, Entries, EntrySummary, summaries_of
from ._terms import NO_TERMS, TERMS, FarmTerms, tariff_of, with_name_price

_Documents = Mapping[str, Mapping[Key, bytes]]  # by collection and key


class NodeLookups:
    """Looks up the farms, farmers and hardware of many nodes at once, for the calls about reservations. Read-only."""

    def __init__(self, store: Store, farms: Entries[FarmEntry]) -> None:
        self.farms = farms
        self._store = store
        self._farm_ids: dict[str, int] = {}  # a cache by node id, to read a node and its farm in one query

    def farmers_of(self, node_ids: Iterable[str], /) -> Mapping[str, int]:
        """Return the threebot ids of the farmers of those nodes that are in the directory, by node id."""
        return self.look_up(node_ids)[0]

    def farms_of(self, node_ids: Iterable[str], /) -> Mapping[Key, int]:
        """Return the farm ids of those nodes that are in the directory, by node id."""
        nodes = summaries_of(self._store.get_documents({"node": node_ids})["node"])
        return {node_id: node.farm_id for node_id, node in nodes.items()}

    def hardware_of(self, node_ids: Iterable[str], /) -> Mapping[str, Hardware]:
        """Return the capacity of nodes: cores, and GiB of memory and disks. Nodes that did not report it are absent."""
        return self.look_up(node_ids)[1]

    def availability_of(self, node_ids: Iterable[str], /) -> Mapping[str, Availability]:
        """Return what nodes accept, by node id. Nodes that accept everything can be absent."""
        stored = self._store.get_documents({AVAILABILITY.collection: node_ids})
        return AVAILABILITY.among(stored[AVAILABILITY.collection].items())

    def look_up(
        self, node_ids: Iterable[str], tids: Iterable[int] = ()
    ) -> tuple[Mapping[str, int], Mapping[str, Hardware], _Documents]:
        """Return the results of `farmers_of` and `hardware_of`, and the documents of `known_entries`."""
        known, stored = self.known_entries(list(node_ids), tids)
        return known.farmers, known.hardware, stored

    def known_entries(self, node_ids: Collection[str], tids: Iterable[int] = ()) -> tuple[KnownEntries, _Documents]:
        """Return what a registration needs about nodes, and the documents of ``tids`` for `Phonebook.keys_among`.

        This takes one query if the nodes were looked up before and have not moved since.
        """
        offers = AVAILABILITY.collection
        nodes, stored = self._with_farms(node_ids, ("farm", TERMS.collection), {"user": tids, offers: node_ids})
        farms = summaries_of(stored["farm"])
        terms = TERMS.among(stored[TERMS.collection].items())
        asked = {
            key: tariff_of(self.farms.decode(stored["farm"][key]), terms.get(key, NO_TERMS))
            for key, farm in farms.items()
            if farm.resource_prices or terms.get(key, NO_TERMS).price
        }
        farmers = {}
        hardware = {}
        tariffs = {}
        ports = {}
        free = []
        availability = AVAILABILITY.among(stored[offers].items())
        for node_id, node in nodes.items():
            ports[node_id] = node.wg_ports
            has_pool = node_id in availability and availability[node_id].pool is not None
            if _has_capacity(node) and not has_pool:
                hardware[node_id] = node.total_resources
            if node.farm_id in farms:
                farmers[node_id] = farms[node.farm_id].threebot_id
            if node.free_to_use or has_pool:
                free.append(node_id)
            elif tariff := asked.get(node.farm_id):
                tariffs[node_id] = with_name_price(tariff, availability.get(node_id))
        known = KnownEntries(
            farmers=farmers,
            hardware=hardware,
            availability=availability,
            tariffs=tariffs,
            ports=ports,
            private_nodes=_find_private_nodes(nodes, farms, terms, asked) if terms else (),
            free_nodes=tuple(free),
            accept_rules=_rules_by_node(nodes, terms),
            graces={node_id: terms[node.farm_id].grace for node_id, node in nodes.items() if node.farm_id in terms},
        )
        return known, stored

    def has_private_farm(self, customer_tid: int, /) -> bool:
        """Return whether any private farm accepts a customer."""
        with self._store.read() as reader:
            for farm_id, terms in TERMS.among(reader.documents(TERMS.collection)).items():
                farm = self.farms.read(reader, farm_id) if customer_tid in terms.rule.customers else None
                if farm and terms.rule.is_private(farm.threebot_id, tariff_of(farm, terms)):
                    return True
        return False

    def list_prepaid_farms(self) -> list[FarmEntry]:
        """Return the farms that offer balances."""
        with self._store.read() as reader:
            all_terms = TERMS.among(reader.documents(TERMS.collection))
            return [self.farms.existing(reader, farm_id) for farm_id, terms in all_terms.items() if terms.rule.prepaid]

    def accept_rules_of(self, node_ids: Collection[str], /) -> Mapping[str, AcceptRule]:
        """Return the accept rules of the present farms of some nodes, by node id. Nodes without one are absent."""
        nodes, stored = self._with_farms(node_ids, (TERMS.collection,), {})
        return _rules_by_node(nodes, TERMS.among(stored[TERMS.collection].items()))

    def last_polls(self, node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return when nodes last polled or updated their entries, as Unix time. Nodes that never polled are absent.

        A poll is stored only every ten minutes; later ones are only in the server's metrics.
        """
        _, polls = self._read_polls(node_ids)
        return polls

    def last_seen(self, node_ids: Collection[str], /) -> Mapping[str, int]:
        """Return the result of `last_polls`, and the last report of nodes that have only reported their capacity."""
        nodes, polls = self._read_polls(node_ids)
        return {str(node_id): node.updated for node_id, node in nodes.items() if _has_capacity(node)} | polls

    def _read_polls(self, node_ids: Collection[str]) -> tuple[dict[Key, EntrySummary], dict[str, int]]:
        """Return some nodes, and the result of `last_polls` for them."""
        stored = self._store.get_documents({"node": node_ids, AVAILABILITY.collection: node_ids})
        nodes = summaries_of(stored["node"])
        offers = AVAILABILITY.among(stored[AVAILABILITY.collection].items())
        polls = {
            key: max(nodes[key].updated, offer.seen) for key, offer in offers.items() if offer.seen and key in nodes
        }
        return nodes, polls

    def _with_farms(
        self, node_ids: Collection[str], of_farms: Collection[str], others: Mapping[str, Iterable[Key]]
    ) -> tuple[dict[str, EntrySummary], _Documents]:
        """Read nodes, their farms' documents in ``of_farms``, and ``others``. Return the nodes, and all documents."""
        likely = {self._farm_ids[node_id] for node_id in node_ids if node_id in self._farm_ids}
        stored = self._store.get_documents({**others, "node": node_ids, **dict.fromkeys(of_farms, likely)})
        nodes = {str(node_id): node for node_id, node in summaries_of(stored["node"]).items()}
        if missing := {node.farm_id for node in nodes.values()} - likely:
            for collection, documents in self._store.get_documents(dict.fromkeys(of_farms, missing)).items():
                stored[collection] |= documents
            self._farm_ids.update((node_id, node.farm_id) for node_id, node in nodes.items())
        return nodes, stored


def _has_capacity(node: EntrySummary) -> bool:
    return any(0 < amount < NOT_SET for amount in astuple(node.total_resources))


def _rules_by_node(nodes: Mapping[str, EntrySummary], terms: Mapping[int, FarmTerms]) -> dict[str, AcceptRule]:
    """Return the accept rule of each node's farm, by node id. Rules without effect are left out."""
    rules = {farm_id: farm.rule for farm_id, farm in terms.items() if farm.rule.has_effect}
    return {node_id: rules[node.farm_id] for node_id, node in nodes.items() if node.farm_id in rules} if rules else {}


def _find_private_nodes(
    nodes: Mapping[str, EntrySummary],
    farms: Mapping[Key, EntrySummary],
    terms: Mapping[Key, FarmTerms],
    tariffs: Mapping[Key, Tariff | None],
) -> set[str]:
    """Return the nodes that are in private farms. The other arguments are by farm id."""
    private_farms = {
        farm_id
        for farm_id in farms.keys() & terms.keys()
        if terms[farm_id].rule.is_private(farms[farm_id].threebot_id, tariffs.get(farm_id))
    }
    return {node_id for node_id, node in nodes.items() if node.farm_id in private_farms}
