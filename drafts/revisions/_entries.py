"""Containers and volumes with their options, as typed data."""

from collections.abc import Collection
from typing import Self, cast

from ...rules.hosting._uploads import is_uploaded, read_image_digest
from ..fields import ContainerFields, DataFields, ListedOptions, OptionFields, VolumeFields
from ..inputs._types import RevisionFields
from ..sealing._secret_digests import Entry


class TypedEntry[Workload: ContainerFields | VolumeFields](Entry):
    """A container or a volume of a reservation with its options, as a pair of typed dictionaries.

    An `Entry` whose keys are checked. `Entry` itself takes any dictionaries, as programs pass their own.
    """

    fields: Workload  # type: ignore[assignment]
    options: OptionFields  # type: ignore[assignment]

    def __new__(cls, fields: Workload, options: OptionFields) -> Self:
        return tuple.__new__(cls, (fields, options))

    @property
    def id(self) -> int:
        """The id of the workload in its reservation."""
        return self.fields["workload_id"]

    @property
    def name(self) -> str:
        """The name of the workload; empty if it has none."""
        return self.options.get("name", "")

    @property
    def listed_options(self) -> ListedOptions:
        """Its entry for the list ``options``, which has its id even if it has no options."""
        return {**self.options, "workload_id": self.id}


type ContainerEntry = TypedEntry[ContainerFields]
type VolumeEntry = TypedEntry[VolumeFields]


def as_container(entry: Entry) -> ContainerEntry:
    """Return a container that was passed to a public function, with the types of its keys."""
    return TypedEntry(cast("ContainerFields", entry.fields), cast("OptionFields", entry.options))


def list_uploads(container: ContainerEntry) -> list[tuple[str, str]]:
    """Return the digest of each upload of a container, after the word for it."""
    image = container.fields["flist"]
    folders = [("version of the files", digest) for digest in container.options.get("uploads", {}).values()]
    return [("image", read_image_digest(image)), *folders] if is_uploaded(image) else folders


def ensure_options(data: RevisionFields, workload_id: int) -> ListedOptions:
    """Return a workload's entry in the list ``options``. Add one if it has none."""
    for options in data["options"]:
        if options["workload_id"] == workload_id:
            return options
    options = ListedOptions(workload_id=workload_id)
    data["options"].append(options)
    return options


def list_revisable_ids(data: DataFields) -> set[int]:
    """Return the ids of the containers and the volumes, which are the workloads that a revision can add or delete."""
    container_ids = {container["workload_id"] for container in data["containers"]}
    return container_ids | {volume["workload_id"] for volume in data["volumes"]}


def list_names(options: OptionFields) -> list[str]:
    """Return the name and the aliases of a workload, in lower case."""
    return [name.lower() for name in (options.get("name", ""), *options.get("aliases", ()))]


def find_free_name(wanted: str, taken: Collection[str]) -> str:
    """Return the wanted name. If that is taken, append the first free number to it, as in ``data-2``."""
    name = wanted
    suffix = 1
    while name in taken:
        suffix += 1
        name = f"{wanted}-{suffix}"
    return name
