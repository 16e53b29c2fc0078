"""What the five clients send and expect, one exchange after the other."""

import json
from concurrent.futures import ThreadPoolExecutor
from contextlib import ExitStack, closing

import pytest

from workloadmanager import signing
from workloadmanager.server import Gedis

from . import payloads
from .clients import CallFailed, Poller
from .decoding import anything
from .documents import KINDS, UNKNOWN
from .documents import reservation as reservation_of
from .epochs import CLIENTS, E1, E3, E4, E5, EPOCHS
from .grid import ABSENT, FIRST_NODE, SECOND_NODE, GoldenFarm, Server
from .payloads import outcome, reserved, result
from .wire import command, compact

FORMAT = b"*2\r\n$13\r\nconfig_format\r\n$4\r\njson\r\n"
POLL = b'*2\r\n$48\r\ntfgrid.workloads.workload_manager.workloads_list\r\n$31\r\n{"cursor":0,"node_id":"node-1"}\r\n'
OLD_POLL = b'*2\r\n$39\r\ndefault.workload_manager.workloads_list\r\n$31\r\n{"cursor":0,"node_id":"node-1"}\r\n'
TEN_YEARS = 10 * 365 * 86400
DELETING = [epoch for epoch in EPOCHS if epoch.deletes]


def report(client, grid, kind, gwid, **changes):
    client.feedback(gwid, result(client.epoch, grid.node, kind, gwid, at=grid.clock(), **changes))


def refusal(call, *arguments, **named):
    """Return the error with which a call fails, which every client decodes; the connection goes on."""
    with pytest.raises(CallFailed) as failure:
        call(*arguments, **named)
    error = failure.value.error
    assert (error.typed, error.level, bool(error.text)) == (True, 40, True)
    return error


# Connections


@pytest.mark.parametrize("epoch", CLIENTS, ids=lambda epoch: f"{epoch}-{'pooled' if epoch.pooled else 'short'}")
def test_the_bytes_of_the_first_calls(grid, epoch):
    """A connection for each call, or one that is asked whether it lives after a pause, and closed after a minute."""
    client, poll = grid.client(epoch), OLD_POLL if epoch.workloads == E1.workloads else POLL
    for _ in range(3):
        assert client.poll("node-1") == []
        grid.clock.now += 11
    sent = [connection.sent for connection in client.connections]
    ping = command("PING")
    assert sent == ([FORMAT + poll + ping + poll + ping + poll] if epoch.pooled else [FORMAT + poll] * 3)
    grid.clock.now += 61
    client.poll("node-1")
    assert client.connections[-1].sent == FORMAT + poll
    client = grid.client(epoch, address=grid.operator_address)
    client.poll("node-1")
    assert client.connections[0].sent.startswith(command("AUTH", grid.secret) + FORMAT)


def test_a_wrong_secret_fails_the_call_with_a_reason(grid, epoch):
    """What the node logs says why."""
    client = grid.client(epoch, address=grid.address.replace("tcp://", "tcp://wrong@"))
    with pytest.raises(CallFailed, match="wrong secret"):
        client.poll("node-1")


def test_all_of_them_are_served_at_the_same_time(grid):
    """The daemons of one node share five connections; nodes of different years poll and ask at once."""
    client = grid.client(E5)
    with ExitStack() as calls:
        lent = [calls.enter_context(client.connection()) for _ in range(5)]
        for connection in lent:
            connection.send(POLL)
        assert [connection.read().kind for connection in reversed(lent)] == ["$"] * 5
    data = grid.every_kind()
    texts = {f"TEXT_{number}": "é🙂" * 2000 for number in range(20)}  # more than a socket takes at once
    data["containers"][0]["environment"] = texts
    number = grid.deployed(data)

    def visit(client):
        for _ in range(5):
            found = {one.kind: one.content for one in client.poll(grid.node.node_id)}
            assert found["container"]["environment"] == texts
            assert client.get(f"{number}-3").gwid == f"{number}-3"

    with ThreadPoolExecutor(len(EPOCHS)) as threads:
        list(threads.map(visit, [grid.client(epoch) for epoch in EPOCHS]))


# Polls


