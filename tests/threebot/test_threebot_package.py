"""`package` and `j`: packages by name, as in a shell, with one workload manager for all of them."""

from importlib.metadata import version

import pytest

import workloadmanager
from workloadmanager.errors import Conflict, InputError, SchemaError, Unavailable
from workloadmanager.threebot import J, Packages, j, package

pytestmark = pytest.mark.usefixtures("new_program")

VERSION = version("workloadmanager")


@pytest.fixture
def packages():
    """The packages of a process; whatever runs is stopped with the test."""
    packages = Packages()
    yield packages
    packages.stop()


def test_the_original_way_to_start_works():
    """From `package`, and from `j`, it is the same thing."""
    manager = package.workloadmanager.start(":memory:")
    try:
        assert manager.reservation_list().reservations == []
        assert j.threebot.package is package is workloadmanager.package
        assert j.threebot.package.workloadmanager.start() is manager
    finally:
        package.workloadmanager.stop()
    assert not manager.running


def test_one_runs_for_all_packages_until_somebody_stops_it(packages):
    """A second start returns what runs; with other options it can not be what was asked for."""
    manager = packages.workloadmanager.start(":memory:")
    assert packages.workloadmanager.start() is manager
    for options in ({"path": "other"}, {"timeout": 5}):
        with pytest.raises(Conflict, match="is already running; stop it"):
            packages.workloadmanager.start(**options)
    manager.stop()
    second = packages.workloadmanager.start(":memory:")
    assert second is not manager
    packages.workloadmanager.stop()
    packages.workloadmanager.stop()
    assert not second.running


def test_get_handle_returns_the_one_that_runs_and_never_starts_one(packages):
    with pytest.raises(Unavailable, match="no workload manager runs in this process"):
        packages.workloadmanager.get_handle()
    manager = packages.workloadmanager.start(":memory:")
    assert packages.workloadmanager.get_handle() is manager
    manager.stop()
    with pytest.raises(Unavailable):
        packages.workloadmanager.get_handle()


def test_a_package_that_is_added_is_listed_completed_and_started(packages, write_echo):
    """Adding it twice is adding it once; others may be given at the start."""
    folder = write_echo("greeter")
    added = packages.add(folder)
    packages.add(str(folder))
    assert repr(added) == "<package greeter 1.0.0: found>"
    assert repr(packages) == f"<packages: workloadmanager {VERSION}: found; greeter 1.0.0: found>"
    assert repr(J(packages)) == "<j: threebot>"
    assert {"workloadmanager", "greeter", "add", "list"} <= set(dir(packages))
    manager = packages.greeter.start(":memory:", packages=[write_echo("more")])
    assert (manager.greeter_echo(), manager.more_echo()) == (["greeter", {}], ["more", {}])
    assert [str(record) for record in packages.list()] == [
        f"{name}: running" for name in (f"workloadmanager {VERSION}", "greeter 1.0.0", "more 1.0.0")
    ]


def test_an_unknown_package_has_a_near_miss(packages):
    with pytest.raises(AttributeError, match="no package \"workloadmanagr\"; did you mean 'workloadmanager'"):
        packages.workloadmanagr.start()


def test_a_folder_that_is_no_package_is_not_added(packages, write_package):
    """All its problems are reported at once, and no name is taken twice."""
    with pytest.raises(SchemaError, match="2 mistakes"):
        packages.add(write_package("ill", {"package.toml": '[source]\nname = "ill"\n'}))
    with pytest.raises(SchemaError, match=r"no package\.toml"):
        packages.add(write_package("ill") / "nowhere")
    with pytest.raises(InputError, match="valid path"):
        packages.add("a\0b")
    with pytest.raises(Conflict, match='already has the name "workloadmanager"'):
        packages.add(write_package("workloadmanager"))
    assert [record.name for record in packages.list()] == ["workloadmanager"]


def test_a_package_whose_manifest_breaks_later_is_listed_as_failed(packages, write_package):
    """A list never fails for one of its rows."""
    packages.add(write_package("greeter"))
    write_package("greeter", {"package.toml": "[source"})
    assert [(record.name, record.status) for record in packages.list()] == [
        ("workloadmanager", "found"),
        ("greeter", "failed"),
    ]


def test_a_package_that_was_added_after_the_start_runs_from_the_next_one_on(packages, write_echo):
    """Its start says so, and what runs goes on."""
    manager = packages.workloadmanager.start(":memory:")
    added = packages.add(write_echo("greeter"))
    with pytest.raises(Conflict, match="added after the start"):
        added.start()
    assert manager.running
    packages.workloadmanager.stop()
    assert added.start(":memory:").greeter_echo() == ["greeter", {}]


def test_starting_a_package_that_fails_says_why_and_leaves_nothing_running(packages, write_package):
    """The others can still be started by their own names."""
    broken = packages.add(write_package("broken", {"actors/greet.py": "1 / 0"}))
    with pytest.raises(Unavailable, match=r'"broken" does not run \(actors\): .*ZeroDivisionError'):
        broken.start(":memory:")
    assert packages.workloadmanager.start(":memory:").running
    with pytest.raises(Unavailable, match="ZeroDivisionError"):
        broken.start()
    assert broken.record.status == "failed"


def test_the_same_start_again_returns_the_one_that_runs(packages, tmp_path, monkeypatch):
    """A notebook runs a cell many times."""
    monkeypatch.chdir(tmp_path)
    manager = packages.workloadmanager.start("store", timeout=5)
    assert packages.workloadmanager.start("store", timeout=5) is manager
    assert packages.workloadmanager.start(tmp_path / "store") is manager
    monkeypatch.chdir("store")
    with pytest.raises(Conflict):
        packages.workloadmanager.start("store")
