"""The tables of ``/etc/nftables.conf`` and of firewalld, which are read as ``libnftables-json(5)`` describes."""

import json
import re
from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from typing import Any

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._conditions import TAG, Condition, Field, FirewallRule, MatchExtent, Packet, read_addresses
from ._rules import EARLY_HOOKS, BaseChain, Blockage, Command, FirewallTable, RulePosition

VERDICTS_OF_TARGETS = {
    "ACCEPT": "accept",
    "DROP": "drop",
    "TARPIT": "drop",
    "REJECT": "reject",
    "RETURN": "return",
    "MARK": "mark",
    "CONNMARK": "mark",
    "NFQUEUE": "queue",
}
"""Those of the targets of iptables."""

_VERSIONS = {"ip": {4}, "ip6": {6}, "inet": {4, 6}, "netdev": {4, 6}}
_HOOKS = (*EARLY_HOOKS, "input", "forward", "output")
_FIELDS: dict[str, Field] = {
    "iif": "incoming",
    "iifname": "incoming",
    "oif": "outgoing",
    "oifname": "outgoing",
    "l4proto": "protocol",
    "state": "state",
}
_PORT_FIELDS: dict[str, Field] = {"dport": "port", "sport": "source_port"}
_IP_VERSIONS = {"ip": "4", "ipv4": "4", "ip6": "6", "ipv6": "6"}
_PROTOCOLS = ("tcp", "udp", "udplite", "sctp", "dccp", "icmp", "icmpv6", "igmp", "esp", "ah")
_FLAGS = ("fin", "syn", "rst", "psh", "ack", "urg", "ecn", "cwr")
_EXTENSIONS_WITH_PORTS = ("multiport", "tcp", "udp", "set", "u32", "bpf")
_RICH_RULE = 'rule priority="30573" {destination}port port="{port}" protocol="{protocol}" accept'
"""firewalld has no comments, so this priority marks the node's rules. It also puts them after the owner's."""
_DESTINATION = 'family="ipv4" destination address="{address}" '
_LATE_CHAIN = "filter_IN_{zone}_post"  # has the rich rules with such a priority


def list_tables(of_iptables: Collection[tuple[str, str]]) -> Iterator[Nftables]:
    """Yield the tables that filter, but for the node's own, and for those that were read through iptables."""
    bases = defaultdict[tuple[str, str], list[BaseChain]](list)
    for chain in _list("chain", "list", "chains"):
        if chain["family"] not in _VERSIONS or chain.get("type") != "filter" or chain["hook"] not in _HOOKS:
            continue
        is_of_iptables = (chain["family"], chain["table"]) in of_iptables and chain["name"] == chain["hook"].upper()
        if chain["table"] == "workloadmanager" or is_of_iptables:
            continue
        bases[chain["family"], chain["table"]].append(
            BaseChain(chain["name"], chain["hook"], chain["policy"] == "drop")
        )
    for (family, name), chains in bases.items():
        yield Firewalld(family, name, chains) if name == "firewalld" else Nftables(family, name, chains)


def _list(kind: str, *arguments: str) -> list[dict[str, Any]]:
    """Run nft, and return the objects of one kind that it prints."""
    return [entry[kind] for entry in _run_nft(*arguments) if kind in entry]


def _run_nft(*arguments: str) -> list[dict[str, Any]]:
    return list(json.loads(run("nft", "--json", *arguments) or "{}").get("nftables", ()))


