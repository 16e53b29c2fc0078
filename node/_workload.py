"""A workload as this machine knows it, and what the node remembers of its container."""

from dataclasses import dataclass
from functools import cached_property
from pathlib import Path
from typing import Any

import msgspec

from ..private_files import replace_private_file
from ..rules import Healthcheck, WorkloadOptions, options_in
from ._process import short_hash

FIRST_UID = 2**31  # the user ids of customers begin here
UIDS_PER_CUSTOMER = 65_536


class Image(msgspec.Struct, frozen=True, omit_defaults=True):
    """An image, with what it says of its containers."""

    id: str
    digest: str = ""  # of its manifest in the registry
    entrypoint: tuple[str, ...] = ()
    command: tuple[str, ...] = ()
    env: tuple[str, ...] = ()
    user: str = ""
    ports: tuple[str, ...] = ()
    volumes: tuple[str, ...] = ()
    healthcheck: Healthcheck = Healthcheck()


class Record(msgspec.Struct, omit_defaults=True):
    """What outlasts a container's processes, podman's own state, and a restart of the machine."""

    image: Image | None = None  # the container keeps the image that its name meant at the first pull
    is_inherited: bool = False  # whether it is still in the farmer's podman, where version 0.2 started it
    is_prepared: bool = False  # whether its volumes got the files of the image, and its working folder exists
    log_offset: int = 0  # where the logs of the last start begin
    boot_id: str = ""  # of the machine at the last start
    is_done: bool = False  # whether it is a job that ended with code 0
    failure: str = ""  # why a job that must not restart has failed


@dataclass(frozen=True)
class LocalWorkload:
    """A workload on this machine."""

    gwid: str
    kind: str
    customer: str  # the threebot id
    spec: dict[str, Any]  # the fields of its model, with ``options`` and ``hosts``
    name: str  # of its container
    folder: Path  # has its disk

    @property
    def reservation_id(self) -> int:
        return int(self.gwid.partition("-")[0])

    @property
    def uid_base(self) -> int:
        """The user that root in the customer's containers is on this machine."""
        # Customers have different ranges, so a program that leaves its container can touch nothing of another customer.
        return FIRST_UID + UIDS_PER_CUSTOMER * (int(self.customer) % 32_767)

    @property
    def hostname(self) -> str:
        return f"workload-{self.gwid}"

    @cached_property
    def options(self) -> WorkloadOptions:
        """Its options, without what is sealed."""
        return options_in(self.spec)

    def veth(self, index: int) -> str:
        """Return the bridge end of the veth pair to one of its networks."""
        return f"v{short_hash(self.name, index) if index else short_hash(self.name)}"

    def load_record(self) -> Record | None:
        return read_record(self.folder / RECORD_FILE)

    def save_record(self, record: Record) -> None:
        self.folder.mkdir(exist_ok=True, mode=0o700)
        replace_private_file(self.folder / RECORD_FILE, msgspec.json.encode(record))


RECORD_FILE = "container.json"


def read_record(path: Path) -> Record | None:
    """Return the record in a file, or None if there is no such file."""
    try:
        return msgspec.json.decode(path.read_bytes(), type=Record)
    except FileNotFoundError:
        return None
