"""``workloadmanager reservation new``: writes a reservation file from options and answers."""

from __future__ import annotations

import os
import sys
from collections.abc import Callable, Sequence
from dataclasses import replace
from itertools import chain
from pathlib import Path
from shlex import quote
from typing import TYPE_CHECKING, Annotated, NamedTuple

import typer
from typer import Argument, Option

from ....common.amounts import duration_in, millicores_in, size_in
from ....common.words import DAY
from ....errors import InputError, NotFound, Unavailable, WorkloadManagerError, printable
from ..._command import command
from ..._files import STANDARD, open_output, read_text, refuse_existing
from ..._lazy import apps, drafts, rules
from ..._session import Session
from ...reservations._access import Access, NoAccess, access_folder_problem, check_access_file, write_access_file
from ...reservations._sites import Gateway, naming_node_options

if TYPE_CHECKING:
    from ....models.documents import UserEntry

DURATION = "30 days"
MAX_VOLUME_SIZE = 1024 * 1024  # in GiB; more is refused by the registration
MIN_MILLICORES = 10  # less is refused by the registration
SSH_KEYS = ("id_ed25519.pub", "id_ecdsa.pub", "id_rsa.pub")
IN_A_NETWORK = "is for containers, databases and kubernetes machines, which are in a network"

Several = list[str] | None
CONTAINER = "Run a container of this image, as nginx:1.27, or of a flist; can be repeated."
VARIABLE = "An environment variable of the containers; can be repeated."
VOLUME = "A volume, mounted in the containers at PATH; can be repeated."
HIDDEN = "A variable that only the node can read. Its value is read from your own variable NAME, or the terminal."
PUBLISH = "Serve the first container over HTTPS. A name with a dot is a whole host name; can be repeated."
NODE = "A node to use; with several, they take turns. By default, nodes with free capacity."


@command(
    "reservation new",
    "shop.yaml",
    "shop.yaml --container redis:7 --volume 10GiB:/data",
    "choir.yaml --container nginx:stable --publish choir",
    "cluster.yaml --kubernetes 3 --ssh-key ~/.ssh/id_ed25519.pub --yes",
)
def new(
    session: Session,
    file: Annotated[str, Argument(metavar="FILE", help="A new .yaml, .toml or .json file; - is stdout.")],
    *,
    customer: Annotated[str, Option(metavar="TID|NAME", help="The user who orders it.")] = "",
    container: Annotated[Several, Option(metavar="IMAGE", help=CONTAINER)] = None,
    cpu: Annotated[str, Option(metavar="N", help="Cores of each container, as 2 or 0.25.")] = "1",
    memory: Annotated[str, Option(metavar="SIZE", help="Memory of each container.")] = "1GiB",
    env: Annotated[Several, Option(metavar="NAME=VALUE", help=VARIABLE)] = None,
    secret: Annotated[Several, Option(metavar="NAME", help=HIDDEN)] = None,
    volume: Annotated[Several, Option(metavar="SIZE[:PATH]", help=VOLUME)] = None,
    publish: Annotated[Several, Option(metavar="NAME[:PORT]", help=PUBLISH)] = None,
    gateway: Gateway = "",
    zdb: Annotated[Several, Option(metavar="SIZE", help="A 0-db namespace; can be repeated.")] = None,
    kubernetes: Annotated[int, Option(metavar="N", min=0, help="A Kubernetes cluster of N machines.")] = 0,
    ssh_key: Annotated[str, Option(metavar="FILE", help="The public key that can log in to these machines.")] = "",
    duration: Annotated[str, Option("--for", metavar="TIME", help='How long it runs, as "30 days".')] = "",
    node: Annotated[Several, Option(metavar="NODE", help=NODE)] = None,
    country: Annotated[str, Option(metavar="COUNTRY", help="Use only nodes in this country.")] = "",
    access: Access = "",
    no_access: NoAccess = False,
    yes: Annotated[bool, Option("--yes", help="Ask nothing, and use the defaults.")] = False,
) -> None:
    """Create a file for a reservation of containers, volumes or a cluster. Change it, then register it.

    At a terminal, you are asked for what the options leave out. Nodes, keys and addresses are chosen for you.
    """
    files = _new_files(session, file, access, no_access=no_access)
    if ssh_key and not kubernetes:
        raise InputError("is for kubernetes machines; a container can get a key with --env", path="--ssh-key")
    disks = [_volume(text) for text in volume or ()]
    images = [drafts.image_address(text, path="--container") for text in container or ()]
    one = _container(
        cpu, memory, env or [], secret or [], [(size, mountpoint) for size, mountpoint in disks if mountpoint]
    )
    one.publish = [drafts.publication_of(text, path="--publish") for text in publish or ()]
    requirements = drafts.Requirements(
        containers=[replace(one, image=image, publish=() if at else one.publish) for at, image in enumerate(images)],
        disks=[size for size, mountpoint in disks if not mountpoint],
        zdbs=[_disk(text, "--zdb") for text in zdb or ()],
        machines=kubernetes,
        nodes=node or [],
        country=country,
        gateway=gateway,
        network="network" if file == STANDARD else Path(file).stem,
        with_access=not no_access,
    )
    questions = OptionPrompts(defaults=yes)
    user = _customer(session, customer, questions)
    _complete(session, requirements, one, ssh_key, questions)
    duration = _duration(duration or questions.answer("--for", "Duration", _suggest_duration(session), _duration))
    questions.refuse_unanswered()
    _write(session, files, user, duration, _draft(session, user.id, requirements, access))