def test_what_was_missed_arrives_below_the_cursor(grid, client):
    """A reservation that is signed late, and a deletion, until it is reported; after a reboot all that still runs."""
    wanted = {"customer_tid": 1, "data_reservation": grid.data()}
    early, first = grid.manager.reservation_register(reservation=wanted), grid.deployed()
    poller = Poller(client, grid.node.node_id)
    assert [one.gwid for one in poller.poll()] == [f"{first}-1"]
    report(client, grid, "volume", f"{first}-1")
    assert poller.poll() == []
    grid.sign_for_deployment(early)
    assert [one.gwid for one in poller.poll()] == [f"{early.id}-1"]
    report(client, grid, "volume", f"{early.id}-1")
    grid.to_be_deleted(early.id)
    for _ in range(2):
        (deletion,) = poller.poll()
        assert (deletion.gwid, deletion.to_delete) == (f"{early.id}-1", client.epoch.honours_to_delete)
    if client.epoch.deletes:
        client.deleted(f"{early.id}-1")
        assert (poller.poll(), grid.state(early.id)) == ([], "deleted")
    assert f"{first}-1" in [one.gwid for one in Poller(client, grid.node.node_id).poll()]


def test_every_kind_decodes_with_its_content(grid, client):
    """With its secrets, which the node's key opens; the first client takes kubernetes for an unknown kind."""
    number = grid.deployed(grid.every_kind())
    found = {one.kind: one for one in client.poll(grid.node.node_id)}
    assert {*found} == ({*KINDS} if client.epoch.kubernetes else {*KINDS, UNKNOWN} - {"kubernetes"})
    assert {(one.user, one.created, one.duration) for one in found.values()} == {("1", grid.clock(), TEN_YEARS)}
    container, network, zdb = (found[kind].content for kind in ("container", "network", "zdb"))
    assert container["environment"] == {"LANG": "en", "NAME": "Zoë\n<&>"}
    assert container["volumes"] == [{"volume_id": f"{number}-3", "mountpoint": "/data"}]
    assert (zdb["mode"], zdb["disk_type"], zdb["public"], found["volume"].content["type"]) == (1, 1, True, 1)
    (resource,) = network["network_resources"]
    assert resource["peers"][0]["allowed_iprange"] == ["10.20.9.0/24", "100.64.20.9/32"]
    secrets = {"a private key": resource["wireguard_private_key_encrypted"], "a password": zdb["password"]}
    if client.epoch.secret_environment:
        secrets["secret"] = container["secret_environment"]["PASSWORD"]
    if client.epoch.kubernetes:
        secrets["a cluster secret"] = found["kubernetes"].content["cluster_secret"]
    assert [signing.unseal(grid.node, secret) for secret in secrets.values()] == [*secrets]


def test_an_envelope_is_this_text(grid, client):
    """Enums and dates whole numbers, ids texts, the content an object; what is not there is an error and not nil."""
    number = grid.deployed()
    client.get(f"{number}-1")
    text = client.connections[0].replies[-1].text
    content = json.loads(text)["content"]
    start = f'{{"workload_id":"{number}-1","user":"1","type":2,"content":{compact(content)},"created":{grid.clock()},'
    signature = grid.reservation(number).customer_signature
    assert text == f'{start}"duration":3600,"signature":"{signature}","to_delete":false}}'
    expected = {"workload_id": 1, "node_id": grid.node.node_id, "size": 10, "type": 1, "stats_aggregator": []}
    assert expected.items() <= content.items()
    for unknown in (f"{number}-2", f"{ABSENT}-1"):
        assert unknown in refusal(client.get, unknown).text


# Results


@pytest.mark.parametrize("error", ["", 'could not mount "/données":\n\t<größe> & \u2028🙂'], ids=["ok", "error"])
def test_results_are_kept_as_they_were_signed(grid, client, error):
    """Each kind in the form of its time: the text of its data byte for byte, so that it still verifies."""
    number = grid.deployed(grid.every_kind())
    sent = {one.gwid: one.kind for one in client.poll(grid.node.node_id) if one.kind in KINDS}
    for gwid, kind in sent.items():
        report(client, grid, kind, gwid, error="not yet")
        report(client, grid, kind, gwid, error=error)
    results = grid.reservation(number).results
    assert {kept.workload_id: str(kept.category) for kept in results} == sent, "that of a kubernetes was sent as zdb"
    for kept in results:
        assert (kept.state, kept.message) == ("error" if error else "ok", error)
        assert kept.data_json == compact(outcome(sent[kept.workload_id], kept.workload_id, ok=not error))
    assert grid.state(number) == "deploy", "one that failed does not take the others down"
    read = reservation_of(client.epoch)
    back = client.fetch(f"{client.epoch.workloads}.reservation_get", {"reservation_id": number}, read)
    assert (back["id"], back["next_action"], len(back["results"])) == (number, 3, len(sent))