class Nftables(FirewallTable):
    """The parsed rules of one nftables table on the machine. Raises `RuntimeError` if it cannot be read."""

    def __init__(self, family: str, name: str, bases: list[BaseChain]) -> None:
        super().__init__(f"the nftables table {name}", _VERSIONS[family], bases)
        self.key = (family, name)
        self._with_extensions = set[str]()
        for entry in _run_nft("--terse", "list", "table", *self.key):
            if "chain" in entry:
                self.chains.setdefault(entry["chain"]["name"], [])
            elif "rule" in entry:
                self.chains.setdefault(entry["rule"]["chain"], []).extend(self._read_rules(entry["rule"]))

    def list_chains_of_iptables(self) -> set[str]:
        """Return the chains that iptables seems to have written."""
        if self.key[0] not in ("ip", "ip6"):
            return set()
        return self._with_extensions | {base.name for base in self.bases if base.name == base.hook.upper()}

    def build_opening(self, packet: Packet, place: RulePosition) -> Command:
        chain = " ".join((*self.key, place.chain))
        action = f"insert rule {chain} position {place.position}" if place.position else f"add rule {chain}"
        if packet.port:
            condition = f"{packet.protocol} dport {packet.format_ports()}"
        else:
            side = "iifname" if packet.key_field == "incoming" else "oifname"
            condition = f'{side} "{HOST_VETH_PREFIX}*"'
        if packet.address:
            condition += f" ip daddr {packet.address}"
        return ["nft", f'{action} {condition} accept comment "{TAG}{packet.label}"']

    def build_removal(self, chain: str, rule: FirewallRule) -> Command:
        return ["nft", "delete", "rule", *self.key, chain, "handle", str(rule.position)]

    def _read_rules(self, entry: dict[str, Any]) -> Iterator[FirewallRule]:
        """Yield a rule, after one for each line of its verdict map."""
        rule = FirewallRule(entry["handle"], comment=entry.get("comment", ""))
        for statement in entry["expr"]:
            match statement:
                case {"vmap": {"key": key, "data": lines}}:
                    for value, verdict in self._list_elements(lines, "map"):
                        branch = FirewallRule(rule.position, comment=rule.comment).combine_with(rule)
                        self._add_condition(branch, key, value, is_negated=False)
                        _read_statement(branch, verdict)
                        yield branch
                case {"match": {"op": "in" | "!" as operator, "left": {"payload": {"field": "flags"}}, "right": flags}}:
                    rule.conditions.append(Condition("protocol", ["tcp"]))
                    rule.conditions.append(Condition("flags", _list_flags(flags), is_negated=operator == "!"))
                case {"match": {"op": "==" | "in" | "!=" as operator, "left": key, "right": value}}:
                    self._add_condition(rule, key, value, is_negated=operator == "!=")
                case {"xt": extension}:
                    self._with_extensions.add(entry["chain"])
                    _read_extension(rule, extension)
                case _:
                    _read_statement(rule, statement)
        yield rule

    def _add_condition(self, rule: FirewallRule, key: object, value: object, *, is_negated: bool) -> None:
        rule.conditions += _list_implied_conditions(key)
        field: Field
        match key:
            case {"meta": {"key": name}} | {"ct": {"key": name}} if name in _FIELDS:
                field = _FIELDS[name]
            case {"meta": {"key": "nfproto" | "protocol"}}:
                field = "version"
            case {"payload": {"field": "protocol" | "nexthdr"}}:
                field = "protocol"
            case {"payload": {"field": "dport" | "sport" as name}}:
                field = _PORT_FIELDS[name]
            case {"payload": {"field": "daddr", "protocol": "ip" | "ip6"}}:
                field = "destination"
            case {"fib": {"result": "type", "flags": ["daddr", *_]}}:
                field = "route_type"
            case {"concat": keys} if not is_negated:
                self._add_rows(rule, keys, [element["concat"] for element in self._list_elements(value)])
                return
            case _:
                _add_other_condition(rule, key, value, is_negated=is_negated)
                return
        values = [_read_value(field, element) for element in self._list_elements(value)]
        rule.conditions.append(Condition(field, values, is_negated))

    def _add_rows(self, rule: FirewallRule, keys: Sequence[object], rows: Sequence[Sequence[object]]) -> None:
        """Add the condition that some fields together are in a set."""
        for index, key in enumerate(keys):
            self._add_condition(rule, key, [row[index] for row in rows], is_negated=False)
        if rule.sources == "listed":  # no ordinary visitor matches, and such a list can be long
            return
        choices = []
        for row in rows:
            choice = FirewallRule(rule.position)
            for key, value in zip(keys, row, strict=True):
                self._add_condition(choice, key, value, is_negated=False)
            choices.append(choice)
        rule.choices.append(choices)

    def _list_elements(self, value: object, kind: str = "set") -> Iterator[Any]:
        """Yield a single value, or the elements of a set or a map."""
        match value:
            case {"set": elements} | [*elements]:
                for element in elements:
                    yield from [element] if kind == "map" else self._list_elements(element)
            case {"elem": {"val": element}}:
                yield element
            case str(name) if name.startswith("@"):
                for named in _list(kind, "list", kind, *self.key, name.removeprefix("@")):
                    yield from self._list_elements(named.get("elem", []), kind)
            case _:
                yield value


