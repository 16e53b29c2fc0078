"""What happens to workloads when the machine, its programs, the server or the agent fail. The tests share one node."""

import shutil
import signal
from pathlib import Path

import pytest
from support.machines.images import busybox
from support.machines.node_faults import Programs
from support.waiting import until

from workloadmanager.signing import seal

pytestmark = pytest.mark.node

HUNG = '[ "${0##*/}" = podman ] && exec sleep 600'
PROGRAM_ENDS = """
if grep -q '^ *v' /proc/self/net/dev && pgrep -xf 'sleep 600' > /dev/null && mkdir {once} 2> /dev/null; then
    {delay}
    pkill -KILL -xf 'sleep 600'
    while grep -q '^ *v' /proc/self/net/dev; do sleep 0.05; done
fi"""
"""The first time that a program runs in a network, the container in it ends, and its interface goes."""


@pytest.fixture(scope="module")
def programs(here):
    """The programs of the node, which can fail."""
    (node,) = here.nodes
    found = Programs(node)
    node.restart_agent()
    return found


@pytest.fixture
def node(here, programs):
    """The node. Afterwards, its agent runs."""
    (one,) = here.nodes
    yield one
    programs.repair()
    if one.process is None or one.process.poll() is not None:
        one.start_agent()


def volume(node):
    """A small disk."""
    return {"node_id": node.node_id, "size": 1}


@pytest.fixture
def shop(here, node, order):
    """An order of a disk, and a container that notes its secret there at each start: ``shop()``."""
    container = here.container(
        node,
        volumes=[{"volume_id": "-1", "mountpoint": "/data"}],
        secret_environment={"TOKEN": seal(node.node_id, "secret")},
        entrypoint="sh -c 'echo $TOKEN >> /data/starts; exec sleep 600'",
    )
    return lambda: order(volumes=[volume(node)], containers=[container])


def starts(node):
    """How often the container of an order has started."""
    return sum(path.read_text().count("secret\n") for path in node.path(node.folder).glob("workloads/*/disk/starts"))


def until_survived(node, condition):
    """Wait for something, and start the agent again whenever it was killed. Return how often it was."""
    kills = 0

    def is_done():
        nonlocal kills
        if node.process.poll() is not None:
            kills += 1
            node.start_agent()
        return condition()

    until(is_done, "the end", 600)
    return kills


@pytest.mark.long
def test_an_agent_that_is_killed_again_and_again_does_everything_once(here, node, programs, shop):
    """It is killed at steps of a deployment, and of the deletion. No step is forgotten, and none is done twice."""
    programs.kill_agent_at_each(4)
    reservation = shop()
    kills = until_survived(node, lambda: set(here.status(reservation).values()) == {"ok"})
    assert starts(node) == 1
    here.world.sign(reservation, "delete", here.world.alice)
    assert kills + until_survived(node, lambda: here.world.state(reservation) == "deleted") >= 3


def test_all_runs_again_with_its_data_after_a_restart_of_the_machine(here, node, shop):
    reservation = here.wait(shop())
    until(lambda: starts(node) == 1, "the first start")
    node.reboot().start_agent()
    seen = set()

    def is_back():
        seen.update(here.status(reservation).values())
        return starts(node) == 2

    until(is_back, "the second start")
    assert seen == {"ok"}


@pytest.mark.parametrize("is_empty", [True, False], ids=["empty", "full of zeros"])
def test_a_container_runs_again_after_a_power_cut_has_torn_the_files_of_its_new_layer(here, node, shop, is_empty):
    here.wait(shop())
    until(lambda: starts(node) == 1, "the first start")
    upper = node.podman("inspect", "--format", "{{.GraphDriver.Data.UpperDir}}", node.podman("ps", "--quiet"))
    layer = Path(upper).parent
    for file in map(node.path, (layer / "link", layer / "lower")):
        file.write_bytes(b"" if is_empty else bytes(file.stat().st_size))
    node.reboot().start_agent()
    until(lambda: starts(node) == 2, "the second start")


HALVES = {
    "its files": "echo [] | tee $(find images/storage/overlay-containers -maxdepth 1 -name '*containers.json')",
    "its layer": 'sed -i -E \'s/("layer":")./\\1x/\' images/storage/overlay-containers/*containers.json',
    "its entry": "rm -f state/bolt_state.db state/db.sql",
}
"""podman keeps a container in a database and in its storage. These scripts take a part away, as a crash can."""


def leave_half_a_container(node, lost):
    node.kill_agent()
    node.podman("stop", "--all", "--time", 0)
    node.run("sh", "-ec", f"cd {node.folder}/podman; {HALVES[lost]}")
    node.reboot()


@pytest.mark.long
@pytest.mark.parametrize("lost", HALVES)
def test_half_a_container_from_a_killed_podman_is_replaced_or_deleted(here, node, launch, shop, lost):
    reservation = here.wait(shop())
    until(lambda: starts(node) == 1, "the first start")
    leave_half_a_container(node, lost)
    node.start_agent()
    until(lambda: starts(node) == 2, "the second start")

    leave_half_a_container(node, lost)
    here.world.sign(reservation, "delete", here.world.alice)
    node.start_agent()
    until(lambda: here.world.state(reservation) == "deleted", "the deletion")
    here.wait(launch("sleep 600"))
    assert len(node.podman("ps", "--all", "--external", "--quiet").split()) == 1


