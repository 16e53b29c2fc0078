"""The dashboard of a server that was restored from a backup."""

from support.http_app import SECRET
from support.money import set_prices

from workloadmanager.bcdb import mark_restored

FARMER = "mallory-0123456789-abcdef"


def test_a_farmer_is_asked_to_compare_payments_until_the_operator_confirms(new_world, get_new_page):
    east = new_world.machine("east", new_world.mallory)
    new_world.call("workloads_list", node_id=east.node_id)
    set_prices(new_world, farm_id=4)
    new_world.manager.store.write(mark_restored)
    assert "Compare your payments" in get_new_page("/farm", secret=FARMER)
    assert "approv" not in get_new_page("/", secret=SECRET)
    new_world.call("recovery_confirm")
    assert "Compare your payments" not in get_new_page("/farm", secret=FARMER)
