"""A writable folder with the customer's files becomes a volume, also one that an earlier version has copied."""

import re
import shutil

import pytest
from support.composing import service_with

from workloadmanager import apps, drafts
from workloadmanager.rules import options_in

from ..apps import ordering_copies, shop_in
from ..conftest import NODE

EARLIER = ("options", "change", "stop", "mounts", "hostname", "grace", "single_files")
"""The features of a node of 0.21.0."""
AT_RISK = "The data of web in /data is lost with its container"
DATABASE = b"SQLite format 3\0" + bytes(100)


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer(*EARLIER, "filled", "sync")
        (made.folder / "data").mkdir()
        made.write("first", "data/settings.js")
        made.write(service_with("volumes: ['./data:/data']"))
        yield made


def run_with_copies(shop):
    """Order the app on a node of 0.21.0, and upgrade that."""
    shop.offer(*EARLIER)
    with ordering_copies():
        printed = shop.up().out
    shop.offer(*EARLIER, "filled", "sync")
    return printed


def rent_with_copies(shop):
    """Do so at the node of somebody else."""
    shop.offer(*EARLIER)
    with ordering_copies():
        shop.up(status=3)
        shop.run("reservation sign farmer 1 --key farmer")
        shop.up()
    shop.offer(*EARLIER, "filled", "sync")


def make_planner(shop):
    """The planner of the dashboard, which has neither the customer's key nor the project's files."""
    base = drafts.read_present(shop.manager, 1, None)
    return apps.Planner(shop.manager, base, base.reply.reservation.epoch)


def plan_update(shop):
    planner = make_planner(shop)
    return " ".join(planner.plan_action("update", planner.find_services("update", ())).warnings)


def list_placed(shop, service="web"):
    """The content of the files that the node writes into volumes, by mount point and path."""
    options = shop.options(service)
    return {target: {path: options.files[path].content for path in paths} for target, paths in options.filled.items()}


def name_volumes(shop, service="web"):
    text = shop.text()
    names = {f"1-{options['workload_id']}": options.get("name") for options in text["options"]}
    return {mount["mountpoint"]: names[mount["volume_id"]] for mount in shop.runs[service]["volumes"]}


def make_folders(shop, *paths):
    for path in paths:
        (shop.folder / path).mkdir(parents=True)


def test_the_empty_folders_beside_her_files_go_to_the_volume_and_a_new_one_is_a_change(shop):
    make_folders(shop, "data/log", "data/store/rows")
    shop.write("", "data/log/.gitkeep")
    shop.up()
    assert shop.options("web").filled == {"/data": ("/data/log/", "/data/settings.js", "/data/store/rows/")}
    assert "Nothing differs" in shop.up().out

    make_folders(shop, "data/plugins")
    shop.up()
    assert "/data/plugins/" in shop.options("web").filled["/data"]


def test_a_computer_that_lacks_the_folder_leaves_its_empty_folders_as_they_are(shop):
    make_folders(shop, "data/log")
    shop.up()
    shutil.rmtree(shop.folder / "data")
    assert "Nothing differs" in shop.up().out


def test_an_empty_folder_is_not_made_in_the_volume_of_another_mount(shop):
    make_folders(shop, "data/rows", "data/themes/hidden", "themes")
    shop.write("dark", "themes/theme.css")
    shop.write(service_with("volumes: ['./data:/data', './data/rows:/rows', './themes:/data/themes']"))
    shop.up()
    assert shop.options("web").filled == {"/data": ("/data/settings.js",), "/data/themes": ("/data/themes/theme.css",)}


@pytest.mark.parametrize("mount", ["./data:/data:ro", "./bare:/data"])
def test_the_first_up_names_the_empty_folders_that_a_copy_or_an_empty_volume_lacks(shop, mount):
    make_folders(shop, "data/log", "bare/log")
    shop.write(service_with(f"volumes: ['{mount}']"))
    assert "web does not get the empty folder /data/log; mount each one" in " ".join(shop.up().out.split())
    assert "empty folder" not in shop.up().out


