"""The file of ``up`` and ``down``: finds it as Docker does, and reads a Compose file with its local inputs."""

from __future__ import annotations

import os
from collections.abc import Iterable, Mapping, Sequence
from pathlib import Path
from time import time
from typing import TYPE_CHECKING, Annotated, NamedTuple

from typer import Argument, Option

from ....errors import InputError, NotFound, Problem, printable
from ....words import count
from ..._file_option import get_files
from ..._files import STANDARD, read_text
from ..._lazy import drafts
from ..._session import Session
from ..._text import Column, Style, table
from ...reservations._customer import find_customer
from ...reservations._order_file import sources_for

if TYPE_CHECKING:
    from ....models.documents import Reservation

FILE = "A Compose file or an order file; - is stdin. By default compose.yaml, here or in a folder above."
FileName = Annotated[str, Argument(metavar="[FILE]", help=FILE)]
NAME = "The name of the reservation; by default COMPOSE_PROJECT_NAME, or that in the file, or that of the folder."
Name = Annotated[str, Option("--name", metavar="NAME", help=NAME)]


class File(NamedTuple):
    """A Compose file or an order file."""

    source: str  # its name in messages
    text: str
    path: Path | None  # None for stdin
    is_found: bool = False  # whether nobody named it
    overlays: Sequence[tuple[str, str]] = ()  # the name and the content of each Compose file to merge into it
    outer_env: Path | None = None  # as in `drafts.ComposeFiles`

    def project(
        self, choices: drafts.Choices, owner: Owner | None = None, variables: Mapping[str, str] = os.environ
    ) -> drafts.Project | None:
        """Return what a Compose file says; None for an order file. Without ``owner``, no reservation is looked at."""
        if not self.overlays and not drafts.is_compose(self.text, self.source):
            self._refuse_choices(choices)
            return None
        return drafts.read_compose(
            self.text,
            self.source,
            drafts.folder_at(self.path.parent) if self.path else None,
            variables,
            choices,
            merges_override=self.is_found,
            may_keep=owner is not None,
            folder_name=self.folder.resolve().name,
            find_deployed=owner.find_deployed if owner else None,
            overlays=self.overlays,
            outer_env=self.outer_env,
        )

    def _refuse_choices(self, choices: drafts.Choices) -> None:
        """Refuse the options that an order file does not take."""
        if choices.publish:
            options = "--publish is"
        elif choices.profiles:
            options = "--profile is"
        elif choices.registry:
            options = "--registry is"
        elif choices.images or choices.cpus or choices.memory or choices.volume_sizes:
            options = "--image, --cpu, --memory and --volume-size are"
        else:
            return
        raise InputError(f"{options} for Compose files: edit {self.source}")

    @property
    def folder(self) -> Path:
        """Where its local files are."""
        return self.path.parent if self.path else Path()

    def app(self, session: Session, project: drafts.Project | None, sources: drafts.Sources, name: str) -> drafts.App:
        """Return the app that the file describes. By default it is named after a Compose file's folder, or the file."""
        guess = self.path.stem if self.path else ""
        if project:
            guess = self.folder.resolve().name
        return drafts.App(session.manager, project or self.text, self.source, int(time()), sources, name, guess)


class Owner(NamedTuple):
    """The customer of an app, by the value of ``--key``. Her key is opened at its first use."""

    session: Session
    key: str

    def find_customer(self, tid: int = 0) -> drafts.Customer:
        """Return who signs. ``tid`` is the customer that a file names; 0 if it names none."""
        return find_customer(self.session, self.key, tid)

    def find_deployed(self, name: str) -> drafts.Deployed:
        """Return what her reservation with some name has."""
        return drafts.find_deployed(self.session.manager, self.find_customer().tid, name)


def open_file(session: Session, typed: str) -> File:
    """Read a file, or those of ``-f``, or the Compose files of a folder: by default this one, or the nearest above."""
    if names := get_files(session):
        if typed:
            raise InputError(f"takes one file; to merge {printable(typed)} too, put -f before it", path="--file")
        return _read_files(names)
    if typed == STANDARD or (typed and not Path(typed).is_dir()):
        return _read_file(typed)
    found = _find_files(typed)
    if found is None:
        where = f"in {printable(typed)}" if typed else "in this folder or above it"
        error = NotFound(f"there is no compose.yaml {where}; write one, or name a Compose file or an order file")
        error.add_note("This one runs a web server: services: {web: {image: nginx}}")
        raise error
    file = _read_files([str(path) for path in found.paths])
    return file._replace(is_found=found.is_default, outer_env=found.outer_env)


def _read_files(names: Sequence[str]) -> File:
    first, *others = map(_read_file, names)
    return first._replace(overlays=[(file.source, file.text) for file in others])


def _read_file(name: str) -> File:
    if name == STANDARD:
        return File("stdin", read_text(name), None)
    if not os.path.lexists(name):
        raise NotFound(f"there is no file {printable(name)}")
    return File(name, read_text(name), Path(name))


