"""A store: an ordinary app with restic's REST server, a volume and a public name. ``store.sh`` is its program."""

import base64
import hashlib
from importlib.resources import files
from typing import NamedTuple

from ...client.status._labels import AppLabel
from ...errors import Conflict, NotFound, printable
from ...models.documents import Reservation
from ...models.manager import Manager
from ...models.replies import Status
from ...rules import LIVE, list_ended_nodes
from ...rules.reservation._relatives import STORE_LOGINS
from ...schema import near_miss
from .._identity import CustomerReservations
from ..fields import OptionFields, WrittenContainer, WrittenVolume
from ..inputs._options import WrittenOptions
from ..inputs._requirements import image_address
from ..inputs._site_syntax import Publication
from ..inputs._spec import Spec, WorkloadSpec
from ..revisions._base import RevisionBase
from ..revisions._edits import Edit, Edits, edit
from ..revisions._propose import Change
from ._repository import REST_PASSWORD, BackupDestination, Repository, name_repository

STORE_IMAGE = "restic/rest-server:0.13.0"

_DELETED = "BACKUP_DELETED"
_MAX_DELETED = 100  # names that are remembered, for a node that misses some revisions
_PROGRAM = "/usr/local/bin/store"
_PORT = 8000


class BackupStore(NamedTuple):
    """A customer's reservation that runs a restic server, to which other apps send their backups."""

    reservation: Reservation  # with the data of its current revision
    status: Status

    @property
    def name(self) -> str:
        """The name of its reservation."""
        return self.status.name

    @property
    def destination(self) -> BackupDestination:
        """Its public address."""
        return BackupDestination(f"rest:{self.status.sites[0].url}", is_store=True)

    @property
    def node_id(self) -> str:
        """The node that has its data."""
        return self.reservation.data_reservation.containers[0].node_id

    @property
    def node_ids(self) -> frozenset[str]:
        """Its node and its gateway. An app on one of them would die with its backups, and cannot reach them."""
        return frozenset({self.node_id, self.status.sites[0].node_id})

    @property
    def repositories(self) -> list[str]:
        """The URLs of its repositories."""
        logins = self.reservation.data_reservation.containers[0].environment[STORE_LOGINS].split()
        return [f"{self.destination.url}/{login.partition(':')[0]}" for login in logins]

    def check_running(self) -> None:
        """Raise `Conflict` unless it can take backups now."""
        self.check_not_ended()
        for workload in self.status.workloads:
            if workload.stopped or workload.offline or workload.status in ("waiting", "lost"):
                message = f"the store {self.name} does not run: {self.status.summary}"
                raise Conflict(message, next_step=AppLabel.make(self.reservation, self.status).status_command)

    def check_not_ended(self) -> None:
        """Refuse a store that has expired, or has lost its data or its gateway, and say what helps."""
        label = AppLabel.make(self.reservation, self.status)
        workloads = self.status.workloads
        gateway_id = self.status.sites[0].node_id
        ended_nodes = list_ended_nodes(workloads)
        lost_nodes = {workload.node_id for workload in workloads if workload.status == "lost"}
        extension = f"reservation extend {label.argument} --for 30d"
        export = f"workload export {label.argument}/server /data/live backups.tar"
        if self.node_id in ended_nodes:
            message = f"the store {self.name} is deleted with its backups, and only its gateway is left"
            raise Conflict(f"{message}; delete that, and order a new store", next_step=f"down -v {label.selection}")
        if gateway_id in lost_nodes and self.node_id not in lost_nodes:
            message = f"the gateway of the store {self.name} is lost; copy its repositories, and use another store"
            raise Conflict(message, next_step=export)
        if any(not suspension.resumed for suspension in self.status.suspensions):
            raise Conflict(f"the store {self.name} is suspended; choose another one", next_step=export)
        if gateway_id in ended_nodes:
            message = f"the gateway of the store {self.name} has ended; it comes back with an extension that is paid"
            error = Conflict(message, next_step=extension)
            error.add_note(f"If its farmer declines, copy the repositories: workloadmanager {export}")
            raise error
        if self.status.expired:
            raise Conflict(f"the store {self.name} has expired; extend it first", next_step=extension)


def is_store(reservation: Reservation, status: Status) -> bool:
    """Return whether a reservation is a store that its customer has signed, and that lives."""
    containers = reservation.data_reservation.containers
    is_signed = reservation.next_action in LIVE and reservation.customer_signature
    return bool(is_signed and status.sites and containers and STORE_LOGINS in containers[0].environment)


