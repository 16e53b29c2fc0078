"""Revisions without a file: edit some workloads, or add or remove a device. They never delete data.

They need no private key, so the dashboard can write them for a customer who signs in the browser.
"""

import json
from collections.abc import Collection, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass, field, replace
from math import ceil

from ...errors import Conflict, InputError, NotFound
from ...models.manager import Manager
from ...rules import MAX_DEVICE_NAME, Site, registry_of
from ..fields import OptionFields
from ..inputs._defaults import names_in
from ..inputs._site_syntax import Publication
from ..inputs._types import RevisionFields, SignedFields, as_signed
from ..placement._connect import describe_relay
from ..placement._gateways import Gateways
from ..placement._network import add_peer, entrance_of, sealed
from ..placement._place import members_in
from ..placement._sites import SiteDefaults, publish
from ..sealing._kept import Kept
from ..sealing._passwords import seems_to_hold_password
from ..sealing._secret_digests import Entry, has_unknown_box
from ._base import RevisionBase
from ._data import add_data_plan, check_writers
from ._devices import Device, remove_peer
from ._entries import ContainerEntry, TypedEntry, as_container, ensure_options
from ._mounts import add_volume, move_mounts
from ._propose import Change, propose, with_devices

_REWRITTEN = SignedFields.__optional_keys__ - {"name"}
"""The fields outside the model that each revision writes again."""
_FIXED_NETWORK = "the network of this app, which cannot get another machine"


@dataclass(kw_only=True)
class Edit:
    """What a revision changes about one container. None keeps the current value."""

    image: str | None = None  # its full address
    millicores: int | None = None
    memory: int | None = None  # MiB
    command: Sequence[str] | None = None  # empty for the image's default
    environment: Mapping[str, str] | None = None  # replaces all variables
    secret_environment: Mapping[str, str] | None = None  # likewise; already sealed
    publish: Sequence[Publication] | None = None  # replaces all public names
    stopped: bool | None = None
    is_new_attempt: bool = False  # its node tries it again, although nothing else differs
    is_rerun: bool = False  # its program, which has ended, runs again with its files
    pulls_again: bool = False  # its node looks up the tag of its image again
    moved_mounts: dict[str, str] = field(default_factory=dict)  # new mount points, by the present ones
    new_volumes: dict[str, int] = field(default_factory=dict)  # GiB, by mount point
    folders: Mapping[str, str] = field(default_factory=dict)  # further folders of its node, by mount point


@dataclass
class Edits:
    """The changes to containers and volume sizes, by workload id, from which a revision is made without a file."""

    containers: dict[int, Edit] = field(default_factory=dict)
    sizes: dict[int, int] = field(default_factory=dict)  # of volumes, in GiB
    kept: Kept = field(default_factory=dict)  # from `make_copies`, for the secrets that are new
    share: Sequence[str] | None = None  # replaces the list of shared folders; the app then lacks none
    down: Collection[int] | None = None  # replaces the containers that the next `up` starts


def edit(manager: Manager, present: RevisionBase, edits: Edits, now: int) -> Change:
    """Build the revision that applies some edits to the current one.

    Raises:
        InputError: with the path of each invalid field, or the location of an invalid public name.
    """
    data = _copy_without_sites(present)
    sites = _edit_sites(manager, present, edits)
    misrouted = present.list_misrouted({(site.workload_id, site.port) for site in sites})
    for position, fields in enumerate(data["containers"]):
        if changes := edits.containers.get(fields["workload_id"]):
            if fields["workload_id"] in misrouted:
                changes = replace(changes, is_new_attempt=True)
            container = TypedEntry(fields, ensure_options(data, fields["workload_id"]))
            _check_login(container, changes, f"data_reservation.containers[{position}].flist")
            _check_command(container, changes, f"data_reservation.containers[{position}].command")
            _edit_container(container, changes)
    for volume in data["volumes"]:
        volume["size"] = edits.sizes.get(volume["workload_id"], volume["size"])
    for fields in data["containers"]:
        changes = edits.containers.get(fields["workload_id"], Edit())
        for mountpoint, size in changes.new_volumes.items():
            add_volume(manager, present, data, fields, mountpoint, size)
    _edit_extra_fields(data, edits)
    if sites:
        data["publish"] = sites
    change = propose(manager, present, data, (), now)
    if any(changes.moved_mounts or changes.new_volumes for changes in edits.containers.values()):
        check_writers(manager, change)
        return add_data_plan(manager, change, lambda _container: None, is_from_file=False)
    return change