def _customer(session: Session, text: str, questions: OptionPrompts) -> UserEntry:
    """Return the customer: from the option, the login, the only user, or the answer."""
    manager = session.manager
    role, _, own = (session.option("role") or "").partition(":")
    text = text or (own if role == "user" else "")
    if not text:
        users = manager.phonebook.list()
        if not users:
            raise NotFound("there are no users yet", next_step="user add NAME")
        if len(users) == 1:
            return users[0]
        default = next((user for user in users if session.keyring().name_of(user.pubkey)), users[0]).name
        text = questions.answer("--customer", "Customer", default, lambda answer: drafts.user_of(manager, answer))
    return manager.phonebook.get(drafts.user_of(manager, text))


def _draft(session: Session, customer_tid: int, requirements: drafts.Requirements, access: str) -> drafts.Draft:
    """Make the reservation, as files have it: with the names of nodes, and sizes with their units.

    If its key cannot be stored, the customer's own computer stays out of the network.
    """
    problem = (
        access_folder_problem(session) if requirements.has_network and requirements.with_access and not access else ""
    )
    requirements.with_access = requirements.with_access and not problem
    if requirements.gateway and not requirements.has_network:
        raise InputError(IN_A_NETWORK, path="--gateway")
    try:
        with naming_node_options():
            draft = drafts.draft_of(session.manager, customer_tid, requirements, asks_registries=apps.asks_registries())
    except InputError as error:
        of_images = [problem for problem in error.errors if problem.path.endswith(".flist")]
        InputError.raise_if_any(replace(problem, path="--container") for problem in of_images)
        raise
    if problem:
        draft.remarks.append(f"Your own computer is not in the network, as its key cannot be kept: {problem}")
    workloads = list(chain(*draft.data.values()))
    parts = [
        part
        for workload in workloads
        for part in (workload, *workload.get("network_resources", ()))
        if "node_id" in part
    ]
    node_ids = {part["node_id"] for part in parts}
    names = session.manager.directory.names_of(node_ids)
    for part in parts:
        part["node_id"] = names.get(part["node_id"], part["node_id"])
        if "type" in part or "disk_type" in part:
            part["size"] = f"{part['size']} GiB"
        if "publish" in part:
            draft.remarks.extend(
                f"Once it runs, it answers everybody at https://{publication.name}" for publication in part["publish"]
            )
            part["publish"] = [
                publication.as_dict() | {"gateway": names.get(publication.gateway, publication.gateway)}
                for publication in part["publish"]
            ]
        if "capacity" in part:
            memory = part["capacity"]["memory"]
            part["capacity"]["memory"] = f"{memory} MiB" if memory % 1024 else f"{memory // 1024} GiB"
    draft.remarks.extend(apps.warn_of_offline_nodes(session.manager, node_ids))
    return draft


class NewFiles(NamedTuple):
    """The paths of the order file and the WireGuard configuration that ``reservation new`` writes."""

    order: str
    form: str  # the format of the order file
    access: str  # the file for wg-quick; empty to keep it with the keys


def _new_files(session: Session, file: str, access: str, *, no_access: bool) -> NewFiles:
    """Return the files to write. Their names are checked before any question is asked."""
    refuse_existing(file)
    check_access_file(access, no_access=no_access)
    return NewFiles(file, "json" if session.as_json and file == STANDARD else drafts.format_of(file), access)


def _suggest_duration(session: Session) -> str:
    from ....drafts.placement._duration import find_grid_duration  # slow to load

    return f"{find_grid_duration(session.manager) // DAY} days"


def _duration(text: str) -> str:
    if not duration_in(text):
        raise InputError(f'"{text}" is not a duration; example: "{DURATION}"', path="--for")
    return text


def _write(session: Session, files: NewFiles, user: UserEntry, duration: str, draft: drafts.Draft) -> None:
    """Write the file, and the one for wg-quick if there is one; both or none."""
    file, form, access = files
    if access and "networks" not in draft.data:
        raise InputError(IN_A_NETWORK, path="--access")
    if access and not draft.access:
        message = "your computer cannot connect to the network: none of its nodes has a public address"
        raise Unavailable(message, path="--access")
    who = user.id if user.name.isdecimal() else user.name  # as old names can be numbers
    try:
        fields = {"customer_tid": who, "expiration_reservation": duration, **draft.data}
        data = drafts.write_order_text(fields, form).encode()
    except UnicodeEncodeError as error:
        raise InputError("an option is not valid UTF-8") from error
    remarks = list(draft.remarks)
    with open_output(file) as stream:
        stream.write(data)
        if draft.access:
            (network,) = draft.data["networks"]
            remarks.append(write_access_file(session, access, network["name"], draft.access))
    if file == STANDARD:
        sys.stderr.writelines(f"{printable(remark)}\n" for remark in remarks)
        return
    session.say({"file": file, "remarks": remarks}, f"Wrote {file}. Check it, and edit what you like.")
    for remark in remarks:
        session.note(remark)
    key = session.keyring().name_of(user.pubkey) or "KEY"
    session.next_step(f"reservation register {quote(file)} --sign-with {quote(key)}")


