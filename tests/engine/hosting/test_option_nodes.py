"""What nodes offer to containers, what they refuse before anybody pays, and the resources that containers take."""

import pytest
from support.option_orders import APP, DB, VOLUME, offer, order
from support.world import NOW

from workloadmanager import rules
from workloadmanager.errors import InputError

REFUSING = pytest.mark.parametrize("new_world", [{"overbooking": "refuse"}], indirect=True)
FIRST = "data_reservation.containers[0]"


def problems_of(world, data):
    with pytest.raises(InputError) as caught:
        world.register(data)
    return {each.path: each.message for each in caught.value.problems}


def equip(world, *, root_size=0, **total):
    """Let the node north offer options, with some hardware."""
    offer(world, world.north, root_size=root_size)
    amounts = {"cru": 2, "mru": 64, "hru": 100} | total
    world.call("nodes_update_total_capacity", node_id=world.north.node_id, resource=amounts)


def found(world, **wanted):
    return next(
        (each for each in world.call("nodes_find", **wanted).nodes if each.node_id == world.north.node_id), None
    )


def fractions(world, millicores):
    return order(world, [{"workload_id": number, "millicores": millicores} for number in (DB, APP)])


def disk(world, size):
    return world.order(volumes=[{"workload_id": 1, "node_id": world.north.node_id, "size": size}])


OF_0_9 = ["options", "networks", "change"]
OF_0_17 = [*OF_0_9, "stop", "mounts", "hostname", "grace", "backup"]


@pytest.mark.parametrize("features", [OF_0_9, [*OF_0_9, "ssh"], OF_0_17, [*OF_0_17, "recovery", "single_files", "ssh"]])
def test_a_real_node_before_0_22_keeps_what_it_has_and_gets_nothing_new(new_world, features):
    new_world.register(disk(new_world, 1))
    offer(new_world, new_world.north, features=features, architecture="amd64")
    assert "until its farmer upgrades it" in str(problems_of(new_world, disk(new_world, 2)))
    offer(new_world, new_world.north, features=[*OF_0_17, "filled"], architecture="amd64")
    new_world.register(disk(new_world, 2))


@pytest.mark.parametrize("features", [["options"], ["options", "change", "ssh"], [*OF_0_9, "stop", "grace"]])
def test_a_node_of_another_maker_gets_orders_although_it_names_its_architecture_and_no_version(new_world, features):
    offer(new_world, new_world.north, features=features, architecture="amd64")
    assert new_world.register(disk(new_world, 1)).id


@pytest.mark.parametrize("version", ["0.22.0", "0.23.0.dev1", "0.100.0", "1.0"])
def test_a_node_that_says_its_version_is_judged_by_that_and_not_by_its_features(new_world, version):
    offer(new_world, new_world.north, features=["options", "filled"], architecture="amd64", version="0.9.0")
    assert "until its farmer upgrades it" in str(problems_of(new_world, disk(new_world, 1)))
    offer(new_world, new_world.north, features=["options"], architecture="amd64", version=version)
    new_world.register(disk(new_world, 1))
    assert [node.version for node in new_world.manager.nodes_find(features=["options"]).nodes] == [version]


def test_a_node_is_found_with_its_offer_until_it_makes_another(new_world):
    more = {"features": ["options", "later"], "root_size": 2, "architecture": "arm64", "registries": ["10.0.0.5:5000"]}
    offer(new_world, new_world.north, **more)
    assert {name: getattr(found(new_world), name) for name in more} == more
    new_world.call("nodes_offer", node_id=new_world.north.node_id, kinds=["volume"])
    assert not any(getattr(found(new_world), name) for name in more)


def test_folders_on_a_network_without_nodes_are_a_mistake_of_the_order(new_world):
    data = order(new_world, [{"workload_id": 1, "folders": {"/data": "/srv/media"}}])
    data["networks"][0]["network_resources"] = []
    assert "data_reservation.options[0].workload_id" in problems_of(new_world, data)


def test_a_single_file_has_to_be_at_the_mountpoint_of_a_volume(new_world):
    data = order(new_world, [])
    data["options"] = [{"workload_id": data["containers"][0]["workload_id"], "single_files": ["/nowhere"]}]
    assert "data_reservation.options[0].single_files[0]" in problems_of(new_world, data)


