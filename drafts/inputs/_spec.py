"""What a customer asks for, however she wrote it. Each reader makes a `Spec`, and `plan` makes a reservation of it.

So Compose files, order files, flags and forms are placed, checked and sealed alike. A workload keeps the fields of its
model as plain data: an order file can set each of them, and classes of our own would repeat the models.
"""

from collections.abc import Callable, Collection, Iterable, Iterator, Mapping, Sequence
from contextlib import AbstractContextManager, contextmanager
from dataclasses import dataclass, field, replace
from typing import NamedTuple

from ...errors import InputError, Problem
from ...models.documents import Data
from ...rules.hosting._signed_text import SharedFolders
from ...schema import Registry
from ._defaults import DATA, fill_defaults
from ._options import WrittenOptions
from ._types import Fields

Locate = Callable[[Problem], Problem]
"""Returns a validation error with another path, and with its file and line if these are known."""


LEAST_SIZE = "least_size"
"""Among what is stated of a volume, this says that it keeps a larger size."""


class LocalInput(NamedTuple):
    """A record that a value of an ordered container comes from a variable or file that another computer may lack."""

    label: str  # as in the option ``secrets``; or ``image``, or ``env_file``
    written: str  # the string before interpolation, which is the same on every computer
    given: Mapping[str, str]  # the variables that are set
    unset: tuple[str, ...]  # the variables that are not, or the file that is missing
    refusal: Problem | None = None  # the error to raise unless the reservation has the value already


@dataclass(frozen=True)
class WorkloadSpec:
    """One workload as the customer described it: a container, volume, 0-db, network or Kubernetes machine.

    Attributes:
        kind: its list in a reservation, such as ``containers``.
        index: its position there.
        fields: the fields of its model that the customer gave. A container has its public names under ``publish``.
        names: its name, followed by others that it may have in a running reservation.
        stated: which of ``cpu``, ``memory`` and ``size`` the customer gave. A revision keeps the others.
        secrets: the plaintexts to seal, by variable for a container, and else by field. None is one that is missing.
        needs: the variables and files that it depends on.
        group: workloads with the same number get the same node, unless they name one.
        is_worker: whether it is a Kubernetes machine that joins the first one.
    """

    kind: str
    index: int
    fields: Fields = field(repr=False)
    names: Sequence[str] = ()
    stated: Collection[str] = ()
    options: WrittenOptions = field(default_factory=WrittenOptions, repr=False)
    secrets: Mapping[str, str | None] = field(default_factory=dict, repr=False)
    needs: Sequence[LocalInput] = field(default=(), repr=False)
    group: int = 0
    is_worker: bool = False

    @property
    def path(self) -> str:
        """Its path in the errors of a reservation."""
        return f"{DATA}.{self.kind}[{self.index}]"

    def get_fields(self, data: Fields) -> Fields:
        """Return its entry in the data of a reservation that was made from its `Spec`."""
        fields: Fields = data[self.kind][self.index]
        return fields


@dataclass(frozen=True, kw_only=True)
class Spec:
    """The parsed order of a customer, before nodes are chosen, the server checks it, or its secrets are encrypted.

    Attributes:
        workloads: in the order in which they get their ids.
        terms: the other fields of ``data_reservation``, such as the expiry and the co-signers.
        name: that of the reservation; empty if none was given.
        customer_tid: the customer that it names; 0 if it names none.
        replaces: the id of the reservation whose name it shares, after a move or a restore.
        sharing: the shared folders of the server; None if the customer has not named any, nor said ``none``.
        listed_options: the list ``options``, if the customer wrote one in the API's form.
        lists_names: whether its public names are all that the app is to have.
        omits_unsealable: whether secrets for a node without a known key are left out, and not refused.
        problems: the errors that its reader found. The invalid fields are left out.
        remarks: notes and warnings for the customer.
        sealed: the result of `describe_sealed`.
        locate: finds what the customer wrote for a path of the reservation.
    """

    workloads: Sequence[WorkloadSpec] = ()
    terms: Fields = field(default_factory=dict)
    name: str = ""
    customer_tid: int = 0
    metadata: str = ""
    replaces: int = 0
    sharing: SharedFolders | None = None
    listed_options: Sequence[object] = ()
    lists_names: bool = False
    omits_unsealable: bool = False
    problems: Sequence[Problem] = ()
    remarks: Sequence[str] = ()
    sealed: str = ""
    locate: Locate = lambda problem: problem

    def select(self, *kinds: str) -> list[WorkloadSpec]:
        """Return the workloads of some kinds, in the order of these."""
        return [workload for kind in kinds for workload in self.workloads if workload.kind == kind]

    def list_groups(self) -> list[list[WorkloadSpec]]:
        """Return the workloads of each group, in the order of the groups' numbers."""
        groups = dict[int, list[WorkloadSpec]]()
        for workload in self.workloads:
            groups.setdefault(workload.group, []).append(workload)
        return [groups[number] for number in sorted(groups)]

    def list_missing(self) -> list[Problem]:
        """Return an error for each missing variable or file. Only a running reservation can do without them."""
        return [need.refusal for workload in self.workloads for need in workload.needs if need.refusal]

    def with_images(self, images: Mapping[str, str]) -> Spec:
        """Return it with the images of some containers, by their names."""
        workloads = list(self.workloads)
        for position, workload in enumerate(workloads):
            if workload.kind == "containers" and workload.names and workload.names[0] in images:
                fields = {**workload.fields, "flist": images[workload.names[0]]}
                needs = [need for need in workload.needs if need.label != "image"]
                workloads[position] = replace(workload, fields=fields, needs=needs)
        return replace(self, workloads=workloads)

    def as_data(self) -> Fields:
        """Return it as the fields of ``data_reservation``. Copy them before you change them."""
        lists = dict[str, list[Fields]]()
        for workload in self.workloads:
            lists.setdefault(workload.kind, []).append(workload.fields)
        return {**self.terms, **lists}

    def with_defaults(self, registry: Registry, now: int) -> Data:
        """Return its data with the defaults of a new reservation, or raise `InputError`."""
        return fill_defaults(registry, self.as_data(), now)

    def locating(self) -> AbstractContextManager[None]:
        """Report the validation errors of a ``with`` block where the customer wrote their cause."""
        return locating(self.locate)


@contextmanager
def locating(locate: Locate) -> Iterator[None]:
    """Locate the validation errors that a ``with`` block raises, and sort them by line."""
    try:
        yield
    except InputError as error:
        if not error.errors or all(problem.source for problem in error.errors):
            raise
        located = sorted(dict.fromkeys(map(locate, error.errors)), key=lambda problem: problem.line)
        refusal = InputError.of(located, call=error.call)
        refusal.next_step = error.next_step
        for note in getattr(error, "__notes__", ()):
            refusal.add_note(note)
        raise refusal from error


def describe_sealed(variables: Iterable[str], files: Iterable[str]) -> str:
    """Return the variables and the files that a node gets, in words; empty if it gets none."""
    parts = []
    for noun, names in (("variable", dict.fromkeys(variables)), ("file", dict.fromkeys(files))):
        if names:
            label = f"{noun}s" if len(names) > 1 else noun
            parts.append(f"the {label} {', '.join(names)}")
    return "; ".join(parts)
