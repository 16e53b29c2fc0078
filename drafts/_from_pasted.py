"""Builds a draft from a Compose project for the dashboard, which does not have the customer's key."""

from contextlib import AbstractContextManager

from ..errors import InputError
from ..models.manager import Manager
from .compose import Project
from .finishing._build import Sources, finish
from .finishing._compose_adapter import ProjectFile
from .finishing._sealing import Secrets
from .inputs._defaults import DATA, complete
from .inputs._options import no_files
from .inputs._requirements import Requirements
from .inputs._types import Fields
from .placement._from_requirements import Draft
from .placement._place import part_of, place_workloads
from .placement._sites import Defaults


class ProjectDraft:
    """A Compose project on its way to a draft. It reads no file and no variable, and contacts no registry.

    Its secrets get no digests, which need the key. So the first `App.revise` that has their values seals them again.

    Attributes:
        part: what it needs from its node.
    """

    def __init__(self, manager: Manager, project: Project, now: int) -> None:
        self._manager = manager
        self._now = now
        self._file = ProjectFile(project)
        with self.locating():
            self._with_defaults = complete(manager.registry, self._file.fields, now)[DATA]
            self._secrets = Secrets(self._file, self._with_defaults, {}, no_files)
            InputError.raise_if_any(self._file.problems)
        self.part = part_of(self._file.fields[DATA], self._with_defaults, self._secrets.options)

    def locating(self) -> AbstractContextManager[None]:
        """Add the line in the file to the validation errors that a ``with`` block raises."""
        return self._file.locating()

    def make(self, customer_tid: int, requirements: Requirements, more: Fields) -> Draft:
        """Return the complete, sealed draft. ``more`` has extra fields, such as the expiry."""
        manager = self._manager
        written = {**self._file.fields[DATA], **more}
        with self.locating():
            options = self._secrets.options
            defaults = Defaults(requirements.network)
            draft = place_workloads(
                manager, customer_tid, written, self._with_defaults, options, requirements, defaults
            )
            made = finish(manager, self._file, self._secrets, draft.data, Sources(), self._now)
            InputError.raise_if_any(made.problems)
        return Draft(made.reservation[DATA], draft.access, [*made.remarks, *draft.remarks])
