"""Builds a draft from a Compose project for the dashboard, which does not have the customer's key."""

from contextlib import AbstractContextManager

from ..errors import InputError
from ._build import Sources, finish
from ._compose_adapter import ProjectFile
from ._defaults import DATA, complete
from ._from_requirements import Draft
from ._options import no_files
from ._placement import part_of, place_workloads
from ._requirements import Requirements
from ._sealing import Secrets
from ._sites import Defaults
from ._types import Fields, Manager
from .compose import Project


class ProjectDraft:
    """A Compose project on its way to a draft. It reads no file and no variable, and contacts no registry.

    Its secrets get no digests, which need the key. So the first `App.revise` that has their values seals them again.

    Attributes:
        part: what it needs from its node.
    """

    def __init__(self, manager: Manager, project: Project, now: int) -> None:
        self._manager, self._now, self._file = manager, now, ProjectFile(project)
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
        manager, written = self._manager, {**self._file.fields[DATA], **more}
        with self.locating():
            options, defaults = self._secrets.options, Defaults(requirements.network)
            draft = place_workloads(
                manager, customer_tid, written, self._with_defaults, options, requirements, defaults
            )
            made = finish(manager, self._file, self._secrets, draft.data, Sources(), self._now)
            InputError.raise_if_any(made.problems)
        return Draft(made.reservation[DATA], draft.access, [*made.remarks, *draft.remarks])
