"""``workloadmanager restore``: brings a snapshot back in place, as a new app, or on another node."""

from typing import Annotated

from typer import Option

from ..._command import Timeout, command
from ..._session import Session
from ...reservations._backups import OldKey
from ...reservations._changing import CommandRun, DryRun, HideData, Yes
from ...reservations._customer import OwnKey
from ..customer._up_files import CustomerLookup
from ._backup import AppName, name_app
from ._copies import NewBackup, NewDuration, NewFarm, NewGateway, NewNode, carry_out

AT = """A snapshot, or the last one up to a time in UTC, as "2026-12-24 18:00" or "3h ago". By default the latest, or
the one from before an update that has left the app down."""
FROM = "Take the snapshot from another app, or from the URL of a repository; a URL needs restic on this computer."
NAME = "Restore into a new app with this name. It has no public names, and is stopped."
DATA_ONLY = "In place: keep the present images and variables."
DELETE_DATA = "In place: delete what a service has written beside its code, as web:/app; can be repeated."
DISCARD_PRESENT = "In place: take no snapshot of the present data first, for example because the repository is full."


@command("restore", "", 'choir --at "3h ago"', "choir --name copy", "choir --node south")
def restore(
    session: Session,
    app: AppName = "",
    *,
    at: Annotated[str, Option(metavar="TIME|ID", help=AT)] = "",
    name: Annotated[str, Option(metavar="NAME", help=NAME)] = "",
    node: NewNode = "",
    farm: NewFarm = "",
    source: Annotated[str, Option("--from", metavar="APP|URL", help=FROM)] = "",
    data_only: Annotated[bool, Option("--data-only", help=DATA_ONLY)] = False,
    discard_present: Annotated[bool, Option("--discard-present", help=DISCARD_PRESENT)] = False,
    hide_data: HideData = None,
    delete_data: Annotated[list[str] | None, Option(metavar="SERVICE:FOLDER", help=DELETE_DATA)] = None,
    duration: NewDuration = "",
    gateway: NewGateway = "",
    backup: NewBackup = "",
    yes: Yes = False,
    dry_run: DryRun = False,
    key: OwnKey = "",
    old_key: OldKey = "",
    timeout: Timeout = 0,
) -> None:
    """In place, its node first takes a snapshot of the present. Images and secrets come back with the data.

    With --node or --farm, a new reservation replaces an app whose node is dead. So it does for an app that is gone.
    The exit statuses are those of up.
    """
    owner = CustomerLookup(session, key)
    run = CommandRun(session, owner.find_customer(), yes, dry_run, timeout)
    with run.open_client(old_key) as client:
        plan = client.plan_restore(
            name_app(owner, app),
            at=at,
            source=source,
            name=name,
            node=node,
            farm=farm,
            gateway=gateway,
            duration=duration,
            backup=backup,
            data_only=data_only,
            discard_present=discard_present,
            hide_data=hide_data or (),
            delete_data=delete_data or (),
        )
        carry_out(run, plan, "Order it?" if name else "Restore it?")
