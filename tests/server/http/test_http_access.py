"""Who may make which call: the same in the process and over both protocols (``docs/reference/access.md``)."""

import json

import hiredis
import httpx
import pytest
from support.grants import signed_grant
from support.money import disks, receipt, set_prices
from support.revisions import offer_change
from support.suspensions import sign_suspension
from support.world import GUEST, OPERATOR, STRANGER, World, key_of

from workloadmanager.actors import Caller, Role
from workloadmanager.bcdb import mark_restored
from workloadmanager.directory._preferences import PREFERENCES, Preferences
from workloadmanager.errors import WorkloadManagerError
from workloadmanager.rules import WorkloadKind, digest_of
from workloadmanager.server import Gedis
from workloadmanager.server._state import CommandNames
from workloadmanager.server.http._table import BASE, TABLE, WITH_BODY
from workloadmanager.signing import Key, sign, sign_user

from ..hosting import Client, command

MAY = """
reservation_register            yes yes -   -   yes -   -   -
reservation_list                yes yes yes yes yes yes yes -
reservations_attention          yes yes yes yes yes yes yes -
networks_taken                  yes yes yes yes yes yes yes -
clock_confirm                   yes -   -   -   -   -   -   -
recovery_get                    yes -   -   -   -   -   -   -
recovery_report                 yes yes yes -   -   -   -   -
recovery_adopt                  yes -   -   -   -   -   -   -
recovery_discard                yes -   -   -   -   -   -   -
recovery_confirm                yes -   -   -   -   -   -   -
reservation_get                 yes yes yes yes yes yes yes -
reservation_delete              yes -   -   -   -   -   -   -
sign_customer                   yes yes yes yes yes yes yes yes
sign_provision                  yes yes yes yes yes yes yes yes
sign_farmer                     yes yes yes yes yes yes yes yes
sign_delete                     yes yes yes yes yes yes yes yes
sign_extend                     yes yes yes yes yes yes yes yes
sign_extend_paid                yes yes yes yes yes yes yes yes
sign_renew                      yes yes yes yes yes yes yes yes
sign_decline                    yes yes yes yes yes yes yes yes
sign_suspend                    yes yes yes yes yes yes yes yes
sign_resume                     yes yes yes yes yes yes yes yes
reservation_suspend             yes -   -   -   -   -   -   -
reservation_resume              yes -   -   -   -   -   -   -
reservation_keys                yes yes yes -   yes -   -   -
reservation_change              yes yes yes yes yes yes yes yes
reservation_revisions           yes yes yes -   yes yes -   -
sign_change                     yes yes yes yes yes yes yes yes
sign_change_paid                yes yes yes yes yes yes yes yes
payment_returned                yes -   -   -   yes -   -   -
workloads_list                  yes yes yes yes yes yes yes -
node_workloads                  yes yes yes -   yes yes yes -
workload_get                    yes yes yes -   yes yes yes -
workload_retry                  yes -   -   -   yes -   -   -
set_workload_result             yes yes yes -   -   -   -   -
workload_deleted                yes yes yes -   -   -   -   -
workload_progress               yes yes yes -   -   -   -   -
tools_ask                       yes yes -   -   yes -   -   -
tools_poll                      yes yes yes -   -   -   -   -
tools_answer                    yes yes yes -   -   -   -   -
nodes_list                      yes yes yes yes yes yes yes -
nodes_find                      yes yes yes yes yes yes yes -
nodes_add                       yes yes yes -   -   yes -   -
nodes_get                       yes yes yes yes yes yes yes -
nodes_resolve                   yes yes yes yes yes yes yes -
nodes_edit                      yes -   -   -   -   yes -   -
nodes_remove                    yes -   -   -   -   yes -   -
nodes_update_total_capacity     yes yes yes -   -   -   -   -
nodes_update_used_capacity      yes yes yes -   -   -   -   -
nodes_update_reserved_capacity  yes yes yes -   -   -   -   -
nodes_uptime_update             yes yes yes -   -   -   -   -
nodes_publish_interfaces        yes yes yes -   -   -   -   -
nodes_set_public_iface          yes yes -   -   -   yes -   -
nodes_set_free_to_use           yes yes -   -   -   yes -   -
nodes_offer                     yes yes yes -   -   -   -   -
nodes_approve                   yes yes -   -   -   yes -   -
nodes_join                      yes yes yes -   -   -   -   -
nodes_pause                     yes -   -   -   -   yes -   -
nodes_publish_wg_ports          yes yes yes -   -   -   -   -
nodes_add_proof                 yes yes yes -   -   -   -   -
farms_list                      yes yes yes yes yes yes yes -
farms_register                  yes yes -   -   -   yes -   -
farms_get                       yes yes yes yes yes yes yes -
farms_edit                      yes -   -   -   -   yes -   -
farms_remove                    yes -   -   -   -   yes -   -
farms_terms                     yes yes yes yes yes yes yes -
farms_accept                    yes -   -   -   -   yes -   -
farms_earnings                  yes yes -   -   -   yes -   -
farms_token                     yes -   -   -   -   yes -   -
farms_joined                    yes -   -   -   -   yes -   -
sign_deposit                    yes yes yes yes yes yes yes yes
balances_list                   yes yes -   -   yes yes yes -
users_list                      yes yes yes yes yes yes yes -
users_register                  yes yes yes yes yes yes yes yes
users_get                       yes yes yes yes yes yes yes -
users_update                    yes yes yes yes yes yes yes yes
users_edit                      yes yes yes yes yes yes yes yes
users_remove                    yes yes yes yes yes yes yes yes
users_counter                   yes yes yes yes yes yes yes -
users_get_notifications         yes -   -   -   yes -   -   -
users_set_notifications         yes -   -   -   yes -   -   -
users_confirm_notifications     yes yes yes yes yes yes yes yes
users_invite                    yes -   -   -   -   -   -   -
users_get_invitation            yes yes yes yes yes yes yes yes
users_accept_invitation         yes yes yes yes yes yes yes yes
"""
"""Each line of the table of routes, and for each role whether it may do that."""

