"""What is decoded of each document at each epoch: the fields that the client knows, and the type of each."""

from typing import Any, NamedTuple

from . import decoding
from .decoding import Refused, anything, date, enumeration, integer, list_of, mapping_of, number, structure, text

KINDS = ("zdb", "container", "volume", "network", "kubernetes")
UNKNOWN = "UNKNOWN"


def every(read, names):
    """Return fields of one type by their names."""
    return dict.fromkeys(names.split(), read)


texts, addresses, ranges = list_of(text), list_of(decoding.address), list_of(decoding.address_range)
statistics = list_of(structure(addr=text, port=integer, secret=text))
placed = {"workload_id": integer, "node_id": text, "stats_aggregator": statistics}
volume = structure(**placed, size=integer, type=enumeration(2))
zdb = structure(
    **placed, size=integer, password=text, public=decoding.boolean, **every(enumeration(2), "mode disk_type")
)
peer = structure(public_key=text, endpoint=text, allowed_iprange=ranges, iprange=decoding.address_range)
resource = structure(
    **every(text, "node_id wireguard_private_key_encrypted wireguard_public_key"),
    iprange=decoding.address_range,
    wireguard_listen_port=integer,
    peers=list_of(peer),
)
network = structure(
    name=text,
    workload_id=integer,
    iprange=decoding.address_range,
    stats_aggregator=statistics,
    network_resources=list_of(resource),
)
kubernetes = structure(
    **placed,
    **every(text, "network_id cluster_secret"),
    size=decoding.byte,
    ipaddress=decoding.address,
    master_ips=addresses,
    ssh_keys=texts,
)


def container(epoch):
    """Read a container, which got fields over time."""
    fields = {
        **placed,
        **every(text, "flist hub_url entrypoint"),
        "environment": mapping_of(text),
        "interactive": decoding.boolean,
        "volumes": list_of(structure(volume_id=text, mountpoint=text)),
        "network_connection": list_of(
            structure(network_id=text, ipaddress=decoding.address, public_ip6=decoding.boolean)
        ),
    }
    if epoch.secret_environment:
        fields["secret_environment"] = mapping_of(text)
    if epoch.logs:
        fields["logs"] = list_of(structure(type=text, data=structure(stdout=text, stderr=text)))
    return structure(**fields)


def content_types(epoch):
    """Return the type of the content of each kind of workload that the client knows."""
    known = {"zdb": zdb, "container": container(epoch), "volume": volume, "network": network}
    return {**known, "kubernetes": kubernetes} if epoch.kubernetes else known


class Workload(NamedTuple):
    """A workload as a node has it."""

    gwid: str
    kind: str
    user: str
    created: int
    duration: int
    to_delete: bool
    content: dict[str, Any]


def envelope_of(epoch):
    """Read an envelope; its content, which stays undecoded, has to be there: an object or null, and no text."""
    return structure(
        needed=("content",),
        **every(text, "workload_id user signature"),
        type=decoding.byte,
        content=mapping_of(anything),
        created=date if epoch.dates_in_envelopes else integer,
        duration=integer,
        to_delete=decoding.boolean,
    )


def workload(epoch):
    """Read one envelope, with its content by its kind; a kind that is not known keeps its content unread."""
    envelope, contents = envelope_of(epoch), content_types(epoch)

    def read(value):
        fields = envelope(value)
        kind = KINDS[fields["type"]] if fields["type"] < len(KINDS) else UNKNOWN
        kind = kind if kind in contents else UNKNOWN
        return Workload(
            gwid=fields["workload_id"],
            kind=kind,
            user=fields["user"],
            created=fields["created"],
            duration=fields["duration"],
            to_delete=fields["to_delete"] and epoch.honours_to_delete,
            content=contents.get(kind, mapping_of(anything))(fields["content"]),
        )

    return read


def workloads(epoch):
    """Read the reply to a poll: one bad workload fails all of it, but E3 passes by one whose content alone is bad."""
    envelope, read_one = envelope_of(epoch), workload(epoch)

    def read(value):
        found = []
        for each in structure(workloads=list_of(anything))(value)["workloads"]:
            envelope(each)
            try:
                found.append(read_one(each))
            except Refused:
                if not epoch.passes_by_bad_content:
                    raise
        return [one for one in found if "-" in one.gwid]

    return read


def reservation(epoch):
    """Read a reservation in full."""
    names = {"zdb": "zdbs", "container": "containers", "volume": "volumes", "network": "networks"}
    request = structure(signers=list_of(integer), quorum_min=integer)
    data = structure(
        description=text,
        **every(request, "signing_request_provision signing_request_delete"),
        **every(date, "expiration_provisioning expiration_reservation"),
        **{names.get(kind, kind): list_of(read) for kind, read in content_types(epoch).items()},
    )
    result = structure(
        **every(decoding.byte, "category state"),
        **every(text, "workload_id message"),
        data_json=anything if epoch.embedded_results else text,
        signature=text if epoch.embedded_results else decoding.binary,
        epoch=date,
    )
    signatures = list_of(structure(tid=integer, signature=text, epoch=date))
    return structure(
        **every(integer, "id customer_tid"),
        **every(signatures, "signatures_provision signatures_farmer signatures_delete"),
        json=anything if epoch.embedded_json else text,
        data_reservation=data,
        customer_signature=text,
        next_action=decoding.byte,
        epoch=date,
        results=list_of(result),
    )


location = structure(**every(text, "city country continent"), **every(number, "latitude longitude"))
public = structure(
    **every(decoding.address_range, "ipv4 ipv6"),
    **every(decoding.address, "gw4 gw6"),
    master=text,
    type=enumeration(2),
    version=integer,
)


def node(epoch):
    """Read a node of the directory."""
    interface = {"name": text, "addrs": ranges, "gateway": addresses}
    proof = {"created": date, **every(text, "hardware_hash disk_hash"), **every(mapping_of(anything), "hardware disks")}
    if epoch.hardware_addresses:
        interface["macaddress"] = decoding.hardware_address
    if epoch.hypervisor:
        proof["hypervisor"] = texts
    return structure(
        **every(text, "node_id node_id_v1 os_version address public_key_hex"),
        **every(date, "created updated"),
        **every(integer, "farm_id uptime"),
        **every(structure(**every(integer, "cru mru hru sru")), "total_resources used_resources reserved_resources"),
        location=location,
        proofs=list_of(structure(**proof)),
        ifaces=list_of(structure(**interface)),
        public_config=decoding.optional(public),
        wg_ports=list_of(integer),
        approved=decoding.boolean,
    )


farm = structure(
    **every(integer, "id threebot_id"),
    **every(text, "iyo_organization name"),
    wallet_addresses=texts,
    location=location,
    email=decoding.email,
    resource_prices=list_of(structure(currency=enumeration(5), **every(number, "cru mru hru sru nru"))),
)


def farm_id(value):
    """Read the reply to a farm's registration: a number, or the digits of one; it may not be missing."""
    given = structure(farm_id=anything, needed=("farm_id",))(value)["farm_id"]
    return int(given) if isinstance(given, str) and given.isdecimal() else integer(given)
