"""The client is what the handle is: the same calls, objects and errors, over the wire; and who it logs in as."""

import asyncio
import inspect
import subprocess
import sys
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from unittest.mock import create_autospec

import pytest
from nacl.signing import SigningKey

import workloadmanager
from workloadmanager.client import NodeAgent, connect
from workloadmanager.errors import Conflict, InputError, NotFound, PermissionDenied, Unavailable, WorkloadManagerError
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from workloadmanager.schema import to_json
from workloadmanager.server import Gedis
from workloadmanager.signing import Key
from workloadmanager.threebot import Directory, Phonebook

from ..server.hosting import write_gates
from .conftest import ServedWorld, listening

SECRET = "a.secret-of~the_operator"  # noqa: S105 - known to these tests alone
SECRET_OF_TWO = "the-secret-of-user-two"  # noqa: S105 - as above
CERTIFICATE = Path(__file__).with_name("tls_certificate.pem")


@pytest.fixture(scope="module")
def world(tmp_path_factory):
    """A world with a closed server, and a package beside it."""
    secrets = {"operator": SECRET, "user:2": SECRET_OF_TWO}
    gedis = Gedis(listen="tcp://127.0.0.1:0", closed=True, secrets=secrets)
    shared = ServedWorld({"gedis": gedis, "packages": [write_gates(tmp_path_factory.mktemp("package"))]})
    yield shared
    shared.manager.stop()


@pytest.fixture
def client(world):
    """A client of the operator."""
    with connect(world.address, secret=SECRET, timeout=20) as connected:
        yield connected


def refusal(call, *arguments, **named):
    """Return the error of a call as its class and all that it says."""
    with pytest.raises(WorkloadManagerError) as raised:
        call(*arguments, **named)
    error = raised.value
    return type(error), {**error.as_dict(), "next_step": error.next_step, "advice": error.advice}


def test_each_call_is_a_method_as_on_the_handle(world, client):
    """With its name, its arguments and its help; so are those of the phonebook and the directory."""
    for name in (*CALLS, "reservations_list", *DIRECTORY_CALLS, *PHONEBOOK_CALLS):
        method, original = getattr(client, name), getattr(world.manager, name)
        assert inspect.signature(method) == inspect.signature(original)
        assert (method.__name__, inspect.getdoc(method)) == (original.__name__, inspect.getdoc(original))
    for there, here, names in (
        (Phonebook, client.phonebook, "add get find list"),
        (
            Directory,
            client.directory,
            "add_farm get_farm list_farms add_node get_node list_nodes approve_node list_proofs",
        ),
    ):
        for name in names.split():
            taken = inspect.signature(getattr(type(here), name)).parameters
            assert set(inspect.signature(getattr(there, name)).parameters) <= set(taken)


def test_a_user_is_added_and_logs_in_with_a_key_of_pynacl(world, client):
    key = SigningKey.generate()
    user = client.phonebook.add(name="salty", key=key)
    assert user.pubkey == bytes(key.verify_key).hex()
    with connect(world.address, role=f"user:{user.id}", key=key) as own:
        assert own.role == f"user:{user.id}"


@pytest.mark.parametrize("argument", ["key", "public_key"])
@pytest.mark.parametrize("value", ["a text", bytes(32), object()], ids=["text", "bytes", "object"])
def test_a_user_with_something_else_than_a_key_is_refused(client, argument, value):
    kind, facts = refusal(client.phonebook.add, name="keyless", **{argument: value})
    assert (kind, facts["path"]) == (InputError, argument)


def test_a_call_by_its_name_takes_the_positions_of_its_method(world, client):
    number = world.bring("pay").id
    assert asyncio.run(client.acall("reservation_get", number)) == client.reservation_get(number)
    assert client.call("reservation_get", number).id == number
    assert refusal(client.call, "reservation_get", 1, 2) == refusal(client.reservation_get, 1, 2)
    assert refusal(client.call, "test.gates.hold", "tea")[0] is InputError
    assert refusal(client.call, "reservation_gte", number)[0] is NotFound