def test_an_image_is_pulled_again_after_a_power_cut_has_emptied_the_files_of_its_pull(here, node, launch):
    image = here.registry.push("example/torn:1", busybox().but({"/greeting": "hello"}))
    here.wait(launch("sleep 600"))
    node.podman("pull", "--tls-verify=false", image)  # no container has it yet, as before the node's own sync
    assert node.run(
        "find", node.folder / "podman", "-name", "greeting", "-print", "-exec", "truncate", "-s0", "{}", "+"
    )
    node.reboot().start_agent()
    reservation = here.wait(launch("sleep 600", flist=image))
    assert here.inside(reservation, 1, "cat /greeting") == "hello"


@pytest.mark.long
@pytest.mark.parametrize(("has_bridge", "is_seen_running"), [(True, False), (False, False), (True, True)])
def test_a_container_that_ends_while_a_new_agent_sets_up_its_network_starts_again_and_nothing_fails(
    here, node, programs, shop, has_bridge, is_seen_running
):
    reservation = here.wait(shop())
    node.kill_agent()
    if not has_bridge:
        node.run("ip", "-n", *node.namespaces(), "link", "delete", "bridge")
    before = len(node.log.read_text())
    delay = "until ls -l /proc/$PPID/fd | grep -q pidfd; do sleep 0.05; done" if is_seen_running else ""
    programs.plant(PROGRAM_ENDS.format(once=node.home / f"ended-{reservation.id}", delay=delay))
    node.start_agent()
    until(lambda: starts(node) == 2, "the second start")
    here.wait(reservation)
    logged = node.log.read_text()[before:]
    assert "polls until" in logged
    assert " WARNING " not in logged


@pytest.mark.long
def test_workloads_wait_for_a_podman_that_hangs_and_others_do_not(here, programs, shop):
    programs.plant(HUNG)
    reservation = shop()
    until(lambda: here.messages(reservation)["2"] == "podman does not answer on this node", "the message")
    assert here.status(reservation) == {"1": "ok", "2": "pending"}
    programs.repair()
    here.wait(reservation)


@pytest.mark.long
def test_workloads_go_on_while_the_server_is_away(here, node, shop):
    reservation = here.wait(shop())
    name = here.podman(reservation, 2, "inspect --format {{.Name}}")
    with here.manager_away():
        node.podman("kill", name)
        until(lambda: starts(node) == 2, "the second start")
        node.kill_agent(signal.SIGTERM)
        node.start_agent()
    here.wait(reservation)
    assert starts(node) == 2


@pytest.mark.long
def test_a_second_agent_with_the_same_folder_is_refused(node):
    node.kill_agent()
    node.log.write_text("")
    first = node.start_agent().process
    until(lambda: "polls until" in node.log.read_text(), "the start of the first one")
    second = node.start_agent("--once").process
    node.process = first
    assert second.wait() == 1
    assert "another agent" in node.log.read_text()


def test_the_volume_of_an_id_that_repeats_stays_with_its_customer(here, node):
    """A restored backup of the server does not know the newest orders, and gives their ids again."""
    with here.manager_away() as store:
        shutil.copytree(store, here.folder / "backup")
    lost = here.wait(here.order(volumes=[volume(node)]))
    (disk,) = node.path(node.folder).glob(f"workloads/{lost.id}-1.*/disk")
    (disk / "letter").write_text("dear Alice")
    with here.manager_away() as store:
        shutil.rmtree(store)
        (here.folder / "backup").rename(store)
    other = here.wait(here.order(here.world.bob, volumes=[volume(node)]))
    assert other.id == lost.id
    (fresh,) = set(node.path(node.folder).glob(f"workloads/{lost.id}-1.*/disk")) - {disk}
    assert (list(fresh.iterdir()), disk.is_mount()) == ([], False)
    path = node.folder / disk.relative_to(node.path(node.folder))
    node.run("mount", "-o", "loop", path.with_name("disk.img"), path)
    assert (disk / "letter").read_text() == "dear Alice"
    node.run("umount", path)
    here.delete(other)
    shutil.rmtree(disk.parent)


@pytest.mark.long
def test_a_volume_that_does_not_fit_is_an_error_that_says_so(here, node, order):
    """Its file does not stay, so what fits is deployed."""
    node.kill_agent()
    path = node.folder / "workloads"
    node.mount_disk(path, "2G")
    node.start_agent()
    large = here.wait(order(volumes=[{"node_id": node.node_id, "size": 5}]), "error")
    assert "No space left on device" in here.messages(large)["1"]
    assert list(node.path(path).glob("*/disk.*")) == []
    fits = here.wait(order(volumes=[volume(node)]))
    here.delete(large)
    here.delete(fits)
    node.kill_agent()
    node.run("umount", path)


@pytest.mark.long
def test_a_port_that_was_freed_while_no_agent_ran_is_reported_as_free(grid):
    here = grid()
    (node,) = here.nodes
    here.wait_for_offers()
    node.kill_agent()
    manager = here.world.manager
    manager.nodes_publish_wg_ports(node_id=node.node_id, ports=[node.port])
    assert list(manager.nodes_get(node_id=node.node_id).wg_ports) == [node.port]
    node.start_agent()
    until(lambda: not manager.nodes_get(node_id=node.node_id).wg_ports, "the report of its ports")
