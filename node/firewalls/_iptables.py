"""The table ``filter`` of iptables, which Docker, ufw and the images of some providers write."""

import shlex
from collections import defaultdict
from collections.abc import Collection, Iterator
from contextlib import suppress
from pathlib import Path

from ..network._lan import HOST_VETH_PREFIX
from ..system._process import run
from ._rules import TAG, BaseChain, Command, Condition, Field, Packet, Rule, Table

PROGRAMS = {4: "iptables", 6: "ip6tables"}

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


def list_hidden_tables() -> Iterator[Table]:
    """Yield the tables of iptables-legacy where ``iptables`` does not show them. The kernel applies both kinds."""
    for version, program in PROGRAMS.items():
        with suppress(OSError, RuntimeError):  # the kernel or the machine lacks that kind
            is_in_use = "filter" in _LEGACY_TABLES[version].read_text("ascii").split()
            if is_in_use and "nf_tables" in run(program, "--version"):
                yield Iptables(f"{program}-legacy", version)


class Iptables(Table):
    """The table of one version of IP. Raises `RuntimeError` if it cannot be read."""

    def __init__(self, program: str, version: int) -> None:
        self.name = program
        self.versions = (version,)
        self.bases = bases = list[BaseChain]()
        self.chains = chains = defaultdict[str, list[Rule]](list)
        self._words: dict[tuple[str, int], list[str]] = {}  # of each rule, by its chain and its position
        for line in run(self.name, "--wait", "--list-rules").splitlines():
            match shlex.split(line):
                case ["-P", chain, policy]:
                    bases.append(BaseChain(chain, chain.lower(), drops=policy == "DROP"))
                case ["-A", chain, *words]:
                    position = len(chains[chain]) + 1
                    chains[chain].append(_read_rule(position, words))
                    self._words[chain, position] = words

    def build_opening(self, packet: Packet, chain: str, before: Rule | None) -> Command:
        place = ["-I", chain, str(before.position)] if before else ["-A", chain]
        if packet.port:
            condition = ["-p", packet.protocol, "--dport", str(packet.port)]
        else:
            condition = ["-i" if packet.key_field == "incoming" else "-o", f"{HOST_VETH_PREFIX}+"]
        return [self.name, "-w", *place, *condition, "-j", "ACCEPT", "-m", "comment", "--comment", TAG + packet.label]

    def build_removals(self, kept_labels: Collection[str]) -> Iterator[Command]:
        for chain, rule in self.list_stale_rules(kept_labels):  # not by position, which other programs can change
            yield [self.name, "-w", "-D", chain, *self._words[chain, rule.position]]


def _read_rule(position: int, words: list[str]) -> Rule:
    rule = Rule(position)
    remaining = iter(words)
    previous = ""
    for word in remaining:
        if word in _FIELDS:
            values = [_read_value(_FIELDS[word], text) for text in next(remaining).split(",")]
            rule.conditions.append(Condition(_FIELDS[word], values, is_negated=previous == "!"))
        elif word == "--comment":
            rule.comment = next(remaining)
        elif word == "-m":
            next(remaining)
        elif word in ("-j", "-g"):
            _set_verdict(rule, word, next(remaining))
            break
        elif word != "!":
            rule.has_unknown_conditions = True
        previous = word
    return rule


def _set_verdict(rule: Rule, option: str, target: str) -> None:
    if target in ("ACCEPT", "DROP", "REJECT", "RETURN"):
        rule.verdict = target.lower()
    else:
        rule.verdict = "goto" if option == "-g" else "jump"
        rule.target = target


def _read_value(field: Field, text: str) -> str | range:
    if field == "port":
        first, _, last = text.partition(":")
        return range(int(first), int(last or first) + 1)
    return text.lower() if field == "state" else text.replace("+", "*")