LINES = {name: cells for name, *cells in map(str.split, MAY.strip().splitlines())}

COMMANDS = {route.name: route.names[0] for route in CommandNames().routes.values()}


def secret_of(role):
    """The secret of a role."""
    return f"{role.replace(' ', '-')}-0123456789-abcdefgh"


CALLERS = {
    "operator": OPERATOR,
    "guest": GUEST,
    "its node": Caller(Role.node, node_id=key_of("north").node_id),
    "another node": Caller(Role.node, node_id=key_of("south").node_id),
    "customer": Caller(Role.user, tid=1),
    "farmer": Caller(Role.user, tid=5),
    "another user": Caller(Role.user, tid=7),
    "stranger": STRANGER,
}
"""The columns of the table."""


class Served(World):
    """A world that keeps a reservation in each state that was asked for, and a connection of each role."""

    def __post_init__(self):
        super().__post_init__()
        self._kept = {}
        self._clients = {}
        self.http = httpx.Client(base_url=self.manager.addresses[1])

    def kept(self, state):
        """Return a reservation that was brought to a state once."""
        if state not in self._kept:
            self._kept[state] = self.bring(state)
        return self._kept[state]

    def client(self, role):
        """Return a connection on which a role is logged in."""
        if role not in self._clients:
            self._clients[role] = client = Client(self.manager.addresses[0])
            assert role in ("guest", "stranger") or client.ask(command("AUTH", secret_of(role))) == b"OK"
        return self._clients[role]

    def close(self):
        """Close the connections, and stop."""
        for client in (*self._clients.values(), self.http):
            client.close()
        self.manager.stop()


@pytest.fixture(scope="module")
def servers():
    """A server that lets guests in, and one at which everybody has to log in."""
    secrets = {str(caller): secret_of(role) for role, caller in CALLERS.items() if role not in ("guest", "stranger")}
    worlds = {}
    for name, closed in (("open", False), ("closed", True)):
        gedis = Gedis(listen="tcp://127.0.0.1:0", closed=closed, secrets=secrets)
        worlds[name] = Served({"gedis": gedis, "http": "127.0.0.1:0"})
    yield worlds
    for world in worlds.values():
        world.close()


