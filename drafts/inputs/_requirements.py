"""What a customer asks for without a file, and parsers for images, variables and SSH keys."""

import re
from collections.abc import Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from ...errors import InputError, printable
from ...rules import FLIST_ADDRESS, IMAGE_NAME, Resources
from ._site_syntax import Publication

IMAGE = "nginx:stable"
FLIST = "https://hub.grid.tf/tf-official-apps/base:latest.flist"  # a small Linux with a shell
EXAMPLES = "examples: nginx:1.27, ghcr.io/org/app:1, or https://hub.example/app.flist"
MACHINE = Resources(cpu=1, memory=2048, ssd=50)  # the capacity of a kubernetes machine of size 1
NO_GATEWAY = "none"  # as `Requirements.gateway`, it keeps gateways out of the network

_OCI = "docker://"
_SSH_KEY = re.compile(r"(ssh|ecdsa|sk)-\S+ [A-Za-z0-9+/=]+( |$)")


class WorkloadGroup(NamedTuple):
    """The resources and features needed by a group of workloads that have to be placed on the same node."""

    resources: Resources  # without the disks below
    needs: frozenset[str]  # what the node has to offer, as in `OFFERS`
    containers: int = 0  # how many of them are containers, whose root file systems need storage, too
    disks: tuple[int, ...] = ()  # the GiB of each volume that can be on SSD or HDD


@dataclass(kw_only=True)
class ContainerRequirements:
    """One container that a customer asks for without a file: its image, cores, memory, variables and volumes."""

    image: str = ""  # its full address; an empty one stands for any
    cpu: float = 1  # cores
    memory: int = 1024  # MiB
    environment: Mapping[str, str] = field(default_factory=dict)
    secret_environment: Mapping[str, str] = field(default_factory=dict)  # variables that only the node can read
    mounts: Sequence[tuple[int, str]] = ()  # the GiB and the mount point of each volume
    publish: Sequence[Publication] = ()  # its public names
    options: Mapping[str, object] = field(default_factory=dict)  # fields of `WorkloadOptions` that are not secret


@dataclass(kw_only=True)
class Requirements:
    """The workloads that a customer orders without a file, and constraints on an order's nodes. Storage is in GiB."""

    containers: Sequence[ContainerRequirements] = ()
    disks: Sequence[int] = ()  # volumes that no container mounts
    zdbs: Sequence[int] = ()  # 0-db namespaces
    machines: int = 0  # how many kubernetes machines; the first one is the master
    ssh_keys: Sequence[str] = ()  # the public keys that can log in to the machines
    nodes: Sequence[str] = ()  # the nodes, by id or name, used round-robin; empty for any with capacity
    farm_id: int = 0  # the farm of the nodes; 0 for any
    country: str = ""  # the country of the nodes; empty for any
    gateway: str = ""  # the gateway, by id, name or domain; empty for the best, if names or nodes behind NAT need one
    network: str = "network"  # the name of the network, if one is needed
    with_access: bool = True  # whether the customer's own computer is in it, if it can reach a node
    computer: str = ""  # the public WireGuard key of that computer; empty for a new one
    seed: bytes = field(default=b"", repr=False)  # a secret from which that new key is derived; by default it is random
    features: frozenset[str] = frozenset()  # extra features that the nodes have to offer
    preferences: Sequence[frozenset[str]] = ()  # sets of further features; the first that some nodes offer counts
    avoided: frozenset[str] = frozenset()  # the ids of nodes that are chosen only if they are named

    @property
    def has_network(self) -> bool:
        """Whether any of its workloads needs a network."""
        return bool(self.containers or self.zdbs or self.machines)


def image_address(text: str, *, path: str = "") -> str:
    """Return the full address of an image: ``docker://docker.io/library/nginx:1.27`` for ``nginx:1.27``.

    The address of a flist stays as it is.
    """
    text = text.strip()
    if FLIST_ADDRESS.fullmatch(text):
        return text
    found = IMAGE_NAME.fullmatch(text.removeprefix(_OCI))
    if text.endswith(".flist"):
        raise InputError(f'"{printable(text)}" has no https:// in front; {EXAMPLES}', path=path)
    if found is None:
        reason = "is neither an image nor a flist"
        if IMAGE_NAME.fullmatch(text.lower().removeprefix(_OCI)):
            reason = "has capital letters, which names of images never have"
        raise InputError(f'"{printable(text)}" {reason}; {EXAMPLES}', path=path)
    host = found["host"] or "docker.io/"
    path = found["path"]
    version = found["version"] or ":latest"
    if host == "docker.io/" and "/" not in path:
        path = f"library/{path}"
    return f"{_OCI}{host}{path}{version}"


def variables_of(given: Iterable[tuple[str, str]]) -> dict[str, str]:
    """Parse ``(path for errors, "NAME=VALUE")`` pairs into variables by name.

    Duplicates are refused, and so are names with a space.
    """
    variables = dict[str, str]()
    for path, text in given:
        name, equals, value = text.partition("=")
        if not (name and equals):
            raise InputError(f'"{text}" is not a variable with a value: use NAME=VALUE', path=path)
        if re.search(r"\s", name):
            raise InputError(f'"{name}" is not a name for a variable: it contains a space', path=path)
        if name in variables:
            raise InputError(f"{name} is given twice; a variable has one value", path=path)
        variables[name] = value
    return variables


def ssh_keys_of(text: str, source: str, *, path: str = "") -> list[str]:
    """Return the public keys in a file's content, one per line. ``source`` names the file in messages."""
    lines = [line.strip() for line in text.splitlines()]
    if any("PRIVATE KEY" in line for line in lines):
        raise InputError(f"{source} is a private key, which must stay secret; use {source}.pub", path=path)
    keys = [line for line in lines if line and not line.startswith("#")]
    if not keys or not all(map(_SSH_KEY.match, keys)):
        raise InputError(f"{source} has no public key in the format of ssh-keygen", path=path)
    return keys
