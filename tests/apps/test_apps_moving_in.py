"""``from_docker`` with stand-ins for Docker and SSH. tests/node/own_server/ has the real ones."""

import io
import json
import os
import socket
import tarfile
import threading
from contextlib import AbstractContextManager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from workloadmanager import apps
from workloadmanager.drafts import read_present
from workloadmanager.errors import Conflict, InputError, NotFound, Unavailable
from workloadmanager.models.node_lookup import look_up_node

from ..cli.backups.conftest import FEATURES
from ..cli.conftest import ALICE

pytestmark = pytest.mark.process

DOCKER = """#!/bin/sh
case $1 in
    ps) echo ids;;
    container) /bin/cat containers.json;;
    cp) case $* in
        *.db*) for word; do [ "$word" = - ] || path=$word; done
            /bin/cat "${path##*/}.tar" 2>/dev/null || { echo "Could not find the file" >&2; exit 1; };;
        *) /bin/cat archive.tar;;
    esac;;
    info) /bin/cat host-name;;
    image) echo '[{}]';;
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
        (folder / "host-name").write_text("another computer")
        self.pack("./letter", "./media/film")
        self.create("web", "/files", "/files/media", "/etc/web.conf")
        self.create("db", "/rows")

    def pack(self, *names, owner=0, archive_name="archive.tar"):
        """Give each mount some files of 2 KiB."""
        with tarfile.open(self.folder / archive_name, "w") as archive:
            for name in names:
                member = tarfile.TarInfo(name)
                member.size = 2048
                member.uid = owner
                archive.addfile(member, io.BytesIO(bytes(member.size)))

    def create(self, service, *paths, project="choir", status="exited", started="1", key="", **fields):
        """Create a container, or replace the one of that service or key."""
        labels = {"com.docker.compose.project": project, "com.docker.compose.service": service}
        self.containers[key or service] = {
            "Id": key or service,
            "Name": f"/{project}-{service}-1",
            "Image": "",
            "State": {"Status": status, "StartedAt": started},
            "Config": {"Labels": labels},
            "Mounts": [{"Type": "bind", "Source": f"/srv{path}", "Destination": path} for path in paths],
            **fields,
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
        "db:/rows is filled from /srv/rows, which has 4 KiB",
        "web:/etc/web.conf is copied from ./web.conf on this computer",
        "web:/files is filled from /srv/files, which has 2 KiB",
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
        (("sync", "/"), {"project": "other", "status": "running"}, Conflict, "can write to /srv/"),
        (("sync", "/rows/15"), {"project": "other", "status": "running"}, Conflict, "can write to /srv/rows/15"),
        (("db", "/rows"), {"project": "other"}, NotFound, "has no container of db"),
        (("db", "/elsewhere"), {}, Conflict, "mounts nothing at /rows"),
    ],
)
def test_data_that_can_change_or_is_missing_is_refused_by_the_plan(alice, old, container, more, kind, words):
    old.create(*container, **more)
    with pytest.raises(kind, match=words):
        alice.plan_up(from_docker=True)


def test_a_database_file_brings_its_log(grid, alice, old):
    (grid.folder / "compose.yaml").write_text('services: {db: {image: "notes:1", volumes: ["./app.db:/app.db"]}}')
    old.containers.clear()
    old.create("db", "/app.db")
    for name in ("app.db", "app.db-wal"):
        old.pack(name, archive_name=f"{name}.tar")
    node = look_up_node(grid.manager, grid.north.key.node_id)
    grid.north.offer([*node.features, "single_files", "database_logs"], ssh_port=node.ssh_port)
    alice.plan_up(from_docker=True).apply()
    assert old.filled == {"/app.db": ["file", "file-wal", "file-log.json"]}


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


def show_dry_run(grid, **options):
    plan = apps.Client(grid.manager, ALICE, dry_run=True).plan_up(from_docker=True, **options)
    return "\n".join(plan.warnings)


def test_an_app_is_ordered_while_its_old_containers_run_and_gets_its_data_once_they_have_stopped(grid, old):
    old.create("db", "/rows", status="running")
    assert "Stop the old containers" in grid.sign("up --from-docker --no-start")
    assert (sorted(grid.north.apps[2]), grid.north.list_running(2), old.filled) == (["db", "web"], [], {})
    assert "Next: docker compose stop" in grid.sign("up --from-docker", 1)
    old.create("db", "/rows")
    grid.sign("up --from-docker")
    assert (len(old.filled), grid.north.list_running(2)) == (2, ["db", "web"])


def test_a_dry_run_flags_a_source_that_is_empty_or_cannot_be_read(grid, old):
    old.pack()
    assert "db:/rows is filled from /srv/rows, which is empty" in show_dry_run(grid)
    (grid.folder / "archive.tar").unlink()
    assert '/srv/rows, which cannot be read: docker says "/bin/cat: archive.tar' in show_dry_run(grid)


def test_a_folder_of_this_computer_is_measured_in_place_and_compared_with_its_volume(grid, old):
    rows = grid.folder.parent / "rows"
    rows.mkdir()
    (rows / "table").touch()
    os.truncate(rows / "table", 6 * 2**30)
    os.link(rows / "table", rows / "same table")
    (grid.folder / "host-name").write_text(socket.gethostname())
    (grid.folder / "compose.yaml").write_text("services: {db: {image: db, volumes: ['rows:/rows']}}\nvolumes: {rows: }")
    old.create("db", Mounts=[{"Type": "bind", "Source": str(rows), "Destination": "/rows"}])
    assert "the volume rows has 5 GiB for 6 GiB of data" in show_dry_run(grid)
    printed = show_dry_run(grid, volume_size={"rows": "7GiB"})
    assert f"{rows}, which has 6 GiB" in printed
    assert "GiB of data" not in printed


def test_an_owner_that_no_container_can_have_is_refused_before_the_order(grid, alice, old):
    old.pack("./letter", owner=100_999)
    assert "Warning: web:/files/letter belongs to the id 100999" in show_dry_run(grid)
    with pytest.raises(Conflict, match="belongs to the id 100999"):
        alice.plan_up(from_docker=True)


def test_a_service_of_a_merged_project_is_told_the_volume_of_its_earlier_one(grid, alice, old):
    def mount(name):
        return [{"Type": "volume", "Name": name, "Source": f"/volumes/{name}", "Destination": "/rows"}]

    advice = "rows: {external: true, name: wiki_rows}"
    old.create("db", project="wiki", Mounts=mount("wiki_rows"))
    with pytest.raises(NotFound) as refusal:
        alice.plan_up(from_docker=True)
    assert advice in refusal.value.__notes__[0]
    old.create("db", key="merged", status="created", Mounts=mount("choir_rows"))
    assert advice in show_dry_run(grid)
    old.create("db", key="merged", status="created", Mounts=mount("wiki_rows"))
    assert "has never run" not in show_dry_run(grid)


def test_old_containers_that_a_boot_would_start_are_named_with_the_command_against_that(grid, old):
    old.create("db", "/rows", HostConfig={"RestartPolicy": {"Name": "always"}})
    assert show_dry_run(grid).count("docker update --restart no choir-db-1") == 1


@pytest.mark.parametrize(("ran", "has_moved"), [("1", True), ("2", False), ("3", False)])
def test_a_moved_tag_is_noticed_by_the_id_of_an_image_that_has_lost_its_names(grid, old, monkeypatch, ran, has_moved):
    class Registry(BaseHTTPRequestHandler):
        """It has the images 1 and 2, and the tag means the second."""

        def do_GET(self):
            number = "2" if self.path.endswith("latest") else self.path[-1]
            self.send_response(404 if number == "3" else 200)
            self.end_headers()
            self.wfile.write(json.dumps({"manifests": [{"digest": number}]}).encode())

        def log_message(self, *_):
            pass

    monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "yes")
    port = look_up_node(grid.manager, grid.north.key.node_id).ssh_port
    grid.north.offer([*FEATURES, "fill", "ssh"], ssh_port=port, registries=["127.0.0.1"])
    old.create("db", "/rows", Image=f"sha256:{ran * 64}")
    with ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        image = f"127.0.0.1:{server.server_port}/db"
        try:
            printed = show_dry_run(grid, image={"db": image, "web": image})
        finally:
            server.shutdown()
    assert (f"--image db={image}@sha256:{ran * 64}" in printed) == has_moved


def test_the_plan_names_the_projects_that_stay_behind_in_its_networks_even_if_all_are_stopped(alice, old):
    settings = {"Networks": {"pg_default": {}, "bridge": {}}}
    old.create("db", "/rows", NetworkSettings=settings)
    old.create("postgres", project="pg", NetworkSettings=settings)
    old.create("store", project="vault", NetworkSettings=settings)
    old.create("stranger", project="far", NetworkSettings={"Networks": {"bridge": {}}})
    staying, moved = (line for line in alice.plan_up(from_docker=True).warnings if "--join" in line)
    assert "stay behind in the network pg_default, out of its reach: pg." in staying
    assert "it has met vault in the network pg_default" in moved


@pytest.mark.usefixtures("old")
def test_an_app_starts_with_the_ports_and_networks_that_it_was_prepared_with(grid, alice):
    node = look_up_node(grid.manager, grid.north.key.node_id)
    grid.north.offer([*node.features, "ports", "shared_networks"], ssh_port=node.ssh_port)
    grid.edit("expose: [80]", "ports: [222:22]")
    alice.plan_up(from_docker=True, no_start=True, open="web", join="pg_default").apply()
    app = alice.plan_up(from_docker=True).apply()
    web = grid.north.options(app.id, "web")
    assert (web.stopped, web.ports, list(web.shared_networks)) == (False, {"222/tcp": 22}, ["pg_default"])
