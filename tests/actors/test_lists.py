"""What lists, polls and gets return, and in what order."""

import pytest
from support.revisions import FEATURES, App, offer_change
from support.world import World, user

from workloadmanager.actors import Request
from workloadmanager.errors import InputError

TEN_YEARS = 10 * 365 * 86400
STATES = ("create", "sign", "pay", "deploy", "delete", "invalid", "deleted")


@pytest.fixture(scope="module")
def alone():
    """A world in which nobody registers anything else."""
    with World() as world:
        yield world


@pytest.fixture(scope="module")
def life(alone):
    """A reservation in each state, in the order of their numbers; those with an even number on both nodes."""
    alone.clock.now += 10
    made = [alone.bring("invalid")]
    alone.clock.now += 10
    made += [alone.bring(state, alone.every_kind() if number % 2 else None) for number, state in enumerate(STATES[:5])]
    return [*made[1:], made[0], alone.bring("deleted")]


def ids(world, **filters):
    """The ids that a list returns."""
    return [one.id for one in world.call("reservation_list", **filters).reservations]


def test_each_filter_keeps_what_fits(alone, life):
    create, sign, pay, deploy, delete, invalid, deleted = (one.id for one in life)
    first, everything = invalid, sorted(one.id for one in life)
    assert ids(alone, cursor=first) == everything
    assert ids(alone, cursor=first, node_id=alone.south.node_id) == [sign, deploy]
    assert ids(alone, cursor=first, epoch=life[5].epoch) == everything[1:]
    assert ids(alone, cursor=first, epoch=life[5].epoch - 1) == everything
    assert ids(alone, cursor=first, customer_tid=alone.bob.tid) == []
    assert ids(alone, cursor=first, customer_tid=alone.alice.tid, state="pay", node_id=alone.north.node_id) == [pay]
    assert ids(alone, cursor=delete, limit=1) == [delete]
    assert create < deleted


def test_a_farm_has_the_reservations_of_all_its_nodes(new_world):
    farm = new_world.manager.directory.get_node(new_world.north.node_id).farm_id
    new_world.call("nodes_edit", node_id=new_world.named.node_id, farm_id=farm)
    for machines in ((new_world.named,), (new_world.south,), (new_world.north, new_world.named), (new_world.north,)):
        places = [
            {"workload_id": number, "node_id": each.node_id, "size": 1} for number, each in enumerate(machines, 1)
        ]
        new_world.register(new_world.order(volumes=places))
    assert ids(new_world, farm_id=farm) == [1, 3, 4]
    assert ids(new_world, farm_id=farm, order="newest", limit=2) == [4, 3]
    assert ids(new_world, farm_id=farm, node_id=new_world.named.node_id) == [1, 3]
    assert ids(new_world, farm_id=farm, node_id=new_world.south.node_id) == ids(new_world, farm_id=99) == []


@pytest.mark.parametrize("form", [str, str.upper, lambda state: STATES.index(state), lambda state: [state]])
def test_a_state_is_a_name_or_a_number(alone, life, form):
    for one, state in zip(life, STATES, strict=True):
        assert ids(alone, cursor=life[5].id, state=form(state)) == [one.id]
    assert ids(alone, cursor=life[5].id, state=["sign", 2]) == [life[1].id, life[2].id]
    assert ids(alone, cursor=life[5].id, state="sign, pay,") == [life[1].id, life[2].id]


def test_pages_follow_each_other(alone, life):
    for arguments, size in (({"limit": 2}, 0), ({}, 1), ({"limit": 3}, 1)):
        found, cursor = [], life[5].id
        while (
            page := alone.manager.actors["reservation_list"]
            .ask(Request({"cursor": cursor, **arguments}, page_bytes=size))
            .reservations
        ):
            assert len(page) == 1 if size else len(page) <= 2
            found += [one.id for one in page]
            cursor = found[-1] + 1
        assert found == sorted(one.id for one in life)


