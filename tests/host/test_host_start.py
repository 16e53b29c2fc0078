"""Start and stop: in order, in reverse, side by side, once, and with the cause where something fails."""

import os
import threading
import time
from types import SimpleNamespace

import platformdirs
import pykka
import pytest

import workloadmanager
from workloadmanager.bcdb import MAP_SIZE, open_store
from workloadmanager.errors import Conflict, InputError, NotFound, Unavailable
from workloadmanager.host import default_path, read_manifest
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS
from workloadmanager.rules import Settings

KEY = "d75a980182b10ab7d54bfed3c964073a0ee172f3daa62325af021a68f707511a"


def test_stopping_stops_every_actor_and_closes_the_store(start):
    """Nothing is left, a second stop is no error, and neither are several at once."""
    manager = start(packages=())
    assert len(pykka.ActorRegistry.get_all()) == len({*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS}) + 1
    threads = [threading.Thread(target=manager.stop) for _ in range(4)]
    for thread in threads:
        thread.start()
    for thread in threads:
        thread.join()
    manager.stop()
    assert pykka.ActorRegistry.get_all() == []
    with pytest.raises(Unavailable), manager.store.read():
        pass


def test_without_packages_each_actor_starts_at_its_first_call(start):
    """A command makes a call or two, and does not wait for forty actors."""
    manager = start(packages=None)
    (sweep,) = pykka.ActorRegistry.get_all()
    manager.reservation_list()
    assert {*pykka.ActorRegistry.get_all()} == {sweep, manager.actors["reservation_list"]}
    assert {*manager.actors} == {*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS}


def test_several_run_side_by_side(start, tmp_path):
    """Each has its own store and its own actors."""
    one, two, three = start(), start(), start(tmp_path / "store")
    one.phonebook.add(name="jane", public_key=KEY)
    assert (len(one.phonebook.list()), len(two.phonebook.list()), len(three.phonebook.list())) == (1, 0, 0)
    assert len({manager.actors["reservation_get"] for manager in (one, two, three)}) == 3
    one.stop()
    assert two.reservation_list().reservations == []


def test_a_store_that_does_not_open_leaves_nothing_running(start, tmp_path):
    """One that is open already, by whatever path, or a file; what runs goes on."""
    start(tmp_path / "store")
    (tmp_path / "link").symlink_to(tmp_path / "store")
    (tmp_path / "file").write_text("no store")
    actors = set(pykka.ActorRegistry.get_all())
    with pytest.raises(Conflict, match="in this process"):
        start(tmp_path / "link")
    with pytest.raises(InputError):
        start(tmp_path / "file")
    assert set(pykka.ActorRegistry.get_all()) == actors


def test_an_actor_that_does_not_start_is_reported_and_the_others_are_stopped(start, tmp_path):
    """Some ask the clock when they start, and one that is broken breaks them: the cause is in the message."""

    def broken():
        raise RuntimeError("the battery is empty")

    with pytest.raises(Unavailable, match="does not start: RuntimeError: the battery is empty"):
        start(tmp_path / "store", clock=broken, packages=())
    assert pykka.ActorRegistry.get_all() == []
    assert [thread for thread in threading.enumerate() if thread.name == "Supervisor"] == []
    open_store(tmp_path / "store").close()


@pytest.mark.parametrize(
    ("options", "path", "message"),
    [
        ({"unknown_node": "refuse"}, "unknown_node", "did you mean 'unknown_nodes'?"),
        ({"phonbook": None}, "phonbook", "did you mean 'phonebook'?"),
        ({"unknown_nodes": "maybe"}, "unknown_nodes", "not one of refuse, declared"),
        ({"maximum_workloads": 0}, "maximum_workloads", "1 or more"),
        ({"unsigned_results": "yes"}, "unsigned_results", "not true or false"),
        ({"timeout": 0}, "timeout", "more than 0"),
        ({"timeout": "60"}, "timeout", "more than 0"),
        ({"timeout": float("inf")}, "timeout", "more than 0"),
        ({"timeout": True}, "timeout", "more than 0"),
        ({"map_size": 4096}, "map_size", "1048576 or more"),
        ({"map_size": "1 TiB"}, "map_size", "1048576 or more"),
        ({"path": "mysql://host/name"}, "", "no mysql store"),
        ({"path": 5}, "path", "as a string or a Path"),
        ({"path": b"store"}, "path", "as a string or a Path"),
        ({"path": "~nobody-has-this-name/store"}, "path", "is not a valid path"),
        ({"gedis": "127.0.0.1:8901"}, "gedis.listen", "is not an address"),
        ({"gedis": 8901}, "gedis.listen", "list of strings"),
        ({"gedis": ["tcp://127.0.0.1:0", 5]}, "gedis.listen[1]", "must be a string"),
        ({"gedi": None}, "gedi", "did you mean 'gedis'?"),
    ],
)  # fmt: skip
def test_a_wrong_option_is_refused(start, options, path, message):
    """One wrong option, one error with its path; nothing is left running."""
    with pytest.raises(InputError, match=message.replace("?", r"\?")) as refusal:
        start(**options)
    assert refusal.value.path == path
    assert pykka.ActorRegistry.get_all() == []


