"""A customer's own code runs without a registry: her podman builds it, and a real node gets it over SSH."""

import json
import os
import shutil
import zlib

import pytest
from support.machines.ledger import PATIENCE
from support.machines.own_server import kill_during_upload, read_status, set_up_server
from support.machines.terminals import Clone
from support.saved_images import save_image
from support.waiting import until

from workloadmanager.client import SshConnection, ssh_protocol
from workloadmanager.drafts.building._exported import ExportedLayers
from workloadmanager.drafts.building._saved import SavedImage
from workloadmanager.errors import Conflict, InputError, PermissionDenied

pytestmark = pytest.mark.node

COMPOSE = """\
services: {web: {build: ., mem_limit: 64m, volumes: ['notes:/notes']}}
volumes: {notes: }
x-workloadmanager: {volume_size: {notes: 1GiB}}
"""
DOCKERFILE = "FROM docker.io/library/busybox:1\nEXPOSE 8000\nCMD httpd -f -p 8000\nCOPY index.html /srv/\n"
FILES = {"compose.yaml": COMPOSE, "Dockerfile": DOCKERFILE, "index.html": "first"}
SIGN = f"--yes --timeout {PATIENCE}"


def visit(grid):
    return until(lambda: grid.public.visitor.fetch("https://choir.gw.example", "--fail"), "an answer")


def sign_without_upload(choir):
    """Sign the present code, as an `up` that is interrupted then. Return its image."""
    program = f"""
import os
from workloadmanager import apps, connect, signing
def stop(event):
    if isinstance(event, apps.Signed):
        os._exit(0)
key = signing.Key(bytes.fromhex(os.environ["WORKLOADMANAGER_KEY"]))
plan = apps.Client(connect(os.environ["WORKLOADMANAGER_CONNECT"]), key).plan_up("{choir.folder}")
print(plan.built["web"].partition("@")[0], flush=True)
plan.apply(on_event=stop)
"""
    name = choir.computer.run("python", "-c", program, timeout=PATIENCE)
    (inspected,) = json.loads(choir.computer.run("podman", "image", "inspect", name))

    def export(folder):
        shared = choir.computer.home / "image"
        choir.computer.run("podman", "save", "--format=oci-dir", "--uncompressed", "--output", shared, name)
        shutil.copytree(shared, folder, dirs_exist_ok=True)

    return SavedImage(ExportedLayers(inspected, export))


def check_bad_uploads(grid, image):
    """The node refuses what is not signed, is cut short, or is damaged."""
    status = read_status(grid)
    (volume,) = (workload for workload in status.workloads if workload.name == "built.code")
    hop = ssh_protocol.Hop(grid.nodes[0].address, 2222, volume.node_id, volume.workload_id)
    unsigned = save_image(b"other code").manifest
    layer = image.manifest.layers[-1]
    upload = ssh_protocol.Upload(image.manifest, status.revision, (layer.digest,))
    attempts = [
        (ssh_protocol.Offer(unsigned, status.revision), b"", PermissionDenied, "does not name this image"),
        (ssh_protocol.Upload(image.manifest, status.revision, tuple(unsigned.sizes)), b"", InputError, "not part of"),
        (upload, b"".join(image.compress(upload.blobs))[:20], Conflict, "ended too early"),
        (upload, zlib.compress(bytes(100 * layer.size)), Conflict, "is not what you have signed"),
        (upload, b"plain text", Conflict, "cannot be decompressed"),
    ]
    with grid.laptop.network():
        connection = SshConnection(grid.world.alice.key, [[hop]])
    with connection:
        for request, content, kind, words in attempts:
            with pytest.raises(kind, match=words):
                connection.run(request, len, len, stdin=[content])


