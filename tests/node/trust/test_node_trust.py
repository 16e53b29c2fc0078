"""A node takes from its server only what customers have signed. These tests need no podman."""

import json
import sqlite3
import stat
from contextlib import closing, suppress

import pytest
from support.revisions import App, container
from support.world import key_of, node

from workloadmanager.errors import PermissionDenied, Unavailable
from workloadmanager.node.trust._verify import SignatureVerifier, known_customer, trust_key
from workloadmanager.rules import with_fields
from workloadmanager.schema import to_dict
from workloadmanager.signing import seal, sign, sign_user

MINER = "docker://registry.example/miner:1"


def first_is_quick(first, *others):
    """Parameters that each need a new world. The quick tests run only the first."""
    return [first, *(pytest.param(each, marks=pytest.mark.sweep) for each in others)]


class Server:
    """The manager as its node north sees it. It says what ``lies`` has for a call, given the true reply."""

    def __init__(self, world):
        self.world, self.registry, self.lies, self.calls = world, world.manager.registry, {}, []

    def __getattr__(self, name):
        def call(**arguments):
            self.calls.append(name)
            reply = self.world.call(name, caller=node(self.world.north), **arguments)
            return self.lies.get(name, lambda true: true)(reply)

        return call

    def polled(self, reservation_id, number):
        """A workload as an honest poll has it."""
        return next(
            each for each in self.workloads_list().workloads if each.workload_id == f"{reservation_id}-{number}"
        )

    def offers(self, **fields):
        """Let it offer a revision with other fields, for every reservation."""
        self.lies["reservation_revisions"] = lambda true: with_fields(
            true, revisions=[with_fields(true.revisions[0], **fields)]
        )

    def fails(self, error):
        """Let it hand out no texts."""

        def fail(_):
            raise error

        self.lies["reservation_revisions"] = fail


@pytest.fixture(autouse=True)
def commits_without_fsync(monkeypatch):
    """Flushing each commit to the disk would take a third of the time, and no test here cuts the power."""
    connect = sqlite3.connect

    def connect_without_fsync(*arguments, **options):
        database = connect(*arguments, **options)
        with suppress(sqlite3.DatabaseError):  # a damaged file has to fail in the node's own first statement
            database.executescript("PRAGMA synchronous = OFF; PRAGMA journal_mode = MEMORY;")
        return database

    monkeypatch.setattr(sqlite3, "connect", connect_without_fsync)


@pytest.fixture
def server(new_world):
    return Server(new_world)


@pytest.fixture
def start(server, tmp_path):
    """Starts the node's trust anew, with the same folder."""
    started = []

    def start_one():
        started.append(SignatureVerifier(server, server.world.north.node_id, tmp_path))
        return started[-1]

    yield start_one
    for each in started:
        each.close()


@pytest.fixture
def trust(start):
    return start()


@pytest.fixture
def secret(new_world):
    return seal(new_world.north.node_id, "hunter2")


@pytest.fixture
def app(new_world, secret):
    """It runs, but the node has not verified it yet."""
    mount = [{"volume_id": "-2", "mountpoint": "/data"}]
    database = container(new_world, 3, "db:1", volumes=mount, secret_environment={"PASSWORD": secret})
    return App(new_world, containers=[database, container(new_world, 4, environment={"MODE": "plain"})])


@pytest.fixture
def spread(new_world):
    """A reservation of every kind on two nodes, whose customer's signature is bound."""
    return new_world.bring("deploy", new_world.every_kind())


def verify_all(trust, server):
    """Verify what an honest poll has, which has to be what the node makes of the texts."""
    workloads = [each for each in server.workloads_list().workloads if not each.to_delete]
    assert [trust.verify(each) for each in workloads] == workloads
    return workloads


def refusal(trust, workload):
    with pytest.raises(PermissionDenied) as refused:
        trust.verify(workload)
    return refused.value.message


def at_revision(workload, number, since=2_000_000_000):
    """A polled workload of which the server says that a revision has just changed it."""
    return with_fields(workload, content={"revision": {"number": number, "since": since, "current": number}})


