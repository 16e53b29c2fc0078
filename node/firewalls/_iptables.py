"""The tables of iptables, which Docker, ufw and the images of some providers write."""

import shlex
from collections.abc import Collection, Iterator, Sequence
from contextlib import suppress
from pathlib import Path

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._conditions import TAG, Condition, Field, FirewallRule, MatchExtent, Packet, read_addresses
from ._nftables import VERDICTS_OF_TARGETS, Nftables
from ._rules import BaseChain, Command, FirewallTable, RulePosition

_PROGRAMS = {4: "iptables", 6: "ip6tables"}
_TABLES = ("filter", "mangle", "raw")
_LEGACY_TABLES = {4: Path("/proc/thread-self/net/ip_tables_names"), 6: Path("/proc/thread-self/net/ip6_tables_names")}
_FIELDS: dict[str, Field] = {
    "-i": "incoming",
    "-o": "outgoing",
    "-p": "protocol",
    "--dport": "port",
    "--dports": "port",
    "--state": "state",
    "--ctstate": "state",
    "--sport": "source_port",
    "--sports": "source_port",
    "-d": "destination",
    "--dst-range": "destination",
    "--dst-type": "route_type",
}
_SOURCE_OPTIONS = ("-s", "--src-range", "--mac-source", "--source-country", "--rcheck", "--update")
_UNKNOWN_PORT_OPTIONS = ("--ports", "--ctorigdstport", "--u32", "--bytecode")
_SHARES = {
    "--limit": MatchExtent.MOST,
    "--hashlimit-upto": MatchExtent.MOST,
    "--hashlimit-above": MatchExtent.FEW,
    "--connlimit-upto": MatchExtent.MOST,
    "--connlimit-above": MatchExtent.FEW,
    "--set": MatchExtent.ALL,  # it only notes the sender
    "--invert": MatchExtent.FEW,  # the sender's address is forged
    "--rt-type": MatchExtent.FEW,
    "-f": MatchExtent.FEW,
}
_MODULES_WITH_PARAMETERS = ("limit", "hashlimit", "connlimit", "recent", "rpfilter")
"""Their other options are no conditions."""


def has_iptables_nft(program: str = "iptables") -> bool:
    with suppress(OSError, RuntimeError):  # it is not installed
        return "nf_tables" in run(program, "--version")
    return False


def list_iptables() -> Iterator[Iptables]:
    """Yield the tables of iptables-nft, and those of iptables-legacy that are in use. The kernel applies both kinds."""
    for version, program in _PROGRAMS.items():
        names = []
        legacy = program
        if has_iptables_nft(program):
            names += [(program, table) for table in _TABLES]
            legacy = f"{program}-legacy"
        with suppress(OSError):  # the kernel lacks that kind
            in_use = _LEGACY_TABLES[version].read_text("ascii").split()
            names += [(legacy, table) for table in _TABLES if table in in_use]
        for name, table in names:
            with suppress(OSError, RuntimeError):  # the machine lacks that program or table, or only nft can read it
                yield Iptables(name, version, table)


class Iptables(FirewallTable):
    """A parsed iptables table or chain, for IPv4 or IPv6. Raises `RuntimeError` if it is unreadable."""

    def __init__(self, program: str, version: int, table: str, only: str = "", others: Collection[str] = ()) -> None:
        super().__init__(program, (version,), [])
        self.key = ("ip" if version == 4 else "ip6", table)  # its family and its name in nftables
        self._program = [program, "-w"] if table == "filter" else [program, "-w", "-t", table]
        self._words: dict[FirewallRule, list[str]] = {}
        self.chains = {chain: [] for chain in others}
        for line in run(*self._program, "--list-rules", *([only] if only else [])).splitlines():
            match shlex.split(line):
                case ["-P", chain, policy]:
                    self.bases.append(BaseChain(chain, chain.lower(), drops=policy == "DROP"))
                    self.chains[chain] = []
                case ["-N", chain]:
                    self.chains[chain] = []
                case ["-A", chain, *words]:
                    rule = _read_rule(len(self.chains[chain]) + 1, words, self.chains)
                    self.chains[chain].append(rule)
                    self._words[rule] = words

    def build_opening(self, packet: Packet, place: RulePosition) -> Command:
        action = ["-I", place.chain, str(place.position)] if place.position else ["-A", place.chain]
        if packet.port:
            condition = ["-p", packet.protocol, "--dport", packet.format_ports(":")]
        else:
            condition = ["-i" if packet.key_field == "incoming" else "-o", f"{HOST_VETH_PREFIX}+"]
        if packet.address:
            condition += ["-d", packet.address]
        return [*self._program, *action, *condition, "-j", "ACCEPT", "-m", "comment", "--comment", TAG + packet.label]

    def build_removal(self, chain: str, rule: FirewallRule) -> Command:
        return [*self._program, "-D", chain, *self._words[rule]]  # not by position, which other programs can change