@pytest.mark.parametrize("inner", ["./bare/log:/data/log", "./bare/log:/log"])
def test_an_empty_folder_that_is_mounted_itself_needs_no_note(shop, inner):
    make_folders(shop, "bare/log")
    shop.write(service_with(f"volumes: ['./bare:/data', '{inner}']"))
    assert "empty folder" not in shop.up().out
    assert "/data/log" in name_volumes(shop)


def test_empty_folders_that_a_reservation_cannot_carry_are_named_and_do_not_stop_the_app(shop):
    make_folders(shop, "data/a\tb", *(f"data/cache/{number:03}" for number in range(129)))
    assert "web does not get the empty folders /data/a\\tb, /data/cache/128;" in " ".join(shop.up().out.split())
    assert len(shop.options("web").filled["/data"]) == 1 + 128


def test_a_folder_with_files_is_a_volume_that_gets_each_edit(shop):
    assert "./data becomes the volume data.folder" in shop.up().out
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"first"}}
    assert "Nothing differs" in shop.up().out

    shop.write("second", "data/settings.js")
    assert "The data of" not in shop.up().out
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"second"}}

    (shop.folder / "data/settings.js").unlink()
    shop.up()
    assert (list_placed(shop), name_volumes(shop)) == ({"/data": {}}, {"/data": "data.folder"})


def test_a_folder_that_may_have_data_gets_files_for_the_first_time_only_by_the_flag_of_its_note(shop):
    (shop.folder / "data/settings.js").unlink()
    shop.up()
    shop.write("for tests", "data/flows.json")
    printed = " ".join(shop.up().out.split())
    assert "Nothing differs" in printed
    assert shop.options("web").files == {}
    shop.up(re.search("; (--delete-data .*?) sends it", printed)[1])
    assert list_placed(shop) == {"/data": {"/data/flows.json": b"for tests"}}
    assert "Nothing differs" in shop.up().out


@pytest.mark.parametrize(
    "change",
    [
        service_with("volumes: ['./data/conf:/data/conf', './data:/data']"),
        service_with("volumes: ['./data:/data']") + "  other: {image: nginx, volumes: ['./data/conf:/conf']}\n",
    ],
    ids=["in the same service", "in another service"],
)
def test_a_folder_that_may_have_data_gets_no_files_through_a_new_mount_of_one_inside_it(shop, change):
    (shop.folder / "data/settings.js").unlink()
    shop.up()
    (shop.folder / "data/conf").mkdir()
    shop.write("for tests", "data/conf/app.ini")
    shop.write(change)
    printed = " ".join(shop.up().out.split())
    assert shop.options("web").files == {}
    assert name_volumes(shop) == {"/data": "data.folder", "/data/conf": "data.conf.folder"}
    assert "The data of web in /data/conf is copied from the volume data.folder" in printed
    assert "./data stays on this computer" in printed
    assert "Nothing differs" in shop.up().out


def test_a_computer_that_lacks_the_folder_leaves_its_files(shop):
    shop.up()
    shutil.rmtree(shop.folder / "data")
    shop.up("--memory web=2GiB")
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"first"}}


def test_a_volume_still_gets_her_files_after_nothing_has_mounted_it(shop):
    shop.up()
    shop.write(service_with(""))
    shop.up()
    shop.write(service_with("volumes: ['./data:/data']"))
    shop.write("second", "data/settings.js")
    shop.up()
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"second"}}


def test_a_read_only_mount_is_a_copy_unless_another_service_writes_its_folder(shop):
    (shop.folder / "conf").mkdir()
    shop.write("on", "conf/app.ini")
    reader = "  reader: {image: nginx, volumes: ['./data:/srv:ro', './conf:/conf:ro']}\n"
    shop.write(service_with("volumes: ['./data:/data', './conf/app.ini:/data/app.ini']") + reader)
    shop.up()
    assert name_volumes(shop, "reader") == {"/srv": "data.folder"}
    assert list_placed(shop, "reader") == {"/srv": {"/srv/settings.js": b"first"}}
    assert [*shop.options("reader").copies, *shop.options("web").copies] == ["/conf/app.ini", "/data/app.ini"]


