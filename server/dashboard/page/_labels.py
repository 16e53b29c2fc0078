"""Display names for reservations, workloads, images and nodes."""

import re
from collections import Counter
from unicodedata import bidirectional

from .... import rules
from ....common.words import count
from ....rules import ReservationState

_MAX_ID_LENGTH = 14
_MAX_TITLE_LENGTH = 80

ACTS = {
    "create": "awaits signing",
    "sign": "awaits co-signers",
    "pay": "awaits payment",
    "deploy": "nodes run it",
    "delete": "awaits removal",
}
"""What a reservation waits for in each state before it ends, in order. In ``deploy``, it waits for nothing."""
STATES = tuple(ACTS)
_NOUNS = {"container": "service", "zdb": "0-db", "kubernetes": "Kubernetes machine"}


def noun_of(kind: str) -> str:
    """Return the pages' noun for a kind of workload."""
    return _NOUNS.get(kind, kind)


def name_disk(name: str) -> str:
    """Return a disk's name as its Compose file has it, without the suffix that tells it from a service's."""
    return name.removesuffix(".volume")


def with_volume_names(sentence: str) -> str:
    """Return a sentence about data with the names of `name_disk`."""
    return re.sub(r"\b(volume \S+)\.volume\b", r"\1", sentence)


def number_of_part(status: rules.WorkloadStatus) -> int:
    """Return a workload's id within its reservation. Unlike `parse_gwid`, it also works for a dry run."""
    return int(status.workload_id.rpartition("-")[2])


def part_name(case: ReservationState, status: rules.WorkloadStatus) -> str:
    """Return the name of a service or another part of an app, or else its kind and id, as ``volume 7-2``."""
    number = number_of_part(status)
    kind = next(rules.WorkloadKind(each.kind) for each in case.placements if each.workload_id == number)
    return name_disk(status.name) or f"{noun_of(kind.name)} {status.workload_id}"


def part_label(case: ReservationState, number: int) -> str:
    """Return the name of a workload, or else its id."""
    name = next((each.name for each in case.options if each.workload_id == number), "")
    return name_disk(name) or rules.label_of(case, number)


def short(node_id: str) -> str:
    """Abbreviate a long node id. Commands accept its first six characters."""
    return f"{node_id[:6]}…{node_id[-4:]}" if len(node_id) > _MAX_ID_LENGTH else node_id


def natural_key(name: str) -> list[str | int]:
    """Return a sort key that puts ``mill-6`` before ``mill-12``."""
    parts = re.split("([0-9]+)", name.casefold())
    return [int(part) if index % 2 else part for index, part in enumerate(parts)]


def one_line(text: str, max_length: int) -> str:
    """Collapse the whitespace of a string, and shorten it to ``max_length`` characters."""
    line = " ".join(text.split())
    return line if len(line) <= max_length else f"{line[: max_length - 1]}…"


def present(case: ReservationState) -> ReservationState:
    """Return a reservation without the workloads that revisions removed, even if nodes still have them."""
    return rules.remove_workloads(case, case.removed) if case.removed else case


def kinds_of(case: ReservationState) -> str:
    """Count the workloads, as ``1 volume, 2 services``. Networks are named only if there is nothing else."""
    refs = rules.workloads_of(present(case).reservation.data_reservation, case.options)
    counted = Counter(ref.kind.name for ref in refs if not ref.is_backup)
    others = [count(number, noun_of(kind)) for kind, number in counted.items() if kind != "network"]
    return ", ".join(others) or count(counted["network"], "network")


def image_of(ref: rules.WorkloadRef) -> str:
    """Return the image of a container, as people write it."""
    return as_typed(ref.container.flist)


def as_typed(image: str) -> str:
    """Return the short form of an image: ``nginx:1.27``, ``example/book:1``, ``ghcr.io/example/book:1``."""
    if not image.startswith("docker://"):
        return image
    whole = image.removeprefix("docker://")
    name = whole.removeprefix("docker.io/")
    first, slash, rest = name.partition("/")
    if name == whole or (slash and ("." in first or ":" in first or first == "localhost")):
        return whole  # without docker.io, its first part would look like a registry
    return rest if first == "library" and slash and "/" not in rest else name


def variables_of(ref: rules.WorkloadRef) -> list[str]:
    """Return the environment of a container, a line for each variable."""
    plain = [f"{name}={value}" for name, value in ref.container.environment.items()]
    return plain + [f"{name}, which only its node can read" for name in ref.container.secret_environment]


def option_lines(options: rules.WorkloadOptions | None, entrypoint: str) -> list[tuple[str, str]]:
    """Return the options of a container as ``(label, text)``. What the customer typed is shown unchanged."""
    lines = rules.describe_options(options, entrypoint)
    return [(label, _reword_option(label, text)) for label, text in lines]


def _reword_option(label: str, text: str) -> str:
    if label in ("backups", "restore"):
        return in_backup_words(text)
    return text


def in_backup_words(text: str) -> str:
    """Return what the API says of a backup container with "backup" for "snapshot"."""
    return text.replace(" snapshot", " backup")


def contents_of(ref: rules.WorkloadRef, digest: str = "") -> list[tuple[str, str]]:
    """Return a container's image, options and variables as ``(label, text)``. Only parties may see them."""
    return [
        ("image", image_of(ref)),
        *([("digest", digest)] if digest else []),
        *option_lines(ref.options, ref.container.entrypoint),
        *[("variable", each) for each in variables_of(ref)],
    ]


def isolated(name: str) -> str:
    """Wrap a right-to-left name in Unicode isolates, so that it does not reorder the sentence around it."""
    return f"\u2068{name}\u2069" if any(bidirectional(letter) in ("R", "AL") for letter in name) else name


def title_of(case: ReservationState) -> str:
    """Return the name of an app, or else its description, or its parts."""
    description = case.reservation.data_reservation.description.strip()
    return case.terms.name or description or f"{kinds_of(case)} without a name"


def line_of(case: ReservationState) -> str:
    """Return the title of a reservation in one short line, for a sentence."""
    return isolated(one_line(title_of(case), _MAX_TITLE_LENGTH))


def describe_site(case: ReservationState, site: rules.Site) -> str:
    """Return what a name publishes, as ``https://choir.gw.example: port 80 of service web``."""
    return f"https://{site.name}: port {site.port} of service {part_label(case, site.workload_id)}"
