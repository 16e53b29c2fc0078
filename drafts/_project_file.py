"""A Compose project in the form of an order file, so that both take the same way to a reservation."""

from collections import defaultdict

from ..errors import Problem
from ._file import OrderFile
from ._filling import DATA
from ._keeping import Need
from .compose import Project


class ProjectFile(OrderFile):
    """The fields of a project. It names no customer, end, node or network."""

    def __init__(self, project: Project) -> None:
        self.project, self.name, self.fields = project, project.name, {DATA: project.data()}
        self.options, self.listed_options, self.option_owners, self.problems = {}, [], [], []
        self.published, self._names, self._no_objects = [], {}, set()

    @property
    def is_json(self) -> bool:
        """It is not."""
        return False

    def states(self, kind: str, position: int, field: str) -> bool:
        """Tell whether a size is no default."""
        if kind == "volumes":
            return list(self.project.volumes.values())[position].is_stated
        return field in list(self.project.services.values())[position].stated

    def names_of(self, kind: str, position: int) -> list[str]:
        """Return the name of a service, or those of a volume."""
        if kind == "containers":
            return [list(self.project.services)[position]]
        volume = list(self.project.volumes.values())[position]
        return list(filter(None, (volume.name, volume.other_name)))

    def needs(self) -> dict[tuple[str, int], list[Need]]:
        """Return what each container reads that another computer may lack."""
        found, services = defaultdict[tuple[str, int], list[Need]](list), list(self.project.services)
        for each in self.project.readings:
            label = f"{each.field}.{each.name}" if each.name else each.field
            need = Need(label, each.written, each.given, each.unset, each.refusal)
            found["containers", services.index(each.service)].append(need)
        return found

    def _placed(self, problem: Problem) -> Problem:
        return self.project.placed(self._at_workload(problem))