@pytest.mark.parametrize(
    ("folders", "refused"),
    [
        (["log/", "a/b/"], ""),
        ([""], "[0]"),
        (["log/", "../etc/"], "[1]"),
        (["log//"], "[0]"),
        ([".workloadmanager-files/1/"], "[0]"),
    ],
)
def test_an_empty_folder_has_to_lie_in_its_volume_and_outside_the_record(new_world, folders, refused):
    offer(new_world, new_world.north, features=["options", "filled"])
    data = order(new_world, [])
    container = next(each for each in data["containers"] if each["volumes"])
    target = container["volumes"][0]["mountpoint"]
    filled = {target: [f"{target}/{folder}" for folder in folders]}
    data["options"] = [{"workload_id": container["workload_id"], "filled": filled}]
    if refused:
        assert list(problems_of(new_world, data)) == [f"data_reservation.options[0].filled.{target}{refused}"]
    else:
        new_world.register(data)


def test_the_errors_of_an_offer_come_at_once(new_world):
    wrong = {"root_size": -1, "registries": ["a.example", "https://a.example", "a:70000"], "features": ["x" * 5000]}
    refusal = new_world.refused("nodes_offer", node_id=new_world.north.node_id, kinds=["volume"], **wrong)
    assert {each.path for each in refusal.problems} == {"features[0]", "root_size", "registries[1]", "registries[2]"}


@pytest.mark.parametrize("has_offered", [False, True])
def test_a_node_that_does_not_announce_options_gets_none(new_world, has_offered):
    if has_offered:
        offer(new_world, new_world.north, features=[])
    options = [{"workload_id": DB, "init": True}, {"workload_id": VOLUME, "name": "data"}]
    assert problems_of(new_world, order(new_world, options)).keys() == {
        f"{FIRST}.node_id",
        "data_reservation.volumes[0].node_id",
    }
    new_world.register(order(new_world))


def test_a_container_beside_named_ones_needs_a_node_that_knows_names(new_world):
    offer(new_world, new_world.north)
    data = order(new_world, [{"workload_id": DB, "name": "db"}])
    data["containers"][1]["node_id"] = new_world.south.node_id
    data["containers"][1]["network_connection"][0]["ipaddress"] = "10.1.2.3"
    assert list(problems_of(new_world, data)) == ["data_reservation.containers[1].node_id"]
    new_world.register(data | {"options": [{"workload_id": DB, "init": True}]})


def test_several_networks_need_a_node_that_joins_them_or_made_no_offer(new_world):
    def in_two():
        data, other = order(new_world), order(new_world)["networks"][0] | {"workload_id": 5}
        data["networks"].append(other)
        data["containers"][0]["network_connection"].append({"network_id": other["name"], "ipaddress": "10.1.1.9"})
        return data

    new_world.register(in_two())
    offer(new_world, new_world.north, features=["options"])
    assert list(problems_of(new_world, in_two())) == [f"{FIRST}.network_connection[1]"]
    offer(new_world, new_world.north)
    new_world.register(in_two())


def test_a_node_that_made_an_offer_keeps_its_system_ports(new_world):
    data = order(new_world)
    for resource in data["networks"][0]["network_resources"]:
        resource["wireguard_listen_port"] = 1023
    offer(new_world, new_world.north, features=[])
    assert list(problems_of(new_world, data)) == [
        "data_reservation.networks[0].network_resources[0].wireguard_listen_port"
    ]
    data["networks"][0]["network_resources"][0]["wireguard_listen_port"] = 1024
    new_world.register(data)


def test_a_private_registry_needs_the_consent_of_the_farmer(new_world):
    image = "docker://10.0.0.5:5000/app:1"
    offer(new_world, new_world.north, features=[])
    new_world.register(order(new_world, flist=image))
    offer(new_world, new_world.north)
    assert (
        "10.0.0.5:5000, which is a private address; ask its farmer"
        in problems_of(new_world, order(new_world, flist=image))[f"{FIRST}.flist"]
    )
    new_world.register(order(new_world, flist="docker://localhost/app:1"))
    offer(new_world, new_world.north, registries=["10.0.0.5"])
    new_world.register(order(new_world, flist=image))


@pytest.mark.parametrize(
    "registry",
    [
        *("127.0.0.1", "127.9.9.9:5000", "0.0.0.0:80", "10.0.0.5", "172.16.0.1:1", "192.168.1.1", "169.254.1.1"),
        *("100.64.0.1", "[::1]:5000", "[::]", "[fd00::1]", "[fe80::1]", "[::ffff:7f00:1]", "LOCALHOST:5000"),
        *("localhost.:5000", "a.localhost", "127.1", "2130706433:5000", "0x7f000001:5000", "0177.0.0.1"),
    ],
)
def test_a_local_registry_is_refused_in_every_spelling_unless_it_is_allowed(registry):
    assert not rules.may_pull_from(registry, ["10.9.9.9", "docker.io"])
    assert rules.may_pull_from(registry, [registry])


