"""Presents a Compose project as an `OrderFile`, so that both take the same steps to a reservation."""

from collections import defaultdict

from ...errors import Problem
from ..compose import Project
from ..inputs._defaults import DATA
from ..inputs._order_file import OrderFile
from ._secret_digests import Need


class ProjectFile(OrderFile):
    """The fields of a Compose project, which names no customer, expiry, node or network."""

    def __init__(self, project: Project) -> None:
        self.project = project
        self.name = project.name
        self.fields = {DATA: project.data()}
        self.options = {}
        self.listed_options = []
        self.option_owners = []
        self.problems = []
        self.published = []
        self._names = {}
        self._no_objects = set()

    @property
    def is_json(self) -> bool:
        """Always false."""
        return False

    def states(self, kind: str, position: int, field: str) -> bool:
        """Return whether the customer set a size, rather than leaving the default."""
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
        """Return the variables and files that each container depends on."""
        found = defaultdict[tuple[str, int], list[Need]](list)
        services = list(self.project.services)
        for each in self.project.readings:
            label = f"{each.field}.{each.name}" if each.name else each.field
            need = Need(label, each.written, each.given, each.unset, each.refusal)
            found["containers", services.index(each.service)].append(need)
        return found

    def _located(self, problem: Problem) -> Problem:
        return self.project.located(self._at_workload(problem))