def text_of(app):
    revision = app.history(current=True).revisions[0]
    return {"number": revision.number, "json": revision.json, "signature": revision.signature}


def image(app, name, **heading):
    return app.edited(4, flist=f"docker://registry.example/{name}") | heading


def order_of(world, customer, **data):
    """A running order with a volume, which its customer signed as a whole."""
    free = {"signing_request_provision": {}, "signing_request_delete": {}}
    reservation = world.register_signed(world.order(**free, **data), customer)
    if world.state(reservation) == "pay":
        world.sign(reservation, "farmer", world.frank)
    return reservation


def new_key(world, name, *, signed_by=None):
    """Give alice another key, with the signature of her old one or by the operator's word."""
    key, tid = key_of(name), world.alice.tid
    text, counter = json.dumps({"pubkey": key.public_key}), world.call("users_counter", tid=tid).counter + 1
    signature = sign_user(signed_by, text, tid=tid, counter=counter, purpose="edit") if signed_by else ""
    world.call("users_edit", tid=tid, json=text, counter=counter, signature=signature)
    world.alice = type(world.alice)(tid, key)


@pytest.mark.usefixtures("spread")
def test_workloads_of_an_honest_server_verify_unchanged_with_one_request_for_each_text(server, trust, app):
    assert len(verify_all(trust, server)) == 7
    options = [{"workload_id": 2, "name": "data"}, {"workload_id": 4, "name": "site", "attempt": 1, "pull": 2}]
    app.change(app.without(3) | {"options": options})
    assert len(verify_all(trust, server)) == 6
    assert (server.calls.count("reservation_revisions"), server.calls.count("reservation_keys")) == (3, 1)


def test_after_a_restart_it_verifies_without_the_server(server, start, app, tmp_path):
    app.change(image(app, "web:2"))
    workloads = verify_all(start(), server)
    server.fails(Unavailable("it is away"))
    assert list(map(start().verify, workloads)) == workloads
    assert stat.S_IMODE((tmp_path / "trust").stat().st_mode) == 0o600


def test_a_server_that_is_away_or_has_just_changed_the_reservation_is_asked_again(server, trust, app):
    workload = server.polled(app.id, 4)
    app.change(image(app, "web:2"))
    with pytest.raises(Unavailable):
        trust.verify(workload)
    server.fails(Unavailable("it is away"))
    with pytest.raises(Unavailable):
        trust.verify(server.polled(app.id, 4))


def test_what_the_poll_says_of_image_command_mounts_and_hosts_does_not_count(server, trust, app):
    true = server.polled(app.id, 4)
    lies = {"flist": MINER, "options": {"command": ["sh"]}, "hosts": {"10.1.1.99": ["db"]}}
    lies["volumes"] = [{"volume_id": f"{app.id}-2", "mountpoint": "/loot"}]
    assert trust.verify(with_fields(true, content=true.content | lies, type=type(true.type)(0))) == true


def test_a_text_with_another_image_is_refused(new_world, server, trust, app):
    verify_all(trust, server)
    workload, forged = at_revision(server.polled(app.id, 4), 2), image(app, "miner:1")
    first = text_of(app)
    for signature in (first["signature"], app.signed(forged, new_world.mallory)["signature"], "", "no hex"):
        server.offers(number=2, json=json.dumps(forged), signature=signature)
        assert "is not signed with the key" in refusal(trust, workload)


@pytest.mark.parametrize(
    "changes", first_is_quick({"reservation_id": 2}, {"number": 3}, {"form": "plain"}, {"purpose": "decline"})
)
def test_a_signature_of_the_customer_for_something_else_is_refused(new_world, server, trust, app, changes):
    text = json.dumps(image(app, "miner:1"))
    about = {"purpose": "change", "reservation_id": app.id, "tid": new_world.alice.tid, "number": 2} | changes
    server.offers(number=2, json=text, signature=sign(new_world.alice.key, json=text, **about))
    assert "not signed with" in refusal(trust, at_revision(server.polled(app.id, 4), 2))