def _edit_extra_fields(data: RevisionFields, edits: Edits) -> None:
    data["kept"] = edits.kept
    if edits.share is not None:
        data["share"] = edits.share
        data["missing_folders"] = {}
    if edits.down is not None:
        data["down"] = sorted(edits.down)


def seal_for(manager: Manager, container: Entry, text: str) -> str:
    """Seal a secret to the node of a container."""
    node = manager.directory.get_node(as_container(container).fields["node_id"])
    if box := sealed(node, text):
        return box
    raise InputError("no password can be sealed, as no key of its machine is known")


def may_be_sealed(container: Entry, option: str) -> bool:
    """Return whether an option may be among a container's sealed ones. Without digests, only the node knows."""
    return has_unknown_box(container) or ("sealed" in as_container(container).options and option in container.digests)


def copy_current(present: RevisionBase) -> RevisionFields:
    """Return the data of a revision that changes nothing."""
    data = _copy_without_sites(present)
    if present.current.sites:
        data["publish"] = present.current.sites
    return data


def _copy_without_sites(present: RevisionBase) -> RevisionFields:
    """Return a copy of the current data, with any extra fields that the customer's program put into the JSON."""
    current = present.current
    signed = as_signed({name: value for name, value in json.loads(current.text).items() if name not in _REWRITTEN})
    data: RevisionFields = {**signed, **current.data, "options": list(current.options.values())}
    return deepcopy(data)


def _check_login(container: ContainerEntry, changes: Edit, path: str) -> None:
    """Refuse an image from another registry, because the node would send the sealed login there."""
    registry = registry_of(container.fields["flist"])
    if changes.image and registry_of(changes.image) != registry and may_be_sealed(container, "registry_login"):
        reason = f"it may have a sealed login for {registry}, which {registry_of(changes.image)} must not get"
        raise InputError(f"{reason}; use an image of {registry}, or change it with its file", path=path)


def _check_command(container: ContainerEntry, changes: Edit, path: str) -> None:
    """Refuse a new command with a password. It could not be sealed without the other sealed options."""
    command = list(changes.command or ())
    if command != list(container.options.get("command", ())) and seems_to_hold_password(command):
        advice = "put that into a secret variable, or change the app with its file, which seals the command"
        raise InputError(f"the command seems to hold a password, which others could read; {advice}", path=path)


def _edit_container(container: ContainerEntry, changes: Edit) -> None:
    fields = container.fields
    if changes.image is not None:
        fields["flist"] = changes.image
    if changes.millicores is not None:
        _set_millicores(container, changes.millicores)
    if changes.memory is not None:
        fields["capacity"]["memory"] = changes.memory
    _edit_options(container.options, changes)
    move_mounts(container, changes.moved_mounts)
    if changes.environment is not None:
        fields["environment"] = dict(changes.environment)
    if changes.secret_environment is not None:
        _replace_secrets(container, changes.secret_environment)


def _set_millicores(container: ContainerEntry, millicores: int) -> None:
    """Set the whole cores of a container. Only a fraction of a core needs the option."""
    container.fields["capacity"]["cpu"] = ceil(millicores / 1000)
    if millicores % 1000:
        container.options["millicores"] = millicores
    else:
        container.options.pop("millicores", None)


def _edit_options(options: OptionFields, changes: Edit) -> None:
    """Change the command, the folders and the state of a container. An option that gets its default is removed."""
    if changes.command:
        options["command"] = list(changes.command)
    elif changes.command is not None:
        options.pop("command", None)
    if changes.stopped:
        options["stopped"] = True
    elif changes.stopped is not None:
        options.pop("stopped", None)
    if changes.folders:
        options["folders"] = {**options.get("folders", {}), **changes.folders}
    if changes.is_new_attempt:
        options["attempt"] = options.get("attempt", 0) + 1
    if changes.is_rerun:
        options["rerun"] = options.get("rerun", 0) + 1
    if changes.pulls_again:
        options["pull"] = options.get("pull", 0) + 1