def test_a_result_that_was_changed_is_refused(grid, client):
    """Or signed by another node, or without its state since 2020; nothing is kept of it."""
    number = grid.deployed()
    gwid, embedded = f"{number}-1", client.epoch.embedded_results
    right = result(client.epoch, grid.node, "volume", gwid, at=grid.clock())
    data = {"volume_id": "9-9"}
    changes = [{"message": "ok"}, {"data_json": data if embedded else compact(data)}, {"signature": "00" * 64}]
    wrong = [{**right, **change} for change in (*changes, *[{"state": 0}] * embedded)]
    wrong.append(result(client.epoch, grid.second_node, "volume", gwid, at=grid.clock()))
    assert {refusal(client.feedback, gwid, each).category for each in wrong} <= {"permission", "input"}
    assert grid.reservation(number).results == []


@pytest.mark.parametrize(
    "data",
    ['{ "load" : 1.50 , "ip":"\\u003cnil\\u003e" }', '{"b":1,"a":{"é":"\\u00e9\\/"}}', "1e3", "[]", "null", '"text"'],
)
def test_embedded_data_is_kept_to_the_letter(grid, data):
    """What is signed is the text within the message: spaces, escapes and the forms of numbers are part of it."""
    gwid = f"{grid.deployed()}-1"
    text = json.loads(data) if data.startswith('"') else data
    signature = signing.sign_result(grid.node, state=1, data_json=text)
    sent = (
        f'{{"global_workload_id":"{gwid}","result":{{"category":3,"workload_id":"{gwid}","data_json": {data} ,'
        f'"signature":"{signature}","state":1,"message":"","epoch":{grid.clock()}}}}}'
    )
    with grid.client(E5).connection() as connection:
        assert connection.ask(f"{E5.workloads}.set_workload_result", sent).kind != "-"
    assert grid.reservation(int(gwid[:-2])).results[0].data_json == text


def test_a_node_that_has_not_logged_in_can_neither_poll_nor_report_at_a_closed_server(open_grid):
    """The signature of a result does not name its workload, so whoever has seen one could send it for another."""
    grid = open_grid(Gedis(listen=("tcp://127.0.0.1:0",), closed=True))
    for epoch in EPOCHS:
        number, client = grid.deployed(), grid.client(epoch)
        with pytest.raises(CallFailed, match="log in"):
            client.poll(grid.node.node_id)
        with pytest.raises(CallFailed, match="log in"):
            report(client, grid, "volume", f"{number}-1")
        assert grid.reservation(number).results == []


def test_an_unsigned_result_is_that_of_the_node_which_polled(clock):
    """Of a node without a key, where the operator accepts such; of a network on two it could be from either."""
    with closing(Server(clock, unsigned_results=True)) as server, closing(GoldenFarm(clock, server=server)) as grid:
        data, client = grid.network(), grid.client(E4)
        for number, each in enumerate(data["networks"][0]["network_resources"]):
            each["node_id"] = f"node-{number}"
            grid.manager.directory.add_node(node_id=each["node_id"], farm_id=grid.farm_id)
        gwid = f"{grid.deployed(data)}-1"
        unsigned = {**result(E4, grid.node, "network", gwid, at=clock()), "signature": ""}
        assert refusal(client.feedback, gwid, unsigned).category == "input"
        client.poll("node-1")
        client.feedback(gwid, unsigned)


# Deletions


@pytest.mark.parametrize("epoch", DELETING, ids=str)
def test_what_is_wanted_deleted_is_reported_and_nothing_else(grid, epoch):
    """The operator asks without a signature, the id a text; a node that never ran it reports all the same."""
    number, client = grid.deployed(), grid.client(epoch)
    for gwid, category in ((f"{number}-1", "conflict"), (f"{number}-9", "not_found"), (f"{ABSENT}-1", "not_found")):
        assert refusal(client.deleted, gwid).category == category
    assert refusal(client.delete, number).category == "permission"
    assert [one.gwid for one in client.poll(grid.node.node_id)] == [f"{number}-1"]
    grid.client(epoch, address=grid.operator_address).delete(number)
    assert grid.state(number) == "delete"
    for _ in range(3):
        client.deleted(f"{number}-1")
    assert (grid.state(number), client.poll(grid.node.node_id)) == ("deleted", [])