def test_the_files_of_an_inner_folder_go_to_its_own_volume_unless_that_may_have_data(shop):
    (shop.folder / "data/conf").mkdir()
    (shop.folder / "data/rows").mkdir()
    shop.write("on", "data/conf/app.ini")
    inner = "  inner: {image: nginx, volumes: ['./data/conf:/conf:ro', './data/rows:/rows']}\n"
    shop.write(service_with("volumes: ['./data:/data']") + inner)
    shop.up()
    shop.write("for tests", "data/rows/table")
    assert "Nothing differs" in shop.up().out
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"first"}, "/data/conf": {"/data/conf/app.ini": b"on"}}
    assert name_volumes(shop)["/data/conf"] == name_volumes(shop, "inner")["/conf"]


def test_a_database_file_fills_a_new_volume_and_may_then_grow_on_her_computer(shop):
    (shop.folder / "app.db").write_bytes(DATABASE)
    shop.write("rows", "app.db-wal")
    shop.write(service_with("volumes: ['./app.db:/app.db']"))
    assert "./app.db would lack the rows in its log" in " ".join(shop.up(status=1).err.split())
    shop.write("", "app.db-wal")
    shop.up()
    shop.write("rows", "app.db-wal")
    shop.run("ps --key alice")
    assert list_placed(shop) == {"/app.db": {"/app.db": DATABASE}}
    assert "Nothing differs" in shop.up().out

    (shop.folder / "app.db").write_bytes(DATABASE + bytes(500_000))
    assert "only cp replaces its database" in shop.up().out
    assert (name_volumes(shop), shop.options("web").single_files) == ({"/app.db": "app.db.folder"}, ("/app.db",))


@pytest.mark.parametrize(("content", "mode"), [(DATABASE, "ro"), (DATABASE, "rw"), (b"", "rw")], ids=range(3))
def test_a_new_service_that_mounts_one_database_of_a_folder_does_not_hide_the_live_one(shop, content, mode):
    shop.up()
    (shop.folder / "data/app.db").write_bytes(content)
    viewer = f"  viewer: {{image: nginx, volumes: ['./data/app.db:/app.db:{mode}']}}\n"
    shop.write(service_with("volumes: ['./data:/data']") + viewer)
    printed = " ".join(shop.up().out.split())
    assert name_volumes(shop) == {"/data": "data.folder"}
    assert "./data/app.db is not the file that web has in /data; to share that, mount ./data in its place" in printed
    assert "Nothing differs" in shop.up().out

    shop.edit("web:", "site:")
    shop.up("--name shop")
    assert name_volumes(shop, "site") == {"/data": "data.folder"}


def test_a_folder_that_has_to_be_uploaded_is_refused_before_she_signs_if_no_way_leads_to_its_node(shop):
    shop.up()
    (shop.folder / "data/dump").write_bytes(bytes(500_000))
    assert "cannot be reached for the upload" in shop.up(status=1).err
    assert shop.status().revision == 1


def test_no_file_of_a_folder_keeps_another_command_from_its_app(shop):
    shop.up()
    (shop.folder / "data/gone").symlink_to("nothing")
    assert "link to nothing" in shop.up(status=1).err
    assert "running" in shop.run("ps --key alice").out
    shop.run("stop web --yes --key alice")


def test_a_volume_that_only_binds_a_folder_is_that_folder(shop):
    declared = "volumes: {data: {driver: local, driver_opts: {type: none, o: bind, device: ./data}}}\n"
    shop.write(service_with("volumes: ['data:/data']") + declared)
    assert "is not created" not in shop.up().out
    assert list_placed(shop) == {"/data": {"/data/settings.js": b"first"}}
    shop.edit("type: none, o: bind, device: ./data", "type: nfs, o: addr=192.0.2.9, device: ':/data'")
    assert "is storage outside this project" in shop.up(status=1).err