def _replace_secrets(container: ContainerEntry, boxes: Mapping[str, str]) -> None:
    """Replace the sealed variables. Remove the digests of old values, or `up` would take the new ones for those."""
    old_boxes = container.fields["secret_environment"]
    container.fields["secret_environment"] = dict(boxes)
    stale_labels = {f"environment.{name}" for name, box in old_boxes.items() if boxes.get(name) != box}
    digests = {label: digest for label, digest in container.digests.items() if label not in stale_labels}
    if digests:
        container.options["secrets"] = digests
    else:
        container.options.pop("secrets", None)


def _edit_sites(manager: Manager, present: RevisionBase, edits: Edits) -> list[Site]:
    """Return the public names after some edits. An existing name keeps its gateway."""
    wanted = {number: changes.publish for number, changes in edits.containers.items() if changes.publish is not None}
    sites = [site for site in present.current.sites if site.workload_id not in wanted]
    new_names = dict[int, list[Publication]]()
    for workload_id, publications in wanted.items():
        old_sites = [site for site in present.current.sites if site.workload_id == workload_id]
        for publication in publications:
            old_site = next((site for site in old_sites if site.name == publication.name), None)
            if old_site:
                old_sites.remove(old_site)
                sites.append(Site(old_site.name, publication.port or old_site.port, workload_id, old_site.node_id))
            else:
                new_names.setdefault(workload_id, []).append(publication)
    for workload_id, publication in _resolve_names(manager, present, new_names):
        if any(site.name == publication.name for site in sites):
            message = f"this app has {publication.name} already; choose another address"
            raise InputError.of([publication.problem(message)])
        sites.append(Site(publication.name, publication.port, workload_id, publication.gateway))
    return sites


def _resolve_names(
    manager: Manager, present: RevisionBase, names: Mapping[int, list[Publication]]
) -> list[tuple[int, Publication]]:
    """Give new public names their host names, ports and gateways. Return each with the id of its container."""
    if not names:
        return []
    current = present.current
    workload_ids = list(names)
    containers = [dict(current.containers[number].fields, publish=names[number]) for number in workload_ids]
    gateways = Gateways(manager, members_in(current.data), "", _FIXED_NETWORK)
    publish(containers, gateways, SiteDefaults(current.name, present.ports_of))
    return [(workload_ids[index], publication) for index, publication in names_in({"containers": containers})]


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
    devices = present.newest.devices
    if not 0 < len(name) <= MAX_DEVICE_NAME:
        raise InputError(f"give the device a name of up to {MAX_DEVICE_NAME} letters, such as Phone", path="name")
    if any(device.name.casefold() == name.casefold() for device in devices):
        raise InputError("another device has this name; choose a new one, or remove that device first", path="name")
    if not public_key:  # the server checks its form
        raise InputError("the device has no key; send the form again, with JavaScript on", path="public_key")
    if any(device.public_key == public_key for device in (*devices, *present.current.devices)):
        raise InputError("this device is added already", path="public_key")
    network_id, _ = entrance(manager, present)
    data = with_devices(present, copy_current(present))
    network = next(network for network in data["networks"] if network["workload_id"] == network_id)
    add_peer(network, public_key, manager.directory.get_node)
    data.setdefault("devices", []).append(Device(public_key, "", (), name, now).fields)
    change = propose(manager, present, data, (), now)
    remarks = describe_relay(manager, present.reply.reservation.customer_tid, network, data["containers"])
    return replace(change, remarks=[*change.remarks, *remarks])


def remove_device(manager: Manager, present: RevisionBase, public_key: str, now: int) -> Change:
    """Build the revision that removes a device. Raise `NotFound` if there is no such device."""
    devices = (*present.current.devices, *present.newest.devices)
    device = next((device for device in devices if device.public_key == public_key), None)
    if device is None:
        raise NotFound("this app has no such device")
    data = with_devices(present, copy_current(present))
    remove_peer(data["networks"], device)
    data["devices"] = [entry for entry in data.get("devices", []) if entry["public_key"] != public_key]
    return propose(manager, present, data, (), now)
