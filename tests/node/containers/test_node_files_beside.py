"""What a node reports of the files beside a mounted database."""

from workloadmanager.node.files._files_beside import forget_files_beside, list_files_beside
from workloadmanager.node.files._loans import Loan, LogPlace, change_loans
from workloadmanager.node.system._workload import LocalWorkload


def test_temporary_files_change_the_report_once_an_hour_or_when_the_customer_asks(tmp_path):
    workload = LocalWorkload("1-1", "container", "1", {}, "web", tmp_path)
    with change_loans(workload) as loans:
        loans["/app/app.db"] = Loan("1-2", LogPlace("root", "0", "/app/app.db"), ("web", "/app/app.db"))
    folder = workload.root_folders["UpperDir"] / "app"
    folder.mkdir(parents=True)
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
