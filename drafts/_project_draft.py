"""A Compose project as a draft, for somebody who does not have the customer's key."""

from contextlib import AbstractContextManager

from ..errors import InputError
from ._draft import Draft
from ._filling import DATA, complete
from ._nodes import Manager
from ._options import no_files
from ._order import Sources, finish
from ._placing import Fields, part_of, place
from ._project_file import ProjectFile
from ._publishing import Defaults
from ._requirements import Requirements
from ._sealing import Secrets
from .compose import Project


class ProjectDraft:
    """A project on its way to a reservation. It reads no file and no variable, and asks no registry.

    Its secrets get no digests, as those need the key. So the first `App.revise` that has their values seals them anew.

    Attributes:
        part: what it needs of its node.
    """

    def __init__(self, manager: Manager, project: Project, now: int) -> None:
        self._manager, self._now, self._file = manager, now, ProjectFile(project)
        with self.placing():
            self._whole = complete(manager.registry, self._file.fields, now)[DATA]
            self._secrets = Secrets(self._file, self._whole, {}, no_files)
            InputError.raise_if_any(self._file.problems)
        self.part = part_of(self._file.fields[DATA], self._whole, self._secrets.options)

    def placing(self) -> AbstractContextManager[None]:
        """Add the line of the file to the mistakes that a ``with`` block raises."""
        return self._file.placing()

    def make(self, customer_tid: int, wish: Requirements, more: Fields) -> Draft:
        """Return it with complete and sealed data, which has ``more`` fields, such as its end."""
        manager, written = self._manager, {**self._file.fields[DATA], **more}
        with self.placing():
            options, defaults = self._secrets.options, Defaults(wish.network)
            draft = place(manager, customer_tid, written, self._whole, options, wish, defaults)
            made = finish(manager, self._file, self._secrets, draft.data, Sources(), self._now)
            InputError.raise_if_any(made.problems)
        return Draft(made.reservation[DATA], draft.access, [*made.remarks, *draft.remarks])