def test_a_life_over_the_wire(world, client):
    """Every call of the workload manager answers with the object that the handle answers with."""
    order = world.reservation(signing_request_provision={}, signing_request_delete={})
    reservation = client.reservation_register(reservation=order)
    own, gwid = {"reservation_id": reservation.id}, f"{reservation.id}-1"

    def signed(person, purpose):
        return {**own, "tid": person.tid, "signature": person.sign(reservation, purpose)}

    def same(call, **arguments):
        reply = getattr(client, call)(**arguments)
        assert to_json(reply) == to_json(getattr(world.manager, call)(**arguments))
        return reply

    same("reservation_get", **own)
    assert client.sign_customer(**own, signature=world.alice.sign(reservation, "customer")).next_action == "pay"
    reply = client.sign_farmer(**signed(world.frank, "farmer"))
    assert (reply.next_action, reply.signed, reply.needed, reply.missing) == ("deploy", [world.frank.tid], 1, [])
    (polled,) = same("workloads_list", node_id=world.north.node_id).workloads
    assert same("workload_get", gwid=gwid).content == polled.content
    result = {**world.north.result(data_json='{"a": "\\u003c"}'), "workload_id": gwid}
    assert client.set_workload_result(global_workload_id=gwid, result=result).next_action == "deploy"
    assert client.sign_delete(**signed(world.alice, "delete")).next_action == "delete"
    assert client.workload_deleted(workload_id=gwid, node_id=world.north.node_id).next_action == "deleted"
    assert same("reservation_get", **own) in same("reservation_list", state="deleted").reservations
    assert len(same("reservation_get", **own, history=True).history) > 4


def test_objects_of_schemas_are_arguments_too(world, client):
    """Full, as in the process; and lazy ones, which hold bytes."""
    model = client.registry.get("tfgrid.workloads.reservation.1")
    reservation = model.new(**world.reservation())
    first = client.reservation_register(reservation=reservation).id
    assert client.reservation_register(reservation=model.decode(model.encode(reservation))).id == first + 1
    result = client.registry.get("tfgrid.workloads.reservation.result.1").new(state="ok", signature=b"\0" * 64)
    with pytest.raises(PermissionDenied, match="does not verify"):
        client.set_workload_result(global_workload_id=f"{first}-1", result=result)


WRONG = [
    ("reservation_get", {"reservation_id": 7777}),
    ("reservation_get", {"reservation_id": "seven"}),
    ("reservation_get", {}),
    ("reservation_get", {"reservation_id": 1, "histroy": True}),
    ("reservation_list", {"state": "gone", "epoch": -1}),
    ("reservation_register", {"reservation": {"customer_tid": 9, "data_reservation": {"volumes": [{"size": "x"}]}}}),
    ("sign_farmer", {"reservation_id": 1, "tid": 9, "signature": "00" * 64}),
    ("workload_deleted", {"workload_id": "7777-1"}),
    # What is no number is refused by the server, however the client reads on.
    *(("reservation_list", {name: value}) for name, value in (("limit", -1), ("limit", "many"), ("cursor", [1]))),
    *(("workloads_list", {name: value}) for name, value in (("limit", 1.5), ("cursor", [1]))),
]
WRONG_PEOPLE = [
    lambda calls: calls.phonebook.get(77),
    lambda calls: calls.phonebook.find("nobody"),
    lambda calls: calls.phonebook.add(name="alice.3bot", public_key=calls.phonebook.get(2).pubkey),
    lambda calls: calls.phonebook.add(name=" ", public_key="00"),
    lambda calls: calls.directory.get_farm(77),
    lambda calls: calls.directory.get_node("nowhere"),
    lambda calls: calls.directory.add_farm(name="farm two", farmer_tid=77),
    lambda calls: calls.directory.add_farm(name="north farm", farmer_tid=1),
    lambda calls: calls.directory.add_node(node_id=" ", farm_id=1, public_key="00"),
]


