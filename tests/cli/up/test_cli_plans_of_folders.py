"""A plan says beforehand what becomes of the customer's files in a volume, and of the app's changes to them."""

import pytest
from support.composing import service_with

from ..apps import ordering_copies, shop_in

EARLIER = ("options", "change", "stop", "mounts", "hostname", "grace", "single_files")
"""The features of a node of 0.21.0."""


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer(*EARLIER, "filled", "sync")
        (made.folder / "config").mkdir()
        made.write("first", "config/acl")
        made.write(service_with("volumes: ['./config:/config']"))
        yield made


def plan(shop, command="up"):
    """The remarks in the plan of a command."""
    return " ".join(shop.run(f"{command} --dry-run --json --key alice").document["remarks"])


def read_check(shop):
    """The revision at which the node has to compare the customer's files, and where these may replace the app's."""
    return shop.options("web").files_revision, shop.options("web").overwrites


def test_a_node_compares_new_files_once_and_her_consent_lasts_until_they_change(shop):
    shop.up()
    assert read_check(shop) == (0, ())
    shop.write("second", "config/acl")
    consent = "--delete-data web:/config/acl"
    assert "Your files replace what web has written to /config/acl." in plan(shop, f"up {consent}")
    shop.up(f"--no-start {consent}")
    shop.run("start --yes --key alice")
    shop.up("--memory web=2GiB")
    assert read_check(shop) == (2, ("/config/acl",))
    assert "Nothing differs" in shop.up("--delete-data web:/config").out

    shop.write("third", "config/acl")
    shop.up()
    assert read_check(shop) == (5, ())


def test_files_are_new_again_after_their_update_has_failed(shop):
    shop.up()
    shop.write("second", "config/acl")
    shop.up("--image web=broken --delete-data web:/config/acl", status=1)
    shop.up()
    assert read_check(shop) == (3, ())


def test_her_consent_counts_for_each_service_that_mounts_the_folder(shop):
    shop.write(service_with("volumes: ['./config:/config']") + "  other: {image: nginx, volumes: ['./config:/c:ro']}\n")
    shop.up()
    shop.write("second", "config/acl")
    shop.up("--delete-data shop/other:/c/acl")
    assert (shop.options("web").overwrites, shop.options("other").overwrites) == (("/config/acl",), ("/c/acl",))


def test_a_folder_that_becomes_a_volume_is_compared_only_if_she_has_edited_it(shop):
    with ordering_copies():
        shop.up()
    assert "files_revision" not in shop.up("--dry-run --json").out
    shop.write("second", "config/acl")
    shop.up()
    assert read_check(shop) == (2, ())


def test_a_node_that_would_replace_the_files_of_an_app_gets_no_edit(shop):
    shop.offer(*EARLIER, "filled")
    shop.up()
    shop.up("--memory web=2GiB")
    shop.write("second", "config/acl")
    assert "its farmer has to upgrade it" in shop.up(status=1).err


def test_the_plan_names_her_files_that_it_deletes(shop):
    shop.write("alice", "config/pwfile")
    shop.up()
    (shop.folder / "config/pwfile").unlink()
    assert "This deletes your files in web: /config/pwfile." in plan(shop)


def test_the_plan_of_a_rollback_names_her_files_that_go_back(shop):
    shop.write("same", "config/app.conf")
    shop.up()
    shop.up("--memory web=2GiB")
    assert "Your files" not in plan(shop, "rollback")
    shop.write("second", "config/acl")
    shop.up()
    remarks = plan(shop, "rollback")
    assert "Your files go back, too: /config/acl. If web has changed one since, that version is set aside." in remarks
    assert "Data is not rolled back" in remarks


def test_the_plan_of_a_rollback_names_the_files_that_she_has_added_or_removed_since(shop):
    shop.up()
    (shop.folder / "config/acl").rename(shop.folder / "config/pwfile")
    shop.up()
    remarks = plan(shop, "rollback")
    assert "Your files go back, too: /config/acl." in remarks
    assert (
        "Your later files go, unless web has changed them: /config/pwfile. "
        "If one has replaced a file of web, that comes back, and a changed one is set aside."
    ) in remarks


def test_the_plan_of_a_rollback_does_not_say_that_a_later_empty_folder_goes(shop):
    shop.up()
    (shop.folder / "config/plugins").mkdir()
    shop.up()
    assert "/config/plugins" not in plan(shop, "rollback")


def test_the_plan_of_a_rollback_names_no_file_that_its_node_has_taken_back_already(shop):
    shop.up()
    shop.write("second", "config/acl")
    shop.up("--image web=broken", status=1)
    assert "Your files" not in plan(shop, "rollback")


def test_a_change_does_not_repeat_which_file_the_version_before_it_has_set_aside(shop):
    shop.up()
    shop.write("second", "config/acl")
    shop.reports["web"] = {"conflicts": [["/config/acl", "edit", "/config/.workloadmanager-files/1/acl"]]}
    assert "Both you and" in shop.up().out
    shop.reports.clear()
    shop.switch_off()
    assert "Both you and" not in shop.run("rollback --yes --timeout 0.1 --key alice", status=1).out


def test_the_plan_names_the_folder_that_becomes_read_only_or_writable(shop):
    shop.write(service_with("volumes: ['rows:/rows', 'logs:/logs:ro']") + "volumes: {rows: , logs: }\n")
    shop.up()
    shop.edit("rows:/rows", "rows:/rows:ro")
    (step,) = shop.up("--dry-run --json").document["plan"]
    assert step["fields"] == ["read_only"]
    assert "change container web: read-only /rows\n" in shop.up().out
    shop.edit("rows:/rows:ro", "rows:/rows")
    assert "change container web: writable /rows\n" in shop.up().out
    shop.edit(", 'logs:/logs:ro'", "")
    assert "change container web: mounts\n" in shop.up().out


def test_the_plan_names_the_copied_file_that_becomes_writable(shop):
    shop.write(service_with("volumes: ['./config/acl:/etc/acl:ro']"))
    shop.up()
    shop.edit(":ro", "")
    assert "writable /etc/acl" in shop.up().out
