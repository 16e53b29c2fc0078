"""Follows the nodes of a network to their new addresses."""

from contextlib import suppress

from ...errors import NotFound
from ..fields import NetworkFields
from ..placement._network import NodeOf, find_current_host


def renew_endpoints(network: NetworkFields, node_of: NodeOf) -> None:
    """Replace each endpoint that names an address which its node no longer has."""
    resources = network["network_resources"]
    by_key = {resource["wireguard_public_key"]: resource for resource in resources}
    for peer in (peer for resource in resources for peer in resource["peers"]):
        called = by_key.get(peer["public_key"])
        host, _, port = peer["endpoint"].rpartition(":")
        if called and port == str(called["wireguard_listen_port"]):
            with suppress(NotFound):  # the node was removed
                peer["endpoint"] = f"{find_current_host(node_of(called['node_id']), host)}:{port}"
