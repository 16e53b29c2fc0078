"""The commands of backups with real repositories: a store, a REST server and S3. Plain restic opens each."""

import json
import shutil
from urllib.parse import urlsplit

import pytest
from support.machines.ledger import PATIENCE, Farms
from support.machines.node_grids import application
from support.machines.repositories import LOGIN, RestServer, install_restic
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

NOTES = """\
name: notes
services:
  web: {image: "busybox:1", mem_limit: 64m, volumes: ["files:/data"], environment: {TOKEN: secret}}
volumes: {files: }
x-workloadmanager: {volume_size: {files: 1GiB}}
"""
STATELESS = 'name: notes\nservices: {web: {image: "busybox:1", mem_limit: 64m, environment: {TOKEN: secret}}}'
MARIADB = """\
name: notes
services:
  db:
    image: mariadb:10
    mem_limit: 512m
    environment: {MARIADB_ROOT_PASSWORD: secret, MARIADB_DATABASE: notes}
    healthcheck: {test: mariadb notes -e "select 1", start_period: 10m, start_interval: 1s}
    volumes: [rows:/var/lib/mysql]
volumes: {rows: }
x-workloadmanager: {volume_size: {rows: 1GiB}}
"""


@pytest.fixture
def alice(grid):
    farms = Farms(grid(0), "--trial-time", "1")
    farms.write(NOTES)
    install_restic(farms.grid.laptop)
    return farms


@pytest.fixture
def url(alice):
    """That of a REST server, whose login the customer's shell has."""
    alice.grid.laptop.environment |= LOGIN
    return RestServer(alice.grid.add_host(9)).url("alice")


def save_note(alice):
    """Write a file, back it up, and return what `backup password` prints."""
    alice.type("exec web -- sh -c 'echo kept > /data/note'")
    alice.type("backup now")
    return alice.type("backup password")


def run_restic(alice, exports, arguments):
    return alice.grid.laptop.run("sh", "-ec", f"{exports}\nrestic --no-cache --quiet --retry-lock 1m {arguments}")


def read_note(alice, app="notes"):
    return alice.type(f"exec {app}/web -- sh -c 'echo $(cat /data/note) $TOKEN'").strip()


def test_plain_restic_opens_a_store_which_keeps_what_is_pruned_until_she_deletes_it(alice):
    alice.sign("backup store vault --node gate --size 1GiB")
    alice.sign("up --node north --backup vault")
    exports = save_note(alice)
    name = json.loads(alice.type("backup password --json"))["RESTIC_REST_USERNAME"]
    alice.type("down -v --yes")
    run_restic(alice, exports, "restore latest --tag good --target copy")
    assert (alice.grid.laptop.home / "copy/volumes/files/note").read_text() == "kept\n"

    alice.type("restart vault/server")  # it fills its trash at its start, and then each minute
    run_restic(alice, exports, "forget --tag good --unsafe-allow-remove-all --prune")
    assert run_restic(alice, exports, "snapshots --json --tag good") == "[]"
    alice.type(f"exec vault/server -- store undelete {name}")
    run_restic(alice, exports, "repair index")
    alice.sign("restore notes")
    assert read_note(alice) == "kept secret"

    alice.type("backup now")
    assert name in alice.type("exec vault/server -- ls /data/live /data/trash")
    alice.sign("backup delete 2")
    assert name not in alice.type("exec vault/server -- ls /data/live /data/trash")


def test_up_finds_a_wrong_login_and_the_key_restores_from_the_url_alone(alice, url):
    assert "login" in alice.sign(f"up --node north --backup {url.replace('//', '//alice:wrong@')}", status=1)
    alice.sign(f"up --backup {url}")
    exports = save_note(alice)
    repository = json.loads(alice.type("backup password --json"))["RESTIC_REPOSITORY"]
    alice.type("down -v --yes")
    alice.sign(f"restore other --from {repository} --node south")
    assert read_note(alice, "other") == "kept secret"
    alice.type("backup now other")
    alice.sign("backup delete notes")
    assert run_restic(alice, exports, "list packs") == ""


def test_an_app_moves_after_its_only_volume_is_deleted(alice, url):
    alice.sign(f"up --node north --backup {url}")
    alice.write(STATELESS)
    alice.sign("up --delete-data files")
    alice.type("backup now")
    alice.sign("move --node south")
    assert alice.type("exec web -- sh -c 'echo $TOKEN'") == "secret\n"


def test_an_app_runs_on_if_the_new_node_loses_the_repository_in_the_last_step_of_a_move(alice, url):
    route = f"unreachable {urlsplit(url.removeprefix('rest:')).hostname}"
    alice.sign(f"up --node north --backup {url}")
    save_note(alice)
    moving = alice.start("move --node south --yes")
    until(lambda: alice.get_status(1).revision > 1, "the stop", PATIENCE)
    alice.south.ip(f"route add {route}")
    assert b"Nothing has moved" in moving.communicate(timeout=PATIENCE)[0]
    alice.sign("start")
    alice.type("exec web -- sh -c 'echo later > /data/note'")
    until(lambda: "pending" not in alice.get_status(2).summary, "the end of the attempt", PATIENCE)
    alice.south.ip(f"route delete {route}")
    alice.sign("move --node south")
    assert read_note(alice, "2") == "later secret"


