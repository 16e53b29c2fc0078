"""What plans and refusals say of a mounted database, of its writers, and of the folder around a mounted file."""

import time
from unittest.mock import patch

import pytest
from support.composing import service_with

from workloadmanager import drafts
from workloadmanager.errors import Conflict

from ..apps import shop_in

DATABASE = b"SQLite format 3\0" + bytes(100)
MOUNTS = "volumes: ['./app.db:/db/app.db', './app.ini:/config/app.ini:ro']"
NO_VOLUME = "has no volume at"
RISK = "in WAL mode, they overwrite each other's rows"
FILE = "./app.db:/data/app.db"
AWAITS = "depends_on: {{{}: {{condition: service_completed_successfully}}}}"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer("options", "change", "stop", "mounts", "hostname", "grace", "single_files", "filled")
        made.folders = {"notes:1": ["/config", "/db"], "notes:2": ["/config", "/db"]}
        (made.folder / "app.db").write_bytes(DATABASE)
        made.write("on", "app.ini")
        made.write(f"services:\n  web: {{image: 'notes:1', {MOUNTS}}}\n")
        yield made


def list_remarks(shop, options=""):
    return shop.up(f"--dry-run --json --name shop {options}").document["remarks"]


def test_the_plan_for_a_folder_in_the_place_of_a_database_leads_with_the_loss_and_offers_no_deletion(shop):
    shop.up()
    shop.edit("./app.db:/db/app.db", "./db:/db")
    hidden, moved, *others = [remark for remark in list_remarks(shop) if not remark.startswith("compose.yaml")]
    assert hidden.startswith("The data of web in /db/app.db stays on the volume app.db.folder, but goes out of sight")
    assert "workload export 1/web /db web-app.db.tar" in hidden
    assert moved == "The data of web in /db (apart from app.db) moves to the volume db.folder."
    assert not [remark for remark in others if "This computer lacks" in remark or "--delete-data" in remark]

    shop.up("--name shop")
    assert list(shop.options("web").files) == ["/config/app.ini"]
    assert "until you give --delete-data app.db.folder" in shop.up().out
    assert "/db (apart from app.db) is copied from" in shop.run("rollback --yes --key alice", 1).out


def test_a_database_that_leaves_the_volume_of_its_folder_gets_the_same_way(shop):
    shop.write(service_with("volumes: ['./db:/db']"))
    shop.up()
    shop.write(service_with("volumes: ['./db:/db', './app.db:/db/app.db']"))
    assert "workload export 1/web /db web-app.db.tar" in list_remarks(shop)[0]


def test_a_folder_that_has_only_mounted_files_raises_no_alarm(shop):
    shop.reports["web"] = {"watched_folders": ["/config", "/db"]}
    assert NO_VOLUME not in shop.up().out + shop.run("ps --key alice").out
    assert "The data of" not in shop.up("--image web=notes:2").out

    shop.reports["web"]["written_beside"] = ["/db/uploads"]
    printed = " ".join(shop.up().out.split())
    assert f"{NO_VOLUME} /db (apart from app.db), where" in printed
    assert "keeps /db/uploads beside a mounted file" in printed


def test_the_alarm_of_a_node_that_does_not_look_into_the_folder_leaves_out_the_mounted_files(shop):
    assert f"{NO_VOLUME} /config (apart from app.ini), /db (apart from app.db)," in " ".join(shop.up().out.split())
    assert "web in /db (apart from app.db) is on no volume" in " ".join(list_remarks(shop, "--image web=notes:2"))


def test_a_change_of_the_local_database_alone_is_no_revision(shop):
    shop.up()
    (shop.folder / "app.db").write_bytes(DATABASE + b"edited")
    assert "Nothing differs" in shop.up().out

    shop.write("off", "app.ini")
    assert "change container web: files /config/app.ini" in shop.up().out
    assert "Nothing differs" in shop.up().out


def test_another_database_at_the_same_path_fills_its_new_volume(shop):
    shop.up()
    (shop.folder / "other.db").write_bytes(DATABASE + b"other")
    shop.edit("./app.db", "./other.db")
    shop.up("--name shop")
    assert shop.options("web").files["/db/app.db"].content == DATABASE + b"other"


def describe_services(shop, **services):
    """Write a file whose services each have some mounts, and further keys."""
    lines = [f"  {name}: {{image: 'notes:1', volumes: {keys}}}" for name, keys in services.items()]
    shop.write("\n".join(["services:", *lines, "volumes: {logs: }"]))


def refusal_of(shop):
    return " ".join(shop.up(status=1).err.split())