def test_all_wrong_settings_are_reported_at_once(start):
    with pytest.raises(InputError) as refusal:
        start(unknown_node="refuse", maximum_workloads=0)
    assert [problem.path for problem in refusal.value.errors] == ["unknown_node", "maximum_workloads"]


def test_every_setting_is_in_the_manifest_and_the_documentation_with_its_default(repository):
    """An operator who reads package.toml or docs/reference/server.md sees what the rules do."""
    settings = dict(read_manifest(repository).settings)
    assert (settings.pop("timeout"), settings.pop("map_size")) == (60, MAP_SIZE)
    assert Settings(**settings) == Settings()
    assert set(settings) == set(Settings.__slots__)
    page = (repository / "docs" / "reference" / "server.md").read_text(encoding="utf-8")
    for name, default in settings.items():
        shown = {str: f'`"{default}"`', bool: f"`{default}`"}.get(type(default), default)
        assert f"| `{name}` | {shown} |" in page


@pytest.mark.usefixtures("new_program")
def test_the_usual_place_is_the_users_own_data(tmp_path, monkeypatch):
    """Without a path the store is where the platform keeps a user's data. A tilde is the user's home, as in a shell."""
    monkeypatch.setenv("XDG_DATA_HOME", str(tmp_path / "data"))
    monkeypatch.setenv("HOME", str(tmp_path))
    assert default_path() == platformdirs.user_data_path("workloadmanager") / "bcdb"
    with workloadmanager.start() as manager, workloadmanager.start("~/store"):
        assert str(default_path()) in repr(manager)
    assert default_path().is_dir()
    assert (tmp_path / "store").is_dir()


def test_a_clock_may_tell_fractions(start):
    """`time.time` is a clock; an epoch is a whole second."""
    manager = start(clock=time.time)
    manager.phonebook.add(name="jane", public_key=KEY)
    manager.directory.add_farm(name="farm", farmer_tid=1)
    assert isinstance(manager.directory.add_node(node_id="n", farm_id=1).created, int)


class People:
    """A host's own phonebook: whoever is asked for is there, though it seems to be empty."""

    def __len__(self):
        return 0

    def get(self, tid, /):
        """Return a user of that id."""
        if tid > 100:
            raise NotFound("nobody")
        return SimpleNamespace(name=f"user {tid}", pubkey=KEY)


class Nowhere:
    """A host's own directory, which knows no node."""

    def get_node(self, node_id, /):
        """Know none."""
        raise NotFound(f"{node_id} is not ours")

    get_farm = get_node


def test_a_host_may_bring_its_own_phonebook(start):
    """The directory in the store asks it for farmers, and the calls of the phonebook are the host's own business."""
    people = People()
    manager = start(phonebook=people)
    phonebook = manager.phonebook
    assert phonebook is people
    assert set(manager.actors) == {*CALLS, *DIRECTORY_CALLS}
    assert manager.directory.add_farm(name="farm", farmer_tid=7).threebot_id == 7
    assert manager.farms_register(farm={"name": "second", "threebot_id": 70}).farm_id == 2
    with pytest.raises(NotFound, match="add the farmer first"):
        manager.directory.add_farm(name="other", farmer_tid=101)


def test_a_host_may_bring_its_own_directory(start, write_package):
    """What it does not know is refused, and the names of the calls that are not there are free."""
    actor = (
        "import pykka\n\nclass NodesGet(pykka.ThreadingActor):\n    def __init__(self, context): super().__init__()\n"
    )
    manager = start(directory=Nowhere(), packages=[write_package("nodes", {"actors/a.py": actor})])
    assert set(manager.actors) == {*CALLS, *PHONEBOOK_CALLS, "nodes_get"}
    manager.phonebook.add(name="jane", public_key=KEY)
    data = {"volumes": [{"workload_id": 1, "node_id": "node-1", "size": 1}]}
    with pytest.raises(InputError) as refusal:
        manager.reservation_register(reservation={"customer_tid": 1, "data_reservation": data})
    assert "data_reservation.volumes[0].node_id" in [problem.path for problem in refusal.value.errors]


def test_stopping_all_actors_of_the_process_stops_it(start, tmp_path):
    """A host that ends with `pykka.ActorRegistry.stop_all` finds the store closed, and nothing running again."""
    manager = start(tmp_path / "store")
    pykka.ActorRegistry.stop_all()
    manager.stop()
    assert not manager.running
    assert pykka.ActorRegistry.get_all() == []
    open_store(tmp_path / "store").close()


@pytest.mark.process
@pytest.mark.filterwarnings("ignore:.*fork.*:DeprecationWarning")
def test_a_forked_child_does_not_stop_what_its_parent_runs(start, tmp_path):
    """The threads stayed in the parent: the child is told at once, and the parent answers."""
    manager = start(tmp_path / "store")
    child = os.fork()
    if child == 0:
        is_refused = False
        try:
            manager.reservation_list()
        except Unavailable as error:
            is_refused = "belongs to the parent process" in str(error)
        manager.stop()
        os._exit(0 if is_refused else 1)
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 0
    assert manager.reservation_list().reservations == []