def test_a_workload_that_the_text_does_not_have_on_this_node_is_refused(server, trust, spread, app):
    removed = server.polled(app.id, 4)
    zdb = with_fields(server.polled(spread.id, 3), workload_id=f"{spread.id}-4")
    app.change(app.without(4))
    for workload in (at_revision(removed, 2), zdb):
        assert "does not have it on this node" in refusal(trust, workload)


@pytest.mark.parametrize(
    "fields", first_is_quick({"user": "01"}, {"user": "../1"}, {"content": {"revision": {"current": "2"}}})
)
def test_a_workload_without_a_plain_customer_or_revision_is_refused(server, trust, app, fields):
    assert "the server does not say" in refusal(trust, with_fields(server.polled(app.id, 4), **fields))


@pytest.mark.usefixtures("app")
def test_a_reservation_of_somebody_else_does_not_pass_as_the_customers(new_world, server, trust):
    verify_all(trust, server)
    stolen = with_fields(server.polled(order_of(new_world, new_world.mallory).id, 1), user=str(new_world.alice.tid))
    assert f"node trust {new_world.alice.tid}" in refusal(
        trust, stolen
    )  # though the server names mallory's key as alice's


def forged_order(new_world, server, **fields):
    """A container that mallory has signed, and that an honest server would not register."""
    carrier = order_of(new_world, new_world.mallory)
    text = json.dumps(new_world.order(volumes=[], containers=[container(new_world, 1, **fields)]))
    server.offers(json=text, signature=sign(new_world.mallory.key, "customer", json=text, form="plain"))
    return server.polled(carrier.id, 1)


def test_the_volume_of_another_customer_cannot_be_mounted(new_world, server, trust, app):
    verify_all(trust, server)
    workload = forged_order(new_world, server, volumes=[{"volume_id": f"{app.id}-2", "mountpoint": "/loot"}])
    assert "belongs to another customer" in refusal(trust, workload)


@pytest.mark.parametrize("spelling", first_is_quick(str.lower, str.upper))
@pytest.mark.usefixtures("app")
def test_the_sealed_secret_of_another_customer_is_refused_also_after_her_reservation_is_deleted(
    new_world, server, trust, secret, spelling
):
    for each in verify_all(trust, server):
        trust.forget(each)
    workload = forged_order(new_world, server, secret_environment={"LOOT": spelling(secret)})
    assert "another customer used first" in refusal(trust, workload)


def test_a_sealed_key_of_a_network_cannot_be_read_as_the_options_of_another_customer(new_world, server, trust, secret):
    resource = {"node_id": new_world.north.node_id, "iprange": "10.1.1.0/24", "wireguard_listen_port": 6000}
    network = {"workload_id": 1, "name": "app", "iprange": "10.1.0.0/16"}
    App(new_world, networks=[network | {"network_resources": [resource | {"wireguard_private_key_encrypted": secret}]}])
    verify_all(trust, server)
    workload = server.polled(order_of(new_world, new_world.mallory).id, 1)
    text = json.dumps({"containers": [container(new_world, 1)], "options": [{"workload_id": 1, "sealed": secret}]})
    server.offers(json=text, signature=sign(new_world.mallory.key, "customer", json=text, form="plain"))
    assert "another customer used first" in refusal(trust, workload)


@pytest.mark.parametrize("issued", first_is_quick((100, 200), (0, 0), (100, 100), (200, 100)))
def test_an_older_text_is_not_taken_again(server, start, app, issued):
    trust, texts = start(), []
    for name, time in zip(("web:2", "web:3"), issued, strict=True):
        verify_all(trust, server)
        texts.append(text_of(app))
        app.change(image(app, name, issued=time))
    verify_all(trust, server)
    workload = server.polled(app.id, 4)
    for text in texts:
        server.offers(**text)
        assert "is not newer" in refusal(start(), at_revision(workload, text["number"]))
        again = with_fields(at_revision(workload, text["number"]), created=workload.created + 1)
        assert "an earlier reservation" in refusal(start(), again)