def list_stores(manager: Manager, tid: int) -> list[BackupStore]:
    """Return a customer's stores."""
    return [BackupStore(*entry) for entry in CustomerReservations(manager, tid).list_stores() if is_store(*entry)]


def find_store(manager: Manager, tid: int, name: str) -> BackupStore:
    """Return a customer's store by its name, or raise `NotFound`."""
    stores = {store.name: store for store in list_stores(manager, tid)}
    if store := stores.get(name.strip().lower()):
        return store
    advice = near_miss(name, stores) or "; order one, or give a URL that begins with rest: or s3:"
    raise NotFound(f'you have no store "{printable(name)}"{advice}', next_step="backup store NAME --size 50GiB")


def find_store_of(manager: Manager, tid: int, url: str) -> BackupStore | None:
    """Return the customer's store that has the repository with some URL, if any."""
    return next((store for store in list_stores(manager, tid) if store.destination.has(url)), None)


def make_store_spec(name: str, size: int, image: str = "") -> Spec:
    """Return the order of a store with ``size`` GiB. Its public name is one that no other customer has."""
    fields: WrittenContainer = {
        "flist": image_address(image or STORE_IMAGE, path="--image"),
        "interactive": False,
        "capacity": {"cpu": 1, "memory": 256},
        "environment": {STORE_LOGINS: ""},
        "volumes": [{"volume_id": "data", "mountpoint": "/data"}],
    }
    script = files(__package__).joinpath("store.sh").read_text("utf-8").encode()  # without the CRLF of some clones
    options: OptionFields = {
        "name": "server",
        "entrypoint": [_PROGRAM],
        "command": ["serve"],
        "files": {_PROGRAM: {"content": base64.b64encode(script).decode(), "mode": 0o755}},
        "init": True,
        "millicores": 250,
    }
    publication = Publication(name_repository(name), _PORT)
    server = WorkloadSpec("containers", 0, dict(fields, publish=[publication]), options=WrittenOptions(dict(options)))
    volume_fields: WrittenVolume = {"size": size}
    volume_options: OptionFields = {"name": "data"}
    volume = WorkloadSpec("volumes", 0, dict(volume_fields), options=WrittenOptions(dict(volume_options)))
    return Spec(workloads=[server, volume], name=name)


def resize_store(manager: Manager, store: RevisionBase, size: int, image: str, now: int) -> Change:
    """Build the revision that gives a store ``size`` GiB and another image. What is 0 or empty stays."""
    edits = Edits()
    if image:
        server_id = min(store.current.containers)
        edits.containers[server_id] = Edit(image=image_address(image, path="--image"))
    if size:
        edits.sizes = dict.fromkeys(store.current.volumes, size)
    return edit(manager, store, edits, now)


def admit(manager: Manager, store: RevisionBase, repository: Repository, now: int) -> Change:
    """Build the revision of a store that adds the login of a repository."""
    # rest-server takes SHA-1 or bcrypt. The login has 256 random bits, so a slow hash would add nothing.
    digest = hashlib.sha1(repository.variables[REST_PASSWORD].encode()).digest()  # noqa: S324
    login = f"{repository.name}:{{SHA}}{base64.b64encode(digest).decode()}"
    logins = dict.fromkeys([*_read_list(store, STORE_LOGINS), login])
    return _write_lists(manager, store, {STORE_LOGINS: list(logins)}, now)


def evict(manager: Manager, store: RevisionBase, name: str, now: int) -> Change:
    """Build the revision of a store that deletes the repository with a name, and its trash."""
    logins = _read_list(store, STORE_LOGINS)
    others = [login for login in logins if login.partition(":")[0] != name]
    if others == logins:
        raise NotFound(f"the store {store.current.name} has no repository {printable(name)}")
    deleted = [*_read_list(store, _DELETED), name]
    return _write_lists(manager, store, {STORE_LOGINS: others, _DELETED: deleted[-_MAX_DELETED:]}, now)


def _read_list(store: RevisionBase, variable: str) -> list[str]:
    server = store.current.data["containers"][0]
    return server["environment"].get(variable, "").split()


def _write_lists(manager: Manager, store: RevisionBase, lists: dict[str, list[str]], now: int) -> Change:
    if store.waiting:
        message = f"revision {store.waiting.number} of the store {store.current.name} waits; try again once it runs"
        raise Conflict(message, next_step=store.label.status_command)
    server = store.current.data["containers"][0]
    environment = server["environment"] | {variable: " ".join(words) for variable, words in lists.items()}
    return edit(manager, store, Edits({server["workload_id"]: Edit(environment=environment)}), now)