def test_the_newest_may_come_first(alone, life):
    newest = sorted((one.id for one in life), reverse=True)
    assert ids(alone, order="newest", limit=7) == newest
    assert ids(alone, order="newest", limit=2, cursor=newest[1]) == newest[1:3]
    assert ids(alone, order="newest", limit=2, state="pay", node_id=alone.north.node_id)[0] == life[2].id
    assert ids(alone, order="newest", cursor=0) == []
    assert ids(alone, order="oldest", cursor=newest[1]) == [newest[1], newest[0]]
    with pytest.raises(InputError, match="must be oldest or newest, not 'up'") as refused:
        ids(alone, order="up")
    assert refused.value.path == "order"


@pytest.mark.parametrize("call", ["reservation_list", "workloads_list"])
def test_negative_numbers_are_refused_all_at_once(world, call):
    with pytest.raises(InputError) as refused:
        world.call(call, epoch=-1, cursor=-2, limit=-3)
    assert [(each.path, each.message) for each in refused.value.errors] == [
        ("epoch", "must be 0 or more, not -1"),
        ("cursor", "must be 0 or more, not -2"),
        ("limit", "must be 0 or more, not -3"),
    ]


def test_a_state_that_does_not_exist_is_refused_with_the_nearest(world):
    with pytest.raises(InputError, match=r"'deplyo' is not a state; .*did you mean deploy") as refused:
        world.call("reservation_list", state="deplyo")
    assert refused.value.path == "state"


def test_an_envelope_has_what_a_node_needs(world):
    one = world.bring("deploy", world.every_kind())
    workloads = world.polled(world.north, one) + world.polled(world.south, one)
    assert [(each.workload_id[-1], each.type) for each in workloads] == [
        ("1", "network"),
        ("3", "volume"),
        ("2", "container"),
        ("1", "network"),
        ("4", "zdb"),
        ("5", "kubernetes"),
    ]
    for each in workloads:
        assert (each.user, each.created, each.duration) == (str(world.alice.tid), one.epoch, TEN_YEARS)
        assert (each.signature, each.to_delete) == (world.alice.sign(one, "customer"), False)
        assert each.content["reservation_id"] == one.id
    assert [each.content["node_id"] for each in workloads] == [world.north.node_id] * 3 + [world.south.node_id] * 3
    assert workloads[2].content["volumes"][0]["volume_id"] == f"{one.id}-3"
    assert world.get(one).reservation.data_reservation.containers[0].volumes[0].volume_id == "-3"


def test_a_node_gets_what_a_container_reserves_if_its_reservation_does_not_say_it(world):
    """One core and 1 GiB; nodes do not know the number that means unset."""
    data = world.every_kind()
    data["containers"][0]["capacity"] = {"cpu": None}
    made = world.bring("deploy", data)
    (container,) = (each for each in world.polled(world.north, made) if str(each.type) == "container")
    assert container.content["capacity"] == {"cpu": 1, "memory": 1024}


def test_workloads_are_deleted_in_the_reverse_order(world):
    one = world.bring("delete", world.every_kind())
    for machine, kinds in (
        (world.north, ["container", "volume", "network"]),
        (world.south, ["kubernetes", "zdb", "network"]),
    ):
        assert [each.type for each in world.polled(machine, one)] == kinds


def test_only_the_manager_ends_a_workload(new_world):
    """Some nodes delete by themselves after the first duration that they got, so polls do not tell the real one."""
    one = new_world.bring("deploy")
    assert new_world.polled(new_world.north, one)[0].duration == TEN_YEARS
    assert {each.duration for each in new_world.call("workloads_list").workloads} == {3600}, "people see when it ends"
    assert new_world.call("workload_get", gwid=f"{one.id}-1").duration == 3600
    new_world.clock.now += 3600
    assert new_world.polled(new_world.north, one)[0].duration == 1


def test_one_workload_is_returned_in_every_state(alone, life):
    for one, state in zip(life, STATES, strict=True):
        workload = alone.call("workload_get", gwid=f"{one.id}-1")
        over = state in ("delete", "invalid", "deleted")
        assert (workload.workload_id, workload.to_delete, workload.duration == 1) == (f"{one.id}-1", over, over)
    kinds = [str(alone.call("workload_get", gwid=f"{life[1].id}-{number}").type) for number in (1, 2, 3, 4, 5)]
    assert kinds == ["network", "container", "volume", "zdb", "kubernetes"]
    network = alone.call("workload_get", gwid=f"{life[1].id}-1")
    assert (network.type, network.content["node_id"]) == ("network", "")


