"""A snapshot that was taken after a failed deploy brings the app back as it ran, from the customer's signed texts."""

import msgspec
import pytest

from workloadmanager.drafts.backups._snapshots import list_own_points
from workloadmanager.rules import SnapshotManifest

pytestmark = pytest.mark.sweep


def read_text(grid, number):
    (revision,) = grid.manager.reservation_revisions(reservation_id=2, number=number).revisions
    return {"revision": number, "json": revision.json, "signature": revision.signature}


def list_ids(grid, *names):
    return [grid.north.apps[2][name]["workload_id"] for name in names]


@pytest.fixture
def manifest(choir, monkeypatch):
    """What the latest snapshot says: revision 2 has not begun, which changes db, and replaces web by site."""
    earlier = read_text(choir, 1) | {"workload_ids": list_ids(choir, "web", "db")}
    monkeypatch.setenv("PASSWORD", "a typo")
    choir.edit("  web:", "  site:")
    choir.sign("up --name choir --publish site=choir")
    choir.await_snapshot(2)
    choir.switch_off(choir.north)
    app = choir.manager.reservation_get(reservation_id=2, status=True)
    fields = {"reservation_id": 2, "customer_tid": app.reservation.customer_tid, **read_text(choir, 2)}
    fields |= {"earlier": [earlier], "unstarted": list_ids(choir, "site")}
    source = "workloadmanager.drafts.backups._source"
    monkeypatch.setattr(f"{source}.fetch_points", lambda *_: list_own_points(app))
    monkeypatch.setattr(f"{source}.fetch_manifest", lambda *_: msgspec.convert(fields, SnapshotManifest))
    return fields


@pytest.mark.usefixtures("manifest")
def test_the_services_that_ran_come_back_with_their_secrets_and_public_names(choir):
    assert "https://choir.gw.example" in choir.sign("restore choir --node south")
    assert choir.south.list_running(3) == ["db", "web"]
    assert choir.south.variables(3, "db") == {"PASSWORD": "open sesame"}


def test_an_earlier_text_that_she_has_not_signed_is_refused(choir, manifest):
    (earlier,) = manifest["earlier"]
    earlier["json"] = earlier["json"].replace("postgres", "thief")
    assert "lacks your signature" in choir.sign("restore choir --node south", 1)
