"""Real nodes whose server is restored from a backup."""

import shutil

import pytest
from support.machines.images import busybox
from support.machines.real_node import shell
from support.waiting import until

pytestmark = pytest.mark.node


def test_a_container_keeps_its_files_when_an_old_store_assigns_its_id_again(grid):
    here = grid()
    (node,) = here.nodes
    here.registry.push("example/keeper:1", busybox().but({}, Volumes={"/srv": {}}))
    here.wait(here.order(networks=[here.network(node)]))
    with here.manager_away() as store:
        shutil.copytree(store, here.folder / "backup")
    script = shell("echo dear Alice > /srv/letter; trap exit TERM; sleep 600 & wait")
    keeper = here.container(node, flist="docker://docker.io/example/keeper:1", entrypoint=script)
    lost = here.wait(here.order(containers=[keeper]))
    (disk,) = node.path(node.folder).glob(f"workloads/{lost.id}-1.*/disk")
    letter = until(lambda: next(disk.rglob("letter"), None), "the letter")

    with here.manager_away() as store:
        shutil.rmtree(store)
        (here.folder / "backup").rename(store)
    here.world.clock.now += 10
    other = here.wait(here.order(containers=[here.container(node)]))
    assert other.id == lost.id
    here.delete(other)

    assert not disk.is_mount()
    path = node.folder / disk.relative_to(node.path(node.folder))
    node.run("mount", "-o", "loop", path.with_name("disk.img"), path)
    assert letter.read_text() == "dear Alice\n"
