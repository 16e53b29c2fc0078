"""Notes on what a valid service would stumble over on a node: its heap, its ports, and the folder of its database."""

import re
from collections.abc import Iterator
from math import ceil

from ...rules import find_mountpoint, list_known_folders
from ..inputs._site_syntax import NOT_HTTP
from ._project import Service
from ._reader import Reader
from ._service_keys import MAX_MEMORY

_JAVA_HEAP = re.compile(r"(?<![\w-])-Xm[sx]([0-9]{1,12})([kKmMgG]?)\b")
_NODE_HEAP = re.compile(r"--max[-_]old[-_]space[-_]size=([0-9]{1,12})\b")
_UNIT_BYTES = {"": 1, "k": 2**10, "m": 2**20, "g": 2**30}
_MEMORY_PER_HEAP = 1.5  # a runtime needs memory beside its heap
_MAX_LISTED = 8
_ROWS_UNTIL_17 = "/var/lib/postgresql/data"
_ROWS_FROM_18 = "/var/lib/postgresql"


def note_pitfalls(reader: Reader, service: Service) -> None:
    """Add the notes on a service whose image and sizes are chosen. A new one also gets the memory for its heap."""
    _fit_heap(reader, service)
    _note_ports(reader, service)
    _note_postgres_folder(reader, service)


def _fit_heap(reader: Reader, service: Service) -> None:
    """Raise the default memory of a new service above its heap. A size that was stated or paid for only gets a note."""
    heap = max(_iter_heaps(service), default=0)
    is_stated = "memory" in service.stated
    memory = service.memory if is_stated else reader.deployed.memory.get(service.name, service.memory)
    if heap < memory:
        return
    enough = min(ceil(heap * _MEMORY_PER_HEAP), MAX_MEMORY)
    if is_stated or service.name in reader.deployed.memory:
        advice = f"it is killed when the heap fills; give it {enough} MiB, with mem_limit or --memory"
        reader.note(service.part, f"asks for a heap of {heap} MiB, but has {memory} MiB of memory: {advice}")
    else:
        service.memory = enough
        reader.note(
            service.part, f"gets {enough} MiB of memory for its heap of {heap} MiB; mem_limit sets another size"
        )


def _iter_heaps(service: Service) -> Iterator[int]:
    """Yield the heap sizes, in MiB, that the variables and the command of a service give to Java or Node.js."""
    arguments = [*service.settings.get("entrypoint", ()), *service.settings.get("command", ())]
    for text in (*service.environment.values(), *arguments):
        for number, unit in _JAVA_HEAP.findall(text):
            yield int(number) * _UNIT_BYTES[unit.lower()] // 2**20
        yield from map(int, _NODE_HEAP.findall(text))


def _note_ports(reader: Reader, service: Service) -> None:
    """Say which ports are meant for the public, but cannot be published. This holds also if a website is."""
    ports = [port for port in service.ports if _needs_public_port(port)]
    if not ports:
        return
    listed = ", ".join(ports[:_MAX_LISTED])
    if len(ports) > _MAX_LISTED:
        listed += ", …"
    reason = "only websites can be published, so mail, games and the like are reached only in your network"
    reader.note(service.part, f"{listed} cannot become public: {reason}")


def _needs_public_port(port: str) -> bool:
    number, _, protocol = port.partition("/")
    if protocol == "tcp":
        return int(number) in NOT_HTTP
    return int(number) not in (80, 443)  # HTTP/3, which browsers do without


def _note_postgres_folder(reader: Reader, service: Service) -> None:
    """Say if the volumes of a PostgreSQL are not where it keeps its rows."""
    folder = service.environment.get("PGDATA")
    if folder and service.volumes and not find_mountpoint(service.volumes, folder):
        reader.note(service.part.get("environment"), "PGDATA is on none of the volumes, so its rows can be lost")
    elif not folder and _ROWS_UNTIL_17 in service.volumes and list_known_folders(service.image) == [_ROWS_FROM_18]:
        advice = f"mount the volume at {_ROWS_FROM_18}, or name an earlier version, as postgres:17"
        reader.note(service.part.get("volumes"), f"from version 18 on, PostgreSQL refuses {_ROWS_UNTIL_17}; {advice}")
