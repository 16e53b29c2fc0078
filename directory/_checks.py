"""Checks of entries and names before they are stored (``docs/reference/directory.md``, "Limits")."""

import math
import re
import unicodedata
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import contextmanager
from dataclasses import replace
from functools import partial
from ipaddress import ip_interface
from itertools import islice
from typing import Any

import msgspec

from ..common.words import shown
from ..errors import InputError, Problem, WorkloadManagerError
from ..models import replies
from ..models.documents import FarmEntry, Interface, Location, NodeEntry, Price, PublicInterface
from ..rules import IMAGES, WorkloadKind, is_host_name, is_registry, node_key, proof_of
from ..rules.hosting._traffic import MAX_BANDWIDTH
from ..rules.status._pools import MAX_POOL_APPS
from ..schema import NOT_SET

MAX_NODE_ID_LENGTH = 255
MAX_NAME_LENGTH = 40
MAX_TEXT_LENGTH = 255
_MAX_DICT_BYTES = 65_536
MAX_LIST_LENGTH = 1024
_MAX_PROBLEMS = 50
_KEY = r"[0-9a-fA-F]{64}"
_AMOUNT = r"[0-9]{1,12}(\.[0-9]{1,12})?"
_CIDR = r"[^/]+/[0-9]{1,3}"
_SPACES = r"[\xa0\u1680\u2000-\u200a\u202f\u205f\u3000]"
_NO_JOINERS = str.maketrans("", "", "\u200c\u200d")


def plain_spaces(name: str) -> str:
    """Replace each Unicode space, such as U+3000 of Japanese keyboards, with a plain one. Names are stored so."""
    return re.sub(_SPACES, " ", name)


def same_name(name: str) -> str:
    """Normalize a name for comparisons that ignore case, kinds of spaces, and joiners."""
    name = plain_spaces(name).translate(_NO_JOINERS)
    return unicodedata.normalize("NFC", unicodedata.normalize("NFC", name).casefold())


def refuse(problems: Iterable[Problem]) -> None:
    """Raise an `InputError` with the first fifty problems, if there are any."""
    InputError.raise_if_any(islice(problems, _MAX_PROBLEMS))


def checked[T](value: object, kind: type[T], path: str) -> T:
    """Return a lookup key. Raise `InputError` if it has another type or more than 64 bits."""
    is_huge = isinstance(value, int) and value.bit_length() > 64
    if not isinstance(value, kind) or isinstance(value, bool) or is_huge:
        raise InputError(f"must be a {'text' if kind is str else 'whole number'}, not {shown(value)}", path=path)
    return value


@contextmanager
def errors_by_argument(**arguments: str) -> Iterator[None]:
    """Change the paths of errors from fields of an entry to arguments of a method.

    ``arguments`` has the arguments whose names differ from their fields.
    """

    def argument(path: str) -> str:
        field = path.rpartition(".")[2]
        return arguments.get(field, field)

    try:
        yield
    except WorkloadManagerError as error:
        error.path = argument(error.path)
        error.errors = tuple(replace(each, path=argument(each.path)) for each in error.errors)
        if len(error.errors) > 1:
            raise InputError.of(error.errors, call=error.call) from error
        raise


def text_problems(text: str, path: str, max_length: int = MAX_TEXT_LENGTH, *, lines: bool = False) -> Iterator[Problem]:
    """Yield the problems of a string. ``lines`` allows several lines."""
    if len(text) > max_length:
        yield Problem(f"has at most {max_length} characters, not {len(text)}", path)
    elif not (text.replace("\n", "") if lines else text).isprintable():
        yield Problem("has an unprintable character", path)


def name_problems(name: object, path: str = "name") -> Iterator[Problem]:
    """Yield the problems of any name, even a stored one. `check_name` has those of a new one."""
    if not isinstance(name, str):
        yield Problem(f"must be a text, not {shown(name)}", path)
    elif not 1 <= len(name) <= MAX_NAME_LENGTH:
        yield Problem(f"a name has 1 to {MAX_NAME_LENGTH} characters, not {len(name)}", path)
    elif name != name.strip() or not plain_spaces(name).translate(_NO_JOINERS).isprintable():
        yield Problem(f"{name!r} begins or ends with a space, or has an unprintable character", path)


def number_problems(number: object, path: str, title: str) -> Iterator[Problem]:
    """Yield the problems of a threebot id or a farm id."""
    if not isinstance(number, int) or isinstance(number, bool) or not 1 <= number < NOT_SET:
        yield Problem(f"{title} is a whole number from 1 to {NOT_SET - 1}, not {shown(number)}", path)