class MixedIptablesTable(FirewallTable):
    """A table of iptables-nft in which another program, such as Tailscale, has rules that iptables cannot print.

    nft in turn hides the extensions of iptables. So each chain is read and changed by the program that understands it.
    """

    def __init__(self, native: Nftables) -> None:
        (version,) = native.versions
        super().__init__(_PROGRAMS[version], native.versions, native.bases)
        self._readers: dict[str, FirewallTable] = dict.fromkeys(native.chains, native)
        for chain in native.list_chains_of_iptables():
            with suppress(OSError, RuntimeError):
                self._readers[chain] = Iptables(self.name, version, native.key[1], chain, native.chains)
        self.chains = {chain: reader.chains[chain] for chain, reader in self._readers.items()}

    def build_opening(self, packet: Packet, place: RulePosition) -> Command:
        return self._readers[place.chain].build_opening(packet, place)

    def build_removal(self, chain: str, rule: FirewallRule) -> Command:
        return self._readers[chain].build_removal(chain, rule)


def _read_rule(position: int, words: list[str], chains: Collection[str]) -> FirewallRule:
    rule = FirewallRule(position)
    module = ""
    for option, values, is_negated in _split_options(words):
        if option == "-m":
            module = values[0]
        elif option == "--comment":
            rule.comment = values[0]
        elif option in ("-j", "-g"):
            _set_verdict(rule, option, values[0], chains)
            break
        elif option in _SOURCE_OPTIONS:
            rule.sources = "unlisted" if is_negated else "listed"
        elif option in _SHARES:
            rule.shares.append(_SHARES[option].negate_if(is_negated))
        elif module not in _MODULES_WITH_PARAMETERS:
            _add_condition(rule, option, values, is_negated=is_negated)
    return rule


def _split_options(words: Sequence[str]) -> list[tuple[str, list[str], bool]]:
    """Return each option with its values, and whether it is negated."""
    options: list[tuple[str, list[str], bool]] = []
    previous = ""
    for word in words:
        is_text = previous in ("--comment", "--string")  # that can look like an option
        if word.startswith("-") and not is_text:
            options.append((word, [], previous == "!"))
        elif word != "!" or is_text:
            options[-1][1].append(word)
        previous = "" if is_text else word
    return options


def _add_condition(rule: FirewallRule, option: str, values: Sequence[str], *, is_negated: bool) -> None:
    if option in _FIELDS:
        try:
            allowed = [_read_value(_FIELDS[option], text) for text in values[0].split(",")]
        except ValueError:  # a netmask with gaps
            rule.shares.append(MatchExtent.UNKNOWN)
        else:
            rule.conditions.append(Condition(_FIELDS[option], allowed, is_negated))
    elif option == "--tcp-flags":
        mask, expected = ([] if text == "NONE" else text.lower().split(",") for text in values)
        rule.conditions.append(Condition.of_flags(mask, expected, is_negated=is_negated))
    elif option in ("--pkt-type", "--src-type"):
        share = MatchExtent.ALL if "unicast" in values[0].lower() else MatchExtent.FEW
        rule.shares.append(share.negate_if(is_negated))
    elif option == "--match-set":
        if is_negated or "src" in values[1]:
            rule.sources = "unlisted" if is_negated else "listed"
        if "dst" in values[1]:
            rule.shares.append(MatchExtent.UNKNOWN)
            rule.has_unknown_ports = True
    else:
        rule.shares.append(MatchExtent.UNKNOWN)
        rule.has_unknown_ports |= option in _UNKNOWN_PORT_OPTIONS


def _set_verdict(rule: FirewallRule, option: str, target: str, chains: Collection[str]) -> None:
    if target in VERDICTS_OF_TARGETS:
        rule.verdict = VERDICTS_OF_TARGETS[target]
    elif target in chains:
        rule.verdict = "goto" if option == "-g" else "jump"
        rule.target = target


def _read_value(field: Field, text: str) -> str | range:
    if field == "destination":
        return read_addresses(text)
    if field in ("port", "source_port"):
        first, _, last = text.partition(":")
        return range(int(first), int(last or first) + 1)
    return text.lower() if field in ("state", "route_type") else text.replace("+", "*")