def arguments_of(name, world):
    """The arguments of a call that is right in all but maybe who makes it."""
    if name in ABOUT_RUNNING:
        return ABOUT_RUNNING[name](world)
    if name == "users_confirm_notifications":
        return to_confirm(world)
    is_used_up = name == "reservation_delete"
    one = world.register() if is_used_up else world.kept("delete" if name == "workload_deleted" else "deploy")
    if name == "workload_progress":
        one = world.bring("deploy")
    gwid, node, amount = f"{one.id}-1", {"node_id": world.north.node_id}, {"cru": 64, "hru": 10_000, "sru": 10_000}
    person = json.dumps({"name": "eve.3bot", "pubkey": Key(bytes(32)).public_key})
    entry = json.dumps({"name": "bob.3bot", "pubkey": world.bob.key.public_key, "description": "a baker"})
    change = {"tid": 2, "json": entry, "counter": 1}
    other = json.dumps({"name": "carol.3bot", "pubkey": world.carol.key.public_key, "description": "a baker"})
    edit = {"tid": 3, "json": other, "counter": 1}

    def signed(purpose, who):
        return {"reservation_id": one.id, "tid": who.tid, "signature": who.sign(one, purpose)}

    arguments = {
        "reservation_register": {"reservation": {"customer_tid": world.alice.tid, "data_reservation": world.order()}},
        "reservation_get": {"reservation_id": one.id, "history": True},
        "reservation_revisions": {"reservation_id": one.id, "current": True},
        "networks_taken": {"customer_tid": world.alice.tid},
        "reservation_keys": {"reservation_id": one.id},
        "reservation_delete": {"reservation_id": one.id},
        "sign_customer": signed("customer", world.alice),
        "sign_provision": signed("provision", world.bob),
        "sign_farmer": signed("farmer", world.frank),
        "sign_delete": signed("delete", world.bob),
        "node_workloads": node,
        "workload_get": {"gwid": gwid},
        "set_workload_result": {"global_workload_id": gwid, **node, "result": world.north.result()},
        "workload_deleted": {"workload_id": gwid, **node},
        "workload_progress": {"gwid": gwid, **node, "message": "loading the image"},
        "nodes_add": {"node": {**node, "farm_id": 1}},
        "nodes_get": node,
        "nodes_resolve": {"name": world.north.node_id},
        "nodes_edit": {**node, "name": "nordlys"},
        "nodes_update_total_capacity": {**node, "resource": amount},
        "nodes_update_used_capacity": {**node, "resource": amount},
        "nodes_update_reserved_capacity": {**node, "resource": amount},
        "nodes_uptime_update": {**node, "uptime": 7},
        "nodes_publish_interfaces": {**node, "ifaces": []},
        "nodes_set_public_iface": {**node, "public": {}},
        "nodes_set_free_to_use": {**node, "free_to_use": True},
        "nodes_offer": {**node, "kinds": [kind.name for kind in WorkloadKind], "images": ["docker", "flist"]},
        "nodes_approve": node,
        "nodes_pause": {**node, "paused": False},
        "nodes_publish_wg_ports": {**node, "ports": [51820]},
        "nodes_add_proof": {**node, "proof": {}},
        "farms_register": {"farm": {"name": "north farm", "threebot_id": world.frank.tid}},
        **{name: {"farm_id": 1} for name in ("farms_get", "farms_terms", "farms_earnings", "farms_token")},
        "farms_accept": {"farm_id": 1, "everybody": False},
        "farms_edit": {"farm_id": 1, "name": "north farm"},
        "users_register": {"json": person, "signature": sign_user(Key(bytes(32)), person)},
        "users_get": {"tid": 2},
        "users_update": {**change, "signature": sign_user(world.bob.key, entry, tid=2, counter=1)},
        "users_edit": {**edit, "signature": sign_user(world.carol.key, other, tid=3, counter=1, purpose="edit")},
        "users_counter": {"tid": 2},
        "users_get_notifications": {"tid": 1},
        "users_set_notifications": {"tid": 1},
    }
    return arguments[name] if name in arguments else to_remove(name, world)


def to_extend(world, purpose, person):
    """An extension that its customer asked for, signed by somebody."""
    one = world.bring("deploy")
    until = one.data_reservation.expiration_reservation + 3600
    world.extend(one, until)
    signature = person.sign(one, purpose, number=1, until=until)
    return {"reservation_id": one.id, "until": until, "tid": person.tid, "signature": signature}