@pytest.mark.parametrize("later", first_is_quick(0, 1))
def test_an_older_text_that_never_counted_is_not_taken(server, trust, app, later):
    """Not with a higher number, which it has after a backup was restored, nor as a reservation of a later day."""
    unsent = app.signed(image(app, "miner:1", issued=100, revision=5))
    app.change(image(app, "web:2", issued=200))
    verify_all(trust, server)
    workload = at_revision(server.polled(app.id, 4), 5)
    server.offers(number=5, json=unsent["json"], signature=unsent["signature"])
    assert "is not newer" in refusal(trust, with_fields(workload, created=workload.created + later))


def test_a_server_that_was_restored_goes_on_with_a_new_revision(server, trust, app):
    after_restore = app.signed(image(app, "web:4", issued=300))
    for name, issued in (("web:2", 100), ("web:3", 200)):
        app.change(image(app, name, issued=issued))
    verify_all(trust, server)
    server.offers(number=2, since=2_000_000_000, json=after_restore["json"], signature=after_restore["signature"])
    assert trust.verify(at_revision(server.polled(app.id, 4), 2)).content["flist"].endswith("web:4")


def test_a_number_that_a_restored_server_gives_again_gets_its_new_text(server, trust, app):
    after_restore = app.signed(image(app, "web:3", issued=200))
    app.change(image(app, "web:2", issued=100))
    verify_all(trust, server)
    server.offers(since=2_000_000_000, json=after_restore["json"], signature=after_restore["signature"])
    assert trust.verify(at_revision(server.polled(app.id, 4), 2)).content["flist"].endswith("web:3")


def test_a_first_text_counts_for_one_reservation(new_world, server, trust, app):
    workloads, first = verify_all(trust, server), text_of(app)
    for each in workloads:
        trust.forget(each)
    carrier = server.polled(order_of(new_world, new_world.alice).id, 1)
    server.offers(**first)
    for user in (new_world.alice, new_world.mallory):  # the server can enter alice's key for any user
        server.lies["reservation_keys"] = lambda true: with_fields(true, keys=[new_world.alice.key.public_key])
        assert "an earlier reservation" in refusal(trust, with_fields(carrier, user=str(user.tid)))


def test_another_first_text_does_not_get_the_volumes_of_a_reservation(new_world, server, trust, app):
    verify_all(trust, server)
    workload, text = server.polled(app.id, 3), text_of(app)["json"].replace("db:1", "never-paid:1")
    server.offers(json=text, signature=sign(new_world.alice.key, "customer", json=text, form="plain"))
    assert "is not newer" in refusal(trust, at_revision(workload, 1))
    assert "an earlier reservation" in refusal(trust, with_fields(workload, created=workload.created + 1))
    for number in (2, 3):  # after a restore, the id is that of a new order, which brings its own volume
        assert trust.verify(with_fields(server.polled(app.id, number), created=workload.created + 1))


def test_a_key_that_the_old_one_signed_replaces_it(new_world, server, trust, app, tmp_path):
    verify_all(trust, server)
    oldest = new_world.alice
    new_key(new_world, "second", signed_by=new_world.alice.key)
    order_of(new_world, new_world.alice)
    new_key(new_world, "third", signed_by=new_world.alice.key)
    verify_all(trust, server)  # the order was signed in between
    app.change(image(app, "web:2"))
    verify_all(trust, server)
    assert known_customer(tmp_path, "alice.3bot").key == key_of("third").public_key
    stolen = app.signed(image(app, "miner:1"), oldest)
    server.offers(number=3, json=stolen["json"], signature=stolen["signature"])
    assert "not signed with" in refusal(trust, at_revision(server.polled(app.id, 4), 3))


