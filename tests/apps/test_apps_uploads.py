"""Builds without a registry, with stand-ins for podman and for SSH. tests/node/uploads has the real ones."""

import json
import socket
from contextlib import AbstractContextManager
from functools import partial
from types import SimpleNamespace

import pytest
from support.saved_images import save_image
from support.waiting import until

from workloadmanager import apps, drafts
from workloadmanager.client import ssh_protocol
from workloadmanager.drafts.building._builder import BuiltImage
from workloadmanager.errors import Conflict, InputError, Unavailable
from workloadmanager.rules import parse_gwid, with_fields

from ..cli.backups.conftest import FEATURES


class Builder:
    """Builds another image each time, as podman does without its cache."""

    program = "podman"

    def __init__(self):
        self.images = {}
        self.builds = 0
        self.base_size = 4

    def build(self, job, _report, **_):
        self.builds += 1
        name = job.name.replace("-new", f"-{self.builds:06}")
        image = save_image(b"base", name.encode(), ExposedPorts={"8000/tcp": {}})
        base, code = image.manifest.layers
        image.manifest = with_fields(image.manifest, layers=(with_fields(base, size=self.base_size), code))
        self.images[name] = image
        return BuiltImage(name, "/", [])

    def save(self, name):
        if name not in self.images:
            raise Unavailable("image not known")
        return self.images[name]


class Connection(AbstractContextManager):
    """Puts each image into the simulated code volume, unless the ``line`` is cut."""

    def __init__(self, grid, line, _key, routes, _interrupt, _label):
        self._number = parse_gwid(routes[0][-1].user).reservation_id
        self._grid = grid
        self._line = line

    def __exit__(self, *_):
        pass

    def run(self, request, write, _write_error, **_):
        if isinstance(request, ssh_protocol.Backup):
            latest = self._grid.await_snapshot(self._number)
            write(json.dumps({"id": latest.snapshot_id, "time": latest.time, "revision": latest.revision}).encode())
        elif isinstance(request, ssh_protocol.Offer):
            write(json.dumps(list(request.manifest.sizes)).encode())
        elif self._line.is_cut:
            raise Unavailable("the connection has ended")
        else:
            write(b"1048576\n")
            with self._grid.round:
                self._grid.code[self._number][request.manifest.digest] = sum(request.manifest.sizes.values())
        return 0


@pytest.fixture(autouse=True)
def builder(grid, monkeypatch):
    grid.edit("image: nginx:1.27\n    expose: [80]\n    volumes: [files:/files, ./web.conf:/etc/web.conf]", "build: .")
    write_code(grid, "first")
    made = Builder()
    monkeypatch.setattr(drafts, "Builder", lambda: made)
    return made


@pytest.fixture(autouse=True)
def line(grid, monkeypatch):
    """Lets north take uploads, at a port of this computer."""
    with socket.create_server(("127.0.0.1", 0)) as listener:
        entry = {"node_id": grid.north.key.node_id, "farm_id": 2, "address": "127.0.0.1"}
        grid.manager.nodes_add(node={**entry, "total_resources": {"cru": 8, "mru": 16, "sru": 200}})
        grid.north.offer([*FEATURES, "upload", "ssh"], ssh_port=listener.getsockname()[1])
        made = SimpleNamespace(listener=listener, is_cut=False)
        monkeypatch.setattr("workloadmanager.client.SshConnection", partial(Connection, grid, made))
        yield made


def write_code(grid, version):
    (grid.folder / "Dockerfile").write_text(f"FROM busybox\nENV VERSION={version}\n")


def list_sizes(app):
    return sorted(volume.size for volume in app.reservation.data_reservation.volumes)


def sell(grid, farm_id):
    grid.manager.farms_edit(farm_id=farm_id, resource_prices=[{"currency": "EUR", "sru": 1}], wallet_addresses=["BE68"])
    grid.run(f"farm edit {farm_id} --farmer farmer")


def test_a_check_and_a_dry_run_need_no_registry_and_build_nothing(grid, builder):
    assert "can be ordered" in grid.run("up --check")
    assert "built.code" in grid.ask("up --dry-run")
    assert builder.builds == 0