def key_problems(key: object, path: str = "public_key") -> Iterator[Problem]:
    """Yield the problems of an ed25519 public key in hex."""
    from nacl.bindings import crypto_core_ed25519_is_valid_point  # slow to import, and rarely needed

    if not isinstance(key, str) or not re.fullmatch(_KEY, key):
        yield Problem("a public key is the hex text of 32 bytes: 64 digits", path)
    elif not crypto_core_ed25519_is_valid_point(bytes.fromhex(key)):
        yield Problem("these 32 bytes are not a valid ed25519 public key", path)


def identity_problems(node: NodeEntry) -> Iterator[Problem]:
    """Yield the problems of a node's id, farm and key."""
    node_id = node.node_id
    if not node_id.isprintable() or node_id != node_id.strip():
        message = f"{shown(node_id)} begins or ends with a space, or has an unprintable character"
        yield Problem(message, "node.node_id")
    elif not 1 <= len(node_id.encode()) <= MAX_NODE_ID_LENGTH:
        yield Problem(f"a node id is a text of 1 to {MAX_NODE_ID_LENGTH} bytes", "node.node_id")
    yield from number_problems(node.farm_id, "node.farm_id", "a farm id")
    yield from node_key_problems(node_id, node.public_key_hex, "node.public_key_hex")


def node_key_problems(node_id: str, key: str, path: str) -> Iterator[Problem]:
    """Yield the problems of a node's public key, which can be empty."""
    own_key = node_key(node_id)
    if key and own_key is not None and own_key.hex() != key.lower():
        yield Problem("differs from the node id, which is itself a public key", path)
    elif key and own_key is None:
        yield from key_problems(key, path)


def offer_problems(kinds: Sequence[str], images: Sequence[str]) -> Iterator[Problem]:
    """Yield the problems of a node's offer."""
    for name, given, known in (("kinds", kinds, [kind.name for kind in WorkloadKind]), ("images", images, IMAGES)):
        for position, each in enumerate(given):
            if each not in known:
                yield Problem(f"must be one of {', '.join(known)}, not {shown(each)}", f"{name}[{position}]")
            elif each in given[:position]:
                yield Problem(f"names {each} a second time", f"{name}[{position}]")
    if not kinds:
        yield Problem("names no kind of workloads", "kinds")
    if WorkloadKind.container.name in kinds and not images:
        yield Problem("is empty; a node that runs containers takes docker, flist or both", "images")


def feature_problems(
    features: list[str], root_size: int, architecture: str, registries: list[str]
) -> Iterator[Problem]:
    """Yield the problems of what a node offers to containers. Features that this version does not know are fine."""
    for name, value in (("features", features), ("architecture", architecture), ("registries", registries)):
        yield from value_problems(name, value, name)
    yield from _limit_problems(0, 2**20, f"0 to {2**20} GiB", root_size, "root_size")
    for position, each in enumerate(registries[:MAX_LIST_LENGTH]):
        if not is_registry(each):
            yield Problem(f"must be HOST or HOST:PORT, not {shown(each)}", f"registries[{position}]")


def service_problems(gateway: str, name_price: str, ssh_port: int) -> Iterator[Problem]:
    """Yield the problems of a node's gateway domain, name price and SSH port."""
    if gateway and not (is_host_name(gateway) and is_host_name(proof_of(NOT_SET, gateway))):
        yield Problem(f"must be a domain in lowercase ASCII, such as gw.example.org, not {shown(gateway)}", "gateway")
    if name_price and not (gateway and re.fullmatch(_AMOUNT, name_price)):
        yield Problem(f"must be an amount such as 0.50, for a gateway; not {shown(name_price)}", "name_price")
    yield from _limit_problems(0, 65535, "0 to 65535", ssh_port, "ssh_port")


def report_problems(bandwidth: int, boot_id: str, warnings: list[str]) -> Iterator[Problem]:
    """Yield the problems of a node's bandwidth, boot id and warnings."""
    yield from _limit_problems(0, MAX_BANDWIDTH, f"0 to {MAX_BANDWIDTH} kbit/s", bandwidth, "bandwidth")
    yield from value_problems("boot_id", boot_id, "boot_id")
    yield from value_problems("warnings", warnings, "warnings")


def pool_problems(pool: replies.Pool) -> Iterator[Problem]:
    """Yield the problems of a node's report on its pool."""
    if len(pool.apps) > MAX_POOL_APPS:
        yield Problem(f"has at most {MAX_POOL_APPS} entries, not {len(pool.apps)}", "pool.apps")
        return
    amounts = [pool.cores, pool.memory, pool.used_memory, pool.disk, pool.used_disk]
    for position, app in enumerate(pool.apps):
        amounts += [app.reservation_id, app.memory, app.disk]
        yield from text_problems(app.name, f"pool.apps[{position}].name")
    if min(amounts) < 0:
        yield Problem("has a number below 0", "pool")