def _read_value(field: Field, value: object) -> str | range:
    match value:
        case {"range": [int(first), int(last)]}:
            return range(first, last + 1)
        case {"range": [first, last]} if field == "destination":
            return read_addresses(f"{first}-{last}")
        case {"prefix": {"addr": address, "len": length}}:
            return read_addresses(f"{address}/{length}")
        case str(address) if field == "destination":
            return read_addresses(address)
        case str(name) if field == "version":
            return _IP_VERSIONS.get(name, name)
    return str(value)


def _list_implied_conditions(key: object) -> list[Condition]:
    """Return what a packet needs to have the header that a key reads."""
    match key:
        case {"payload": {"protocol": protocol}} if protocol in _PROTOCOLS:
            return [Condition("protocol", [protocol])]
        case {"payload": {"protocol": protocol}} if protocol in _IP_VERSIONS:
            return [Condition("version", [_IP_VERSIONS[protocol]])]
        case {"&": [masked, _]}:
            return _list_implied_conditions(masked)
    return []


def _add_other_condition(rule: FirewallRule, key: object, value: object, *, is_negated: bool) -> None:
    """Add a condition that is no comparison with a field of `Packet`."""
    share = None
    match key, value:
        case {"payload": {"field": "saddr"}}, {"prefix": {"len": 0}}:
            share = MatchExtent.ALL
        case {"payload": {"field": "saddr"}}, _:
            rule.sources = "unlisted" if is_negated else "listed"
        case _, {"set": _}:
            share = _estimate(key, _list_words(value))
        case {"&": [{"payload": {"field": "flags"}}, mask]}, _:
            rule.conditions.append(Condition.of_flags(_list_flags(mask), _list_flags(value), is_negated=is_negated))
        case {"payload": {"field": "flags"}}, _:
            rule.conditions.append(Condition.of_flags(_FLAGS, _list_flags(value), is_negated=is_negated))
        case _:
            share = _estimate(key, _list_words(value))
    if share == MatchExtent.UNKNOWN:
        _note_unknown(rule, key, is_negated=is_negated)
    elif share is not None:
        rule.shares.append(share.negate_if(is_negated))


def _estimate(key: object, values: set[str]) -> MatchExtent:
    """Return the share of a condition that is the same for all ordinary traffic."""
    match key:
        case {"meta": {"key": "pkttype"}} | {"fib": {"result": "type"}}:
            return MatchExtent.ALL if values & {"host", "unicast"} else MatchExtent.FEW
        case {"fib": {"result": "oif", "flags": ["saddr", *_]}}:  # whether a route leads back to the sender
            return MatchExtent.FEW if values <= {"false", "0"} else MatchExtent.MOST
        case {"ct": {"key": "status"}} if values <= {"dnat", "snat", "set"}:
            return MatchExtent.FEW
        case {"exthdr": {"field": _}}:
            return MatchExtent.FEW
        case {"&": [{"payload": {"field": "frag-off"}}, 0x1FFF]} if values == {"0"}:
            return MatchExtent.MOST
    return MatchExtent.UNKNOWN


def _list_words(expression: object) -> set[str]:
    return set(re.findall(r"[\w-]+", json.dumps(expression)))


def _list_flags(expression: object) -> list[str]:
    return [word for word in _list_words(expression) if word in _FLAGS]


def _note_unknown(rule: FirewallRule, expression: object, *, is_negated: bool = False) -> None:
    """Note a condition that the node cannot evaluate."""
    words = _list_words(expression)
    rule.shares.append(MatchExtent.UNKNOWN)
    rule.has_unknown_ports |= not words.isdisjoint(("dport", "proto-dst", "offset"))
    if is_negated and "saddr" in words:
        rule.sources = "unlisted"


def _read_extension(rule: FirewallRule, extension: dict[str, str] | None) -> None:
    """Read an extension of iptables. nft shows only its name, and before version 1.0.6 not even that."""
    if extension and extension["type"] == "target":
        rule.verdict = VERDICTS_OF_TARGETS.get(extension["name"], "")
    elif not extension or extension["name"] != "comment":
        rule.shares.append(MatchExtent.UNKNOWN)
        rule.has_unknown_ports |= not extension or extension["name"] in _EXTENSIONS_WITH_PORTS