def test_up_chooses_a_node_that_takes_uploads_and_publishes_the_port_of_the_image(grid, alice, builder):
    builder.base_size = 3 * 2**20
    events = []
    app = alice.plan_up(publish="web").apply(on_event=events.append)
    assert (grid.north.list_running(2), app.status.sites[0].port, list_sizes(app)) == (["db", "web"], 8000, [2, 5])
    assert apps.Progress("web: uploaded 1.0 of 3.0 MiB") in events
    again = alice.plan_up(publish="web")
    assert (again.text, again.built) == ("", {})


@pytest.mark.long
@pytest.mark.parametrize("kind_of_disk", ["sru", "hru"])
def test_three_services_with_backups_are_deployed_edited_and_restored_on_a_small_server(grid, line, kind_of_disk):
    capacity = {"cru": 4, "mru": 5, kind_of_disk: 23}  # of one core, 2 GiB and 40 GB, overcommitted four times
    entry = {"node_id": grid.north.key.node_id, "farm_id": 2, "address": "127.0.0.1"}
    grid.manager.nodes_add(node={**entry, "total_resources": capacity})
    ssh_port = line.listener.getsockname()[1]
    grid.north.offer([*FEATURES, "upload", "ssh"], ssh_port=ssh_port, root_size=2, gateway="grid.example")
    grid.edit("  db:", "  cache: {image: redis, volumes: ['files:/data']}\n  db:")

    assert "https://choir.grid.example" in grid.sign("up --backup vault --publish web")
    first_image = grid.north.apps[2]["web"]["flist"]
    snapshot = grid.await_snapshot(2)
    write_code(grid, "second")
    grid.sign("up")
    assert grid.north.apps[2]["web"]["flist"] != first_image
    grid.sign(f"restore choir --at {snapshot.snapshot_id[:8]}")
    assert grid.north.apps[2]["web"]["flist"] == first_image
    assert grid.north.list_running(2) == ["cache", "db", "web"]


@pytest.mark.parametrize(("more", "remedy"), [([], "upgrades it"), (["upload"], "turns SSH on")])
def test_a_node_that_takes_no_uploads_is_refused_before_the_build(grid, alice, builder, more, remedy):
    grid.south.offer([*FEATURES, *more])
    with pytest.raises(InputError, match=f"--registry.*--image web=IMAGE.*south takes no uploads .* {remedy}"):
        alice.plan_up(node="south")
    assert builder.builds == 0


def test_the_server_refuses_an_uploaded_image_without_its_volume_or_on_an_older_node(grid, alice):
    image = alice.plan_up().built["web"]
    with pytest.raises(InputError, match=r"needs the volume built\.code"):
        alice.plan_up(image={"web": image})
    alice.plan_up(image={"web": "nginx"}, node="south").apply()
    assert "runs no uploaded images" in grid.sign(f"up --image web={image}", 1)


def test_a_node_that_cannot_be_reached_is_refused_before_the_build(alice, line, builder):
    line.listener.close()
    with pytest.raises(Unavailable, match="nothing is signed"):
        alice.plan_up()
    assert builder.builds == 0


def test_an_upload_waits_for_a_busy_hub_to_set_up_the_network(grid, line, monkeypatch):
    clock = [0]

    def connect(*arguments):
        if not grid.gate.is_on:
            raise apps.NodeUnreachable("no route leads there")
        return Connection(grid, line, *arguments)

    def pause(*_):
        clock[0] += 50
        grid.gate.is_on = clock[0] > 300

    monkeypatch.setattr("workloadmanager.client.SshConnection", connect)
    monkeypatch.setattr("workloadmanager.apps.operations._uploading.pause", pause)
    monkeypatch.setattr("workloadmanager.apps.operations._uploading.monotonic", lambda: clock[0])
    grid.gate.is_on = False
    grid.ask("up --node north --publish web --yes")
    assert grid.north.list_running(2) == ["db", "web"]


