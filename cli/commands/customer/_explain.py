"""``workloadmanager explain``: the fields of a reservation file, from the models."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from operator import itemgetter
from pathlib import Path
from shutil import get_terminal_size
from typing import Annotated, Any

from typer import Argument

from ....errors import NotFound, printable
from ..._command import command
from ..._lazy import drafts, models, schema
from ..._session import Session
from ..._text import Column, Style, paint, table

OF_THE_CUSTOMER = ("customer_tid", "customer_signature", "json")
"""The fields of a reservation, besides its data, that the customer writes."""

NEEDED = frozenset(
    {
        *("customer_tid", "expiration_reservation", "size", "flist", "mountpoint"),
        *("networks.name", "network_resources", "wireguard_listen_port", "public_key", "port"),
        "networks.network_resources.node_id",
    }
)
"""The required fields of all parts. Others have a default, or are filled in."""

TYPES = {
    "S": "string",
    "I": "whole number",
    "B": "yes or no",
    "T": "date or duration",
    "dict": "names with strings",
    "ipaddr": "IP address",
    "iprange": "CIDR range",
}
"""The values of a field, by the letters of its type."""

OPTIONS = {
    "name": ("string", "its name, as in 7/db; other containers and mounts refer to it by this"),
    "aliases": ("list of strings", "more names for it in its networks"),
    "command": ("string or list", "arguments for the image's entry point; ${NAME} reads your variable, and seals it"),
    "user": ("string", "who runs the program: USER or USER:GROUP, by name or number"),
    "group_add": ("list of strings", "further groups of that user, by name or number"),
    "no_new_privileges": ("yes or no", "whether setuid programs, such as sudo, gain no rights"),
    "working_dir": ("string", "the folder in which the program starts"),
    "init": ("yes or no", "whether an init process runs the program, which is process 1 otherwise"),
    "shm_size": ("size", "the size of /dev/shm, as 256m"),
    "tmpfs": ("list of strings", "folders in memory, as /run or /run:size=16m"),
    "files": ("paths with files", "small files from the folder of this one, as /etc/app.conf: ./app.conf; sealed"),
    "healthcheck": (
        "command or table",
        "tells whether it works: a command, or test, interval, timeout, retries, start_period, start_interval, disable",
    ),
    "depends_on": (
        "list or table",
        "containers that it waits for: service_started, service_healthy or service_completed_successfully",
    ),
    "restart": ("always, no, on-failure or unless-done", "with all but always, it is done after exit code 0"),
    "max_restarts": ("integer", "how often on-failure restarts it; by default without end"),
    "stop_grace_period": (
        "duration",
        "how long the program has to end after its stop signal; 10s by default",
    ),
    "stop_signal": ("string", "the signal that asks the program to end, as SIGINT; by default that of the image"),
    "read_only": ("list of strings", "the paths of volumes and files that the program cannot change"),
    "hostname": ("string", "what the container calls itself; by default its name"),
    "registry_login": (
        "yes, no or table",
        "sends your login for a private image, which the farmer can read; or username, and password from a variable",
    ),
}
"""The values and the meaning of each option (``docs/reference/order-files.md``)."""
NAME = "the name by which up finds the reservation; by default that of its network, or of the file"
PUBLISH = "names at which a gateway serves it over HTTPS, as choir:80, or with name, port and gateway"
IN_FILES = {
    "containers.node_id": {"help": "the node it runs on; by default, one with capacity for everything"},
    "containers.entrypoint": {
        "type": "string or list",
        "help": "replaces the entry point and the command of the image",
    },
    "containers.secret_environment": {
        "help": "variables that only the node can read; ${NAME} reads yours, and seals it"
    },
    "containers.volumes": {"help": "the volumes that are mounted into it, as data:/var/lib/data"},
    "containers.network_connection": {"help": "the networks it is connected to; by default the only one, or a new one"},
    "containers.interactive": {"help": "lets the customer use exec and import although others sign changes"},
    "containers.capacity.cpu": {"type": "number", "help": "virtual cores; 0.25 reserves and pays a quarter of one"},
    "containers.volumes.volume_id": {"help": "the volume by its name, as data or 7/data, or by its id, as -2 or 7-2"},
}
"""Where files take more than the models, by the path of the field."""

EXAMPLE = Path(__file__).with_name("explain.yaml")
"""An example of a whole reservation. Its blocks, with an empty line between them, are shown by what they explain."""
TOGETHER = {
    "containers": ("volumes", "networks"),
    "kubernetes": ("networks",),
    "signing_request_provision": ("volumes",),
    "signing_request_delete": ("volumes",),
}
"""The blocks that others need; fields without a block show a volume."""
Name = Annotated[str, Argument(metavar="[PART]", help="A part of the file, such as container.")]


@command("explain", "", "container", "container.capacity", shared=("as_json",))
def explain(session: Session, name: Name = "") -> None:
    """Explain the fields of a reservation file, with an example."""
    parts = _parts()
    name = _find(parts, name) if name else "reservation"
    model = parts[name]
    fields = list(parts[name].properties)
    if name == "reservation":  # in a file, the fields of its data are at the top level, too
        fields = [field for field in fields if field.name in OF_THE_CUSTOMER]
        fields += parts["data_reservation"].properties
    rows = [
        {
            "name": field.name,
            "type": _type(model, field),
            "needed": field.name in NEEDED or f"{name}.{field.name}" in NEEDED,
            "help": field.help,
        }
        for field in fields
    ]
    if name == "reservation":
        rows.append({"name": "name", "type": "string", "needed": False, "help": NAME})
    options = [option for option in drafts.OPTIONS.get(name, ()) if option not in {field.name for field in fields}]
    rows += [
        {"name": option, "type": OPTIONS[option][0], "needed": False, "help": OPTIONS[option][1]} for option in options
    ]
    if name == "containers":
        rows.append({"name": "publish", "type": "list", "needed": False, "help": PUBLISH})
    for row in rows:
        row |= IN_FILES.get(f"{name}.{row['name']}", {})
    document = {"name": name, "url": model.url, "help": model.help, "fields": rows}
    session.result(document, lambda: _page(name, model.help, rows, fields))


def _parts() -> dict[str, schema.Schema]:
    """Return the models of a file by their paths in it, as ``containers.capacity``."""
    registry = drafts.own_registry()
    parts = {"reservation": registry.get(drafts.RESERVATION), "data_reservation": registry.get(drafts.DATA_MODEL)}

    def add(model: schema.Schema, inside: str) -> None:
        for field in model.properties:
            if field.reference:
                parts[f"{inside}{field.name}"] = registry.get(field.reference)
                add(parts[f"{inside}{field.name}"], f"{inside}{field.name}.")

    add(parts["data_reservation"], "")
    return parts


def _find(parts: Mapping[str, schema.Schema], text: str) -> str:
    """Return the path of a part, given its path, url or name, or the name of one of its fields."""
    names = [
        *((name, path) for path, model in parts.items() for name in (path, model.url)),
        *((name.split(".")[-1], path) for path, model in parts.items() for name in (path, model.url[:-2])),
        *((field.name, path) for path, model in parts.items() for field in model.properties),
        *((option, path) for path, options in drafts.OPTIONS.items() for option in options),
        ("publish", "containers"),
    ]
    for wanted in (_bare(text), _bare(text).split(".")[-1]):
        for name, path in names:
            if _bare(name) == wanted:
                return path
    raise NotFound(f'a reservation has no part "{printable(text)}"{schema.near_miss(text, parts)}', next_step="explain")


def _bare(name: str) -> str:
    """Normalise a name: lower case, underscores, and no plural."""
    return ".".join(part.removesuffix("s") for part in name.strip().lower().replace("-", "_").split("."))


def _type(model: schema.Schema, field: schema.Property) -> str:
    letters = field.kind.name
    if field.reference:
        return "list" if letters == "LO" else "fields of its own"
    if field.choices:
        return " or ".join(field.choices)
    if (model.url, field.name) in models.UNITS:
        return "size"
    one = drafts.NAMED.get(field.name) or TYPES.get(letters.removeprefix("L"), "string")
    return f"list of {one.replace('IP address', 'IP addresse')}s" if letters.startswith("L") else one


def _page(name: str, about: str, rows: Sequence[Mapping[str, Any]], fields: Sequence[schema.Property]) -> str:
    """Return the help page of a part: its fields, the commands that explain its own parts, and an example."""
    columns: Sequence[Column[Mapping[str, Any]]] = (
        Column("field", itemgetter("name")),
        Column("takes", itemgetter("type")),
        Column("needed", lambda row: "yes" if row["needed"] else ""),
        Column("what it is", itemgetter("help"), folds=True),
    )
    inside = "" if name in ("reservation", "data_reservation") else f"{name}."
    top = name.split(".")[0]
    last = name.split(".")[-1]
    parts = {part.partition(":")[0].strip(): part for part in EXAMPLE.read_text("utf-8").rstrip().split("\n\n")}
    shown = dict.fromkeys(("customer_tid", top if top in parts else "volumes", last, *TOGETHER.get(top, ())))
    blocks = {
        f"{name}: {about}": table(columns, rows, width=get_terminal_size((100, 0)).columns),
        "More": "\n".join(f"workloadmanager explain {inside}{field.name}" for field in fields if field.reference),
        "Example": "\n".join(parts[name] for name in shown if name in parts),
    }
    return "\n\n".join(f"{paint(Style.HEADING, title)}\n\n{text}" for title, text in blocks.items() if text)