@pytest.mark.long
def test_her_code_goes_live_on_one_server_and_comes_back_on_a_new_grid(grid, shared_grid, monkeypatch, tmp_path):
    monkeypatch.setenv("XDG_CACHE_HOME", str(tmp_path))
    with set_up_server(grid(0)) as old:
        choir = Clone(old, old.laptop, "choir", FILES)
        url = old.store.url("choir")
        assert "uploading 2 of 2 layers" in choir.up(f"--publish web --backup {url}")
        assert visit(old) == "first"
        assert "To build" not in choir.up()
        choir.type("exec web -- sh -c 'echo kept > /notes/note'")
        first = json.loads(choir.type("backup now --json"))["snapshot_id"]

        choir.write({"index.html": "second"})
        check_bad_uploads(old, sign_without_upload(choir))
        until(lambda: "waiting for its image" in choir.type("ps"), "the node's report")
        assert visit(old) == "first"
        assert "uploading 1 of 2 layers" in choir.up()
        assert (visit(old), read_status(old).revision) == ("second", 2)

        choir.type(f"rollback 1 {SIGN}")
        assert visit(old) == "first"
        assert "uploading" not in choir.up()
        choir.type(f"restore --at {first[:8]} --data-only {SIGN}")
        choir.type("backup now")
        url = read_status(old).backup.repository
    shutil.rmtree(old.nodes[0].folder)  # the new server needs that disk space

    new = set_up_server(shared_grid(0))
    shutil.copytree(old.store.folder, new.store.folder, dirs_exist_ok=True)
    empty = Clone(new, new.laptop, "empty", {"README": ""})
    empty.type(f"restore choir --from {url} {SIGN}")
    assert visit(new) == "second"
    assert empty.type("exec choir/web -- cat /notes/note") == "kept\n"


def test_a_second_app_gets_the_layers_whose_size_her_computer_remembers_and_keeps_its_healthcheck(grid):
    farm = set_up_server(grid(0))
    Clone(farm, farm.laptop, "choir", FILES).up()
    assert list(farm.laptop.home.rglob("layer-sizes/*"))

    check = "HEALTHCHECK --interval=1s CMD touch /notes/checked\n"
    band = Clone(farm, farm.laptop, "band", FILES | {"Dockerfile": DOCKERFILE + check})
    assert "uploading 2 of 2 layers" in band.up()
    until(lambda: "checked" in band.type("exec web -- ls /notes"), "the healthcheck")


@pytest.mark.long
def test_her_code_reaches_a_node_behind_nat_and_outlives_its_five_versions_in_snapshots_and_a_move(grid):
    farm = set_up_server(grid(0))
    hidden = farm.public.add_node_behind_nat("--trial-time", "1").start_agent()
    farm.wait_for_offers()
    choir = Clone(farm, farm.laptop, "choir", FILES)
    assert "order with --gateway NODE" in choir.up(f"--node {hidden.node_id} --gateway none", 1)
    choir.up(f"--node {hidden.node_id} --publish web --backup {farm.store.url('choir')}")
    first = json.loads(choir.type("backup now --json"))["snapshot_id"]
    for version in range(5):
        choir.write({"index.html": f"version {version}"})
        choir.up()
    assert "it keeps up to 5 versions" in choir.type(f"rollback 1 --to 1 {SIGN}", 1)
    choir.type(f"restore --at {first[:8]} {SIGN}")
    assert visit(farm) == "first"

    choir.type(f"move choir --node {farm.nodes[0].node_id} {SIGN}")
    assert visit(farm) == "first"

    choir.write({"Dockerfile": f"{DOCKERFILE}COPY video /srv/\n"})
    (choir.folder / "video").write_bytes(os.urandom(100 * 2**20))
    kill_during_upload(choir, farm.nodes[0])
    assert visit(farm) == "first"
    assert "uploading 1 of 3 layers" in choir.up()
    assert visit(farm) == "version 4"


@pytest.mark.long
def test_an_image_that_the_node_has_no_room_to_unpack_leaves_the_app_running_and_takes_no_space(grid):
    farm = set_up_server(grid(0), "--image-space", "1GiB")
    choir = Clone(farm, farm.laptop, "choir", FILES)
    choir.up("--publish web")
    farm.nodes[0].run("fallocate", "--length", "600M", "node/podman/images/ballast")  # so that small images will do
    choir.write({"Dockerfile": f"{DOCKERFILE}COPY video /srv/\n", "index.html": "second"})
    (choir.folder / "video").write_bytes(b"x" * 215 * 2**20)
    printed = choir.up(status=1)
    assert "twice its size" in printed
    assert "--image-space" in printed
    assert visit(farm) == "first"

    (choir.folder / "video").write_bytes(b"x" * 120 * 2**20)
    choir.up()
    assert visit(farm) == "second"
