"""The lines of ``ports`` that become public: ``--open``, and its key (``docs/ports-and-networks.md``)."""

import re
from collections import Counter
from collections.abc import Collection, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import NamedTuple

from ....common.words import brief
from ....errors import Hint, InputError, Message
from ....rules.hosting._option_labels import describe_ports, split_port
from ....schema import near_miss
from ...inputs._site_syntax import MAX_PORT, NOT_HTTP
from .._project import Service
from .._reader import ComposeReader
from .._tree import SourceValue

_RANGE = re.compile("([0-9]{1,5})(?:-([0-9]{1,5}))?")
_ALL_ADDRESSES = ("", "0.0.0.0", "::", "[::]")  # noqa: S104 - as a file names them
_MAX_LISTED = 8


class _PortLine(NamedTuple):
    """An entry of a service's ``ports`` in a Compose file."""

    part: SourceValue
    address: str
    public: range
    targets: range
    protocol: str
    lacks_variable: bool  # whether it reads one that this computer does not have

    @property
    def obstacle(self) -> str:
        """Why it cannot be opened; empty if it can."""
        if self.address not in _ALL_ADDRESSES:
            return f"is only for the address {brief(self.address, 50)}; to open it to everybody, take that out"
        if self.protocol not in ("tcp", "udp"):
            return "is neither TCP nor UDP"
        if len(self.public) != len(self.targets):
            return f'has no fixed port of the server; write one before its own, as in "2000:{self.targets[0]}"'
        return ""

    @property
    def ports(self) -> dict[str, int]:
        """What it would open, as in `WorkloadOptions.ports`."""
        if self.obstacle:
            return {}
        return {f"{public}/{self.protocol}": target for public, target in zip(self.public, self.targets, strict=True)}

    def select_same_targets(self, ports: Mapping[str, int]) -> dict[str, int]:
        """Return those of some open ports that lead where this line does."""
        same_protocol = {public: target for public, target in ports.items() if public.endswith(self.protocol)}
        return {public: target for public, target in same_protocol.items() if target in self.targets}


def read_open_ports(reader: ComposeReader, key: SourceValue, flags: Sequence[str], left_out: Collection[str]) -> None:
    """Open what the flags name, or else what the key names. Without both, the lines that are open stay so."""
    services = reader.project.services
    lines = {name: list(_read_lines(reader, service)) for name, service in services.items()}
    entries = reader.read_whole_list(key, "--open", flags)
    if entries is None:
        for name, service in services.items():
            with reader.at(service.part.get("ports")):
                _keep_open(reader, service, lines[name])
    for part, text in entries or ():
        typed_name, _, port = text.partition(":")
        if part.source and typed_name in left_out:
            continue
        with reader.at(part):
            service = _find_service(reader, typed_name, left_out)
            picked = _pick_lines(reader, service, lines[service.name], port)
            _open_lines(reader, service, picked, may_keep=not flags)
    if entries is not None:
        listed = {text.partition(":")[0].lower() for _, text in entries}
        for name, ports in reader.deployed.ports.items():
            if ports and name.lower() in reader.project.inactive - listed:
                advice = "to close them, choose its profile too"
                reader.refuse(
                    SourceValue(None, "--open") if flags else key, f"lacks {name}, which has open ports; {advice}"
                )
    opened = [name for name, service in services.items() if service.open_ports]
    reader.project.notes = reader.project.notes_without_ports(opened)
    for name, service in services.items():
        service.private_ports = [line.targets for line in lines[name] if line.address not in _ALL_ADDRESSES]
        _note_closed_ports(reader, service, lines[name])


def find_mapped_port(reader: ComposeReader, service: Service, public: int) -> int:
    """Return the container's side of the TCP line that has a port as its host's side; 0 if no line has."""
    for line in _read_lines(reader, service):
        if line.protocol == "tcp" and public in line.public:
            return line.targets[min(line.public.index(public), len(line.targets) - 1)]
    return 0