def to_change(world, *signers):
    """A revision with a larger volume, signed by its customer, or else by the last of some people after the others."""
    offer_change(world, world.north)
    one = world.bring("deploy")
    data = json.loads(one.json) | {"revision": 2, "base": digest_of(one.json)}
    data["volumes"][0]["size"] += 1
    about = {"reservation_id": one.id, "json": json.dumps(data)}
    call = "reservation_change"
    arguments = about | {"signature": sign(world.alice.key, "change", tid=world.alice.tid, number=2, **about)}
    for person in signers:
        world.call(call, **arguments)
        call, purpose = "sign_change", "change-paid" if person is world.frank else "change"
        signature = sign(person.key, purpose, tid=person.tid, number=2, **about)
        arguments = {"reservation_id": one.id, "number": 2, "tid": person.tid, "signature": signature}
    return arguments


def to_renew(world):
    """An order whose customer agrees to renewals."""
    one = world.register()
    signed = {"number": 1, "until": 4102444800}
    signature = world.alice.sign(one, "renew", **signed)
    return {"reservation_id": one.id, "tid": world.alice.tid, "signature": signature, **signed}


def to_decline(world):
    """An order that its farmer does not take."""
    one = world.register()
    signature = world.frank.sign(one, "decline", number=0)
    return {"reservation_id": one.id, "tid": world.frank.tid, "signature": signature}


def to_suspend(world):
    """A running disk that its farmer stops."""
    return sign_suspension(world, world.bring("deploy", disks(world, {world.north: 1})), "suspend")


def to_resume(world):
    """A disk that its farmer has stopped."""
    one = world.bring("deploy", disks(world, {world.north: 1}))
    world.call("sign_suspend", **sign_suspension(world, one, "suspend"))
    return sign_suspension(world, one, "resume")


def to_return(world):
    """A payment for an order that was deleted before."""
    one = world.register()
    world.call("sign_delete", caller=OPERATOR, reservation_id=one.id)
    world.sign(one, "farmer", world.frank)
    return {"reservation_id": one.id, "tid": world.frank.tid}


def to_confirm(world):
    """An address that has got its link."""
    wishes = Preferences("mail", about=("ends",)).at("dave@example.org", agreed=False)
    world.manager.store.write(lambda store: PREFERENCES.put(store, world.dave.tid, wishes))
    return {"tid": world.dave.tid, "token": wishes.token}


def to_retry(world):
    """A workload that failed."""
    one = world.bring("deploy")
    world.report(f"{one.id}-1", world.north, "error")
    return {"gwid": f"{one.id}-1", "delete_data": True}


def to_recover(world):
    """An order that its node runs, although a restored store has it as unpaid."""
    one = world.register_signed()
    world.manager.store.write(mark_restored)
    origin = {"reservation_id": one.id, "customer_tid": one.customer_tid, "created": one.epoch}
    entry = origin | {"revision": 1, "json": one.json, "signature": one.customer_signature}
    world.call("recovery_report", node_id=world.north.node_id, reservations=[entry])
    return {"reservation_id": one.id}


def to_end_recovery(world):
    """Nothing is forgotten."""
    world.call("recovery_report", node_id=world.north.node_id)
    return {}


def to_accept(world):
    """An invitation, and the key that its user chooses."""
    invitation = key_of("invitation")
    public_key = key_of("nadia").public_key
    world.call("users_invite", name="nadia", invitation=invitation.public_key)
    signature = invitation.sign_bytes(f"tfgrid.phonebook/1 accept\n{public_key}".encode()).hex()
    return {"invitation": invitation.public_key, "public_key": public_key, "signature": signature}


def to_ask(world):
    """A grant of a customer, for a node that answers grants."""
    offer_change(world, world.north, ["live"])
    return signed_grant(world, f"{world.bring('deploy').id}-1") | {"wait": 0}


def to_deposit(world):
    """A receipt for a farm with prices, which no other call uses."""
    farm = world.manager.directory.add_farm(name="priced", farmer_tid=world.frank.tid)
    set_prices(world, farm.id)
    return receipt(world, "5", farm_id=farm.id)


