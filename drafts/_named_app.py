"""Reads as much of an app's file as it takes to find its reservation. That loads nothing of the planning."""

from dataclasses import replace

from ..client.status._labels import AppLabel
from ..errors import Conflict, InputError
from ..models.documents import Reservation
from ..models.manager import Manager
from ..models.replies import Status
from ..rules import LIVE, check_name
from ..schema import to_dict
from ._identity import (
    CustomerReservations,
    ProjectOutline,
    describe_mismatch,
    make_outline,
    outline_reservation,
)
from ._reading import read_spec
from .compose import Project, reservation_name
from .inputs._sources import Sources
from .inputs._spec import Spec


class NamedApp:
    """Finds the reservation that an app's Compose file or order file means, for commands that change nothing of it.

    ``file`` is a `Spec`, a Compose project, or the content of the order file ``source``. The reservation's name is the
    first of these: ``name``, the name in the file, the name of the file's network, a name derived from ``folder``.

    Attributes:
        name: the name of the reservation.
        customer_tid: the customer that the file names; 0 if it names none.
        status: that of the live reservation that `find` has found.
    """

    def __init__(
        self,
        manager: Manager,
        file: Spec | Project | str,
        source: str,
        now: int,
        sources: Sources,
        name: str,
        folder: str,
    ) -> None:
        self._manager = manager
        self._now = now
        self._sources = sources
        self._project = file if isinstance(file, Project) else None
        spec = read_spec(manager, file, source, now, sources)
        with spec.locating():
            self._model = spec.with_defaults(manager.registry, now)
        self.customer_tid = spec.customer_tid
        InputError.raise_if_any(check_name(name, "--name") if name else ())
        network = next((network.name for network in self._model.networks), "")
        self.name = name or spec.name or reservation_name(network) or reservation_name(folder)
        self._spec = replace(spec, name=self.name)
        self._is_guessed = not (spec.name or name)
        self._network = network or (folder if self._is_guessed else self.name)
        self._listing: CustomerReservations | None = None
        self.status: Status | None = None
        self._published = set[str]()
        if not self.name:
            raise InputError("is needed, as the file has no name, and its folder gives none", path="--name")

    def _hide_built_images(self) -> Spec:
        """Return the spec without the images of the services that have a build, and without a need for them."""
        built = self._project.list_built() if self._project else []
        return self._spec.with_images(dict.fromkeys(built, ""))

    def find(self, tid: int, listing: CustomerReservations | None = None) -> Reservation | None:
        """Return the customer's reservation with this name, or None. A live one wins over one that is being deleted.

        A reservation without a name is found by the name of its network. ``listing`` is as for `find_deployed`.

        Raises:
            Conflict: the name was only guessed, and services, images or volumes say that this is another project.
        """
        self._listing = listing
        namesakes = self._list_reservations(tid).find_named(self.name, (self.name, self._network))
        live = [(reservation, status) for reservation, status in namesakes if reservation.next_action in LIVE]
        if not live:
            return namesakes[-1][0] if namesakes else None
        reservation, status = live[0]
        self.status = status
        sites = {site.workload_id for site in status.sites}
        self._published = {workload.name for workload in status.workloads if workload.workload_id in sites}
        if self._is_guessed:
            self.refuse_other_project(reservation, status)
        return reservation

    def _list_reservations(self, tid: int) -> CustomerReservations:
        self._listing = self._listing or CustomerReservations(self._manager, tid)
        return self._listing

    def refuse_other_project(self, reservation: Reservation, status: Status) -> None:
        """Raise `Conflict` if services, images or volumes say that a reservation is another project."""
        named = [container for container in self._spec.select("containers") if container.names]
        model = self._hide_built_images().with_defaults(self._manager.registry, self._now)
        volumes = self._project.volumes.values() if self._project else ()
        own_names = {volume.name: volume.own_name for volume in volumes}  # a kept volume is no sign of the same project
        own = make_outline(
            [(container.names[0], to_dict(model.containers[container.index])) for container in named],
            [own_names.get(name) or name for volume in self._spec.select("volumes") for name in volume.names],
        )
        reserved = outline_reservation(reservation, status)
        can_compare = bool(self._project or (own.services and reserved.services))
        if self._project and self._project.inactive:  # their volumes and programs are not in this outline
            active = {name: each for name, each in reserved.services.items() if name not in self._project.inactive}
            reserved = ProjectOutline(active, frozenset())
            can_compare = bool(active)
        if can_compare and (reason := describe_mismatch(own, reserved)):
            label = AppLabel.make(reservation, status)
            message = f"{label} has the name {self.name}, but seems to be another project: {reason}"
            error = Conflict(f"{message}; give another name with --name, or to mean that one, give --name {self.name}")
            if own.programs == reserved.programs:
                advice = f"If you have only edited the file, give --name {self.name}"
                error.add_note(f"{advice}: with another name, up orders a second app.")
            raise error
