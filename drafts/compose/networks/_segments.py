"""The networks of a file as ``segments``, which keep its services from each other and from the internet."""

from collections.abc import Mapping
from contextlib import suppress

from ....errors import InputError
from ....rules.reservation._options import MAX_SEGMENTS
from .. import _keys as keys
from .._reader import ComposeReader
from .._tree import SourceValue
from ._join_key import DEFAULT_NETWORK, read_network_name

_HARMLESS_OPTIONS = ("com.docker.network.driver.mtu", "com.docker.network.bridge.name")


def read_segments(reader: ComposeReader) -> None:
    """Give each service its networks, unless they change nothing. Those of other profiles count, as they can run."""
    joined = _list_joined(reader)
    services = reader.project.services
    declared = reader.top.get("networks")
    used = sorted({key for own in joined.values() for key in own})
    names = {key: read_network_name(reader, key) or key for key in used}
    internal = set()
    for key in sorted({key for name in services for key in joined.get(name, ())}):
        with reader.at(declared.get(key)):
            if _read_network(reader, declared.get(key)):
                internal.add(key)
    groups = {frozenset(names[key] for key in own) for own in joined.values()}
    if len(numbers := _number(names, reader.deployed.segments)) > MAX_SEGMENTS and (internal or len(groups) > 1):
        reader.refuse(declared, f"an app has at most {MAX_SEGMENTS} networks")
        return
    are_apart = any(one.isdisjoint(other) for one in groups for other in groups)
    for name, service in services.items():
        own = joined.get(name, [])
        if is_internal := bool(own) and internal.issuperset(own):
            service.settings["internal"] = True
        if are_apart or is_internal:
            service.settings["segments"] = {names[key]: numbers[names[key]] for key in sorted(own)}


def _list_joined(reader: ComposeReader) -> dict[str, list[str]]:
    """Return the keys of the networks of each service in the file. Errors are reported where a service is read."""
    joined = {}
    with suppress(InputError):
        for name, part in reader.top.get("services").fields().items():
            with reader.aside() as quiet, quiet.at(part):
                written = part.get("networks").named() or [DEFAULT_NETWORK]
                reader.spend(part, 1024 * len(written))
                joined[name] = [quiet.text(SourceValue(key)) for key in written]
    return joined


def _read_network(reader: ComposeReader, part: SourceValue) -> bool:
    """Check a network that a service is in, and return whether it is internal."""
    reader.table(part, keys.TOP_NETWORK)
    if reader.text(part.get("driver")) not in ("", "bridge", "overlay"):
        raise part.get("driver").error(f"{keys.SHARED}; open ports lead visitors to it")
    for name, option in part.get("driver_opts").fields().items():
        if name not in _HARMLESS_OPTIONS:
            raise option.error("is not supported; to keep services apart, use several networks, or internal: true")
    if any(part.get("ipam").get(key).content for key in ("config", "options")):
        raise part.get("ipam").error("the app gets a range of its own; leave this out, and reach services by name")
    if reader.truth(part.get("enable_ipv6")) or not reader.truth(part.get("enable_ipv4"), default=True):
        raise part.error("containers have only IPv4; leave out enable_ipv6 and enable_ipv4")
    return reader.truth(part.get("internal"))


def _number(names: Mapping[str, str], running: Mapping[str, int]) -> dict[str, int]:
    """Number the networks. Old and new containers meet in an update, so each keeps its number, and none is reused."""
    numbers = dict(running)
    for name in sorted(set(names.values()) - numbers.keys())[: MAX_SEGMENTS + 1]:
        numbers[name] = min(set(range(len(numbers) + 1)).difference(numbers.values()))
    return numbers