def test_an_expired_app_moves_with_its_last_write(alice, url):
    alice.sign(f"up --node north --backup {url} --for 10min")
    alice.type("backup now")
    alice.type("exec web -- sh -c 'echo late > /data/note'")
    alice.grid.world.clock.now = alice.get_status(1).ends
    until(lambda: alice.get_status(1).expired, "the expiry")
    alice.sign("move --node south")
    assert read_note(alice) == "late secret"


def test_mariadb_under_commits_comes_back_whole(alice, url):
    def query(statement):
        return alice.type(f"exec db -- mariadb notes --skip-column-names -e '{statement}'").split()

    alice.grid.registry.push("library/mariadb:10", application("mariadb"))
    alice.write(MARIADB)
    alice.sign(f"up --node north --backup {url}")
    query("create table ledger (n serial)")
    writer = alice.start("""exec db -- sh -c 'yes "insert into ledger values (); do sleep(0.01);" | mariadb notes'""")
    saved = until(lambda: int(query("select count(*) from ledger")[0]), "a row")
    alice.type("backup now")
    assert writer.poll() is None
    writer.kill()
    alice.north.destroy()
    alice.sign("restore --node south")
    rows, highest = map(int, query("select count(*), max(n) from ledger"))
    assert saved <= rows == highest
    assert query("check table ledger extended")[-1] == "OK"


@pytest.mark.skipif(not shutil.which("minio"), reason="S3 needs minio, which conda-forge has as minio-server")
def test_a_bucket_takes_backups_and_a_wrong_key_is_found_by_up(alice):
    host = alice.grid.add_host(9)
    host.environment |= {"MINIO_ROOT_USER": "alice", "MINIO_ROOT_PASSWORD": "open-sesame", "MINIO_UPDATE": "off"}
    (host.home / "buckets/backups").mkdir(parents=True)
    host.start("minio", "server", "--quiet", "buckets")
    until(lambda: "AccessDenied" in host.fetch(f"http://{host.address}:9000"), "the start of minio")
    up = f"up --node north --backup s3:http://{host.address}:9000/backups"
    alice.grid.laptop.environment |= {"AWS_ACCESS_KEY_ID": "alice", "AWS_SECRET_ACCESS_KEY": "wrong"}
    assert "signature" in alice.sign(up, status=1)
    alice.grid.laptop.environment |= {"AWS_SECRET_ACCESS_KEY": "open-sesame"}
    assert "bucket does not exist" in alice.sign(f"{up}-typo", status=1)
    alice.sign(up)
    assert run_restic(alice, save_note(alice), "dump latest --tag good /volumes/files/note") == "kept"
    alice.north.destroy()
    alice.change_computer()
    alice.sign("restore notes --node south")
    assert read_note(alice) == "kept secret"


def test_a_restore_takes_a_snapshot_that_only_the_repository_knows(alice, url):
    alice.sign(f"up --node north --backup {url}")
    exports = save_note(alice)
    alice.north.destroy()
    run_restic(alice, exports, "tag --add renamed latest --tag good")  # the snapshot gets another id
    (latest,) = json.loads(run_restic(alice, exports, "snapshots --json --tag renamed"))
    assert latest["short_id"] not in alice.type("backup list")
    alice.sign("restore --node south")
    assert read_note(alice) == "kept secret"


def test_a_copy_of_a_store_is_restored_by_its_url_once_she_has_restic_and_a_place_for_new_backups(alice):
    alice.sign("backup store vault --node gate --size 1GiB")
    alice.sign("up --node north --backup vault")
    save_note(alice)
    name = json.loads(alice.type("backup password --json"))["RESTIC_REST_USERNAME"]
    alice.type("down -v --yes")
    alice.type("workload export vault/server /data/live backups.tar")
    alice.type("down -v --name vault --yes")
    copy = RestServer(alice.grid.add_host(10), "--no-auth")
    alice.grid.laptop.run("tar", "-xf", "backups.tar", "-C", copy.folder)
    alice.change_computer()
    assert "--from URL takes a copy" in alice.sign("restore notes --node south", status=1)
    restore = f"restore notes --node south --from {copy.url(name)}"
    if not shutil.which("restic"):
        assert "install version" in alice.sign(restore, status=1)
    install_restic(alice.grid.laptop)
    refusal = alice.sign(f"restore notes --node south --from {copy.url('bucket')}", status=1)
    assert "repository does not exist" in refusal
    assert "add its name to the URL" in refusal
    assert "message_type" not in refusal
    assert "--backup: is needed" in alice.sign(restore, status=1)
    alice.sign(f"{restore} --backup {copy.url('new')}")
    assert read_note(alice) == "kept secret"