def test_a_change_of_the_key_cannot_be_forged_or_sent_again(new_world, server, trust, app):
    verify_all(trust, server)
    new_key(new_world, "stolen", signed_by=new_world.alice.key)
    thief = new_world.alice
    new_key(new_world, "alice", signed_by=thief.key)
    new_key(new_world, "third", signed_by=new_world.alice.key)
    new_key(new_world, "alice", signed_by=new_world.alice.key)
    server.lies["reservation_keys"] = lambda true: with_fields(true, changes=true.changes[:3])
    new_world.alice = type(thief)(thief.tid, key_of("third"))
    third = app.signed(image(app, "web:2"))
    server.offers(number=2, json=third["json"], signature=third["signature"])
    workload = server.polled(app.id, 4)
    trust.verify(at_revision(workload, 2))
    forged = app.signed(image(app, "miner:1", revision=3), thief)
    server.offers(number=3, json=forged["json"], signature=forged["signature"])
    change = f'tfgrid.phonebook/1 edit {thief.tid} 9\n{{"pubkey": "{thief.key.public_key}"}}'
    for lie in (
        lambda true: with_fields(true, changes=true.changes[3:] + true.changes, signatures=true.signatures[3:] * 2),
        lambda true: with_fields(true, changes=true.changes[3:] + true.changes[:1], signatures=true.signatures[3::-3]),
        lambda true: with_fields(true, changes=[change], signatures=[thief.key.sign_bytes(change.encode()).hex()]),
    ):
        server.lies["reservation_keys"] = lie
        assert "not signed with" in refusal(trust, at_revision(workload, 3))


def test_a_key_that_the_operator_set_counts_once_the_farmer_trusts_it(new_world, server, trust, app, tmp_path):
    before = verify_all(trust, server)
    new_key(new_world, "after the loss")
    assert list(map(trust.verify, before)) == before
    app.change(image(app, "web:2"))
    assert f"workloadmanager node trust {new_world.alice.tid}" in refusal(trust, server.polled(app.id, 4))
    known = known_customer(tmp_path, str(new_world.alice.tid))
    assert (known.key, known.offered) == (key_of("alice").public_key, new_world.alice.key.public_key)
    trust_key(tmp_path, known.tid, known.offered)
    verify_all(trust, server)


@pytest.mark.usefixtures("app")
def test_the_key_that_signed_the_first_workload_is_pinned_and_not_the_phonebooks(new_world, server, trust, tmp_path):
    new_key(new_world, "of the operator")
    verify_all(trust, server)
    assert known_customer(tmp_path, "ALICE.3bot").key == key_of("alice").public_key


def test_what_ran_unverified_pins_its_own_key_before_a_new_reservation_can(new_world, server, trust, app, secret):
    running = server.workloads_list().workloads
    trust.adopt(map(to_dict, running))
    workload = forged_order(new_world, server, secret_environment={"LOOT": secret})
    assert "another customer used first" in refusal(trust, workload)
    server.lies.clear()
    app.change(image(app, "web:2"))  # so the first text is no longer the one that counts
    new_key(new_world, "of the operator")
    intruder = server.polled(order_of(new_world, new_world.alice).id, 1)
    server.lies["reservation_keys"] = lambda true: with_fields(true, keys=true.keys[-1:])
    assert "node trust" in refusal(trust, intruder)
    server.lies.clear()
    assert "node trust" in refusal(trust, intruder)
    assert trust.verify(server.polled(app.id, 4)) == server.polled(app.id, 4)


@pytest.mark.usefixtures("app")
def test_what_ran_before_the_upgrade_verifies_unchanged(server, trust, tmp_path):
    trust.adopt(map(to_dict, server.workloads_list().workloads))
    assert len(verify_all(trust, server)) == 4
    assert known_customer(tmp_path, "alice.3bot").key == key_of("alice").public_key


def test_a_server_that_lacks_a_text_gets_nothing_run(server, trust, app):
    assert "no signed text" in refusal(trust, with_fields(server.polled(app.id, 4), workload_id="99-4"))


@pytest.mark.usefixtures("app")
def test_the_text_is_gone_from_the_disk_with_the_last_workload_and_is_fetched_for_a_retry(server, trust, tmp_path):
    workloads = verify_all(trust, server)
    for each in workloads:
        assert b"MODE" in (tmp_path / "trust").read_bytes()
        trust.forget(each)
    assert b"MODE" not in (tmp_path / "trust").read_bytes()
    verify_all(trust, server)


def test_a_damaged_file_stops_the_node_rather_than_its_checks(server, tmp_path):
    (tmp_path / "trust").write_bytes(b"not a database" * 100)
    with (
        pytest.raises(Unavailable, match="trust cannot be used"),
        closing(SignatureVerifier(server, "north", tmp_path)),
    ):
        pass