@pytest.mark.parametrize(
    ("web", "worker"),
    [
        (f"[{FILE}]", f"[{FILE}]"),
        (f"[{FILE}]", f"[{FILE}], depends_on: [web]"),
        (f"[{FILE}, logs:/data]", "[./app.db:/other/app.db, logs:/data]"),
        ("[./app.db:/data/rows]", "[./app.db:/data/rows]"),
        ("[./rows:/data/rows.bin]", "[./rows:/data/rows.bin]"),
    ],
)
def test_two_services_with_a_log_each_are_refused_before_anything_is_registered(shop, web, worker):
    (shop.folder / "rows").write_bytes(b"SQLite format 3\0" + bytes(100))
    describe_services(shop, web=web, worker=worker)
    refusal = refusal_of(shop)
    assert "web and worker both write to /data/" in refusal
    assert "also mount one named volume at the folder of the file" in refusal
    assert shop.manager.reservation_list().reservations == []


@pytest.mark.parametrize(
    "services",
    [
        {"web": f"[{FILE}, logs:/data]", "worker": "[./app.db:/other/app.db, logs:/other]"},
        {"web": "[./data:/data]", "worker": "[./data:/data]"},
        {"web": f"[{FILE}]", "viewer": f"['{FILE}:ro']"},
        {"web": f"[{FILE}]", "worker": "[./other.db:/data/app.db]"},
        {"proxy": "[./acme.json:/acme.json]", "dumper": "[./acme.json:/data/acme.json]"},
        {"web": "[./app.log:/var/log/app.log]", "worker": "[./app.log:/var/log/app.log]"},
        {"web": "[./.history:/root/.history]", "worker": "[./.history:/root/.history]"},
        {"web": f"[{FILE}], {AWAITS.format('migrate')}", "migrate": f"[{FILE}]"},
        {
            "web": f"[{FILE}], {AWAITS.format('seed')}",
            "seed": f"[{FILE}], {AWAITS.format('migrate')}",
            "migrate": f"[{FILE}]",
        },
    ],
)
def test_services_with_one_log_no_database_or_turns_are_ordered_without_a_warning(shop, services):
    for name in ("app.db", "acme.json", "app.log", ".history"):
        shop.write("", name)
    describe_services(shop, **services)
    assert RISK not in " ".join(shop.up("--dry-run").out.split())


def test_a_job_is_a_rival_of_a_service_that_does_not_wait_for_it(shop):
    describe_services(shop, web=f"[{FILE}]", other=f"[], {AWAITS.format('migrate')}", migrate=f"[{FILE}]")
    assert "migrate and web both write" in refusal_of(shop)


def test_an_empty_file_whose_name_does_not_tell_is_refused_until_one_service_only_reads_it(shop):
    shop.write("", "state")
    describe_services(shop, web="[./state:/data/state]", worker="[./state:/data/state]")
    refusal = refusal_of(shop)
    assert f"if it is SQLite {RISK}" in refusal
    assert "give the other :ro" in refusal
    describe_services(shop, web="[./state:/data/state]", worker="['./state:/data/state:ro']")
    assert RISK not in " ".join(shop.up().out.split())


def test_a_running_app_gets_a_second_writer_only_with_a_common_log_and_does_not_lose_that(shop):
    describe_services(shop, web=f"[{FILE}]")
    shop.up()
    describe_services(shop, web=f"[{FILE}]", worker=f"[{FILE}]")
    assert RISK in refusal_of(shop)
    describe_services(shop, web=f"[{FILE}, logs:/data]", worker=f"[{FILE}, logs:/data]")
    shop.up()
    describe_services(shop, web=f"[{FILE}]", worker=f"[{FILE}]")
    assert RISK in refusal_of(shop)


def test_a_form_cannot_move_the_common_log_away(shop):
    describe_services(shop, web=f"[{FILE}, logs:/data]", worker=f"[{FILE}, logs:/data]")
    shop.up()
    present = drafts.read_present(shop.manager, 1, None)
    (worker,) = drafts.find_containers(present, ["worker"])
    edits = drafts.Edits({worker: drafts.Edit(moved_mounts={"/data": "/logs"})})
    with pytest.raises(Conflict, match=RISK):
        drafts.edit(shop.manager, present, edits, int(time.time()))


def test_an_app_that_runs_so_already_goes_on_and_changes_with_a_warning_but_gets_no_third_writer(shop):
    describe_services(shop, web=f"[{FILE}]", worker=f"[{FILE}]")
    with patch("workloadmanager.drafts._app_file.refuse_new_rivals"):  # as 0.22 has ordered it
        shop.up()
    shop.up()
    assert shop.did == []
    assert RISK in " ".join(shop.run("ps --key alice").out.split())
    shop.up("--image web=notes:2")
    assert shop.did == ["changes web"]
    describe_services(shop, web=f"[{FILE}]", worker=f"[{FILE}]", zeal=f"[{FILE}]")
    assert "web and zeal both write" in refusal_of(shop)
