"""The types of the plain data that drafts work on. Most of their keys are generated, in `models.fields`.

Readers and placement work on untyped `Fields`, as a customer can write anything. Revisions and backups work on typed
data. The ``as_`` functions lead from the one to the other: each returns its argument, which the model has accepted.
"""

from collections.abc import Mapping, Sequence
from typing import Any, NotRequired, TypedDict, cast

from ...rules import Site
from ..fields import DataFields, HeadingFields, ListedOptions, SiteFields, WrittenContainer, WrittenData

type Fields = dict[str, Any]
"""A reservation, or a part of one, as plain data."""


class DeviceFields(TypedDict):
    """An entry of ``devices`` in a reservation's signed JSON: a customer's device that is a WireGuard peer."""

    name: str
    public_key: str
    added: int  # Unix time


class PriceFields(TypedDict):
    """An entry of ``prices`` in a reservation's signed JSON: one farm's amount, currency and account."""

    farm: int
    amount: str
    currency: str
    account: str


class _ExtraFields(HeadingFields, total=False):
    """A typed dictionary for the keys that a revision adds to a reservation's JSON, such as its name and sites.

    An edit writes all of them anew but the name. It copies the fields that are not listed here, such as ``grace``.
    """

    name: str
    publish: Sequence[Site | SiteFields]
    devices: list[DeviceFields]
    prices: list[PriceFields]
    kept: dict[str, str]  # the customer's copies of sealed values
    resume: list[int]  # the containers that only a move has stopped
    down: list[int]  # the containers that the next `up` starts. A revision without it keeps those that stay stopped.
    awaits_data: bool
    needs_snapshot: int  # the revision that must not go on without a snapshot
    delete_logs: list[str]  # the logs of databases that this revision may delete
    share: Sequence[
        str
    ]  # as in `SharedFolders`. A revision that leaves out this field or the next keeps the current value.
    missing_folders: Mapping[str, Mapping[str, str]]


class SignedFields(DataFields, _ExtraFields):
    """The dictionary type for the signed JSON of a reservation or a revision.

    It leaves out the lists beside the model that are empty.
    """

    options: NotRequired[list[ListedOptions]]


class RevisionFields(DataFields, _ExtraFields):
    """The dictionary type for the data of a reservation's next revision, while it is being written."""

    options: list[ListedOptions]


def as_signed(data: Fields) -> SignedFields:
    """Return the data of a reservation that has all the fields of its model."""
    return cast("SignedFields", data)


def as_written(data: Fields) -> WrittenData:
    """Return the data of a reservation in which any field can be missing."""
    return cast("WrittenData", data)


def as_written_container(container: Mapping[str, object]) -> WrittenContainer:
    """Return a container in which any field can be missing."""
    return cast("WrittenContainer", container)