@pytest.mark.parametrize("registry", ["docker.io", "a1.example:5000", "203.0.113.5", "[2001:db8::1]:443", "localhost"])
def test_other_registries_need_no_consent(registry):
    assert rules.may_pull_from(registry)


def test_a_registry_that_is_allowed_with_a_port_is_allowed_only_there():
    asked = ("10.0.0.5:5000", "10.0.0.5:22", "10.0.0.5", "10.0.0.6", "")
    answers = [rules.may_pull_from(each, ["10.0.0.5:5000", "10.0.0.6:443"]) for each in asked]
    assert answers == [True, False, False, True, False]


def test_a_mountpoint_has_no_colon_at_a_node_with_options(new_world):
    offer(new_world, new_world.north)
    data = order(new_world, volumes=[{"volume_id": f"-{VOLUME}", "mountpoint": "/data:ro"}])
    assert list(problems_of(new_world, data)) == [f"{FIRST}.volumes[0].mountpoint"]


@REFUSING
@pytest.mark.parametrize(("millicores", "orders"), [(250, 4), (100, 10)])
def test_fractions_fill_the_cores_exactly(new_world, millicores, orders):
    equip(new_world)
    for _ in range(orders - 1):
        new_world.register(fractions(new_world, millicores))
    assert (bool(found(new_world, millicores=2 * millicores)), found(new_world, millicores=2 * millicores + 1)) == (
        True,
        None,
    )
    node = found(new_world)
    assert (node.reserved.cpu, node.free.cpu, node.free.millicores) == (2, 0, 2 * millicores)
    last = new_world.register(fractions(new_world, millicores))
    message = problems_of(new_world, fractions(new_world, millicores))[f"{FIRST}.capacity.cpu"]
    assert message.startswith(f"needs {millicores / 1000} cores, but its node has 0 cores free")
    new_world.sign(last, "delete", new_world.bob, new_world.carol)
    assert found(new_world).free.millicores == 2 * millicores


def test_a_quarter_of_a_core_costs_a_quarter_and_roots_cost_nothing(new_world):
    equip(new_world, root_size=2)
    new_world.call("farms_edit", farm_id=1, resource_prices=[{"currency": "EUR", "cru": 8, "hru": 1}])
    month = {"expiration_reservation": NOW + 30 * 86400}
    prices = [
        new_world.status(new_world.register(data | month)).prices[0].amount
        for data in (order(new_world), fractions(new_world, 250))
    ]
    assert prices == ["26.00", "14.00"]


def test_roots_have_to_fit_beside_the_volumes_of_a_reservation(new_world):
    equip(new_world, root_size=2, hru=13)
    fragment = (
        "needs 14 GiB of hard disk with the workloads before it and the roots of its containers, but its node has 13"
    )
    assert problems_of(new_world, order(new_world))["data_reservation.volumes[0].size"].startswith(fragment)
    equip(new_world, root_size=2, hru=10, sru=3)
    ((path, message),) = problems_of(new_world, order(new_world)).items()
    assert path == "data_reservation.containers[1].node_id"
    assert message.startswith("needs 4 GiB of solid-state disk for its root")
    assert message.endswith("has 3 GiB of solid-state disk")


def test_a_node_with_roots_never_has_its_disk_overbooked_but_its_cores(new_world):
    equip(new_world, root_size=2)
    new_world.register(order(new_world))
    new_world.register(order(new_world))
    assert "72 GiB of hard disk free" in problems_of(new_world, disk(new_world, 73))["data_reservation.volumes[0].size"]
    dry = {"customer_tid": new_world.alice.tid, "data_reservation": disk(new_world, 73)}
    with pytest.raises(InputError):
        new_world.call("reservation_register", reservation=dry, dry_run=True)
    new_world.register(disk(new_world, 72))


def test_the_roots_of_earlier_containers_count_from_the_offer_until_their_deletion(new_world):
    equip(new_world)
    earlier = new_world.bring("deploy", order(new_world))
    assert found(new_world).free.hdd == 90
    equip(new_world, root_size=3)
    assert (found(new_world).free.hdd, found(new_world, containers=29), bool(found(new_world, containers=28))) == (
        84,
        None,
        True,
    )
    new_world.sign(earlier, "delete", new_world.bob, new_world.carol)
    new_world.gone(f"{earlier.id}-{APP}", new_world.north)
    assert found(new_world).free.hdd == 87