def _read_statement(rule: FirewallRule, statement: dict[str, Any]) -> None:
    kind, details = next(iter(statement.items()))
    if kind in ("jump", "goto"):
        rule.verdict = kind
        rule.target = details["target"]
    elif kind in ("accept", "drop", "reject", "return", "queue"):
        rule.verdict = kind
    elif kind == "mangle":
        rule.verdict = "mark"
    elif kind in ("limit", "ct count", "quota") and isinstance(details, dict):
        rule.shares.append(MatchExtent.FEW if details.get("inv") else MatchExtent.MOST)
    elif kind in ("meter", "set"):  # it notes the sender, and can have a limit for each
        inner = details.get("stmt", [])
        rule.shares.append(MatchExtent.ALL)
        for each in inner if isinstance(inner, list) else [inner]:
            _read_statement(rule, each)
    elif kind not in ("counter", "log", "notrack", "continue"):
        _note_unknown(rule, statement)


class Firewalld(Nftables):
    """The parsed nftables table of firewalld, in which only firewalld may add rules and choose their places."""

    def __init__(self, family: str, name: str, bases: list[BaseChain]) -> None:
        super().__init__(family, name, bases)
        self._removals: dict[FirewallRule, Command] = {}
        if any(re.fullmatch(_LATE_CHAIN.format(zone=".+"), chain) for chain in self.chains):  # firewall-cmd is slow
            for description in re.split(r"\n(?=\S)", run("firewall-cmd", "--list-all-zones")):
                self._label_openings(description)

    def build_opening(self, packet: Packet, place: RulePosition) -> Command:  # noqa: ARG002 - it has zones
        if packet.port:
            destination = _DESTINATION.format(address=packet.address) if packet.address else ""
            rule = _RICH_RULE.format(destination=destination, port=packet.format_ports(), protocol=packet.protocol)
            return ["firewall-cmd", f"--zone={_find_zone(packet.incoming)}", f"--add-rich-rule={rule}"]
        if packet.key_field == "incoming":
            return ["firewall-cmd", "--zone=trusted", f"--add-interface={HOST_VETH_PREFIX}+"]
        return []  # visitors of public addresses need a policy, which firewalld cannot add without a reload

    def build_removal(self, chain: str, rule: FirewallRule) -> Command:  # noqa: ARG002
        return self._removals[rule]

    def list_blockages(self, packet: Packet, *, is_limited: bool) -> Iterator[Blockage]:
        if packet.version == 4 and packet.hook == "forward" and packet.key_field == "outgoing":
            packet = packet._replace(state="established")  # firewalld treats what is translated alike
        return super().list_blockages(packet, is_limited=is_limited)

    def is_misplaced(self, chain: str, opening: FirewallRule, packets: Sequence[Packet]) -> bool:  # noqa: ARG002
        return False

    def _is_overridden(self, base: BaseChain, packet: Packet) -> bool:  # noqa: ARG002
        return False

    def _is_shared(self, chain: str) -> bool:  # noqa: ARG002
        return False

    def _label_openings(self, description: str) -> None:
        """Find the rules that firewalld has made of the node's rich rules in a zone."""
        zone = description.split(maxsplit=1)[0]
        destination = _DESTINATION.format(address="(?P<address>[0-9.]+)")
        pattern = _RICH_RULE.format(
            destination=f"(?:{destination})?",
            port="(?P<port>[0-9]+)(?:-(?P<last>[0-9]+))?",
            protocol="(?P<protocol>tcp|udp)",
        )
        for found in re.finditer(pattern, description):
            packet = Packet.to_port(4, "", found["protocol"], int(found["port"]), found["address"] or "")
            packet = packet.extend_to(int(found["last"] or packet.port))
            for rule in reversed(self.chains.get(_LATE_CHAIN.format(zone=zone), [])):
                is_alike = rule.measure(packet) == MatchExtent.ALL and rule.is_plain != bool(packet.address)
                if is_alike and rule.verdict == "accept" and not rule.sources and not rule.label:
                    rule.comment = TAG + packet.label
                    self._removals[rule] = ["firewall-cmd", f"--zone={zone}", f"--remove-rich-rule={found[0]}"]
                    break


def _find_zone(interface: str) -> str:
    with suppress(RuntimeError):  # it has none of its own
        return run("firewall-cmd", f"--get-zone-of-interface={interface}").strip()
    return run("firewall-cmd", "--get-default-zone").strip()
