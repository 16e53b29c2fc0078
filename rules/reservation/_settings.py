"""The operator's settings of the rules (``docs/reference/server.md``, "Settings")."""

from dataclasses import Field, dataclass, fields
from typing import Any, Literal, get_args

from ...errors import InputError, Problem


@dataclass(frozen=True, slots=True)
class Settings:
    """The operator's settings for the rules of reservations, such as size limits and whether to allow overbooking."""

    maximum_duration: int = 10 * 365 * 24 * 3600  # seconds from now to the latest ``expiration_reservation``
    maximum_workloads: int = 512  # of a reservation
    maximum_signers: int = 128  # of a signing request
    maximum_environment_entries: int = 256  # of each environment of a container
    maximum_environment_bytes: int = 16 * 1024  # bytes of UTF-8 in each value of an environment
    maximum_document_bytes: int = 1024 * 1024  # of an encoded reservation; of message and data of a result
    maximum_results_bytes: int = 4 * 1024 * 1024  # of messages and data of all results of a reservation
    # For nodes that the directory does not know, ``declared`` trusts the ``farmer_tid`` of their workloads.
    unknown_nodes: Literal["refuse", "declared"] = "refuse"
    # ``refuse`` refuses reservations that need more capacity than is free on their nodes.
    overbooking: Literal["allow", "refuse"] = "allow"
    # Signatures that do not name their purpose count once, not at all, or for every purpose of one reservation. With
    # the last, anyone who has seen a co-signer's signature can delete with it.
    unbound_signatures: Literal["single-use", "refuse", "accept"] = "single-use"
    unsigned_results: bool = False  # whether nodes without a known key can report
    newcomers: bool = True  # whether people can add themselves to the phonebook
    unpaid_hold: int = 7 * 24 * 3600  # seconds for which an unpaid reservation holds its capacity, names and ports
    # Limits per user. They do not apply to the operator, or to programs in this process.
    maximum_unpaid_reservations: int = 1000
    maximum_unpaid_ports: int = 1000  # the WireGuard ports that they have together
    maximum_farms: int = 100
    maximum_nodes: int = 10_000  # in all of these farms
    maximum_waiting_nodes: int = 100  # that have logged in, added themselves to these farms, and wait for approval
    maximum_daily_deposits: int = 10_000  # that one farmer signs
    # Limits of the whole grid.
    maximum_daily_newcomers: int = 1000  # users who add themselves
    maximum_request_values: int = 150_000  # numbers, texts, lists and objects in one request to a server

    def __post_init__(self) -> None:
        """Raise one `InputError` for all invalid settings, with their names as paths."""
        problems = [_check_setting(field, getattr(self, field.name)) for field in fields(self)]
        InputError.raise_if_any(problem for problem in problems if problem)


def _check_setting(field: Field[Any], value: object) -> Problem | None:
    """Return what is wrong with the value of a setting; None if it is valid."""
    choices = get_args(field.type)
    if choices:
        is_valid = value in choices
        wanted = f"one of {', '.join(choices)}"
    elif field.type is bool:
        is_valid = value in (True, False)
        wanted = "true or false"
    else:
        is_valid = isinstance(value, int) and value is not True and value >= 1
        wanted = "a whole number of 1 or more"
    return None if is_valid else Problem(f"{value!r} is not {wanted}", field.name)