def _read_lines(reader: ComposeReader, service: Service) -> Iterator[_PortLine]:
    """Yield the lines of a service. `read_settings` has reported the malformed ones."""
    for part in service.part.get("ports").items() if service.ports else ():
        with reader.aside() as quiet, quiet.at(part):
            line = _read_line(quiet, part)
            if line.targets:
                yield line


def _read_line(reader: ComposeReader, part: SourceValue) -> _PortLine:
    if isinstance(part.content, dict):
        values = [reader.value(part.get(key)) for key in ("host_ip", "published", "target", "protocol")]
        address, public, target, protocol = (value.text.strip() for value in values)
    else:
        values = [reader.value(part)]
        mapping, _, protocol = values[0].text.strip().partition("/")
        host, _, target = mapping.rpartition(":")
        address, _, public = host.rpartition(":")
    lacks_variable = any(value.unset for value in values)
    return _PortLine(part, address, _read_range(public), _read_range(target), protocol.lower() or "tcp", lacks_variable)


def _read_range(text: str) -> range:
    """Return the ports of ``22`` or ``7000-7099``; none for anything else."""
    found = _RANGE.fullmatch(text)
    if not found:
        return range(0)
    first = int(found[1])
    last = int(found[2] or first)
    return range(first, last + 1) if first > 0 and last <= MAX_PORT else range(0)


def _find_service(reader: ComposeReader, typed: str, left_out: Collection[str]) -> Service:
    services = reader.project.services
    for name, service in services.items():
        if name.lower() == typed.lower():
            return service
    if typed in left_out:
        raise InputError(f"{brief(typed)} is not deployed with this; name it, too, or its profile")
    advice = near_miss(typed, services) or f"; there are {brief(', '.join(services), 200)}"
    raise InputError(f'the form is SERVICE[:PORT], and there is no service "{brief(typed, 80)}"{advice}')


def _pick_lines(reader: ComposeReader, service: Service, lines: Sequence[_PortLine], typed: str) -> list[_PortLine]:
    """Return the lines with a port of the container, or else of the server. ``typed`` can be empty, or a whole line."""
    reader.spend(service.part, sum(16 + len(line.targets) for line in lines))
    mapping, _, protocol = typed.lower().partition("/")
    public, _, port = mapping.rpartition(":")
    picked = [line for line in lines if protocol in ("", line.protocol)]
    if public:
        picked = [line for line in picked if line.public == _read_range(public)]
    if port:
        number = _read_range(port).start
        by_target = [line for line in picked if number in line.targets]
        picked = by_target or [line for line in picked if number in line.public]
    if not service.ports:
        raise InputError(f'{service.name} has no ports in the file; give it a line such as ports: ["222:22"]')
    if not picked:
        raise InputError(f"{service.name} has no line for {brief(typed, 40)} in its ports: {_abridge(service.ports)}")
    return picked


def _open_lines(reader: ComposeReader, service: Service, lines: Sequence[_PortLine], *, may_keep: bool) -> None:
    """Open those of some lines that can be opened. It is an error if none can."""
    closed = []
    for line in lines:
        kept = _find_kept_ports(reader, service, line) if may_keep else {}
        if ports := kept or line.ports:
            _add_ports(reader, service, line, ports)
        else:
            closed.append(line)
    if len(closed) == len(lines):
        raise closed[0].part.error(f"cannot be opened, as it {closed[0].obstacle}")
    for line in closed:
        reader.note(line.part, f"stays closed, as it {line.obstacle}")


