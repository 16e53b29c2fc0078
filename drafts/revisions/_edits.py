"""Revisions without a file: edit some workloads, or add or remove a device. They never delete data.

They need no private key, so the dashboard can write them for a customer who signs in the browser.
"""

import json
from collections.abc import Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field
from math import ceil

from ...errors import Conflict, InputError, NotFound
from ...models.manager import Manager
from ...rules import MAX_DEVICE_NAME, Site, registry_of
from ..finishing._kept import KEPT, Kept
from ..finishing._secret_digests import Entry, has_unknown_box
from ..inputs._site_syntax import Publication
from ..inputs._types import Fields
from ..placement._gateways import Gateways
from ..placement._network import add_peer, entrance_of, sealed
from ..placement._place import members_in
from ..placement._sites import Defaults, publish
from ._base import RevisionBase
from ._data import add_data_plan
from ._devices import Device, remove_peer
from ._mounts import add_volume, move_mounts
from ._propose import Change, propose, with_devices

RESUME = "resume"
_REWRITTEN = {RESUME, "options", "publish", "devices", KEPT, "prices", "revision", "base", "issued", "delete_data"}
"""The fields outside the model that each revision writes again."""
_FIXED_NETWORK = "the network of this app, which cannot get another machine"


@dataclass(kw_only=True)
class Edit:
    """The changes to a container. None keeps the current value."""

    image: str | None = None  # its full address
    millicores: int | None = None
    memory: int | None = None  # MiB
    command: Sequence[str] | None = None  # empty for the image's default
    environment: Mapping[str, str] | None = None  # replaces all variables
    secret_environment: Mapping[str, str] | None = None  # likewise; already sealed
    publish: Sequence[Publication] | None = None  # replaces all public names
    stopped: bool | None = None
    is_new_attempt: bool = False  # its node tries it again, although nothing else differs
    pulls_again: bool = False  # its node looks up the tag of its image again
    moved_mounts: dict[str, str] = field(default_factory=dict)  # new mount points, by the present ones
    new_volumes: dict[str, int] = field(default_factory=dict)  # GiB, by mount point


@dataclass
class Edits:
    """The changes to a reservation, by workload id."""

    containers: dict[int, Edit] = field(default_factory=dict)
    sizes: dict[int, int] = field(default_factory=dict)  # of volumes, in GiB
    kept: Kept = field(default_factory=dict)  # from `make_copies`, for the secrets that are new


def edit(manager: Manager, present: RevisionBase, edits: Edits, now: int) -> Change:
    """Build the revision that applies some edits to the current one.

    Raises:
        InputError: with the path of each invalid field, or the location of an invalid public name.
    """
    data = _unchanged(present)
    options = {each["workload_id"]: each for each in data["options"]}
    for position, container in enumerate(data["containers"]):
        if own := edits.containers.get(number := container["workload_id"]):
            entry = Entry(container, options.setdefault(number, {"workload_id": number}))
            _check_login(entry, own, f"data_reservation.containers[{position}].flist")
            _apply(entry, own)
    for volume in data["volumes"]:
        volume["size"] = edits.sizes.get(volume["workload_id"], volume["size"])
    data["options"] = [*options.values()]
    for container in data["containers"]:
        for mountpoint, size in edits.containers.get(container["workload_id"], Edit()).new_volumes.items():
            add_volume(manager, present, data, container, mountpoint, size)
    data[KEPT] = edits.kept
    change = propose(manager, present, data | _listed(_sites(manager, present, edits)), (), now)
    if any(own.moved_mounts or own.new_volumes for own in edits.containers.values()):
        return add_data_plan(manager, change, lambda _container: None, is_from_file=False)
    return change


def seal_for(manager: Manager, container: Entry, text: str) -> str:
    """Seal a secret to the node of a container."""
    if hidden := sealed(manager.directory.get_node(container.fields["node_id"]), text):
        return hidden
    raise InputError("no password can be sealed, as no key of its machine is known")


def may_be_sealed(container: Entry, option: str) -> bool:
    """Return whether an option may be among a container's sealed ones. Without digests, only the node knows."""
    return has_unknown_box(container) or ("sealed" in container.options and option in container.digests)


def copy_current(present: RevisionBase) -> Fields:
    """Return the data of a revision that changes nothing."""
    return _unchanged(present) | _listed(present.current.sites)


def _unchanged(present: RevisionBase) -> Fields:
    """Return a copy of the current data, with any extra fields that the customer's program put into the JSON."""
    current = present.current
    others = {name: value for name, value in json.loads(current.text).items() if name not in _REWRITTEN}
    return deepcopy(others | current.data | {"options": [*current.options.values()]})


def _listed(sites: Sequence[Site]) -> Fields:
    return {"publish": [*sites]} if sites else {}


def _check_login(container: Entry, own: Edit, path: str) -> None:
    """Refuse an image from another registry, because the node would send the sealed login there."""
    registry = registry_of(container.fields["flist"])
    if own.image and registry_of(own.image) != registry and may_be_sealed(container, "registry_login"):
        reason = f"it may have a sealed login for {registry}, which {registry_of(own.image)} must not get"
        raise InputError(f"{reason}; use an image of {registry}, or change it with its file", path=path)