def test_a_network_on_one_node_names_it_to_everybody(world):
    network = world.every_kind()["networks"][0]
    network["network_resources"] = network["network_resources"][:1]
    one = world.bring("deploy", world.order(volumes=[], networks=[network]))
    assert world.call("workload_get", gwid=f"{one.id}-1").content["node_id"] == world.north.node_id
    (workload,) = world.call("workloads_list", cursor=one.id).workloads
    assert workload.content["node_id"] == world.north.node_id


def test_a_duration_is_never_below_one(world):
    """Epochs never fall, so one may be later than the end if the clock was set back."""
    newest, now = world.register(), world.clock.now
    world.clock.now -= 10_000
    one = world.bring("deploy")
    assert one.epoch == newest.epoch > one.data_reservation.expiration_reservation
    assert world.call("workload_get", gwid=f"{one.id}-1").duration == 1
    world.clock.now = now


def test_a_node_gets_what_runs_from_its_cursor_on_and_what_waits_below_it(world):
    early, late = world.bring("pay"), world.bring("deploy")
    seen = late.id + 1
    assert [each.workload_id for each in world.polled(world.north, late, cursor=0)] == [f"{late.id}-1"]
    world.report(f"{late.id}-1", world.north)
    assert world.polled(world.north, late, cursor=seen) == []
    assert len(world.polled(world.north, late, cursor=late.id)) == 1
    assert world.polled(world.south, late, cursor=0) == []
    world.sign(early, "farmer", world.frank)  # signed after the node has moved its cursor on
    assert [each.workload_id for each in world.polled(world.north, early, cursor=seen)] == [f"{early.id}-1"]
    world.sign(late, "delete", world.bob, world.carol)
    (workload,) = world.polled(world.north, late, cursor=seen)
    assert (workload.workload_id, workload.to_delete, workload.duration) == (f"{late.id}-1", True, 1)
    world.gone(workload.workload_id, world.north)
    assert world.polled(world.north, late, cursor=0) == []


def test_a_page_that_is_cut_tells_where_to_go_on(world):
    """Nothing behind the highest id that was returned is skipped, though more waits in the queue."""
    machine = world.machine("busy", world.frank)
    volume = {"workload_id": 1, "node_id": machine.node_id, "size": 1}
    made = [world.bring("deploy", world.order(volumes=[volume])).id for _ in range(5)]
    for cursor, expected in ((0, made[:2]), (made[1] + 1, made[2:4])):
        page = world.call("workloads_list", node_id=machine.node_id, cursor=cursor, limit=2).workloads
        assert [each.content["reservation_id"] for each in page] == expected
        for each in page:
            world.report(each.workload_id, machine)


def test_only_what_waits_arrives_below_the_cursor(world):
    one = world.bring("deploy", world.every_kind())
    world.report(f"{one.id}-1", world.north)
    assert [each.workload_id[-1] for each in world.polled(world.north, one)] == ["3", "2"]
    assert [each.workload_id[-1] for each in world.polled(world.north, one, cursor=one.id)] == ["1", "3", "2"]
    everywhere = world.call("workloads_list", cursor=one.id).workloads
    assert [each.workload_id[-1] for each in everywhere] == ["1", "4", "3", "2", "5"]
    assert world.call("workloads_list", cursor=one.id, epoch=one.epoch).workloads == []


def test_a_page_never_splits_a_reservation(world):
    first, second, third = (world.bring("deploy", world.every_kind()) for _ in range(3))
    for one in (first, second, third):
        for number in (1, 2, 3):
            world.report(f"{one.id}-{number}", world.north)

    def page(limit, cursor=first.id):
        found = world.call("workloads_list", node_id=world.north.node_id, cursor=cursor, limit=limit).workloads
        return [each.content["reservation_id"] for each in found if each.content["reservation_id"] >= first.id]

    assert page(1) == page(5) == [first.id] * 3
    assert page(6) == [first.id] * 3 + [second.id] * 3
    assert page(6, second.id) == [second.id] * 3 + [third.id] * 3


