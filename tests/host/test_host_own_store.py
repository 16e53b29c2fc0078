"""Code that names no store gets that of its program, or an error that names the way, wherever it runs."""

import subprocess
import threading

import pytest
from support.programs import STRICT_PYTHON

import workloadmanager
from workloadmanager.errors import Conflict, Unavailable
from workloadmanager.threebot import default_path, package

pytestmark = pytest.mark.usefixtures("new_program")

WATCHER = """
import threading
import pykka
from workloadmanager.threebot import j

def find_handles():
    return [j.threebot.package.workloadmanager.start(), j.threebot.package.workloadmanager.get_handle()]

def find_in_thread(found):
    thread = threading.Thread(target=lambda: found.extend(find_handles()))
    thread.start()
    thread.join()

SEEN = {"import": find_handles(), "thread of on_start": [], "thread of on_stop": []}

class Watch(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._is_alone = context.package_settings["is_alone"]
        SEEN["__init__"] = find_handles()

    def on_start(self):
        SEEN["on_start"] = find_handles()
        SEEN["on_start"][0].reservation_list()
        if self._is_alone:
            find_in_thread(SEEN["thread of on_start"])

    def on_receive(self, message):
        SEEN["call"] = find_handles()
        return SEEN

    def on_stop(self):
        find_handles()[0].reservation_list()
        SEEN["on_stop"] = find_handles()
        if self._is_alone:
            find_in_thread(SEEN["thread of on_stop"])
"""
STARTS = {"workloadmanager.start": workloadmanager.start, "package": package.workloadmanager.start}


@pytest.fixture(autouse=True)
def _own_data_folder(monkeypatch, tmp_path):
    monkeypatch.setenv("HOME", str(tmp_path))
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setattr("workloadmanager.host._instances._START_TIMEOUT", 0.01)
    yield
    package.stop()


def write_watcher(write_package, *, is_alone):
    settings = f"[settings]\nis_alone = {str(is_alone).lower()}"
    return write_package("watcher", {"actors/watch.py": WATCHER}, more=settings)


@pytest.mark.parametrize("way", STARTS)
def test_a_package_gets_its_host_at_each_step_of_its_life(way, write_package, tmp_path):
    with STARTS[way](tmp_path / "grid", packages=[write_watcher(write_package, is_alone=True)]) as manager:
        seen = manager.watch()
    places = ("import", "__init__", "on_start", "thread of on_start", "call", "on_stop", "thread of on_stop")
    assert seen == dict.fromkeys(places, [manager, manager])  # noqa: RUF024 - it is only compared
    assert not default_path().exists()


def test_a_package_gets_its_own_host_among_several(write_package):
    package.workloadmanager.start(":memory:")
    with workloadmanager.start(":memory:", packages=[write_watcher(write_package, is_alone=False)]) as manager:
        seen = manager.watch()
    assert {handle for handles in seen.values() for handle in handles} == {manager}


def test_other_code_is_told_to_choose_among_several_unless_package_has_started_one():
    with workloadmanager.start(":memory:") as first:
        assert package.workloadmanager.start() is first
        with workloadmanager.start(":memory:"), pytest.raises(Conflict, match="pass the handle that you mean"):
            package.workloadmanager.start()
        own = package.workloadmanager.start(":memory:")
        assert package.workloadmanager.get_handle() is own


def test_a_thread_that_comes_during_the_start_gets_the_handle_with_all_packages(write_echo, monkeypatch):
    monkeypatch.setattr("workloadmanager.host._instances._START_TIMEOUT", 60)
    answers = []
    thread = threading.Thread(target=lambda: answers.append(package.workloadmanager.start().late_echo()))
    monkeypatch.setattr(threading, "visitor", thread, raising=False)
    early = write_echo("early", {"__init__.py": "import threading; threading.visitor.start()"})
    package.workloadmanager.start(":memory:", packages=[early, write_echo("late")])
    thread.join()
    assert answers == [["late", {}]]