def _apply(container: Entry, own: Edit) -> None:
    fields, options = container
    if own.image is not None:
        fields["flist"] = own.image
    if own.millicores is not None:
        fields["capacity"]["cpu"] = ceil(own.millicores / 1000)
        _set(options, "millicores", own.millicores if own.millicores % 1000 else 0)
    if own.memory is not None:
        fields["capacity"]["memory"] = own.memory
    if own.command is not None:
        _set(options, "command", [*own.command])
    if own.stopped is not None:
        _set(options, "stopped", own.stopped)
    if own.is_new_attempt:
        options["attempt"] = options.get("attempt", 0) + 1
    if own.pulls_again:
        options["pull"] = options.get("pull", 0) + 1
    move_mounts(container, own.moved_mounts)
    if own.environment is not None:
        fields["environment"] = {**own.environment}
    if own.secret_environment is not None:  # a digest must not outlive its value, or `up` would take it for its own
        before = fields["secret_environment"]
        fields["secret_environment"] = {**own.secret_environment}
        gone = {f"environment.{name}" for name, text in before.items() if own.secret_environment.get(name) != text}
        _set(options, "secrets", {label: each for label, each in container.digests.items() if label not in gone})


def _set(options: Fields, name: str, value: object) -> None:
    if value:
        options[name] = value
    else:
        options.pop(name, None)


def _sites(manager: Manager, present: RevisionBase, edits: Edits) -> list[Site]:
    """Return the public names after some edits. An existing name keeps its gateway."""
    wanted = {number: each.publish for number, each in edits.containers.items() if each.publish is not None}
    kept = [each for each in present.current.sites if each.workload_id not in wanted]
    containers = list[Fields]()
    for number, names in wanted.items():
        left = [each for each in present.current.sites if each.workload_id == number]
        new = []
        for name in names:
            if site := next((each for each in left if each.name == name.name), None):
                left.remove(site)
                kept.append(Site(site.name, name.port or site.port, number, site.node_id))
            else:
                new.append(name)
        containers.append({**present.current.of("containers")[number].fields, "publish": new})
    if any(each["publish"] for each in containers):
        gateways = Gateways(manager, members_in(present.current.data), "", _FIXED_NETWORK)
        publish(containers, gateways, Defaults(present.current.name, present.ports_of))
        for container in containers:
            for each in container.get("publish", ()):
                if any(site.name == each.name for site in kept):
                    raise InputError.of([each.problem(f"this app has {each.name} already; choose another address")])
                kept.append(Site(each.name, each.port, container["workload_id"], each.gateway))
    return kept


def entrance(manager: Manager, present: RevisionBase) -> tuple[int, str]:
    """Return the workload id of the network that a new device joins, and its endpoint if that is in a LAN.

    Raises:
        Conflict: there is no network, or no device can reach it.
    """
    for network in present.current.data["networks"]:
        endpoint, is_local = entrance_of(network, manager.directory.get_node)
        if endpoint:
            return network["workload_id"], endpoint if is_local else ""
    if present.current.data["networks"]:
        raise Conflict("no machine of its network has an address and a key by which a device can reach it")
    raise Conflict("it has no network of its own; add the device to the app that has the network")


def add_device(manager: Manager, present: RevisionBase, name: str, public_key: str, now: int) -> Change:
    """Build the revision that adds a device with its own address.

    Raises:
        InputError: the ``name`` is empty, too long or taken; or the key is in the network already.
        Conflict: no device can reach the network, or it has no free address.
    """
    name = " ".join(name.split())
    known = (present.waiting or present.current).devices
    if not 0 < len(name) <= MAX_DEVICE_NAME:
        raise InputError(f"give the device a name of up to {MAX_DEVICE_NAME} letters, such as Phone", path="name")
    if any(each.name.casefold() == name.casefold() for each in known):
        raise InputError("another device has this name; choose a new one, or remove that device first", path="name")
    if not public_key:  # the server checks its form
        raise InputError("the device has no key; send the form again, with JavaScript on", path="public_key")
    if any(each.public_key == public_key for each in (*known, *present.current.devices)):
        raise InputError("this device is added already", path="public_key")
    number = entrance(manager, present)[0]
    data = with_devices(present, copy_current(present))
    network = next(each for each in data["networks"] if each["workload_id"] == number)
    add_peer(network, public_key, manager.directory.get_node)
    data["devices"].append(Device(public_key, "", (), name, now).as_dict())
    return propose(manager, present, data, (), now)


def remove_device(manager: Manager, present: RevisionBase, public_key: str, now: int) -> Change:
    """Build the revision that removes a device. Raise `NotFound` if there is no such device."""
    devices = (*present.current.devices, *(present.waiting.devices if present.waiting else ()))
    if (device := next((each for each in devices if each.public_key == public_key), None)) is None:
        raise NotFound("this app has no such device")
    data = with_devices(present, copy_current(present))
    remove_peer(data["networks"], device)
    data["devices"] = [each for each in data["devices"] if each["public_key"] != public_key]
    return propose(manager, present, data, (), now)
