"""What a node reports of the files beside a mounted database."""

import pytest

from workloadmanager.node.files._files_beside import forget_files_beside, list_files_beside
from workloadmanager.node.files._wal_locations import WalLease, WalLocation, change_leases
from workloadmanager.node.system._workload import LocalWorkload

DATABASE = "/app/app.db"


def describe_version(home, since, *mountpoints):
    """Return a version of a container that has volumes at some paths."""
    volumes = [{"volume_id": f"1-{number}", "mountpoint": path} for number, path in enumerate(mountpoints, 2)]
    options = {"single_files": [DATABASE] if DATABASE in mountpoints else []}
    spec = {"volumes": volumes, "options": options, "revision": {"since": since}}
    return LocalWorkload("1-1", "container", "1", spec, "web", home)


def start_first_version(home):
    """Return a container with a mounted database, and the folder of that in its root."""
    workload = describe_version(home, 0, DATABASE)
    with change_leases(workload) as leases:
        leases[DATABASE] = WalLease("1-2", WalLocation("root", "0", DATABASE), ("web", DATABASE))
    folder = workload.root_folders["UpperDir"] / "app"
    folder.mkdir(parents=True)
    return workload, folder


def test_temporary_files_change_the_report_once_an_hour_or_when_the_customer_asks(tmp_path):
    workload, folder = start_first_version(tmp_path)
    (folder / "app.db-wal").write_text("rows")
    assert list_files_beside(workload, 0) == []

    file = folder / "first"
    file.write_text("data")
    assert list_files_beside(workload, 2) == ["/app/first"]
    file = file.rename(folder / "second")
    assert list_files_beside(workload, 3600) == ["/app/first"]
    assert list_files_beside(workload, 3602) == ["/app/second"]
    file.rename(folder / "third")
    forget_files_beside(workload)
    assert list_files_beside(workload, 3604) == ["/app/third"]


@pytest.mark.parametrize(
    ("mountpoints", "named"),
    [([DATABASE], ["/app/key"]), ([DATABASE, "/app"], []), ([DATABASE, "/app/key"], []), (["/app"], []), ([], [])],
)
def test_a_version_that_has_not_started_names_only_the_files_that_it_would_keep_there(tmp_path, mountpoints, named):
    _, folder = start_first_version(tmp_path)
    (folder / "key").write_text("data")
    assert list_files_beside(describe_version(tmp_path, 1, *mountpoints), 0) == named
