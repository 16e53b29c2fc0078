"""A plan says beforehand what becomes of her files in a volume, and of what the app has written to them."""

import pytest
from support.composing import service_with

from ..apps import ordering_copies, shop_in

EARLIER = ("options", "change", "stop", "mounts", "hostname", "grace", "single_files")
"""The features of a node of 0.21.0."""
REPLACES = "If web has changed {} too, yours replaces that version, which is set aside."


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.offer(*EARLIER, "filled")
        (made.folder / "config").mkdir()
        made.write("first", "config/acl")
        made.write(service_with("volumes: ['./config:/config']"))
        yield made


def plan(shop, command="up"):
    """The remarks in the plan of a command."""
    return " ".join(shop.run(f"{command} --dry-run --json --key alice").document["remarks"])


def test_the_plan_says_that_a_new_file_replaces_one_that_the_app_has_made(shop):
    shop.up()
    shop.write("alice", "config/pwfile")
    assert REPLACES.format("/config/pwfile") in plan(shop)


def test_the_plan_says_that_an_edit_replaces_what_the_app_wrote_before_its_folder_became_a_volume(shop):
    with ordering_copies():
        shop.up()
    assert "If web has changed" not in plan(shop)
    shop.write("second", "config/acl")
    assert REPLACES.format("/config/acl") in plan(shop)


def test_the_plan_says_again_that_an_edit_replaces_a_file_after_its_update_has_failed(shop):
    shop.up()
    shop.write("second", "config/acl")
    shop.up("--image web=broken", status=1)
    assert REPLACES.format("/config/acl") in plan(shop)


def test_the_plan_says_that_an_edit_replaces_what_the_app_wrote_before_its_volume_became_read_only(shop):
    shop.up()
    shop.edit("./config:/config", "./config:/config:ro")
    shop.write("second", "config/acl")
    assert REPLACES.format("/config/acl") in plan(shop)


@pytest.mark.parametrize("mounts", ["", "volumes: ['./config:/config:ro']"], ids=["no mount", "read-only"])
def test_files_replace_nothing_in_a_folder_to_which_the_app_could_not_write(shop, mounts):
    shop.write(service_with(mounts))
    shop.up()
    shop.write(service_with("volumes: ['./config:/config']"))
    shop.write("second", "config/acl")
    assert "If web has changed" not in plan(shop)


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
