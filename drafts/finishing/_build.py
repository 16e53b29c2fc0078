"""The last step of every file before the server sees it: defaults, mounts, image checks and sealing."""

from collections.abc import Callable, Iterable, Mapping
from copy import deepcopy
from dataclasses import dataclass, field
from typing import Any, NamedTuple

from ...errors import InputError, Problem, WorkloadManagerError
from ...models.manager import Manager
from ...rules import RegistryLogin
from ..inputs._defaults import DATA, complete, mount_by_name, names_in
from ..inputs._options import ReadFile, no_files
from ..inputs._order_file import OrderFile
from ..inputs._requirements import Requirements
from ._images import Logins, check_images
from ._node_support import drop_unsupported_options
from ._sealing import Secrets

_OLD_SERVER = (
    "this server cannot take options such as name, command, files or a fraction of a core, as it is an earlier "
    "version: ask its operator to upgrade it, or order without them"
)


@dataclass(frozen=True, kw_only=True)
class Sources:
    """The inputs that a file can use besides its own content. By default there are none."""

    variables: Mapping[str, str] = field(default_factory=dict)  # for ``${NAME}``
    read_file: ReadFile = no_files
    logins: Logins = field(default_factory=Logins)
    asks_registries: bool = False  # whether this computer may ask the registries of the images
    customer: Callable[[], int] = lambda: 0  # returns the customer, if the file names none
    requirements: Requirements = field(default_factory=Requirements)  # node, gateway and network, if the file has none


class Finished(NamedTuple):
    """A reservation with all its fields."""

    reservation: dict[str, Any]
    logins: Mapping[int, RegistryLogin]  # those that are sealed in it, by container index
    remarks: list[str]
    problems: list[Problem]


def finish(
    manager: Manager,
    file: OrderFile,
    secrets: Secrets,
    placed: Mapping[str, Any],
    sources: Sources,
    now: int,
    *,
    taken: Iterable[tuple[str, str]] = (),
) -> Finished:
    """Complete placed data: fill in defaults, resolve mounts, check images, and seal secrets."""
    reservation = complete(manager.registry, {**file.fields, DATA: placed}, now, taken)
    data = reservation[DATA]
    file.published = [each for _, each in names_in(placed)]
    problems = mount_by_name(manager, data, secrets.volume_names())
    images = check_images(manager, data["containers"], secrets.options, sources.logins, asks=sources.asks_registries)
    listed, unsealable = secrets.seal(manager, data, images.logins)
    warnings = drop_unsupported_options(manager, data["containers"], listed)
    if listed or file.listed_options:
        data["options"] = [*listed, *deepcopy(file.listed_options)]
    remarks = [*secrets.remarks(), *images.remarks, *warnings]
    return Finished(reservation, images.logins, remarks, [*problems, *images.problems, *unsealable])


def refuse_old_server(manager: Manager, customer_tid: object) -> None:
    """Raise `InputError` if the server is too old for options."""
    probe: dict[str, object] = {"customer_tid": customer_tid, DATA: {"options": []}}
    try:
        manager.reservation_register(reservation=probe, dry_run=True)
    except WorkloadManagerError as error:
        if any(problem.path == f"{DATA}.options" for problem in error.errors):
            raise InputError(_OLD_SERVER) from error