def test_errors_are_those_of_the_handle(world, client):
    """The same class, sentence and path, and all errors; what was made for the wire is not mentioned."""
    world.register()
    for name, arguments in WRONG:
        assert refusal(getattr(client, name), **arguments) == refusal(getattr(world.manager, name), **arguments)
    for call in WRONG_PEOPLE:
        (kind, said), (wanted, expected) = refusal(call, client), refusal(call, world.manager)
        assert (kind, {**said, "call": ""}) == (wanted, {**expected, "call": ""})


def test_an_error_carries_what_to_type_next(world, client):
    """A command, or the options that replace the words of the Redis protocol."""
    assert refusal(client.reservation_get, reservation_id=99)[1]["next_step"] == "reservation list"
    with connect(world.address) as stranger:
        _, said = refusal(stranger.reservation_list)
    assert said["message"].endswith(said["advice"])
    assert said["next_step"].startswith("--role user:TID --login KEY")


def test_errors_in_a_program_are_explained(client):
    """A call that is not there has a near miss, arguments are given by name, and what JSON cannot hold is not sent."""
    with pytest.raises(AttributeError, match="did you mean 'reservation_get'"):
        client.reservation_gett  # noqa: B018 - it raises
    with pytest.raises(NotFound, match="did you mean 'reservation_get'"):
        client.call("reservation_gett")
    with pytest.raises(InputError, match=r"name: sign_extend\(reservation_id=…\)"):
        client.sign_extend(1)
    for value in (object(), {1, object()}, 2**70, "\ud800", {"a": {"b": object()}}):
        assert refusal(client.reservation_list, state=value)[0] is InputError


def test_calls_of_other_packages_are_made_by_their_whole_name(client):
    """Their replies are plain data; a name that is nobody's is refused by the server."""
    assert client.call("test.gates.hold", word="tea") == {"word": "tea"}
    with pytest.raises(NotFound):
        client.call("nobody.nothing.at_all")
    with pytest.raises(NotFound, match=r"need the full name, such as author\.package\.call"):
        client.call("hold", word="tea")


def test_it_is_used_by_several_threads_at_once(world, client):
    """Each waits for its own answer."""

    def answers_itself(_):
        made = client.reservation_register(reservation=world.reservation()).id
        return client.reservation_get(reservation_id=made).id == made

    with ThreadPoolExecutor(8) as threads:
        assert all(threads.map(answers_itself, range(40)))


def test_the_server_says_who_it_is_and_how_it_runs(client):
    """With the names that Redis has for it."""
    server, info = client.server, client.info
    assert (server["server"], server["proto"], {*server}) == (
        "workloadmanager",
        2,
        {"server", "version", "proto", "id"},
    )
    assert (info["workloadmanager_version"], int(info["connected_clients"]) > 0) == (server["version"], True)
    assert (client.role, client.health().ready, "workloadmanager_" in client.metrics()) == ("operator", True, True)


@pytest.mark.process
def test_redis_is_needed_by_clients_alone():
    """The package imports without it."""
    code = """
import sys, workloadmanager.client
assert 'redis' not in sys.modules and 'hiredis' not in sys.modules
workloadmanager.connect('tcp://localhost')
print('redis' in sys.modules)
"""
    done = subprocess.run([sys.executable, "-c", code], capture_output=True, text=True, check=False)
    assert (done.stdout, done.stderr) == ("True\n", "")


@pytest.mark.process
def test_a_client_loads_no_actor_and_no_store_until_it_is_asked_for_help():
    code = """
import pydoc, sys, workloadmanager
client = workloadmanager.connect(sys.argv[1])
client.reservation_list(status=True)
print({'pykka', 'lmdb', 'workloadmanager.host'} & sys.modules.keys())
print(pydoc.plain(pydoc.render_doc(client.reservation_list)))
"""
    with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as manager:
        command = [sys.executable, "-c", code, str(manager.addresses[0])]
        done = subprocess.run(command, capture_output=True, text=True, check=False)
    assert (done.stdout.splitlines()[:1], done.stderr) == (["set()"], "")
    assert "reservation_list(" in done.stdout
    assert "Return the reservations that match all filters" in done.stdout