def _keep_open(reader: ComposeReader, service: Service, lines: Sequence[_PortLine]) -> None:
    """Open the lines that are open now, also if one of their two sides has changed."""
    deployed = reader.deployed.ports.get(service.name, {})
    if not deployed:
        return
    offered = [(line, _find_kept_ports(reader, service, line) or line.ports) for line in lines]
    written = {public for _, ports in offered for public in ports}
    orphans = _name_targets({public: target for public, target in deployed.items() if public not in written})
    distinct = {tuple(ports.items()) for _, ports in offered}  # a line for IPv6 often repeats that for IPv4
    ways = Counter(target for ports in distinct for target in _name_targets(dict(ports)))
    for line, ports in offered:
        is_only_successor = any(ways[target] == 1 for target in _name_targets(ports) & orphans)
        if is_only_successor or ports.keys() & deployed.keys():
            _add_ports(reader, service, line, ports)


def _name_targets(ports: Mapping[str, int]) -> set[str]:
    """Return the ports of the container to which some public ones lead, as ``22/tcp``."""
    return {f"{target}/{split_port(public)[1]}" for public, target in ports.items()}


def _find_kept_ports(reader: ComposeReader, service: Service, line: _PortLine) -> dict[str, int]:
    """Return the open ports of a line whose variable this computer lacks. Its default must not move them."""
    if not line.lacks_variable or line.address not in _ALL_ADDRESSES:
        return {}
    deployed = reader.deployed.ports.get(service.name, {})
    reader.spend(line.part, len(deployed))
    kept = line.select_same_targets(deployed)
    if kept and kept != line.ports:
        stays = f"stays {describe_ports(kept)}, as its variable is not set here"
        reader.note(line.part, Message(stays, t"{Hint('--open', 'its field')} changes that"))
    return kept


def _add_ports(reader: ComposeReader, service: Service, line: _PortLine, ports: Mapping[str, int]) -> None:
    reader.spend(line.part, len(reader.project.services))
    for other in reader.project.services.values():
        for public in sorted(other.open_ports.keys() & ports.keys()):
            if other is not service or other.open_ports[public] != ports[public]:
                raise line.part.error(f"cannot be opened, as {other.name} opens {public} already")
    service.settings.setdefault("ports", {}).update(ports)


def _note_closed_ports(reader: ComposeReader, service: Service, lines: Sequence[_PortLine]) -> None:
    """Name the flag for the ports that stay closed. Those that are not HTTP get a note also beside a website."""
    opened = _name_targets(service.open_ports)
    wanted = [port for port in service.ports if port not in opened and _needs_public_port(port)]
    closed = [line for line in lines if line.ports.keys() - service.open_ports.keys()]
    if wanted:
        publish = Hint("become public with --publish", "get a public name")
        reason = t"{_abridge(wanted)} cannot {publish}, which is for websites"
        reader.note(service.part, Message(reason, t"on your own server, {_advise_opening(service, closed)}"))
    elif closed:
        path = service.part.get("ports").path
        advice = t"on your own server, {Hint.listing('open', [service.name])} opens them to everybody"
        notes = reader.project.notes
        notes[:] = [
            replace(each, message=Message(each.message, advice)) if each.path == path else each for each in notes
        ]


def _advise_opening(service: Service, closed: Sequence[_PortLine]) -> str:
    lines = [line for line in closed if _needs_public_port(f"{line.targets[0]}/{line.protocol}")]
    ports = list(dict.fromkeys(f"{service.name}:{line.targets[0]}" for line in lines))
    if not ports:
        flag = Hint("--open", "x-workloadmanager.open")
        return Message(t'{flag} takes lines with two ports and no address, such as "222:22"')
    return Message(t"add {Hint.listing('open', ports if len(ports) <= _MAX_LISTED else [service.name])}")


def _needs_public_port(port: str) -> bool:
    number, protocol = split_port(port)
    if protocol == "tcp":
        return number in NOT_HTTP
    return number not in (80, 443)  # HTTP/3, which browsers do without


def _abridge(ports: Sequence[str]) -> str:
    listed = ", ".join(ports[:_MAX_LISTED])
    return f"{listed}, …" if len(ports) > _MAX_LISTED else listed