def test_reading_changes_nothing(alone, life):
    alone.call("nodes_find")  # the first one after a registration adds up what is reserved
    before = alone.content()
    alone.call("reservation_get", reservation_id=life[3].id, history=True, status=True)
    alone.call("workload_get", gwid=f"{life[3].id}-1")
    for call in ("reservation_list", "workloads_list", "reservations_attention", "nodes_find"):
        alone.call(call)
    assert alone.content() == before


def test_one_bad_document_never_breaks_a_list(world, caplog):
    before, bad, after = (world.bring("deploy") for _ in range(3))
    world.spoil(bad)
    assert ids(world, cursor=before.id) == [before.id, after.id]
    found = {each.content["reservation_id"] for each in world.call("workloads_list", cursor=before.id).workloads}
    assert found == {before.id, after.id}
    assert f"reservation {bad.id}" in caplog.text
    world.clock.now = after.data_reservation.expiration_reservation
    assert ids(world, cursor=before.id, state="delete") == [before.id, after.id]
    caplog.clear()
    assert ids(world, cursor=before.id, state="delete") == [before.id, after.id]
    assert caplog.text == ""


def test_a_reservation_leaves_the_list_of_its_old_state(new_world):
    def list_ids(state):
        return [reservation.id for reservation in new_world.call("reservation_list", state=state).reservations]

    reservation = new_world.register()
    assert list_ids("create") == [reservation.id]
    new_world.sign(reservation, "customer", new_world.alice)
    assert list_ids("sign") == [reservation.id]
    assert list_ids("create") == [], "it is still listed"


def test_an_overview_has_the_parties_and_the_status_without_the_workloads(world):
    made = world.bring("deploy")
    asked = {"cursor": made.id, "limit": 1, "status": True}
    whole, short = (world.manager.reservation_list(**asked, overview=overview) for overview in (False, True))
    (reservation,), (status,) = short.reservations, short.statuses
    assert (reservation.id, reservation.customer_tid, reservation.next_action) == (made.id, made.customer_tid, "deploy")
    assert (status.summary, status.ends) == (whole.statuses[0].summary, whole.statuses[0].ends)
    assert (reservation.json, reservation.data_reservation.volumes, status.workloads) == ("", [], [])
    assert whole.reservations[0].data_reservation.volumes


def test_a_list_has_only_the_reservations_with_a_trait_and_tells_options_only_to_parties(new_world):
    nameless, app = new_world.bring("deploy"), App(new_world)
    assert ids(new_world, having="no_name") == [nameless.id]
    assert ids(new_world, having="ports_or_networks") == ids(new_world, having="backup_store") == []
    offer_change(new_world, new_world.north, [*FEATURES, "shared_networks"])
    draft = app.edited(3, environment={"BACKUP_REPOSITORIES": ""})
    draft["options"][-1]["shared_networks"] = {"proxy": ["web"]}
    app.change(draft)
    for trait in ("ports_or_networks", "backup_store"):
        assert ids(new_world, having=trait, caller=user(new_world.alice)) == [app.id]
        assert ids(new_world, having=trait, caller=user(new_world.mallory)) == []
    with pytest.raises(InputError, match="having: must be one of no_name"):
        ids(new_world, having="ports")


def test_a_new_network_learns_what_its_customer_and_its_nodes_have_taken(new_world):
    App(new_world)
    north, south = new_world.north.node_id, new_world.south.node_id
    own, other = (
        new_world.call("networks_taken", customer_tid=person.tid, node_ids=[north, south])
        for person in (new_world.alice, new_world.bob)
    )
    assert (own.names, own.ranges, other.names, other.ranges) == (["app"], ["10.1.0.0/16"], [], [])
    assert own.ports == other.ports == {north: [6000], south: []}


def test_users_are_found_by_some_ids_or_keys(world):
    def find(**filters):
        return [found.id for found in world.call("users_list", **filters).users]

    assert find(tids=[world.bob.tid, world.alice.tid, 10**6]) == [world.alice.tid, world.bob.tid]
    assert find(pubkeys=[world.bob.key.public_key, "00"]) == [world.bob.tid]
