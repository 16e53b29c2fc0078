"""Drafts for ``reservation new`` and the dashboard's two forms, which do not have the customer's key."""

from contextlib import AbstractContextManager
from dataclasses import replace
from time import time
from typing import Any, NamedTuple

from ..errors import InputError
from ..models.manager import Manager
from ._carrying import keep_secrets
from ._plan import PlannedData, plan
from .compose import Project, read_project_spec
from .inputs._requirements import Requirements
from .inputs._requirements_spec import read_requirements_spec
from .inputs._sources import Sources
from .inputs._spec import Spec, locating
from .inputs._types import Fields
from .placement._needs import sum_needs
from .sealing._kept import Kept, make_copies


class Draft(NamedTuple):
    """An unregistered, unsigned reservation made from a dashboard form or ``reservation new``, with its notes."""

    data: dict[str, Any]  # the fields of ``data_reservation``
    access: str  # the WireGuard configuration of the customer's computer; empty if it is not in the network
    remarks: list[str]  # notes and warnings for the customer


def draft_of(
    manager: Manager, customer_tid: int, requirements: Requirements, *, asks_registries: bool = False
) -> Draft:
    """Return the workloads for an order file, or for `complete`. A container has its names under ``publish``.

    It fails if no node has the capacity for a part, or no gateway can publish a name. With ``asks_registries``, images
    are checked, and a name without a port gets the port that its image exposes.
    """
    sources = Sources(requirements=requirements, asks_registries=asks_registries)
    made = _plan_requirements(manager, customer_tid, sources, read_requirements_spec(requirements), int(time()))
    data = made.placed
    for wanted, container in zip(requirements.containers, made.spec.select("containers"), strict=True):
        fields = container.get_fields(data)
        (connection,) = container.get_fields(made.data)["network_connection"]
        fields["capacity"]["cpu"] = wanted.cpu  # a file takes a fraction
        fields["network_connection"] = [{name: connection[name] for name in ("network_id", "ipaddress")}]
    for machine in made.spec.select("kubernetes"):
        completed = machine.get_fields(made.data)
        machine.get_fields(data).update({name: completed[name] for name in ("network_id", "ipaddress", "master_ips")})
    return Draft(data, made.access, made.remarks)


def make_draft(
    manager: Manager,
    customer_tid: int,
    requirements: Requirements,
    terms: Fields,
    now: int,
    spec: Spec | None = None,
    *,
    kept: Kept | None = None,
) -> Draft:
    """Return the complete draft of some requirements. ``terms`` has further fields, such as the expiry.

    ``spec`` is what `read_requirements_spec` made of them, if the caller has added to that. ``kept`` gets the
    customer's copies of the secrets, for `append_copies`.
    """
    spec = replace(spec or read_requirements_spec(requirements), terms=terms)
    made = _plan_requirements(manager, customer_tid, Sources(requirements=requirements), spec, now)
    return _finish_draft(manager, customer_tid, made, kept)


def _finish_draft(manager: Manager, customer_tid: int, made: PlannedData, kept: Kept | None) -> Draft:
    if kept is not None and made.plaintexts:
        kept.update(make_copies(manager.phonebook.get(customer_tid).pubkey, made.plaintexts))
    return Draft(made.data, made.access, made.remarks)


def _plan_requirements(manager: Manager, customer_tid: int, sources: Sources, spec: Spec, now: int) -> PlannedData:
    made = plan(manager, spec, customer_tid, sources, now)
    InputError.raise_if_any(made.problems)
    if any(zdb["password"] for zdb in made.data["zdbs"]):
        password = spec.select("zdbs")[0].secrets["password"]
        made.remarks.append(f"The password of the databases is {password}: keep it, it is shown only once.")
    return made


class ProjectDraft:
    """Turns a Compose project into the data of an unregistered reservation, without the customer's signing key.

    It reads no file and no variable, and contacts no registry.

    Its secrets get digests only with a ``digest_key``, as in `Sources`. The first ``up`` that has their values seals
    them again.

    Attributes:
        part: what it needs from its node.
    """

    def __init__(self, manager: Manager, project: Project, now: int, digest_key: bytes = b"") -> None:
        self._digest_key = digest_key
        self._manager = manager
        self._now = now
        self._spec = read_project_spec(project)
        self._plan: PlannedData | None = None
        with self.locating():
            model = self._spec.with_defaults(manager.registry, now)
            InputError.raise_if_any(self._spec.list_missing())
        self.part = sum_needs(self._spec.workloads, model)

    def locating(self) -> AbstractContextManager[None]:
        """Add the line in the file to the validation errors that a ``with`` block raises."""
        return locating(lambda problem: self._spec.locate(self._plan.locate(problem) if self._plan else problem))

    def make(self, customer_tid: int, requirements: Requirements, more: Fields, *, kept: Kept | None = None) -> Draft:
        """Return the complete, sealed draft. ``more`` has further fields; ``kept`` is as for `make_draft`."""
        spec = replace(self._spec, terms=more, name=requirements.network)
        with self.locating():
            self._plan = plan(self._manager, spec, customer_tid, Sources(requirements=requirements), self._now)
            InputError.raise_if_any(self._plan.problems)
            if self._digest_key:
                keep_secrets(None, self._plan, None, digest_key=self._digest_key)
        return _finish_draft(self._manager, customer_tid, self._plan, kept)