def test_a_program_can_mock_a_client_with_the_signatures_of_its_calls():
    mock = create_autospec(workloadmanager.client.Client, instance=True)
    mock.reservation_get(reservation_id=1)
    with pytest.raises(TypeError, match="no_such"):
        mock.reservation_get(reservation_id=1, no_such=1)


WRONG_OPTIONS = [
    {"address": "http://localhost"},
    {"address": "tls://localhost:0"},
    {"timeout": 0},
    {"timeout": True},
    {"timeout": float("nan")},
    {"attempts": 1.5},
    {"certificate_authority": "authority.pem"},
    {"address": "tls://localhost", "certificate_authority": "/no/such/file"},
    {"key": Key(b"." * 32)},
    {"role": "operator"},
    {"role": "king", "secret": "s"},
    {"role": "user:0", "key": Key(b"." * 32)},
    {"role": "user:1", "key": "2e" * 32},
    {"address": "tcp://one@localhost", "secret": "two"},
    {"role": "operator", "secret": "s", "key": Key(b"." * 32)},
]


@pytest.mark.parametrize("options", WRONG_OPTIONS)
def test_what_does_not_fit_is_refused_at_once(options):
    """Not at the first call."""
    kind, said = refusal(connect, **{"address": "tcp://localhost", **options})
    assert (kind, said["path"] in {"address", "role", *options}) == (InputError, True)


# Logging in


def role_of(address, **options):
    """Whom the server takes a client for."""
    with connect(address, **options) as client:
        return client.role


class KeyElsewhere:
    """Signs like a key, as with a TPM, which gives no seed away."""

    def __init__(self, key):
        self.sign_bytes = key.sign_bytes
        self.node_id = key.node_id


def test_a_program_can_bring_its_own_object_that_signs(world):
    key = KeyElsewhere(world.north.key)
    role = f"node:{key.node_id}"
    with connect(world.address, role=role, key=key) as client, NodeAgent(client, deploy=print, delete=print, key=key):
        assert client.role == role


def test_a_client_is_who_its_secret_or_key_says(world):
    """A node by the key that its id is, a user by the key in the phonebook; nothing secret is shown."""
    assert role_of(world.address) == "stranger"
    assert role_of(world.address, secret=SECRET) == "operator"
    assert role_of(world.address.replace("//", "//a.secret%2Dof%7Ethe_operator@")) == "operator"
    assert role_of(world.address, secret=SECRET_OF_TWO, role="user:2") == "user:2"
    for role, key in ((f"node:{world.north.node_id}", world.north.key), ("user:1", world.alice.key)):
        assert role_of(world.address, role=role, key=key) == role
    with connect(world.address, secret=SECRET) as client:
        assert repr(client) == f"<Client of {world.address} as the owner of its secret>"
        assert repr(client.phonebook) == f"<phonebook of {client!r}>"
        assert repr(client.directory) == f"<directory of {client!r}>"
        assert SECRET not in repr(vars(client))
    client = connect(world.address, role="user:1", key=world.alice.key)
    assert repr(client) == f"<Client of {world.address} as user:1>"
    assert world.alice.key.seed_hex() not in repr(vars(client))


@pytest.mark.parametrize("options", [{"secret": "guessed"}, {"secret": SECRET_OF_TWO, "role": "user:1"}])
def test_a_wrong_secret_is_refused_and_not_retried(line, options):
    """With the first call, in words that do not repeat it."""
    with connect(line.address, **options) as client, pytest.raises(PermissionDenied, match="wrong secret") as raised:
        client.reservation_list()
    assert options["secret"] not in str(raised.value)
    assert line.connections == 1


