"""A plan begins with what can lose data, and does not explain again what its customer has read before."""

import pytest

from ..apps import shop_in

TIME_ZONE = "volumes: ['/etc/timezone:/etc/timezone:ro', '/etc/localtime:/etc/localtime:ro']"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.manager.farms_accept(farm_id=1, add=[1])
        yield made


def list_remarks(finished):
    """The lines after the steps of a plan."""
    return [line for line in finished.out.splitlines()[1:] if not line.startswith(" ")]


def test_only_an_app_with_volumes_hears_that_it_has_no_backups_and_hears_it_first(shop):
    first, second, *_ = list_remarks(shop.up("--dry-run"))
    assert (first.startswith("No backups"), second.startswith("Sealed")) == (True, True)
    shop.write("services: {web: {image: nginx}}")
    assert "No backups" not in shop.up("--dry-run").out


def test_only_the_plans_on_a_market_list_the_network(shop):
    assert "  network " not in shop.up("--dry-run").out
    shop.sell()
    assert "  network " in shop.up("--dry-run").out


def test_ignored_keys_are_explained_for_a_new_service_and_later_only_named(shop):
    shop.write(f"services:\n  web: {{image: nginx, {TIME_ZONE}}}\n")
    assert "containers have UTC" in shop.up().out
    again = shop.up().out
    named = "Ignored, as up --check explains: services.web.volumes[0], services.web.volumes[1].\n"
    assert (named in again, "containers have UTC" in again) == (True, False)
    assert "containers have UTC" in shop.run("up --check").out
    shop.edit("services:", "services:\n  db: {image: postgres, platform: linux/arm64}")
    grown = shop.up().out
    assert (named in grown, "services.db.platform: is ignored: a node pulls" in grown) == (True, True)


def test_a_revision_says_what_is_sealed_only_if_it_seals_something(shop, monkeypatch):
    shop.up()
    shop.edit("postgres:15", "postgres:15.1")
    assert "Sealed" not in shop.up().out
    monkeypatch.setenv("PASSWORD", "another")
    assert "Sealed to the node: the variable PASSWORD." in shop.up().out


def test_a_revision_names_the_deleted_volume_first(shop, monkeypatch):
    shop.up()
    shop.write("name: shop\nservices: {web: {image: nginx, environment: {TOKEN: '${PASSWORD}'}}}")
    monkeypatch.setenv("PASSWORD", "another")
    said = shop.up("--delete-data data --dry-run").out
    assert said.index("The data of volume data is deleted for good") < said.index("Sealed")


def test_a_folder_that_is_a_volume_gets_a_note_again_only_if_it_has_files_that_are_not_copied(shop):
    shop.write("services: {app: {image: notes, volumes: ['./data:/data']}}")
    (shop.folder / "data").mkdir()
    assert "nothing is copied" in shop.up().out
    assert "nothing is copied" not in shop.up().out
    shop.write("rows", "data/local.db")
    assert "./data stays on this computer" in shop.up().out


def test_down_says_first_that_the_data_has_no_other_copy(shop):
    shop.up()
    loss = "The data of 1 volume is deleted for good. It has no backups."
    assert list_remarks(shop.run("down -v --dry-run --key alice"))[0] == loss
    shop.write("name: notes\nservices: {app: {image: notes, volumes: ['./data:/data']}}")
    shop.up()
    folders = "Your own folders lack what the app has written to data.folder."
    assert list_remarks(shop.run("down -v --dry-run --key alice"))[0] == f"{loss} {folders}"
    shop.write("name: notes\nservices: {app: {image: notes, volumes: ['./data:/data', './a:/a', './b:/b']}}")
    shop.up()
    assert (
        "has written to a.folder, b.folder, data.folder." in list_remarks(shop.run("down -v --dry-run --key alice"))[0]
    )


def test_ls_without_apps_leads_to_up(shop):
    for line, sentence in (
        ("ls", "You have no apps; --all also lists those that are over."),
        ("ls -a", "You have no apps."),
    ):
        assert shop.run(f"{line} --key alice").out.startswith(f"{sentence}\nNext: workloadmanager up")


def test_ctrl_c_while_up_waits_says_that_the_node_goes_on(shop, monkeypatch):
    def interrupt(*_, **__):
        raise KeyboardInterrupt

    monkeypatch.setattr("workloadmanager.apps._waiting.follow", interrupt)
    assert shop.up(status=130).err == "What is signed stays signed, and the node goes on with it.\n"