@pytest.mark.parametrize(
    ("epoch", "seconds", "others", "is_known"),
    [
        (E3, 0, 0, True),
        (E3, 3599, 0, True),
        (E3, 3600, 0, False),  # by then it may be elsewhere
        (E3, 0, 63, True),
        (E3, 0, 64, False),  # of so many one may be forgotten
        (E4, 0, 63, True),
        (E4, 0, 64, False),
    ],
)
def test_a_node_is_known_by_where_it_polled(grid, epoch, seconds, others, is_known):
    """The nodes of a network do not say who reports: it was asked for on the same connection, or from the same host."""
    data = {**grid.network(), "expiration_reservation": grid.clock() + 10_000}
    number = grid.deployed(data)
    gwid = f"{number}-1"
    grid.to_be_deleted(number)
    for index, key in enumerate((grid.node, grid.second_node), start=1):
        client = grid.client(epoch, source=f"127.1.{number}.{index}")
        assert refusal(client.deleted, gwid).text.count("2 nodes") == 1  # who never polled is nobody
        client.close()
        for other in range(others):
            client.poll(f"node-{other}")
        client.poll(key.node_id)
        grid.clock.now += seconds
        if is_known:
            client.deleted(gwid)
        else:
            assert "2 nodes" in refusal(client.deleted, gwid).text
        grid.clock.now -= seconds
    assert grid.state(number) == ("deleted" if is_known else "delete")


@pytest.mark.parametrize("epoch", [E3, E4], ids=str)
def test_the_nodes_of_a_network_on_one_host_are_told_apart_by_connection_or_secret(open_grid, epoch):
    """Short connections without a secret tell nothing: it could be from either."""
    secrets = {FIRST_NODE: "secret-of-the-first-node", SECOND_NODE: "secret-of-the-second-node"}
    of_nodes = {f"node:{key.node_id}": secret for key, secret in secrets.items()}
    grid = open_grid(Gedis(listen=("tcp://127.0.0.1:0",), secrets=of_nodes))
    for has_secret in (False, True):
        number = grid.deployed(grid.network(2000 + has_secret))  # the first one may still be there
        grid.to_be_deleted(number)
        addresses = [grid.address.replace("//", f"//{secret}@" if has_secret else "//") for secret in secrets.values()]
        clients = [grid.client(epoch, address=address) for address in addresses]
        for client, key in zip(clients, secrets, strict=True):
            assert [one.gwid for one in client.poll(key.node_id)][-1:] == [f"{number}-1"]
        for client in clients:
            if has_secret or epoch.pooled:
                client.deleted(f"{number}-1")
            else:
                assert refusal(client.deleted, f"{number}-1").category == "input"
        assert grid.state(number) == ("deleted" if has_secret or epoch.pooled else "delete")


# Registrations


@pytest.mark.parametrize("epoch", [E4, E5], ids=str)
def test_a_customer_registers_with_the_signature_of_tfuser(grid, epoch):
    """Compact JSON of the data in the order of its fields, nulls and all, signed as it is and kept as it is."""
    client, wanted = grid.client(epoch), reserved(epoch, grid.node.node_id, at=grid.clock())
    assert refusal(client.reserve, wanted).category == "input"  # the client's own code leaves the customer out
    assert grid.state(client.reserve({**wanted, "customer_tid": 1})) == "create"
    wanted["data_reservation"]["signing_request_delete"] = {"signers": [1], "quorum_min": 1}
    json_text = compact(wanted["data_reservation"])
    signature = grid.customer.sign_bytes(json_text.encode()).hex()
    wanted |= {"customer_tid": 1, "json": json_text, "customer_signature": signature}
    number = client.reserve(wanted)
    assert (grid.reservation(number).json, grid.state(number)) == (json_text, "pay")
    assert client.reserve(wanted) == number, "sent again, it does not create twice"


def test_the_json_of_a_reservation_may_be_a_value_as_for_three_days_of_2020(grid):
    """What was signed is its text; fields that no model has are kept in it, and are an error elsewhere."""
    data = grid.every_kind()
    data["containers"][0]["logs"] = [{"type": "redis", "data": {"stdout": "redis://1.2.3.4", "stderr": ""}}]
    client, json_text = grid.client(E4), compact(data)
    assert "containers[0].logs" in refusal(client.reserve, {"customer_tid": 1, "data_reservation": data}).text
    signature = grid.customer.sign_bytes(json_text.encode()).hex()
    wanted = {"customer_tid": 1, "data_reservation": data, "json": data, "customer_signature": signature}
    assert grid.reservation(client.reserve(wanted)).json == json_text


