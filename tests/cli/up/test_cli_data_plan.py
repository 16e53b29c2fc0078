"""The plan names every folder whose data moves or goes out of sight, and what no file asks for needs a flag."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import pytest

from ..apps import ordering_copies, shop_in
from ..conftest import NODE

ROWS = "/var/lib/postgresql/data"
NO_VOLUME = "has no volume at"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.folders = {"postgres:17": [ROWS], "postgres:17.2": [ROWS], "postgres:18": ["/var/lib/postgresql"]}
        yield made


def write_db(shop, fields="", image="postgres:17", name="db"):
    shop.write(f"name: shop\nservices:\n  {name}: {{image: '{image}', {fields}}}\nvolumes: {{rows: , other: }}\n")


@pytest.mark.parametrize("fields", ["", f"volumes: ['rows:{ROWS}']"])
def test_an_image_that_keeps_its_data_elsewhere_needs_the_flag(shop, fields):
    write_db(shop, fields)
    shop.up()
    assert "out of sight" not in shop.up("--image db=postgres:17.2").out
    write_db(shop, fields, "postgres:18")
    assert "the new image keeps its data in /var/lib/postgresql" in shop.up("--dry-run").out
    assert f"the data of db in {ROWS} would go out of sight" in shop.up(status=1).err
    assert shop.up("--hide-data web --json", 1).error["path"] == "--hide-data"
    assert shop.status().revision == 2
    shop.up("--hide-data db")
    assert shop.did == ["changes db"]


def test_the_registry_says_where_a_new_image_keeps_its_data(shop, monkeypatch):
    class Registry(BaseHTTPRequestHandler):
        """The tag of each image is the name of its folder."""

        def do_GET(self):
            tag = self.path.rpartition("/")[2]
            self.send_response(200)
            self.end_headers()
            self.wfile.write(json.dumps({"config": {"digest": tag, "Volumes": {f"/{tag}/": {}}}}).encode())

        def log_message(self, *_):
            pass

    shop.folders["notes:old"] = ["/old"]
    offer = {
        "kinds": ["container", "volume", "network"],
        "images": ["docker"],
        "features": ["options", "change", "filled", "restarts"],
    }
    shop.manager.nodes_offer(node_id=NODE.node_id, architecture="amd64", registries=["127.0.0.1"], **offer)
    with ThreadingHTTPServer(("127.0.0.1", 0), Registry) as server:
        threading.Thread(target=server.serve_forever, args=(0.01,)).start()
        try:
            image = f"127.0.0.1:{server.server_port}/notes"
            write_db(shop, image=f"{image}:old")
            monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "no")
            shop.up()
            assert "if the new image keeps its data elsewhere" in shop.up(f"--image db={image}:new --dry-run").out
            monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "yes")
            assert "out of sight" not in shop.up("--pull").out
            assert "the new image keeps its data in /new" in shop.up(f"--image db={image}:new", 1).out
        finally:
            server.shutdown()


def test_data_moves_to_an_added_volume_without_a_warning_and_back_at_a_rollback(shop):
    write_db(shop)
    assert NO_VOLUME in shop.up().out
    write_db(shop, f"volumes: ['rows:{ROWS}']")
    shop.is_on = False
    out = shop.up("--timeout 0.01", 1).out
    assert f"The data of db in {ROWS} moves to the volume rows." in out
    assert NO_VOLUME not in out
    shop.is_on = True
    shop.up()
    assert (
        "is copied from the volume rows to the container's own disk" in shop.run("rollback shop --yes --key alice").out
    )


def test_a_database_with_pgdata_on_a_volume_gets_no_warning_and_needs_no_flag(shop):
    write_db(shop, "volumes: ['rows:/rows'], environment: {PGDATA: /rows/17}")
    assert NO_VOLUME not in shop.up().out
    assert "out of sight" not in shop.up("--image db=postgres:18").out


def test_each_mount_that_the_file_takes_away_is_named(shop):
    write_db(shop, "volumes: ['rows:/files']", "notes")
    shop.up()
    reasons = {
        "": "that is no longer mounted",
        "volumes: ['rows:/srv']": "that is mounted at /srv instead",
        "volumes: ['other:/files']": "the volume other takes its place",
    }
    for fields, reason in reasons.items():
        write_db(shop, fields, "notes")
        sentence = f"The data of db in /files stays on the volume rows, but goes out of sight: {reason}."
        assert sentence in shop.up("--dry-run --json").document["remarks"]
    shop.up()


def test_a_rollback_that_takes_a_volume_away_needs_the_flag(shop):
    write_db(shop, image="notes")
    shop.up()
    write_db(shop, "volumes: ['rows:/files']", "notes")
    shop.up()
    assert "--hide-data db" in shop.run("rollback 1 --yes", 1).err
    shop.run("rollback Shop --yes --key alice --hide-data db")
    assert shop.runs["db"]["volumes"] == []


def test_a_renamed_service_names_the_folder_that_goes_with_its_container(shop):
    write_db(shop)
    shop.up()
    write_db(shop, name="database")
    assert f"whose data in {ROWS} this revision would delete" in shop.up(status=1).err
    assert "To delete its data for good, give --delete-data db" in shop.up(status=1).err
    assert f"The data of db in {ROWS} is deleted for good" in shop.up("--delete-data db").out


def test_a_new_password_of_a_database_gets_a_warning_with_the_way(shop, monkeypatch):
    write_db(shop, "environment: {POSTGRES_PASSWORD: $PASSWORD}")
    shop.up()
    monkeypatch.setenv("PASSWORD", "another one")
    assert "ALTER ROLE in psql, through workloadmanager exec 1-1" in shop.up().out
    assert "ALTER ROLE" not in shop.up("--memory db=2GiB").out


def test_a_node_that_cannot_move_data_needs_the_flag_for_a_volume_above_it(shop):
    shop.offer("options", "change")
    write_db(shop)
    shop.up()
    write_db(shop, "volumes: ['rows:/var/lib/postgresql']")
    assert "give --hide-data db" in shop.up(status=1).err
    write_db(shop, f"volumes: ['rows:{ROWS}']")
    assert "moves to the volume rows" in shop.up().out


def test_a_volume_inside_another_one_gets_its_data_and_gives_it_back(shop):
    write_db(shop, "volumes: ['rows:/data']", "nginx")
    shop.up()
    write_db(shop, "volumes: ['rows:/data', 'other:/data/uploads']", "nginx")
    assert "The data of db in /data/uploads is copied from the volume rows to the volume other" in shop.up().out
    write_db(shop, "volumes: ['rows:/data']", "nginx")
    assert "/data/uploads is copied from the volume other to the volume rows" in shop.up().out


def test_a_service_that_was_ordered_without_its_hostname_keeps_the_host_name_that_it_has(shop):
    """For a node without that feature, releases up to 0.22 made it only a name in the network."""
    write_db(shop, "volumes: ['rows:/data'], networks: {default: {aliases: [rabbit]}}")
    shop.up()

    write_db(shop, "volumes: ['rows:/data'], hostname: rabbit")
    assert "Nothing differs" in shop.up().out
    write_db(shop, "volumes: ['rows:/data:ro'], hostname: rabbit")
    shop.up()
    assert (shop.options("db").read_only, shop.options("db").hostname) == (("/data",), "")

    write_db(shop, "volumes: ['rows:/data:ro'], hostname: hare")
    shop.up()
    assert shop.options("db").hostname == "hare"


@pytest.mark.long
@pytest.mark.parametrize(
    ("mounts", "path", "reason"),
    [
        ("'rows:/srv'", "/files", "in store, that is mounted at /srv instead"),
        ("'other:/files'", "/files", "in store, the volume other takes its place"),
        ("'rows:/files', 'other:/files/new'", "/files/new", "in store, the volume other takes its place"),
        ("", "/files", "in store, that is no longer mounted"),
    ],
)
def test_a_renamed_service_with_other_mounts_names_what_it_will_not_see(shop, mounts, path, reason):
    def write(name, mounts):
        write_db(shop, f"volumes: [{mounts}]", "notes", name)
        shop.edit("services:", "services:\n  copier: {image: restic, volumes: ['rows:/files']}")

    write("db", "'rows:/files'")
    shop.up()
    write("store", mounts)
    assert f"db in {path} stays on the volume rows, but goes out of sight: {reason}." in shop.up("--dry-run").out
    write("store", "'rows:/files'")
    assert "out of sight" not in shop.up().out
    write_db(shop, "volumes: ['rows:/files']", "notes", "store")
    assert "out of sight" not in shop.up().out, "the copier goes, and the data stays in view"


def test_after_a_failed_change_the_plan_begins_with_the_mounts_that_run(shop):
    write_db(shop, f"volumes: ['rows:{ROWS}']")
    shop.up()
    write_db(shop, image="broken")
    shop.up(status=1)
    write_db(shop, "volumes: ['rows:/var/lib']")
    assert f"db in {ROWS} stays on the volume rows, but goes out of sight" in shop.up("--dry-run").out


def test_a_renamed_service_whose_image_keeps_its_data_elsewhere_needs_the_flag(shop):
    write_db(shop, f"volumes: ['rows:{ROWS}']")
    shop.up()
    write_db(shop, f"volumes: ['rows:{ROWS}']", "postgres:17.2", "store")
    assert "out of sight" not in shop.up().out
    write_db(shop, f"volumes: ['rows:{ROWS}']", "postgres:18", "database")
    refused = shop.up(status=1)
    assert f"store in {ROWS} stays on the volume rows, but goes out of sight: the new image" in refused.out
    assert "give --hide-data store" in refused.err
    shop.up("--hide-data store")


def test_a_volume_that_goes_together_with_the_image_is_not_promised_to_be_copied(shop):
    shop.folders["notes:1"] = ["/notes"]
    write_db(shop, "volumes: ['rows:/notes']", "notes:1")
    shop.up()
    write_db(shop, image="notes:1")
    assert "out of sight" not in shop.up("--dry-run").out
    write_db(shop, image="notes:2")
    assert "stays on the volume rows, out of sight, if the new image keeps" in shop.up("--dry-run").out


def copy_ledger(shop, **report):
    """Run a service with a copied folder, of which its node reports something."""
    (shop.folder / "data").mkdir()
    shop.write("old", "data/ledger")
    write_db(shop, "volumes: ['./data:/data']", "notes")
    shop.reports["db"] = report
    with ordering_copies():
        shop.up()


def test_the_files_that_a_program_keeps_beside_a_mounted_file_are_named_as_in_no_backup(shop):
    write_db(shop, image="notes")
    shop.reports["db"] = {"written_beside": ["/app/app.db.key"]}
    shop.up()
    printed = " ".join(shop.run("ps --key alice").out.split())
    assert "(db) keeps /app/app.db.key beside a mounted file, and in no backup" in printed


def test_a_copied_folder_with_data_is_kept_from_a_redeploy_and_moves_to_a_volume(shop):
    copy_ledger(shop, written_copies=["/data/ledger"], written_folders=["/data"])
    assert "has written to /data, which is a copy, and in no backup" in " ".join(shop.run("ps --key alice").out.split())
    with ordering_copies():
        refusal = shop.up("--image db=notes:2", 1).err
    assert "--delete-data db:/data" in refusal
    assert "let up make it a volume" in refusal
    write_db(shop, "volumes: ['rows:/data']", "notes")
    shop.reports.clear()
    printed = shop.up().out
    assert "The data of db in /data moves to the volume rows." in printed
    assert "which is a copy" not in printed


def test_a_written_copy_is_named_when_it_gets_other_content_or_loses_its_service(shop):
    copy_ledger(shop, written_copies=["/data/ledger"])
    with ordering_copies():
        assert "The data of db in /data/ledger" not in shop.up("--memory db=2GiB").out
        shop.write("other", "data/ledger")
        assert "The data of db in /data/ledger goes out of sight" in shop.up().out
    assert "--hide-data db" in shop.run("rollback 1 --yes", 1).err
    write_db(shop, image="notes", name="store")
    assert "--delete-data db" in shop.up(status=1).err


def test_a_node_that_would_move_copies_as_empty_files_needs_the_flag(shop):
    shop.folders["notes:latest"] = ["/data"]
    copy_ledger(shop)
    write_db(shop, "volumes: ['rows:/data']", "notes")
    refused = shop.up(status=1)
    assert "--hide-data db" in refused.err
    assert "moves to the volume" not in refused.out