def test_the_volume_grows_ahead_of_a_large_image_and_never_shrinks(alice, builder):
    alice.plan_up().apply()
    builder.base_size = 3 * 2**30
    assert list_sizes(alice.plan_up(build=True).apply()) == [5, 7]
    builder.base_size = 4
    assert list_sizes(alice.plan_up(build=True).apply()) == [5, 7]
    builder.base_size = 100 * 2**30
    with pytest.raises(InputError, match="GiB"):
        alice.plan_up(build=True)


@pytest.mark.long
@pytest.mark.parametrize(("has_image", "revision"), [(True, 1), (False, 2)])
def test_after_the_payment_up_sends_the_signed_image_or_else_a_new_build(grid, alice, builder, has_image, revision):
    sell(grid, 2)
    for _ in range(2):
        assert "Run up again then" in grid.sign("up --publish web", 3)
    grid.run("reservation sign farmer 2 --key farmer")
    grid.is_upload_stalled = True
    until(lambda: "run up, to finish an upload" in grid.run("attention"), "her task")
    assert "nobody is sending" in grid.run("reservation watch 2 --until running --timeout 20", 1)
    if not has_image:
        builder.images.clear()
    assert alice.plan_up().apply().status.revision == revision
    assert grid.north.list_running(2) == ["db", "web"]


@pytest.mark.sweep
def test_after_an_interrupted_upload_she_can_finish_it_or_roll_back(grid, alice, line):
    alice.plan_up(backup="vault").apply()
    grid.await_snapshot(2)
    first = grid.north.apps[2]["web"]["flist"]
    write_code(grid, "second")
    line.is_cut = True
    assert "Run up again, to send the rest" in grid.sign("up", 1)
    until(lambda: "waiting for its image" in grid.ask("ps"), "the node's report")
    for command in ("stop", "restore --data-only", "move choir --node south"):
        assert "not uploaded yet" in grid.sign(command, 1)
    assert alice.plan_restore("choir").text
    alice.plan_rollback("choir").apply()
    assert grid.north.apps[2]["web"]["flist"] == first
    with pytest.raises(Conflict, match="does not have that image of web"):
        alice.plan_rollback("choir", to=2)
    line.is_cut = False
    alice.plan_up().apply()
    assert grid.north.apps[2]["web"]["flist"] != first


def test_while_an_upload_is_missing_another_service_can_stop_but_not_change(grid, alice, line):
    alice.plan_up().apply()
    write_code(grid, "second")
    line.is_cut = True
    grid.sign("up", 1)
    until(lambda: "waiting for its image" in grid.ask("ps"), "the node's report")
    assert alice.plan_stop("choir", ["db"]).text
    assert "the image of web is not uploaded yet" in grid.sign("up --pull db", 1)


def test_an_app_keeps_its_registry_until_she_says_none_and_can_leave_the_volume_again(grid, alice):
    pushed = f"registry.example/alice/choir-web:build-0123456789ab-abcdef@sha256:{'5' * 64}"
    alice.plan_up(image={"web": pushed}, node="north").apply()
    assert "for registry.example/alice/choir-web" in grid.ask("up --dry-run")
    alice.plan_up(registry="none").apply()
    assert "for an upload" in grid.ask("up --build --dry-run")
    assert "still in use" in grid.sign("up --delete-data built.code", 1)
    assert "--delete-data built.code" in grid.sign(f"up --image web={pushed}")
    grid.sign(f"up --image web={pushed} --delete-data built.code")
    assert list_sizes(alice.get("choir")) == [5]


@pytest.mark.sweep
def test_a_move_needs_a_node_with_the_feature_and_takes_code_that_was_deployed_meanwhile(grid, alice):
    alice.plan_up(backup="vault").apply()
    with pytest.raises(Unavailable, match="does not offer images without a registry"):
        alice.plan_move("choir", node="south")
    grid.south.offer([*FEATURES, "upload"])
    sell(grid, 3)
    grid.sign("move choir --node south", 3)
    write_code(grid, "second")
    alice.plan_up().apply()
    grid.run("reservation sign farmer 3 --key farmer")
    alice.plan_move("choir", node="south").apply()
    assert grid.south.apps[3]["web"]["flist"] == grid.north.apps[2]["web"]["flist"]
    assert grid.has_all_rows(3)
