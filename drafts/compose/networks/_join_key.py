"""The networks in which services meet other apps: ``--join``, and its key (``docs/ports-and-networks.md``)."""

from collections.abc import Iterator, Mapping, Sequence
from contextlib import suppress
from typing import NamedTuple

from ....common.words import brief
from ....errors import Hint, InputError, Message
from ....rules import MAX_ALIAS, name_problem
from ....schema import near_miss
from .._project import Service
from .._reader import ComposeReader
from .._tree import SourceValue

DEFAULT_NETWORK = "default"

_Members = Mapping[str, SourceValue]
"""The services of a network, each with what it says of that."""


class _Network(NamedTuple):
    """An entry of ``networks`` in a Compose file."""

    key: str
    part: SourceValue
    name: str  # in lower case; empty unless it has a name of its own, or is external
    members: _Members

    def list_names(self, project: str) -> list[str]:
        """Return the names by which other apps can know it. The first is the one under Compose."""
        if self.name:
            return [self.name]
        prefixed = f"{project}_{self.key}".lower()
        return [prefixed] if self.key == DEFAULT_NETWORK else [prefixed, self.key.lower()]


def read_shared_networks(reader: ComposeReader, key: SourceValue, flags: Sequence[str]) -> None:
    """Join what the flags name, or else what the key names. Without both, the app stays in its networks."""
    networks = _read_networks(reader)
    entries = reader.read_whole_list(key, "--join", flags)
    inactive = [service for service in reader.deployed.networks if service.lower() in reader.project.inactive]
    of_inactive = {name: service for service in inactive for name in reader.deployed.networks[service]}
    if entries is None:
        for name in sorted({name for joined in reader.deployed.networks.values() for name in joined}):
            with reader.at(reader.top.get("networks")):
                _join(reader, name, _find_staying(reader, networks, name))
    joined = set()
    for part, text in entries or ():
        with reader.at(part):
            reader.spend(part, 16 * len(networks))
            name, members = _resolve(reader, networks, text.lower())
            joined.add(name)
            if not (members or part.source or name in of_inactive):
                raise InputError(f"no service that runs has {brief(text)} in its networks; list it there")
            _join(reader, name, members)
    for name in sorted(of_inactive.keys() - joined) if entries is not None else ():
        advice = "to take it out, choose its profile too"
        reader.refuse(
            SourceValue(None, "--join") if flags else key, f"lacks {name}, which {of_inactive[name]} is in; {advice}"
        )
    _note_networks(reader, networks)


def _read_networks(reader: ComposeReader) -> list[_Network]:
    """Return the declared and the used networks. Nothing about them is an error until one is joined."""
    declared = reader.top.get("networks")
    members: dict[str, dict[str, SourceValue]] = {DEFAULT_NETWORK: {}}
    with suppress(InputError):
        members |= {key: {} for key in declared.fields()}
    for name, service in reader.project.services.items():
        with reader.aside() as quiet, quiet.at(service.part):
            for key, part in (service.part.get("networks").named() or {DEFAULT_NETWORK: SourceValue(None)}).items():
                members.setdefault(quiet.text(SourceValue(key)), {})[name] = part
    return [_Network(key, declared.get(key), read_network_name(reader, key), listed) for key, listed in members.items()]


def read_network_name(reader: ComposeReader, key: str) -> str:
    """Return the name of a network in lower case; empty unless it has one of its own, or is external."""
    part = reader.top.get("networks").get(key)
    external = part.get("external")
    name = ""
    with reader.aside() as quiet, quiet.at(part):
        name = quiet.text(part.get("name")) or quiet.text(external.get("name"))
        if not name and quiet.truth(external):
            name = key
    return name.lower()


def _find_members(reader: ComposeReader, networks: Sequence[_Network], name: str) -> _Members | None:
    """Return the services that the file puts into the network with some name; None if it has no such network."""
    found = [network for network in networks if name in network.list_names(reader.app_name)]
    if not found:
        return None
    return {service: part for network in found for service, part in network.members.items()}


def _list_written(networks: Sequence[_Network]) -> list[str]:
    """Return the networks that the file names."""
    return [network.name or network.key for network in networks if network.name or network.key != DEFAULT_NETWORK]


def _takes_all(networks: Sequence[_Network], name: str) -> bool:
    """Return whether all services can join a network that the file does not have."""
    return name.endswith(f"_{DEFAULT_NETWORK}") or not _list_written(networks)


def _resolve(reader: ComposeReader, networks: Sequence[_Network], typed: str) -> tuple[str, _Members]:
    """Return the name and the services of a network, given its name or its key."""
    if (members := _find_members(reader, networks, typed)) is not None:
        return typed, members
    for network in networks:
        if network.key.lower() == typed:
            return network.list_names(reader.app_name)[0], network.members
    if _takes_all(networks, typed):
        return typed, dict.fromkeys(reader.project.services, SourceValue(None))
    known = _list_written(networks)
    advice = near_miss(typed, known) or f"; it has {brief(', '.join(known), 200)}"
    raise InputError(f'the file has no network "{brief(typed, 80)}"{advice}')


def _find_staying(reader: ComposeReader, networks: Sequence[_Network], name: str) -> _Members:
    """Return the services of a network that the app is in. If the file does not have it, no outsider gets in."""
    if (members := _find_members(reader, networks, name)) is not None:
        return members
    present = [service for service, joined in reader.deployed.networks.items() if name in joined]
    services = reader.project.services
    if _takes_all(networks, name) and len(present) == len(reader.deployed.networks):
        return dict.fromkeys(services, SourceValue(None))
    join = Hint("--join", "x-workloadmanager.join")
    stays = Message(t"lacks {name}, in which the app stays until {join} names others, or none")
    reader.note(reader.top.get("networks"), stays)
    return {service: SourceValue(None) for service in present if service in services}


def _join(reader: ComposeReader, network: str, members: _Members) -> None:
    if reason := name_problem(network, MAX_ALIAS):
        raise InputError(f'the name of the network, "{brief(network, 80)}", {reason}')
    for name, part in members.items():
        service = reader.project.services[name]
        names = [alias.lower() for alias in _iter_names(reader, service, part) if not name_problem(alias, MAX_ALIAS)]
        service.settings.setdefault("shared_networks", {})[network] = list(dict.fromkeys(names))


def _iter_names(reader: ComposeReader, service: Service, membership: SourceValue) -> Iterator[str]:
    """Yield the names of a service in a network. The last is the one that Compose gives its container."""
    yield service.name
    yield from map(reader.text, membership.get("aliases").items())
    yield reader.text(service.part.get("hostname"))
    yield reader.text(service.part.get("container_name"))
    yield ("_" if reader.switch("COMPOSE_COMPATIBILITY") else "-").join((reader.app_name, service.name, "1"))


def _note_networks(reader: ComposeReader, networks: Sequence[_Network]) -> None:
    """Name the flag for each network that is meant for other apps."""
    services = reader.project.services.values()
    joined = {name for service in services for name in service.shared_networks}
    suggested = [network for network in networks if network.members and network.name and network.name not in joined]
    for network in suggested:
        join = Hint.listing("join", [brief(network.name, 80)])
        reader.note(network.part, Message("no other app is in it", t"to meet your other apps there, add {join}"))
