"""Turns what ``up --backup`` or ``x-workloadmanager`` asks for into the settings of the backup container."""

from collections.abc import Mapping
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from ...errors import InputError
from ...models.manager import Manager
from ..inputs._backup_syntax import BackupSettings
from ..revisions._base import Customer, read_present
from ._container import BackupConfig, read_repository
from ._repository import (
    PASSWORD,
    BackupDestination,
    Repository,
    derive_credentials,
    is_url,
    name_repository,
    read_destination,
)
from ._store import BackupStore, find_store, find_store_of


class PendingRepositoryLogin(NamedTuple):
    """A restic repository whose login must be added to a backup server before an order or revision is signed."""

    store: BackupStore
    repository: Repository


@dataclass(frozen=True)
class BackupChoice:
    """The backup settings that a customer asks for, with the local variables and certificate to reach the target."""

    settings: BackupSettings = field(default_factory=BackupSettings)
    variables: Mapping[str, str] = field(default_factory=dict, repr=False)  # they can have a login
    certificate: bytes = b""

    def resolve(
        self, manager: Manager, customer: Customer, app: str, reservation_id: int = 0
    ) -> tuple[BackupConfig | None, PendingRepositoryLogin | None]:
        """Return the backups of an app, or None to turn them off. A new app has no ``reservation_id``."""
        settings = self.settings
        if settings.is_off:
            return None, None
        if settings == BackupSettings():
            return BackupConfig(), None
        container = None
        copies = {}
        if reservation_id:
            version = read_present(manager, reservation_id, customer).newest
            container = version.backup
            copies = version.kept
        backups = BackupConfig(
            None, settings.every, settings.max_pause, settings.image, settings.keep_days, settings.memory
        )
        if not settings.to:
            if container is None:
                raise InputError("is needed for the other settings of backups: name a store or a URL", path="--backup")
            return backups, None
        destination, store = self._find_destination(manager, customer)
        old = read_repository(container, copies, [customer.key])
        if old and destination.has(old.url):
            renewed = _renew_login(old, destination)
            if renewed == old:
                return backups, None
            return replace(backups, repository=renewed), None
        repository, admission = _open_repository(customer, app, destination, store)
        return replace(backups, repository=repository), admission

    def resolve_for_copy(
        self, manager: Manager, customer: Customer, app: str, source: Repository
    ) -> tuple[BackupConfig, PendingRepositoryLogin | None]:
        """Return the backups of an app that is restored from a repository. By default, its own is beside that."""
        if self.settings.is_off:
            raise InputError("cannot be none, as the backup container restores; turn them off later", path="--backup")
        destination = source.destination
        store = find_store_of(manager, customer.tid, source.url)
        if self.settings.to:
            destination, store = self._find_destination(manager, customer)
        elif destination.is_store and store is None:
            raise InputError(f"is needed, as you have no store at {destination.url} on this grid", path="--backup")
        repository, admission = _open_repository(customer, app, destination, store)
        return BackupConfig(repository), admission

    def _find_destination(self, manager: Manager, customer: Customer) -> tuple[BackupDestination, BackupStore | None]:
        """Return the place that the settings name, with its reservation if it is a store."""
        if not is_url(self.settings.to):
            store = find_store(manager, customer.tid, self.settings.to)
            return replace(store.destination, certificate=self.certificate), store
        try:
            return read_destination(self.settings.to, self.variables, self.certificate), None
        except InputError as error:
            raise InputError(error.message, path="--backup") from error


def _open_repository(
    customer: Customer, app: str, destination: BackupDestination, store: BackupStore | None
) -> tuple[Repository, PendingRepositoryLogin | None]:
    """Return a new repository for an app. Its node creates it."""
    name = name_repository(app)
    repository = destination.make_repository(name, derive_credentials(customer.key, name))
    if store is None:
        return repository, None
    store.check_running()
    return repository, PendingRepositoryLogin(store, repository)


def _renew_login(old: Repository, destination: BackupDestination) -> Repository:
    """Return a repository with the login and the certificate that this computer has. What it lacks stays."""
    variables = old.variables
    if destination.login:
        variables = {**destination.login, PASSWORD: old.variables[PASSWORD]}
    return Repository(old.url, variables, destination.certificate or old.certificate)