@pytest.mark.parametrize("way", STARTS)
def test_after_a_stop_the_store_has_to_be_named_again(way, tmp_path):
    STARTS[way](tmp_path / "grid").stop()
    for start in STARTS.values():
        with pytest.raises(Conflict, match=f'uses the store "{tmp_path}/grid".* give it that path'):
            start(timeout=5)
    with pytest.raises(Unavailable, match=r"call start\(\) with your store"):
        package.workloadmanager.get_handle()
    assert not default_path().exists()
    assert package.workloadmanager.start(default_path()).running


def test_a_program_that_names_no_store_starts_the_default_one_again_and_again():
    workloadmanager.start(":memory:").stop()
    package.workloadmanager.start().phonebook.add(name="jane", public_key="58" + "66" * 31)
    package.stop()
    assert package.workloadmanager.start().phonebook.find("jane").id == 1


PROGRAM = """
import multiprocessing, sys, warnings
from concurrent.futures import ProcessPoolExecutor
import workloadmanager
from workloadmanager.errors import Conflict

def count_users():
    try:
        return len(workloadmanager.package.workloadmanager.start().users_list().users)
    except Conflict as error:
        return "refused" if "grid" in error.message else error.message

def name_store(path):
    workloadmanager.package.workloadmanager.start(path)
    return count_users()

if __name__ == "__main__":
    warnings.filterwarnings("ignore", ".*fork", DeprecationWarning)
    context = multiprocessing.get_context(sys.argv[1])
    path = sys.argv[2] or None
    with ProcessPoolExecutor(1, context) as early, ProcessPoolExecutor(1, context) as late:
        early.submit(int).result()
        workloadmanager.start(path).phonebook.add(name="jane", public_key="58" + "66" * 31)
        print(late.submit(count_users).result(), early.submit(count_users).result())
        print(early.submit(name_store, path).result())
"""


@pytest.mark.process
@pytest.mark.parametrize(
    ("method", "store", "answers"),
    [
        ("fork", "grid", "1 refused 1"),
        ("spawn", "grid", "refused refused 1"),
        ("forkserver", "grid", "refused refused 1"),
        ("forkserver", "", "1 1 1"),
    ],
)
def test_a_worker_gets_the_store_of_its_program_or_is_told_to_name_it(method, store, answers, tmp_path, monkeypatch):
    (tmp_path / "program.py").write_text(PROGRAM)
    monkeypatch.setenv("TMPDIR", str(tmp_path))
    command = [*STRICT_PYTHON, "program.py", method, store]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, timeout=120, check=False)
    assert (done.stdout.split(), done.stderr) == (answers.split(), "")
    assert default_path().exists() == (not store)
    assert not list(tmp_path.glob("workloadmanager-*"))


NOTIFIER = {
    "mail.py": "def notify():\n    return 'sent'\n",
    "actors/order.py": """
import pykka
from .. import mail

class Order(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()

    def on_receive(self, message):
        return mail.notify()
""",
}


@pytest.mark.parametrize("name", ["patched_before", "patched_after"])
def test_a_patch_by_the_name_of_a_package_reaches_its_calls(name, write_package, monkeypatch):
    folder = write_package(name, NOTIFIER)
    monkeypatch.syspath_prepend(folder.parent)
    if name == "patched_before":
        monkeypatch.setattr(f"{name}.mail.notify", lambda: "caught")
    with workloadmanager.start(":memory:", packages=[folder]) as manager:
        if name == "patched_after":
            monkeypatch.setattr(f"{name}.mail.notify", lambda: "caught")
        assert manager.order() == "caught"


def test_a_package_that_only_the_host_has_imported_is_read_anew_at_each_start(write_package, monkeypatch):
    folder = write_package("edited", NOTIFIER)
    monkeypatch.syspath_prepend(folder.parent)
    for answer in ("sent", "sent again"):
        (folder / "mail.py").write_text(f"def notify():\n    return {answer!r}\n")
        with workloadmanager.start(":memory:", packages=[folder]) as manager:
            assert manager.order() == answer