# Nodes and farms


def test_a_node_tells_all_of_itself_and_reads_it_back(grid, client):
    """Lists may be null, `resource` and `resources` are one argument, and a boot after an upgrade forgets nothing."""
    node_id, epoch = grid.new_node.node_id, client.epoch
    entry = payloads.node(epoch, grid.new_node, farm_id=grid.farm_id)
    created = client.add_node(entry)
    assert (created["farm_id"], created["os_version"], created["location"]["city"]) == (grid.farm_id, "v0.1.8", "Cairo")
    found = client.fetch(f"{epoch.directory}.nodes.get", {"node_id": node_id}, anything)
    assert [name for name, value in found.items() if value is None and name != "public_config"] == []
    client.call_as_node("publish_interfaces", node_id=node_id, ifaces=[{"name": "zos", "addrs": None, "gateway": None}])
    client.call_as_node("publish_wg_ports", node_id=node_id, ports=None)
    found = client.get_node(node_id)
    assert (found["ifaces"][0]["addrs"], found["ifaces"][0]["gateway"], found["wg_ports"]) == ([], [], [])
    amounts = [{"cru": cores, "mru": 16, "hru": 2000, "sru": 512} for cores in (1, 2, 3)]
    proof, interfaces = {**payloads.PROOF, "hypervisor": ["kvm"]}, payloads.interfaces(epoch)
    public = {**payloads.PUBLIC, "type": 1, "ipv6": "2a02:1802:5e::5/64", "gw6": "fe80::1"}
    for method, arguments in (
        ("update_total_capacity", {"resource": amounts[0]}),
        ("update_used_capacity", {"resource": amounts[1]}),
        ("update_reserved_capacity", {"resource": amounts[0]}),
        ("update_reserved_capacity", {"resources": amounts[2]}),
        ("uptime_update", {"uptime": 600}),
        ("publish_wg_ports", {"ports": [1000, 2000]}),
        ("publish_interfaces", {"ifaces": interfaces}),
        ("add_proof", {"proof": proof if epoch.hypervisor else payloads.PROOF}),
        ("set_public_iface", {"public": public}),
    ):
        client.call_as_node(method, node_id=node_id, **arguments)
        assert refusal(client.call_as_node, method, node_id="nobody", **arguments).category == "not_found"
    found = client.get_node(node_id)
    assert [found[f"{which}_resources"] for which in ("total", "used", "reserved")] == amounts
    assert (found["uptime"], found["wg_ports"]) == (600, [1000, 2000])
    assert {name: found["ifaces"][0][name] for name in ("name", "addrs", "gateway")}.items() <= interfaces[0].items()
    assert {name: found["proofs"][0].get(name, ["kvm"]) for name in proof} == proof
    assert {**found["public_config"], "version": 0} == public
    grid.clock.now += 60
    again = client.add_node({**entry, "os_version": "v0.2.0"})
    assert (again["os_version"], again["created"], again["uptime"]) == ("v0.2.0", created["created"], 600)
    in_cairo = client.list_nodes(farm_id=grid.farm_id, country="Egypt", city="Cairo")
    assert node_id in [one["node_id"] for one in in_cairo]
    assert client.list_nodes(farm_id=grid.farm_id, city="Ghent") == []


def test_a_farm_is_registered_read_and_listed(grid, client):
    """Its id comes back as a number, its prices with their currency as a number; the farmer is in the phonebook."""
    entry = payloads.farm(threebot_id=11, name=f"farm of {grid.farm_id}")
    number = client.register_farm(entry)
    assert client.get_farm(number) == {**entry, "id": number}
    assert number in [one["id"] for one in client.list_farms(country="Egypt", city="Cairo")]
    assert client.list_farms(country="Belgium") == []
    assert str(ABSENT) in refusal(client.get_farm, ABSENT).text
    assert "77" in refusal(client.register_farm, payloads.farm(threebot_id=77)).text
    node = payloads.node(client.epoch, grid.new_node, farm_id=ABSENT)
    assert str(ABSENT) in refusal(client.add_node, node).text
