"""``workloadmanager package new``: what it makes is a package that loads, passes its test and can be called."""

import re
import subprocess
import sys

import pytest

import workloadmanager


@pytest.mark.parametrize(
    ("typed", "package"),
    [
        ("shop", "shop"),
        ("Shop", "shop"),
        ("my-shop", "my_shop"),
        ("Größe", "grosse"),
        ("json", "json"),
        ("Workshop", "workshop"),
    ],
)
def test_a_name_as_people_type_it_gives_a_package_that_runs(cli, folder, typed, package):
    made = cli("package", "new", typed, "--json")
    assert (made.status, made.document) == (0, {"name": package, "folder": package})
    assert f"class {package.title().replace('_', '')}AddItem(" in (folder / package / "actors" / "items.py").read_text()
    with workloadmanager.start(path=":memory:", packages=[folder / package]) as manager:
        assert manager.packages[package].status == "running", manager.packages[package].reason
        assert getattr(manager, f"{package}_add_item")(name="tea").id == 1


def test_another_model_can_refer_to_the_first_one(cli, folder):
    cli("package", "new", "shop")
    order = "[\"tfgrid.shop.order.1\"]\nitems = '(LO) !tfgrid.shop.item.1'\n"
    (folder / "shop" / "models" / "order.toml").write_text(order)
    with workloadmanager.start(path=":memory:", packages=[folder / "shop"]) as manager:
        made = [manager.shop_add_item(name=name) for name in ("tea", "milk")]
        assert manager.shop_items().items == made
        assert [item.id for item in made] == [1, 2]


@pytest.mark.parametrize("typed", ["class", "add", "workloadmanager", "3d", "店", "", "a" * 41])
def test_a_name_that_no_package_can_have_is_answered_with_one_that_works(cli, folder, typed):
    refused = cli("package", "new", typed)
    assert refused.status == 1
    assert list(folder.iterdir()) == []
    assert cli(*refused.err.rpartition("workloadmanager ")[2].split()).status == 0


def test_a_path_names_the_folder_and_its_end_the_package(cli, folder):
    for typed, name in (("./shop", "shop"), ("packages/my-shop/", "my_shop")):
        assert cli("package", "new", typed).status == 0
        assert f'name = "{name}"' in (folder / typed / "package.toml").read_text(encoding="utf-8")


def test_nothing_that_is_there_is_written_over(cli, folder):
    (folder / "shop").mkdir()
    refused = cli("package", "new", "shop")
    assert (refused.status, "--folder FOLDER" in refused.err, list((folder / "shop").iterdir())) == (1, True, [])
    assert cli("package", "new", "shop", "--folder", "packages/first").status == 0
    assert (folder / "packages" / "first" / "package.toml").is_file()
    (folder / "file").touch()
    assert "cannot be written" in cli("package", "new", "shop", "--folder", "file/shop").err


@pytest.mark.process
def test_the_package_passes_its_test_and_answers_as_its_readme_says(cli, folder, serve):
    assert cli("package", "new", "my-shop").status == 0
    tested = subprocess.run([sys.executable, "-m", "pytest", "-q"], cwd=folder / "my_shop", check=False)
    assert tested.returncode == 0
    served = serve("--packages", "my_shop", "--http", "127.0.0.1:0")
    text = (folder / "my_shop" / "README.md").read_text(encoding="utf-8")
    ports = {"8901": str(served.port), "8900": served.ready["http"][0]["address"].rpartition(":")[2]}
    text = text.replace("~/.local/state/workloadmanager/guest-secret", served.ready["secret_file"])
    login, *calls = re.findall(r"^\$ (.*(?:REDISCLI_AUTH|redis-cli).*)$", text, re.MULTILINE)
    typed = [f"{login}; {re.sub('890[01]', lambda port: ports[port[0]], call)}" for call in calls]
    printed = [subprocess.run(call, shell=True, capture_output=True, text=True, check=True).stdout for call in typed]  # noqa: S602
    assert [("tea" in text, "kind" in text) for text in printed] == [(True, False)] * 2
