"""Reads the file that `up` is given."""

from dataclasses import replace

from ..errors import InputError
from ..models.manager import Manager
from ..rules import read_options
from .compose import Project, read_project_spec
from .inputs._defaults import DATA
from .inputs._order_file import OrderFile
from .inputs._order_spec import read_order_spec
from .inputs._sources import Sources
from .inputs._spec import Spec
from .inputs._types import Fields


def check_order_file(text: str, source: str, now: int, sources: Sources) -> Fields:
    """Read an order file without a server, and return its data. Raise `InputError` if it is malformed."""
    file = OrderFile(None, text, source, now)
    spec = read_order_spec(file, sources.variables, sources.read_file)
    with file.locating():
        InputError.raise_if_any([*spec.problems, *spec.list_missing()])
    return {} if file.is_signed else file.complete()[DATA]


def read_spec(manager: Manager, file: Spec | Project | str, source: str, now: int, sources: Sources) -> Spec:
    """Return the `Spec` of a Compose project, or of the content of the order file ``source``."""
    if isinstance(file, Spec):
        return file
    if isinstance(file, Project):
        return read_project_spec(file)
    order_file = OrderFile(manager, file, source, now)
    if order_file.is_signed:
        raise InputError(f"{source} has json, a text that is signed already", next_step="reservation register FILE")
    spec = read_order_spec(order_file, sources.variables, sources.read_file)
    _, problems = read_options(spec.listed_options)  # `up` works on them before the server has checked them
    return replace(spec, problems=[*spec.problems, *problems])
