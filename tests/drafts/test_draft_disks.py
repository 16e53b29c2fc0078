"""The kind of disk that a draft orders."""

import pytest

from workloadmanager.drafts import Wish, draft_of


@pytest.mark.parametrize(("disks", "kind"), [({"hru": 50}, "HDD"), ({"sru": 50}, "SSD"), ({"hru": 9, "sru": 9}, "SSD")])
def test_disks_are_on_ssd_unless_the_node_has_none(own, disks, kind):
    for machine in (own.north, own.south, own.named):
        own.call("nodes_update_total_capacity", node_id=machine.node_id, resource={"cru": 1, "mru": 1, **disks})
    data = draft_of(own.manager, own.alice.tid, Wish(disks=[2], zdbs=[3])).data
    assert (data["volumes"][0]["type"], data["zdbs"][0]["disk_type"]) == (kind, kind.lower())
