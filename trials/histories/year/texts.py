"""What an order consists of, how its text is written, and how people edit it."""

from typing import NamedTuple

NOTHING = (0, 0, 0, 0)
"""A room: thousandths of cores, MiB of memory, GiB of hard disk, GiB of SSD."""
BROKEN = "broken"
"""No image with this in its name starts."""
_CORES, _MEMORY, _SIZES = (250, 1000, 1330, 2000), (300, 1024, 4096), (1, 7, 50, 230)


class Disk(NamedTuple):
    """A volume."""

    node: str
    size: int
    type: str

    @property
    def room(self):
        """What it reserves."""
        return 0, 0, self.size * (self.type == "HDD"), self.size * (self.type == "SSD")


class Network(NamedTuple):
    """A network on one node."""

    node: str
    name: str
    port: int
    room: tuple = NOTHING


class Box(NamedTuple):
    """A container."""

    node: str
    network: str
    cores: int
    memory: int
    mounts: tuple[int, ...]
    image: str = "nginx"
    attempt: int = 0

    @property
    def room(self):
        """What it reserves."""
        return self.cores, self.memory, 0, 0


def total(rooms):
    """Return the sum of some rooms."""
    return tuple(map(sum, zip(NOTHING, *rooms, strict=True)))


def beyond(room, limit):
    """Return by how much each resource of a room exceeds that of another."""
    return tuple(max(one - other, 0) for one, other in zip(room, limit, strict=True))


def room_on(node, workloads):
    """Return what some workloads, by their ids, need on a node."""
    return total(each.room for each in workloads.values() if each.node == node)


def of_kind(kind, workloads):
    """Return those of some workloads that are disks, networks or containers."""
    return {number: each for number, each in workloads.items() if isinstance(each, kind)}


def fields_of(number, one):
    """Return a workload in the fields of the model."""
    if isinstance(one, Disk):
        return {"node_id": one.node, "size": one.size, "type": one.type}
    if isinstance(one, Network):
        resource = {"node_id": one.node, "iprange": "10.1.1.0/24", "wireguard_listen_port": one.port}
        return {"name": one.name, "iprange": "10.1.0.0/16", "network_resources": [resource]}
    return {
        "node_id": one.node,
        "flist": f"docker://docker.io/library/{one.image}",
        "network_connection": [{"network_id": one.network, "ipaddress": f"10.1.1.{10 + number}"}],
        "capacity": {"cpu": -(-one.cores // 1000), "memory": one.memory},
        "volumes": [{"volume_id": f"-{each}", "mountpoint": f"/data{each}"} for each in one.mounts],
    }


def data_of(workloads):
    """Return the lists of an order. A container has options if it needs them."""
    data = {}
    for number, one in workloads.items():
        family = {Disk: "volumes", Network: "networks", Box: "containers"}[type(one)]
        data.setdefault(family, []).append({"workload_id": number, **fields_of(number, one)})
        if isinstance(one, Box) and (one.cores % 1000 or one.attempt):
            options = {"name": f"web{number}", "millicores": one.cores * bool(one.cores % 1000), "attempt": one.attempt}
            data.setdefault("options", []).append({"workload_id": number, **{k: v for k, v in options.items() if v}})
    return data


def first_workloads(random, nodes, number):
    """Return random workloads by their ids: each node gets a disk, and some a container with a network."""
    found = {}
    for place, node in enumerate(nodes):
        found[len(found) + 1] = _disk(random, node)
        if random.random() < 0.45:
            found[len(found) + 1] = network = Network(node, f"net{number}n{place}", 2000 + number)
            found[len(found) + 1] = _box(random, network, found)
    return dict(found)


def edited(random, workloads, new_id):
    """Return workloads with one random edit, which can be one that is not allowed, or none."""
    boxes, disks, networks = (of_kind(kind, workloads) for kind in (Box, Disk, Network))
    ways = {"grow": 2, "shrink": 0.8, "add a disk": 1.5, "remove a disk": 1}
    ways |= {"add a box": 1.5} if networks else {}
    ways |= {"image": 2, "break": 2.5, "size": 4, "mounts": 3, "attempt": 0.5, "remove a box": 1} if boxes else {}
    (way,) = random.choices(list(ways), list(ways.values()))
    if way == "add a box":
        return workloads | {new_id: _box(random, random.choice(list(networks.values())), workloads)}
    if way == "add a disk" or not disks:
        return workloads | {new_id: _disk(random, random.choice(list(workloads.values())).node)}
    number, one = random.choice(list((disks if way in ("grow", "shrink", "remove a disk") else boxes).items()))
    if way.startswith("remove"):
        left = {each: workloads[each] for each in workloads if each != number}
        users = {each: box for each, box in of_kind(Box, left).items() if number in box.mounts}
        return left | {each: box._replace(mounts=()) for each, box in users.items()}
    if isinstance(one, Disk):
        return workloads | {number: one._replace(size=one.size + random.choice(_SIZES) if way == "grow" else 1)}
    image = f"{BROKEN if way == 'break' else 'nginx'}:{random.randrange(1000)}"
    changes = {
        "image": {"image": image},
        "break": {"image": image, "mounts": ()},
        "size": {"cores": random.choice(_CORES), "memory": random.choice(_MEMORY)},
        "mounts": {"mounts": () if one.mounts else _mounts(random, one.node, workloads)},
        "attempt": {"attempt": one.attempt + 1},
    }
    return workloads | {number: one._replace(**changes[way])}


def _disk(random, node):
    return Disk(node, random.choice(_SIZES), random.choice(["HDD", "SSD"]))


def _box(random, network, workloads):
    mounts = _mounts(random, network.node, workloads)
    return Box(network.node, network.name, random.choice(_CORES), random.choice(_MEMORY), mounts)


def _mounts(random, node, workloads):
    """Choose a disk of a node that no container has, or none."""
    taken = {number for box in of_kind(Box, workloads).values() for number in box.mounts}
    free = [number for number, disk in of_kind(Disk, workloads).items() if disk.node == node and number not in taken]
    return (random.choice(free),) if free and random.random() < 0.8 else ()