def test_the_key_of_somebody_else_is_refused(world):
    """And so is a role whose key nobody knows."""
    for role in (f"node:{world.north.node_id}", "user:1", "user:99", "operator"):
        with connect(world.address, role=role, key=world.mallory.key) as client:
            assert refusal(client.reservation_list)[0] in (PermissionDenied, NotFound)


def test_each_new_connection_logs_in(world, line):
    """Also one that is made in the place of a connection that broke, or whose login did."""
    with connect(line.address, role="user:1", key=world.alice.key) as client:
        client.reservation_list()
        line.lose("reply", b"reservation_list")
        line.lose("reply", b"auth.answer")
        client.reservation_list()
        assert (client.role, line.connections) == ("user:1", 3)


def test_an_authority_that_python_refuses_is_named_as_such():
    """Its certificate lacks an extension. To name it once more would not help."""
    folder = CERTIFICATE.parent
    options = Gedis(listen="tls://127.0.0.1:0", tls_certificate=folder / "private_certificate.pem")
    with workloadmanager.start(":memory:", packages=None, gedis=options) as manager:
        address = manager.addresses[0].replace("127.0.0.1", "localhost")
        with (
            connect(address, certificate_authority=folder / "private_authority.pem") as client,
            pytest.raises(Unavailable, match=r"CA cert does not include key usage.*has to be made again"),
        ):
            client.reservation_list()


def test_a_certificate_is_verified():
    """With the file that is named. What does not verify ends the attempts, and the message says what to do."""
    options = Gedis(listen="tls://127.0.0.1:0", tls_certificate=CERTIFICATE)
    with workloadmanager.start(":memory:", packages=None, gedis=options) as manager:
        address = manager.addresses[0]
        named = address.replace("127.0.0.1", "localhost")
        with connect(named, certificate_authority=CERTIFICATE, timeout=20) as client:
            assert asyncio.run(client.acall("reservation_list")).reservations == []
        known = {"certificate_authority": CERTIFICATE}
        for client, advice in (
            (connect(named, attempts=1000), "set certificate_authority or SSL_CERT_FILE"),
            (connect(address, **known), "connect to a name or an address that it is for"),
        ):
            with client, pytest.raises(Unavailable, match=f"reached: its certificate does not verify.*{advice}"):
                client.reservation_list()


def test_a_server_without_tls_is_named_as_such(line):
    with (
        connect(line.address.replace("tcp://", "tls://"), attempts=1000) as client,
        pytest.raises(Unavailable, match="does not use TLS; its address begins with tcp://"),
    ):
        client.reservation_list()


# People and places


def test_what_is_there_is_read(world, client):
    """By id and by name, one or all."""
    for read in (
        lambda calls: [calls.phonebook.get(1), calls.phonebook.find("ALICE.3bot"), *calls.phonebook.list()],
        lambda calls: [calls.directory.get_farm(1), *calls.directory.list_farms(), calls.directory.get_node("node-1")],
        lambda calls: [*calls.directory.list_nodes(), *calls.directory.list_nodes(1), *calls.directory.list_nodes(77)],
        lambda calls: calls.directory.list_proofs("node-1"),
    ):
        assert [to_json(one) for one in read(client)] == [to_json(one) for one in read(world.manager)]


def test_a_guest_of_an_open_server_approves_nodes():
    """As with the call itself."""
    with workloadmanager.start(":memory:", packages=None, gedis="tcp://127.0.0.1:0") as manager:
        tid = manager.phonebook.add(name="alice", public_key=Key(b"\1" * 32).public_key).id
        manager.directory.add_node(node_id="node-1", farm_id=manager.directory.add_farm(name="a", farmer_tid=tid).id)
        with connect(manager.addresses[0]) as client:
            assert not client.directory.approve_node("node-1", approved=False).approved
            assert client.directory.approve_node("node-1").approved
            with pytest.raises(NotFound, match="no node"):
                client.directory.approve_node("node-2")


