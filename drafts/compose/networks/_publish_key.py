"""The public names of services: ``x-workloadmanager.publish``, and ``--publish``."""

from collections.abc import Collection, Iterator, Sequence
from dataclasses import replace

from ....client.web_names import web_name
from ....common.words import brief
from ....errors import InputError
from ....rules import MAX_SITES
from ....schema import near_miss
from ...inputs._site_syntax import TOO_MANY, Publication, port_in, truth_of
from .._project import Service
from .._reader import ComposeReader, LimitExceeded
from .._service_keys import list_exposed_ports, tcp_ports
from .._tree import SourceValue
from ._open_key import find_mapped_port

_FORM = "the form is SERVICE[:PORT][=NAME]"


def read_names(reader: ComposeReader, listed: SourceValue, given: Sequence[str], left_out: Collection[str]) -> None:
    """Add public names to the services. A name ``given`` on the command line replaces the same one in the file."""
    reader.project.lists_names = listed.content is not None
    found = list[tuple[Service, Publication]]()
    for part, text in _entries(reader, listed, given):
        with reader.at(part):
            if not (part.source and text.partition("=")[0].partition(":")[0].strip() in left_out):
                service, new = _read(reader, part, text)
                if not part.source:
                    found = [each for each in found if each[1].name != new.name or not each[1].origin.source]
                found.append((service, new))
        if len(found) > MAX_SITES:
            raise LimitExceeded(part.problem(TOO_MANY))
    for service, each in found:
        service.publish.append(each)
    reader.project.notes = reader.project.notes_without_ports({service.name for service, _ in found})


def _entries(reader: ComposeReader, listed: SourceValue, given: Sequence[str]) -> Iterator[tuple[SourceValue, str]]:
    """Yield each name as ``SERVICE[:PORT][=NAME]``. A mapping has ``SERVICE[:PORT]`` with one name or several."""
    for table in [listed] if isinstance(listed.content, dict) else listed.items():
        with reader.at(table):
            if isinstance(table.content, dict):
                for key, names in table.content.items():
                    for part in names.items() or [names]:
                        if (truth := truth_of(name := reader.text(part))) is not False:
                            yield part, f"{key}={'' if truth else name}"
            elif (text := reader.text(table)) and (text != "none" or text in reader.project.services):
                yield table, text
    yield from ((SourceValue(text, "--publish"), text) for text in given)


def _read(reader: ComposeReader, part: SourceValue, text: str) -> tuple[Service, Publication]:
    target, _, name = text.partition("=")
    key, _, port = (each.strip() for each in target.partition(":"))
    services = reader.project.services
    if key not in services:
        advice = near_miss(key, services) or f"; there are {brief(', '.join(services), 200) or 'none'}, and {_FORM}"
        raise InputError(f'there is no service "{brief(key, 80)}"{advice}')
    try:
        number = port_in(port)
        name = web_name(name)
    except InputError as error:
        raise InputError(f"{error.message}; {_FORM}") from error
    ports = () if number else tcp_ports(reader, services[key])
    mapped_port = _find_other_side(reader, services[key], number)
    wanted = Publication(name, number, ports=ports, mapped_port=mapped_port, origin=part.problem(""))
    named = f"={name}" if name else ""
    at = f":{number}" if number else ""
    return services[key], replace(
        wanted, port_example=f"{key}:{{}}{named}", name_example="" if name else f"{key}{at}=NAME"
    )


def _find_other_side(reader: ComposeReader, service: Service, port: int) -> int:
    """Return the container's side of a port that the file has only as the host's side; otherwise 0."""
    mapped_port = find_mapped_port(reader, service, port) if port else 0
    if not mapped_port or port in tcp_ports(reader, service):
        return 0
    with reader.aside() as quiet, quiet.at(service.part):
        if port in list_exposed_ports(quiet, service):
            return 0
    return mapped_port
