"""``workloadmanager ls``, ``config``, ``port`` and ``version``."""

from __future__ import annotations

import json
import os
from typing import Annotated

from typer import Argument, Option

from ....errors import InputError, NotFound, printable
from ..._command import PROGRAM, command
from ..._lazy import apps, drafts, rules
from ..._session import Session
from ...reservations._customer import OwnKey, find_signer
from ...reservations._waiting import State
from ..customer._reservation import list_reservations
from ..customer._services import OneService, read_services, select_services
from ..customer._up_files import Name, Owner, open_file
from ..customer._workload_streams import complain


@command("ls", "", "--all")
def list_apps(
    session: Session,
    *,
    with_ended: Annotated[bool, Option("--all", "-a", help="Also list those that are over.")] = False,
    key: OwnKey = "",
) -> None:
    """With --json or --csv, this is reservation list for your own reservations."""
    states = None if with_ended else [state for number, state in enumerate(State) if number in rules.OPEN]
    list_reservations(session, state=states, customer=str(find_signer(session, key).tid))


@command("config", "", "--services", "-f compose.yaml -f compose.prod.yaml", shared=("as_json",))
def print_config(
    session: Session,
    *,
    quiet: Annotated[bool, Option("--quiet", "-q", help="Only check the files.")] = False,
    services: Annotated[bool, Option("--services", help="Print only the names of the services.")] = False,
    volumes: Annotated[bool, Option("--volumes", help="Print only the names of the volumes.")] = False,
    name: Name = "",
) -> None:
    """The output has the values of variables, also passwords. It is no Compose file. This needs no server."""
    import yaml  # slow to load

    file = open_file(session, "")
    project = apps.read_project(file, drafts.Choices(name=name), os.environ)
    if project is None:
        raise InputError(f"{file.source} is no Compose file", next_step="up --check FILE")
    if quiet:
        return
    if services or volumes:
        names = list(project.services if services else project.volumes)
        if names or session.as_json:
            session.result(names, "\n".join(map(printable, names)))
        return
    document = project.as_dict()
    plain = json.loads(json.dumps(document))  # YAML would show tuples and shared values in its own ways
    del plain["notes"]
    session.result(document, yaml.safe_dump(plain, sort_keys=False).rstrip())
    for note in () if session.as_json else project.notes:
        complain(apps.describe_note(note))


@command("port", "web 80")
def print_port(
    session: Session,
    service: OneService,
    port: Annotated[int, Argument(metavar="PORT", min=1, max=65_535, help="The port in the container.")],
    *,
    key: OwnKey = "",
    name: Name = "",
) -> None:
    """It prints a URL for each public name that leads to the port, and each open port of the server that does."""
    reply, (found,) = read_services(session, select_services(Owner(session, key), [service], name, needs_service=True))
    gwid = found.status.workload_id
    urls = [site.url for site in reply.status.sites if (site.workload_id, site.port) == (gwid, port)]
    opened = [public for public, target in found.status.open_ports.items() if target == port]
    if not (urls or opened):
        message = f"port {port} of {found.name} has no public name; give it one with up --publish {found.name}:{port}"
        next_step = f"workload forward {apps.AppLabel.of(reply).name_workload(gwid)} 0:{port}"
        error = NotFound(f"{message}, or reach it from this computer", next_step=next_step)
        error.add_note(f"If it is no website, open it on your own server with up --open {found.name}:{port}.")
        raise error
    document = {"urls": urls, "open_ports": opened} if opened else {"urls": urls}
    addresses = [f"0.0.0.0:{public.removesuffix('/tcp')}" for public in opened]
    session.result(document, "\n".join(map(printable, [*urls, *addresses])))
    if opened and not session.as_json:
        complain("an open port answers at each IPv4 address of the server, but not at localhost")


@command("version", "", "--short", shared=("as_json",))
def print_version(
    session: Session, *, short: Annotated[bool, Option("--short", help="Print only the number.")] = False
) -> None:
    """It asks no server."""
    from importlib import metadata  # slow to load

    version = metadata.version(PROGRAM)
    session.say({"version": version}, version if short else f"{PROGRAM} {version}")