def test_a_call_that_the_server_lacks_is_named():
    """As at an older server, or one whose host has its own directory. It does not suggest another command."""
    with (
        workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0", directory=object()) as manager,
        connect(manager.addresses[0]) as client,
        pytest.raises(NotFound) as refused,
    ):
        client.nodes_approve(node_id="node-1")
    assert refused.value.message.endswith("has no call nodes_approve; its version may be older than this one")


def test_a_server_before_0_22_gets_no_call_however_often_it_is_asked():
    heard = []

    def serve(client):
        while request := client.recv(65536):
            heard.append(request)
            client.sendall(b"*2\r\n$7\r\nversion\r\n$6\r\n0.21.0\r\n")

    with listening(serve) as address, connect(address) as client:
        for _ in range(2):
            with pytest.raises(Unavailable, match=r"version 0\.21\.0"):
                client.reservation_list()
    assert all(b"HELLO" in request for request in heard)


@pytest.mark.parametrize(("version", "is_blamed"), [("0.22.0", True), ("0.23.0", False)])
def test_what_an_older_server_refuses_comes_with_its_version(monkeypatch, version, is_blamed):
    """The command line gives arguments that nobody typed."""
    monkeypatch.setattr("importlib.metadata.version", lambda _: "0.23.1")
    refusal = b'-ERR {"message":"status: is no argument of reservation_list","kind":"input","path":"status"}\r\n'
    greeting = b"*2\r\n$7\r\nversion\r\n+%b\r\n" % version.encode()

    def serve(client):
        while request := client.recv(65536):
            client.sendall(refusal if b"reservation_list" in request else greeting)

    with listening(serve) as address, connect(address) as client, pytest.raises(InputError) as refused:
        client.reservation_list(status=True)
    assert str(refused.value).startswith("status: is no argument of reservation_list")
    assert ("the server has the older version 0.22.0" in str(refused.value)) == is_blamed


def test_an_operator_adds_people_and_places(world, client):
    """Adding the same again changes nothing, and writes nothing over; a new user gets no id of choice."""
    key = world.south.key.public_key

    def add(farm_name):
        user = client.phonebook.add(name="new", public_key=key)
        farm = client.directory.add_farm(name=farm_name, farmer_tid=user.id)
        node = client.directory.add_node(node_id="node-9", farm_id=farm.id, public_key=key)
        return user.id, farm.id, farm.threebot_id, node.node_id, node.farm_id

    tid, farm_id, *_ = added = add("new farm")
    client.farms_register(farm={"name": "new farm", "threebot_id": tid, "email": "farmer@example.org"})
    assert added == add("New Farm") == (tid, farm_id, tid, "node-9", farm_id)
    assert client.directory.get_farm(farm_id).email == "farmer@example.org"
    assert client.phonebook.add(name="new", public_key=key, tid=tid).id == tid
    assert client.directory.approve_node("node-9").approved
    assert not client.directory.approve_node("node-9", approved=False).approved
    with pytest.raises(InputError, match="leave tid out"):
        client.phonebook.add(name="erin", public_key=key, tid=400)
    with pytest.raises(Conflict, match=r'threebot id 1 already belongs to "alice\.3bot"'):
        client.phonebook.add(name="erin", public_key=world.alice.key.public_key, tid=1)


def test_users_add_themselves_with_their_key(world):
    """Nobody else can; the error says what is needed."""
    key = world.north.key
    with connect(world.address) as client:
        assert client.phonebook.add(name="heidi", key=key).pubkey == key.public_key
        with pytest.raises(PermissionDenied, match="give the user's key"):
            client.phonebook.add(name="ivan", public_key=key.public_key)
        with pytest.raises(PermissionDenied, match="does not verify"):
            client.phonebook.add(name="ivan", public_key=key.public_key, key=world.south.key)
