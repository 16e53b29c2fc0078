"""The tables of iptables, which Docker, ufw and the images of some providers write."""

import shlex
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._rules import TAG, BaseChain, Command, Condition, Field, Packet, Place, Rule, Table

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
}
_SOURCE_OPTIONS = ("-s", "--src-range", "--match-set", "--mac-source", "--source-country")
_UNKNOWN_PORT_OPTIONS = ("--ports", "--ctorigdstport", "--u32", "--bytecode")


def list_iptables() -> Iterator["Iptables"]:
    """Yield the tables of iptables-nft, and those of iptables-legacy that are in use. The kernel applies both kinds."""
    for version, program in _PROGRAMS.items():
        names = []
        legacy = program
        with suppress(OSError, RuntimeError):  # it is not installed
            if "nf_tables" in run(program, "--version"):
                names += [(program, table) for table in _TABLES]
                legacy = f"{program}-legacy"
        with suppress(OSError):  # the kernel lacks that kind
            in_use = _LEGACY_TABLES[version].read_text("ascii").split()
            names += [(legacy, table) for table in _TABLES if table in in_use]
        for name, table in names:
            with suppress(OSError, RuntimeError):  # the machine lacks that program or table, or only nft can read it
                yield Iptables(name, version, table)


class Iptables(Table):
    """One table of one version of IP. Raises `RuntimeError` if it cannot be read."""

    def __init__(self, program: str, version: int, table: str) -> None:
        super().__init__(program, (version,), [])
        self.key = ("ip" if version == 4 else "ip6", table)  # its family and its name in nftables
        self._program = [program, "-w"] if table == "filter" else [program, "-w", "-t", table]
        self._words: dict[Rule, list[str]] = {}
        for line in run(*self._program, "--list-rules").splitlines():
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

    def build_opening(self, packet: Packet, place: Place) -> Command:
        action = ["-I", place.chain, str(place.position)] if place.position else ["-A", place.chain]
        if packet.port:
            condition = ["-p", packet.protocol, "--dport", str(packet.port)]
        else:
            condition = ["-i" if packet.key_field == "incoming" else "-o", f"{HOST_VETH_PREFIX}+"]
        if packet.address:
            condition += ["-d", packet.address]
        return [*self._program, *action, *condition, "-j", "ACCEPT", "-m", "comment", "--comment", TAG + packet.label]

    def build_removal(self, chain: str, rule: Rule) -> Command:
        return [*self._program, "-D", chain, *self._words[rule]]  # not by position, which other programs can change


def _read_rule(position: int, words: list[str], chains: Collection[str]) -> Rule:
    rule = Rule(position)
    remaining = iter(words)
    previous = ""
    for word in remaining:
        if word in _FIELDS:
            values = [_read_value(_FIELDS[word], text) for text in next(remaining).split(",")]
            rule.conditions.append(Condition(_FIELDS[word], values, is_negated=previous == "!"))
        elif word in _SOURCE_OPTIONS:
            rule.sources = "unlisted" if previous == "!" else "listed"
            next(remaining)
            if word == "--match-set" and "dst" in next(remaining):
                rule.has_unknown_ports = True
        elif word == "--comment":
            rule.comment = next(remaining)
        elif word == "-m":
            next(remaining)
        elif word in ("-j", "-g"):
            _set_verdict(rule, word, next(remaining), chains)
            break
        elif word != "!":
            rule.has_unknown_conditions = True
            rule.has_unknown_ports |= word in _UNKNOWN_PORT_OPTIONS
        previous = word
    return rule


def _set_verdict(rule: Rule, option: str, target: str, chains: Collection[str]) -> None:
    if target in ("ACCEPT", "DROP", "REJECT", "RETURN"):
        rule.verdict = target.lower()
    elif target in ("MARK", "CONNMARK"):
        rule.verdict = "mark"
    elif target in chains:
        rule.verdict = "goto" if option == "-g" else "jump"
        rule.target = target


def _read_value(field: Field, text: str) -> str | range:
    if field == "port":
        first, _, last = text.partition(":")
        return range(int(first), int(last or first) + 1)
    return text.lower() if field == "state" else text.replace("+", "*")
