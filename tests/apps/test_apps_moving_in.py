"""``from_docker`` with stand-ins for Docker and SSH. tests/node/own_server/ has the real ones."""

import io
import json
import socket
import tarfile
from contextlib import AbstractContextManager

import pytest

from workloadmanager.drafts import read_present
from workloadmanager.errors import Conflict, InputError, NotFound, Unavailable

from ..cli.backups.conftest import FEATURES

pytestmark = pytest.mark.process

DOCKER = """#!/bin/sh
case $1 in
    ps) echo ids;;
    container) /bin/cat containers.json;;
    cp) /bin/cat archive.tar;;
esac
"""


class OldHost(AbstractContextManager):
    """It also stands in for the connection to the node.

    Attributes:
        filled: the names that have arrived in each folder.
        meanwhile: is called during each copy.
    """

    def __init__(self, folder):
        self.folder = folder
        self.filled = {}
        self.meanwhile = lambda: None
        self.containers = {}
        (folder / "docker").write_text(DOCKER)
        (folder / "docker").chmod(0o755)
        with tarfile.open(folder / "archive.tar", "w") as archive:
            for name in ("./letter", "./media/film"):
                archive.addfile(tarfile.TarInfo(name))
        self.create("web", "/files", "/files/media", "/etc/web.conf")
        self.create("db", "/rows")

    def create(self, service, *paths, project="choir", status="exited", started="1"):
        labels = {"com.docker.compose.project": project, "com.docker.compose.service": service}
        self.containers[service] = {
            "Id": service,
            "Name": f"/{project}-{service}-1",
            "Image": "",
            "State": {"Status": status, "StartedAt": started},
            "Config": {"Labels": labels},
            "Mounts": [{"Type": "bind", "Source": f"/srv{path}", "Destination": path} for path in paths],
        }
        (self.folder / "containers.json").write_text(json.dumps(list(self.containers.values())))

    def __exit__(self, *_):
        pass

    def run(self, request, *_, stdin):
        with tarfile.open(fileobj=io.BytesIO(b"".join(stdin))) as archive:
            self.filled[request.path.decode()] = archive.getnames()
        self.meanwhile()
        return 0


@pytest.fixture
def old(grid, monkeypatch):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        grid.manager.nodes_add(node={"node_id": grid.north.key.node_id, "farm_id": 2, "address": "127.0.0.1"})
        grid.north.offer([*FEATURES, "fill", "ssh"], ssh_port=listener.getsockname()[1])
        made = OldHost(grid.folder)
        monkeypatch.setattr("workloadmanager.client.SshConnection", lambda *_: made)
        yield made


def test_the_plan_names_each_mount_and_one_that_stays_behind_is_not_sent(grid, alice, old):
    plan = alice.plan_up(from_docker=True)
    assert [line.strip() for line in plan.warnings if line.startswith(" ")] == [
        "db:/rows is filled from /srv/rows",
        "web:/etc/web.conf is copied from ./web.conf on this computer",
        "web:/files is filled from /srv/files",
        "/srv/files/media stays behind, as the app mounts nothing at web:/files/media",
    ]
    running = []
    old.meanwhile = lambda: running.extend(grid.north.list_running(2))
    app = plan.apply()
    assert old.filled == {"/files": ["./letter"], "/rows": ["./letter", "./media/film"]}
    assert (running, grid.north.list_running(app.id)) == ([], ["db", "web"])
    with pytest.raises(Conflict, match="never overwritten"):
        alice.plan_up(from_docker=True)


@pytest.mark.parametrize(
    ("container", "more", "kind", "words"),
    [
        (("db", "/rows"), {"status": "paused"}, Conflict, "still run, and can change its data: choir-db-1"),
        (("sync", "/rows"), {"project": "other", "status": "running"}, Conflict, "can write to /srv/rows"),
        (("db", "/rows"), {"project": "other"}, NotFound, "has no container of db"),
        (("db", "/elsewhere"), {}, Conflict, "mounts nothing at /rows"),
    ],
)
def test_data_that_can_change_or_is_missing_is_refused_by_the_plan(alice, old, container, more, kind, words):
    old.create(*container, **more)
    with pytest.raises(kind, match=words):
        alice.plan_up(from_docker=True)


@pytest.mark.usefixtures("old")
def test_a_node_that_cannot_fill_volumes_is_refused_by_the_plan(alice):
    with pytest.raises(Unavailable, match="does not offer moving in from Docker"):
        alice.plan_up(from_docker=True, node="south")


def test_after_a_cut_archive_nothing_starts_the_app_but_the_same_command(grid, alice, old):
    archive = grid.folder / "archive.tar"
    whole = archive.read_bytes()
    archive.write_bytes(whole[:512])
    with pytest.raises(Unavailable, match="is cut off"):
        alice.plan_up(from_docker=True, backup="vault").apply()
    for command in ("up", "start choir", "move choir --node south"):
        assert "repeat up --from-docker" in grid.sign(command, 1)
    archive.write_bytes(whole)
    assert alice.plan_up(from_docker=True).apply().id == 2
    assert (len(old.filled), grid.north.list_running(2)) == (2, ["db", "web"])


def test_an_app_stays_stopped_if_an_old_container_has_run_during_the_copy(grid, alice, old):
    old.meanwhile = lambda: old.create("db", "/rows", started="2")
    with pytest.raises(Conflict, match="were started or removed meanwhile"):
        alice.plan_up(from_docker=True).apply()
    assert grid.north.list_running(2) == []

    base = read_present(grid.manager, 2, None)
    started = json.loads(base.current.text.replace('"stopped": true', '"stopped": false'))
    started |= {"revision": base.next, "base": base.base, "issued": grid.clock.now}
    for awaits_data in (True, None):  # as earlier versions of the command write it
        text = json.dumps(started | {"awaits_data": awaits_data})
        with pytest.raises(InputError, match="has not got all of its data"):
            grid.manager.reservation_change(reservation_id=2, json=text, dry_run=True)


def test_a_run_cannot_start_the_app_once_a_later_one_has_begun_to_fill_it(grid, alice, old):
    def cut():
        old.meanwhile = lambda: None
        raise Unavailable("the connection has ended")

    def begin_another_run():
        old.meanwhile = cut
        with pytest.raises(Unavailable):
            alice.plan_up(from_docker=True).apply()

    old.meanwhile = begin_another_run
    with pytest.raises(Conflict):
        alice.plan_up(from_docker=True).apply()
    assert grid.north.list_running(2) == []