def _complete(
    session: Session,
    requirements: drafts.Requirements,
    one: drafts.ContainerRequirements,
    ssh_key: str,
    questions: OptionPrompts,
) -> None:
    """Ask for what the options leave out of the workloads. ``one`` is a container without its image."""
    for_containers = one.environment or one.secret_environment or one.mounts or one.publish
    if not requirements.containers and (for_containers or not (requirements.disks or requirements.has_network)):
        requirements.containers = [one]
        default = drafts.default_image(session.manager, requirements)
        one.image = drafts.image_address(questions.answer("--container", "Image to run", default, drafts.image_address))
    if requirements.machines and not ssh_key:
        own = (Path.home() / ".ssh" / name for name in SSH_KEYS)
        default = next((str(path) for path in own if path.is_file()), "")
        ssh_key = questions.answer("--ssh-key", "File of the SSH public key for the machines", default, _ssh_keys)
    requirements.ssh_keys = _ssh_keys(ssh_key) if ssh_key else []


def _container(
    cpu: str, memory: str, environment: Sequence[str], secrets: Sequence[str], mounts: Sequence[tuple[int, str]]
) -> drafts.ContainerRequirements:
    names = [("--secret", f"{name}=") for name in secrets]  # a secret may have to be typed, so it is asked for last
    variables = drafts.variables_of([*(("--env", text) for text in environment), *names])
    return drafts.ContainerRequirements(
        cpu=_cores(cpu),
        memory=size_in(memory, "MiB", path="--memory"),
        environment={name: value for name, value in variables.items() if name not in secrets},
        secret_environment={name: _secret(name) for name in secrets},
        mounts=mounts,
    )


def _cores(text: str) -> float:
    millicores = millicores_in(text, path="--cpu")
    if millicores < MIN_MILLICORES:
        raise InputError(f"is less than the minimum, {MIN_MILLICORES / 1000} cores", path="--cpu")
    return rules.cores_of(millicores)


def _volume(text: str) -> tuple[int, str]:
    size, colon, mountpoint = text.partition(":")
    if colon and not mountpoint.startswith("/"):
        message = f'"{mountpoint}" is not an absolute path in the container; example: 10GiB:/data'
        raise InputError(message, path="--volume")
    return _disk(size, "--volume"), mountpoint


def _disk(text: str, option: str) -> int:
    size = size_in(text, "GiB", path=option)
    if not 0 < size <= MAX_VOLUME_SIZE:
        raise InputError(f'"{text}" is not a valid size for a volume: use 1GiB to 1PiB', path=option)
    return size


def _secret(name: str) -> str:
    """Return a secret from an environment variable or the terminal. Other users could see an argument."""
    if (given := os.environ.get(name)) is not None:
        return given
    if "=" in name:
        raise InputError("give only its NAME, and the secret in an environment variable of this name", path="--secret")
    from ..._key_files import ask_secret  # slow to load

    return ask_secret(f"The secret {name}: ", name)


def _ssh_keys(file: str) -> list[str]:
    return drafts.ssh_keys_of(read_text(str(Path(file).expanduser())), file, path="--ssh-key")


class OptionPrompts:
    """Asks for the values of missing options at a terminal; elsewhere it reports them all at once.

    With ``defaults`` it asks nothing, and takes the defaults.
    """

    def __init__(self, *, defaults: bool) -> None:
        self._defaults = defaults
        self._unanswered: list[str] = []

    def answer(self, option: str, question: str, default: str, check: Callable[[str], object]) -> str:
        """Return the value of an option. Ask until ``check`` accepts the answer. An empty default means none."""
        if self._defaults and default:
            return default
        if self._defaults or not (sys.stdin.isatty() and sys.stderr.isatty()):
            self._unanswered.append(option)
            return default
        while True:
            answer: str = typer.prompt(question, default=default or None, err=True)
            try:
                check(answer)
            except WorkloadManagerError as error:
                typer.echo(printable(error.message), err=True)
            else:
                return answer

    def refuse_unanswered(self) -> None:
        """Refuse to continue if options are missing and there was no terminal."""
        options = ", ".join(self._unanswered)
        if options and self._defaults:
            raise InputError(f"there is no default for {options}: give a value")
        if options:
            raise InputError(f"options are missing: give {options}, or use --yes for the defaults")
