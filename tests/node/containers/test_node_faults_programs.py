"""Unusual programs, images and disks, and what customers read if a container does not run. The tests share one node."""

import pytest
from support.machines.images import busybox
from support.waiting import until

from workloadmanager.signing import seal

pytestmark = pytest.mark.node

TEXT = 'it\'s "one" line\nand $HOME, 日本 = \\ two'


def lines_of(here, reservation):
    """What the container of a reservation wrote, until its last line is there."""
    until(lambda: "that is all" in here.output(reservation), "the output")
    return here.output(reservation)


def test_texts_arrive_as_they_were_written(here, order):
    """Quotes and line breaks in variables, secrets with long names, text in other alphabets in the entry point."""
    (node,) = here.nodes
    name = f"_{'SECRET' * 15}_"
    shop = here.container(
        node,
        entrypoint=f"""sh -c 'echo "Grüße, 日本!"; echo "$TEXT"; echo "${name}"; echo that is all; sleep 600'""",
        environment={"TEXT": TEXT},
        secret_environment={name: seal(node.node_id, TEXT)},
    )
    reservation = here.wait(order(containers=[shop]))
    assert lines_of(here, reservation) == f"Grüße, 日本!\n{TEXT}\n{TEXT}\nthat is all"


@pytest.mark.long
def test_the_user_and_the_missing_folder_of_an_image_are_respected(here, order):
    image = here.registry.push("local/user:1", busybox(User="33:44", WorkingDir="/srv/missing"))
    script = "sh -c 'id -u; id -g; pwd; echo that is all; sleep 600'"
    shop = here.container(here.nodes[0], flist=image, entrypoint=script)
    reservation = here.wait(order(containers=[shop]))
    assert lines_of(here, reservation) == "33\n44\n/srv/missing\nthat is all"


def test_a_container_that_never_started_leaves_nothing(here, order):
    container = here.container(here.nodes[0], entrypoint="sh -c 'echo")
    reservation = here.wait(order(containers=[container]), "error")
    assert here.messages(reservation) == {"1": "its entry point is not a command: No closing quotation"}
    here.delete(reservation)
    assert [*here.folder.glob("*/node/logs/*/*"), *here.folder.glob("*/node/workloads/*/")] == []


@pytest.mark.long
def test_an_entry_point_that_does_not_exist_is_an_error(here, order):
    container = here.container(here.nodes[0], entrypoint="/bin/nothing")
    reservation = here.wait(order(containers=[container]), "error")
    assert "No such file or directory" in here.messages(reservation)["1"]


@pytest.mark.long
def test_a_container_whose_volume_is_deleted_stops_with_an_error(here, order):
    """The disk is of another order of the same customer."""
    (node,) = here.nodes
    disk = here.wait(order(volumes=[{"node_id": node.node_id, "size": 1}]))
    volumes = [{"volume_id": f"{disk.id}-1", "mountpoint": "/data"}]
    script = "sh -c 'dd if=/dev/zero of=/data/much bs=1M; echo that is all; sleep 600'"
    reservation = here.wait(order(containers=[here.container(node, volumes=volumes, entrypoint=script)]))
    assert "No space left on device" in lines_of(here, reservation)
    here.delete(disk)
    here.wait(reservation, "error")
    until(lambda: here.messages(reservation) == {"1": f"its volume {disk.id}-1 is not on this node"}, "the reason")


@pytest.mark.long
def test_a_container_that_was_killed_with_its_conmon_starts_again(here, launch):
    """Nobody tells podman then, which goes on naming their process ids."""
    (node,) = here.nodes
    reservation = here.wait(launch())
    pids = here.podman(reservation, 1, "inspect --format {{.State.ConmonPid}},{{.State.Pid}}").split(",")
    node.kill_agent()
    node.run("kill", "-KILL", *pids)
    node.start_agent()
    until(lambda: here.laptop.fetch("http://10.10.1.2"), "the second start")


@pytest.mark.long
def test_a_container_with_a_name_has_it_as_its_host_name(here, launch):
    assert here.inside(here.wait(launch(options={"name": "queue"})), 1, "hostname") == "queue"