def _find_files(typed_folder: str) -> drafts.ComposeFiles | None:
    """Return the Compose files of a folder, or else the nearest ones. A typed folder wins over the shell's choice."""
    if typed_folder:
        variables = {name: text for name, text in os.environ.items() if name != "COMPOSE_FILE"}
        return drafts.find_compose_files(Path(typed_folder), variables)
    for folder in (Path(), *Path.cwd().parents):
        if found := drafts.find_compose_files(folder, os.environ):
            return found
    return None


def ask_for_passwords(file: File, choices: drafts.Choices, owner: Owner, *, may_ask: bool) -> drafts.Project | None:
    """Return what a Compose file says, with the passwords that new services lack, if somebody can type them."""
    from ..._key_files import ask_secret  # slow to load

    session = owner.session
    project = file.project(choices, owner)
    if not (project and project.unset_passwords and may_ask and session.can_ask):
        return project
    session.note("The file reads passwords that are not set. Type each, and keep it; Enter leaves it empty.", "")
    typed = {name: ask_secret(f"{printable(name)}: ", name) for name in project.unset_passwords}
    return file.project(choices, owner, os.environ | {name: text for name, text in typed.items() if text})


def list_services_here(owner: Owner) -> list[str]:
    """Return the services of the nearest Compose file, in lower case; none if there is no such file."""
    if not (get_files(owner.session) or _find_files("")):
        return []
    project = open_file(owner.session, "").project(drafts.Choices(), owner)
    return [service.lower() for service in project.services] if project else []


def open_app(session: Session, owner: Owner, file: str, name: str) -> drafts.App:
    """Return the app of a file, for a command that orders nothing of it. With a name, no file is needed."""
    if name and not file:
        return drafts.App(session.manager, drafts.Project(), "", 0, drafts.Sources(), name, "")
    opened = open_file(session, file)
    try:
        project = opened.project(drafts.Choices(name=name), owner)
    except InputError as error:
        error.add_note(f"Without the file: {session.command_line(f'{session.info_name} --name NAME')}")
        raise
    return opened.app(session, project, sources_for(opened.folder, (), drafts.Requirements()), name)


def find_reservation(session: Session, owner: Owner, app: drafts.App) -> tuple[drafts.Customer, Reservation]:
    """Return the customer of an app, and its reservation. Another project's with the same name is refused."""
    customer = owner.find_customer(app.customer_tid)
    found = app.find(customer.tid)
    if found is None:
        raise NotFound(f"{session.name_of(customer.tid)} has no reservation {app.name}", next_step="reservation list")
    return customer, found


def by_name(option: str, texts: Iterable[str] | None, example: str) -> Mapping[str, str]:
    """Return the values of an option that is repeated as ``NAME=VALUE``."""
    values = {}
    for text in texts or ():
        name, _, value = (part.strip() for part in text.partition("="))
        if not (name and value):
            raise InputError(f'"{printable(text)}" needs a name and a value, as in {example}', path=option)
        if name in values:
            raise InputError(f"names {printable(name)} twice", path=option)
        values[name] = value
    return values


def note_text(note: Problem) -> str:
    """Return a note on a Compose file, with the command of its workaround."""
    return f"{note}; if it is a website, use {note.next_step}" if note.next_step else str(note)


def check_file(session: Session, file: File, choices: drafts.Choices, *, build: bool) -> None:
    """Show what a file would order, or refuse it. This asks no server, and builds nothing."""
    if project := file.project(choices):
        project.notes += drafts.check_builds(project, file.folder, build=build)
        _say_project(session, file, project)
        return
    data = drafts.check_order_file(
        file.text, file.source, int(time()), sources_for(file.folder, (), drafts.Requirements())
    )
    numbers = {kind: len(data.get(kind, ())) for kind in ("containers", "volumes", "zdbs", "networks", "kubernetes")}
    session.say(numbers, f"{file.source} is a well-formed order file; --dry-run also checks its names and limits.")


def _describe_image(service: drafts.Service) -> str:
    image = service.image.removeprefix("docker://")
    if service.build is None:
        return image
    built = f"built from {service.build.context}"
    return f"{image}, or {built}" if image else built


def _say_project(session: Session, file: File, project: drafts.Project) -> None:
    columns: list[Column[drafts.Service]] = [
        Column("service", lambda service: service.name),
        Column("image", _describe_image),
        Column("cores", lambda service: f"{service.millicores / 1000:g}", right=True),
        Column("memory", lambda service: f"{service.memory} MiB", right=True),
        Column(
            "volumes", lambda service: ", ".join(f"{name}:{mountpoint}" for mountpoint, name in service.volumes.items())
        ),
    ]
    services = list(project.services.values())
    if any(service.publish for service in services):
        columns.append(
            Column("publishes", lambda row: ", ".join(name.name or "its default name" for name in row.publish))
        )
    session.result(project.as_dict(), table(columns, services))
    for note in project.notes:
        session.note(note_text(note), Style.WARNING)
    if project.shell_variables:
        session.note(f"It reads these variables of your shell: {', '.join(project.shell_variables)}.")
    parts = f"{count(len(project.services), 'service')} and {count(len(project.volumes), 'volume')}"
    sources = " with ".join([file.source, *(source for source, _ in file.overlays)])
    session.note(f"{sources} can be ordered: {parts}.")