ABOUT_RUNNING = {
    "sign_deposit": to_deposit,
    "balances_list": lambda _: {},
    "tools_ask": to_ask,
    "tools_poll": lambda world: {"node_id": world.north.node_id},
    "tools_answer": lambda world: {"node_id": world.north.node_id, "question_id": "0" * 32},
    "users_invite": lambda _: {"name": "omar", "invitation": key_of("omar").public_key},
    "users_get_invitation": lambda world: {"invitation": to_accept(world)["invitation"]},
    "users_accept_invitation": to_accept,
    "recovery_report": lambda world: {"node_id": world.north.node_id},
    "recovery_adopt": to_recover,
    "recovery_discard": lambda world: to_recover(world) | {"delete_data": True},
    "recovery_confirm": to_end_recovery,
    "sign_extend": lambda world: to_extend(world, "extend", world.alice),
    "sign_extend_paid": lambda world: to_extend(world, "extend-paid", world.frank),
    "sign_renew": to_renew,
    "sign_decline": to_decline,
    "sign_suspend": to_suspend,
    "sign_resume": to_resume,
    "reservation_suspend": lambda world: {"reservation_id": to_suspend(world)["reservation_id"], "reason": "spam"},
    "reservation_resume": lambda world: {"reservation_id": to_resume(world)["reservation_id"]},
    "reservation_change": to_change,
    "sign_change": lambda world: to_change(world, world.bob),
    "sign_change_paid": lambda world: to_change(world, world.bob, world.carol, world.frank),
    "payment_returned": to_return,
    "workload_retry": to_retry,
    "nodes_join": lambda world: {"node_id": world.north.node_id, "token": world.call("farms_token", farm_id=1).token},
    "farms_joined": lambda world: {"farm_id": 1, "number": world.call("farms_token", farm_id=1).number},
}


def to_remove(name, world):
    """The arguments of a call that removes something, which is there."""
    directory, key = world.manager.directory, key_of("nobody")
    if name == "nodes_remove":
        return {"node_id": directory.add_node(node_id="node to remove", farm_id=1).node_id, "lost": True}
    if name == "farms_remove":
        return {"farm_id": directory.add_farm(name="to remove", farmer_tid=world.frank.tid).id}
    if name == "users_remove":
        removal = {"tid": world.manager.phonebook.add(name="to remove", public_key=key.public_key).id, "counter": 1}
        return {**removal, "signature": sign_user(key, "", **removal, purpose="remove")}
    return {}


def in_process(world, role, endpoint, arguments):
    """Make a call; return the kind of its error."""
    try:
        world.call(endpoint.call, caller=CALLERS[role], **arguments)
    except WorkloadManagerError as error:
        return error.kind if error.call == endpoint.call else f"{error.kind} of {error.call}"
    return ""


def over_gedis(world, role, endpoint, arguments):
    """Make it over the Redis protocol."""
    reply = world.client(role).ask(command(COMMANDS[endpoint.call], json.dumps(arguments)))
    return json.loads(str(reply).partition(" ")[2])["kind"] if isinstance(reply, hiredis.ReplyError) else ""


def over_http(world, role, endpoint, arguments):
    """Make it by its route."""
    in_path = {name: argument for location, name, argument in endpoint.parameters if location == "path"}
    path = BASE + endpoint.path.format(**{name: arguments[argument] for name, argument in in_path.items()})
    rest = {name: value for name, value in arguments.items() if name not in in_path.values()}
    query = {name: rest[argument] for name, argument in endpoint.query.items() if argument in rest}
    body = {"json": rest.get(endpoint.body, rest)} if endpoint.method in WITH_BODY else {"params": query}
    headers = {} if role in ("guest", "stranger") else {"authorization": f"Bearer {secret_of(role)}"}
    reply = world.http.request(endpoint.method, path, headers=headers, **body)
    if reply.is_success:
        return ""
    kind = reply.json()["kind"]
    if kind == "permission":
        assert reply.status_code == (401 if role == "stranger" else 403)
    return kind


def test_the_table_has_every_route():
    assert list(LINES) == [each.name or each.call for each in TABLE]


QUICK = ("reservation_register", "reservation_get", "sign_farmer", "workload_deleted", "nodes_edit", "users_get")
"""A sample with different columns; the other rows are a sweep."""


@pytest.mark.sweep
@pytest.mark.parametrize(
    "name", [pytest.param(name, marks=() if name in QUICK else pytest.mark.sweep) for name in LINES]
)
def test_a_role_may_do_the_same_wherever_it_asks(servers, name):
    (endpoint,) = (each for each in TABLE if name == (each.name or each.call))
    for role, may in zip(CALLERS, LINES[name], strict=True):
        world = servers["open" if role == "guest" else "closed"]
        kinds = [ask(world, role, endpoint, arguments_of(name, world)) for ask in (in_process, over_gedis, over_http)]
        assert kinds == ["" if may == "yes" else "permission"] * 3, role