def farm_problems(farm: FarmEntry) -> Iterator[Problem]:
    """Yield the problems of a farm."""
    yield from name_problems(farm.name, "farm.name")
    yield from number_problems(farm.threebot_id, "farm.threebot_id", "a threebot id")
    for name in ("iyo_organization", "wallet_addresses", "location", "email", "resource_prices", "prefix_zero"):
        yield from value_problems(name, getattr(farm, name), f"farm.{name}")


def value_problems(name: str, value: object, path: str) -> Iterator[Problem]:
    """Yield the problems of a field of a farm or a node, and of everything in it.

    The name of a list item is the name of the list with ``[]``.
    """
    if isinstance(value, str):
        yield from text_problems(value, path)
    elif isinstance(value, list):
        if len(value) > MAX_LIST_LENGTH:
            yield Problem(f"has at most {MAX_LIST_LENGTH} entries, not {len(value)}", path)
        for position, item in enumerate(value[:MAX_LIST_LENGTH]):
            yield from value_problems(f"{name}[]", item, f"{path}[{position}]")
    elif isinstance(value, msgspec.Struct):
        for field in value.__struct_fields__:
            yield from value_problems(field, getattr(value, field), f"{path}.{field}")
    elif isinstance(value, dict) and (size := len(msgspec.json.encode(value))) > _MAX_DICT_BYTES:
        yield Problem(f"has at most {_MAX_DICT_BYTES} bytes as JSON text, not {size}", path)
    if name in _CHECKS:
        yield from _CHECKS[name](value, path)


def _limit_problems(lowest: float, highest: float, allowed: str, number: float, path: str) -> Iterator[Problem]:
    if not lowest <= number <= highest:
        yield Problem(f"must be {allowed}, not {number}", path)


def _address_problems(version: int, form: str, text: str, path: str) -> Iterator[Problem]:
    """Yield the problems of an IP address or range. Nodes can read ranges only in CIDR notation."""
    if text and form == "range" and not re.fullmatch(_CIDR, text):
        yield Problem(f"must be an address with a mask, such as 192.168.1.2/24 or fd00::2/64, not {shown(text)}", path)
    elif text and version and ip_interface(text).version != version:
        yield Problem(f"must be an IPv{version} {form}, not {shown(text)}", path)


def _price_problems(prices: list[Price], path: str) -> Iterator[Problem]:
    seen: set[int] = set()
    for position, price in enumerate(prices):
        if price.currency in seen:
            yield Problem(f"is a second entry for {price.currency!s}; give one per currency", f"{path}[{position}]")
        seen.add(price.currency)


def _interface_problems(interface: Interface, path: str) -> Iterator[Problem]:
    if not interface.name:
        yield Problem("must be the name of the interface, such as eth0", f"{path}.name")


def _public_problems(public: PublicInterface, path: str) -> Iterator[Problem]:
    """Yield the contradictions in a public interface. An empty one removes the interface."""
    if not public.master and (public.ipv4 or public.ipv6 or public.gw4 or public.gw6):
        advice = "to remove the public interface, leave all fields empty"
        yield Problem(f"must be the interface that it uses, such as eth0; {advice}", f"{path}.master")
    if public.master and not (public.ipv4 or public.ipv6):
        yield Problem("a public interface needs an address: give ipv4, ipv6 or both", f"{path}.ipv4")
    for version, address, gateway in ((4, public.ipv4, public.gw4), (6, public.ipv6, public.gw6)):
        if gateway and not address and public.master:
            yield Problem(f"is of no use without an address: give ipv{version} as well", f"{path}.gw{version}")


_CHECKS: Mapping[str, Callable[[Any, str], Iterator[Problem]]] = {
    "latitude": partial(_limit_problems, -90, 90, "from -90 to 90 degrees"),
    "longitude": partial(_limit_problems, -180, 180, "from -180 to 180 degrees"),
    "wg_ports[]": partial(_limit_problems, 1, 65_535, "a port from 1 to 65535"),
    **dict.fromkeys(("uptime", "cru", "mru", "hru", "sru", "nru"), partial(_limit_problems, 0, math.inf, "0 or more")),
    "prefix_zero": partial(_address_problems, 6, "range"),
    "addrs[]": partial(_address_problems, 0, "range"),
    "ipv4": partial(_address_problems, 4, "range"),
    "ipv6": partial(_address_problems, 6, "range"),
    "gw4": partial(_address_problems, 4, "address"),
    "gw6": partial(_address_problems, 6, "address"),
    "resource_prices": _price_problems,
    "ifaces[]": _interface_problems,
    "public_config": _public_problems,
}
"""The checks of single fields. For addresses, version 0 allows both."""


def is_located(location: Location, city: str, country: str) -> bool:
    """Return whether a location is in a city and a country, ignoring case. Empty strings match all."""
    return not (city or country) or all(
        not text or same_name(text) == same_name(known)
        for text, known in ((city, location.city), (country, location.country))
    )
