"""The clients decode as strictly as the real ones were seen to: whatever the server accepts has to pass all of them."""

import copy

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from workloadmanager.errors import InputError

from . import decoding, payloads
from .clients import CallFailed
from .decoding import Refused, error_of
from .documents import content_types, node, reservation, workloads
from .epochs import E3, E4, E5, EPOCHS

TYPES = {
    "enumeration": (decoding.enumeration(2), [0, 1, None], ["HDD", "0", -1, 2, 0.0, True]),
    "integer": (decoding.integer, [0, -5, 2**63 - 1, None], [10.0, "10", 2**63, True]),
    "byte": (decoding.byte, [0, 255, None], [-1, 256, 2147483647]),
    "number": (decoding.number, [0, 1.5, None], ["1.5", True]),
    "text": (decoding.text, ["", "a", None], [1, True, [], {}]),
    "boolean": (decoding.boolean, [True, False, None], [0, 1, "true", ""]),
    "date": (decoding.date, [0, 1.5, ""], [None, "1585000000", "2020-03-24", True]),
    "address": (decoding.address, ["10.1.2.3", "2a02::1", "", None], ["10.1.2.3/24", "junk", 1]),
    "range": (decoding.address_range, ["10.1.2.3/24", "", None], ["10.1.2.3", "10.1.2.3/33", "10.0.0.0/255.0.0.0"]),
    "list": (decoding.list_of(decoding.text), [[], ["a"], None], ["a", {}, [1]]),
    "dict": (decoding.mapping_of(decoding.text), [{}, {"a": None}, None], ['{"a":"b"}', {"a": 1}, []]),
    "hardware address": (decoding.hardware_address, ["54:b2:03:2f:6a:3d", ""], ["54b2032f6a3d", 1]),
    "email": (decoding.email, ["a@b.c", "", None], ["nobody", 1]),
    "binary": (decoding.binary, ["c2lnbmF0dXJl", "", None], ["*", 1]),
    "poll": (workloads(E5), [{}, {"workloads": None}], [[], {"workloads": [{"type": 2}]}]),
    "kubernetes": (content_types(E5)["kubernetes"], [{"size": 1}], [{"size": 2147483647}, {"master_ips": "10.0.0.1"}]),
    "reservation": (reservation(E5), [{"id": 1}], [{"next_action": "sign"}, {"epoch": None}, {"json": {"a": 1}}]),
    "node": (node(E5), [{}, {"public_config": None}], [{"wg_ports": ["1"]}]),
}


@pytest.mark.parametrize("name", TYPES)
def test_a_client_takes_one_value_and_fails_on_another(name):
    read, taken, refused = TYPES[name]
    for value in taken:
        read(value)
    for value in refused:
        with pytest.raises(Refused):
            read(value)


def test_one_bad_workload_loses_a_node_its_whole_poll():
    """But at the third client; the fourth one alone takes an object for the json of a reservation."""
    good = {"workload_id": "1-1", "type": 2, "content": {"size": 1}}
    assert len(workloads(E3)({"workloads": [{**good, "content": {"size": "1"}}, good]})) == 1
    with pytest.raises(Refused):
        workloads(E5)({"workloads": [{**good, "content": {"size": "1"}}, good]})
    assert reservation(E4)({"json": {"a": 1}})["json"] == {"a": 1}


def test_an_error_is_decoded_where_it_is_an_object():
    assert error_of('ERR {"message":"no","level":40,"cat":"input"} and more')[:3] == ("no", True, 40)
    assert error_of('NOAUTH {"message":"no"}') == ('NOAUTH {"message":"no"}', False, 0, "", "")


ODD = [
    *(
        None,
        0,
        1,
        -1,
        255,
        256,
        65535,
        2**31 - 1,
        2**31,
        2**63 - 1,
        2**63,
        1.0,
        1.5,
        1e300,
        "1",
        "",
        "text",
        "é\n\u2028",
    ),
    *(True, False, [], {}, [1], ["a"], {"a": "b"}, {"a": 1}, [None], [[]], "10.20.1.30", "10.20.1.30/24", "::1", "hdd"),
    *("10.20.0.0/16", "fd00::/64", "zdb", "01/02/03", "1585000000", "ff" * 32, "-3", "1-1", "10.20.1.030"),
    *("fe80::1%eth0", " 10.20.1.30", "10.20.1.0/255.255.255.0", "::ffff:10.20.1.30", "54:b2:03:2f:6a:3d"),
]


def paths(document, start=()):
    """Yield the way to every value in a document."""
    if isinstance(document, dict | list):
        for key, each in document.items() if isinstance(document, dict) else enumerate(document):
            yield (*start, key)
            yield from paths(each, (*start, key))


def changed(document, path, value):
    """Return a document with another value in one place."""
    parent = whole = copy.deepcopy(document)
    for key in path[:-1]:
        parent = parent[key]
    parent[path[-1]] = value
    return whole


@given(data=st.data())
@settings(max_examples=100)
def test_whatever_is_registered_reaches_its_node_at_every_date(fresh_grid, data):
    """One odd value in one place, wherever it may be: it is refused, or every client decodes it."""
    wanted = fresh_grid.every_kind()
    path, value = data.draw(st.sampled_from(list(paths(wanted)))), data.draw(st.sampled_from(ODD))
    try:
        number = fresh_grid.deployed(changed(wanted, path, value))
    except InputError:
        return
    for epoch in EPOCHS:
        client = fresh_grid.client(epoch)
        client.poll(fresh_grid.node.node_id, number)
        client.fetch(f"{epoch.workloads}.reservation_get", {"reservation_id": number}, reservation(epoch))
        client.close()


@pytest.mark.sweep
@given(data=st.data())
@settings(max_examples=100)
def test_whatever_a_node_tells_is_read_at_every_date(fresh_grid, data):
    """Everybody lists nodes; one that does not decode would hide all others."""
    grid, node_id = fresh_grid, fresh_grid.node.node_id
    payloads_by_method = {
        "add": {"node": payloads.node(E5, grid.node, farm_id=grid.farm_id)},
        "publish_interfaces": {"node_id": node_id, "ifaces": payloads.interfaces(E5)},
        "set_public_iface": {"node_id": node_id, "public": payloads.PUBLIC},
        "add_proof": {"node_id": node_id, "proof": {**payloads.PROOF, "hypervisor": ["kvm"]}},
        "update_used_capacity": {"node_id": node_id, "resource": {"cru": 1, "mru": 2, "hru": 3, "sru": 4}},
        "publish_wg_ports": {"node_id": node_id, "ports": [1000]},
    }
    method = data.draw(st.sampled_from(list(payloads_by_method)))
    path, value = data.draw(st.sampled_from(list(paths(payloads_by_method[method])))), data.draw(st.sampled_from(ODD))
    client, category = grid.client(E5), "input"
    try:
        client.call_as_node(method, **changed(payloads_by_method[method], path, value))
    except CallFailed as failure:
        category = failure.error.category
    assert category in ("input", "not_found", "conflict", "permission")
    client.close()
    for epoch in EPOCHS:
        reader = grid.client(epoch)
        reader.list_nodes()
        reader.get_node(node_id)
        reader.close()