def test_on_an_earlier_node_the_folder_is_a_copy_and_each_plan_that_replaces_it_says_so(shop):
    shop.offer(*EARLIER)
    with ordering_copies():
        shop.up()
    assert (shop.runs["web"]["volumes"], list(shop.options("web").copies)) == ([], ["/data/settings.js"])
    assert "does not support filled; its farmer has to upgrade it" in shop.up(status=1).err
    with ordering_copies():
        assert AT_RISK in shop.up("--memory web=2GiB").out
    assert AT_RISK in plan_update(shop)
    assert AT_RISK in shop.run("rollback --yes --key alice").out
    assert AT_RISK not in shop.run("stop --yes --key alice").out


def test_a_single_copied_file_puts_no_folder_at_risk(shop):
    shop.write(service_with("volumes: ['./data/settings.js:/data/settings.js']"))
    shop.up()
    assert "The data of" not in shop.up("--memory web=2GiB").out + plan_update(shop)


def test_the_next_up_converts_a_running_app_and_a_rollback_keeps_its_volume(shop):
    run_with_copies(shop)
    shop.write("second", "data/settings.js")
    printed = shop.up().out
    assert "The data of web in /data moves to the volume data.folder." in printed
    assert AT_RISK not in printed

    assert "The data of" not in shop.run("rollback --yes --key alice").out
    assert (list_placed(shop), name_volumes(shop)) == (
        {"/data": {"/data/settings.js": b"first"}},
        {"/data": "data.folder"},
    )


def test_a_pasted_file_converts_a_running_app_without_her_files(shop):
    run_with_copies(shop)
    planner = make_planner(shop)
    deployed = drafts.read_deployed(planner.base.current)
    plan = planner.plan_project(drafts.read_pasted(service_with("volumes: ['./data:/data']"), {}, deployed).project)
    (web,) = drafts.Version.read(shop.manager, plan.text).services.values()
    assert options_in({"options": web.options}).filled == {"/data": ("/data/settings.js",)}
    assert web.options["sealed"] == shop.runs["web"]["options"]["sealed"]


def test_at_a_rented_node_the_plan_shows_the_price_of_the_volume_that_a_copy_becomes(shop):
    shop.sell()
    rent_with_copies(shop)
    printed = shop.up("--dry-run").out
    assert "moves to the volume data.folder" in printed
    assert "EUR" in printed


def test_a_node_without_room_for_the_volume_keeps_the_container_with_its_copy(shop):
    shop.write(service_with("volumes: ['./data:/data', 'rows:/rows']") + "volumes: {rows: }\n")
    run_with_copies(shop)
    shop.manager.nodes_update_total_capacity(node_id=NODE.node_id, resources={"cru": 4, "mru": 8, "sru": 5})
    assert "GiB" in shop.up("--image web=nginx:1.28", status=1).err
    assert shop.did == []


def test_naming_another_service_is_refused_while_one_has_a_copy(shop):
    shop.write(service_with("volumes: ['./data:/data']") + "  db: {image: postgres}\n")
    run_with_copies(shop)
    assert "./data of web has to become a volume first" in shop.up("--memory db=2GiB db", status=1).err
    assert shop.did == []


def test_ps_names_the_files_of_which_there_were_two_versions(shop):
    aside = "/data/.workloadmanager-files/1/settings.js"
    shop.reports["web"] = {"conflicts": [["/data/settings.js", "edit", aside], ["/data/app.db", "database", ""]]}
    assert aside in shop.up().out
    printed = " ".join(shop.run("ps --key alice").out.split())
    assert f"have changed /data/settings.js; yours is used, and the other is set aside as {aside}" in printed
    assert "has written to the database /data/app.db, so yours is not used" in printed


def test_after_a_rollback_ps_says_that_the_earlier_file_of_the_app_is_used(shop):
    aside = "/data/.workloadmanager-files/2/settings.js"
    shop.reports["web"] = {"conflicts": [["/data/settings.js", "rollback", aside]]}
    printed = " ".join(shop.up().out.split())
    assert f"has its own earlier /data/settings.js back; the later one is set aside as {aside}" in printed
