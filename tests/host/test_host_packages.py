"""Packages: found, loaded in order, and where one fails it is a record with a reason, and the others run."""

import shutil
import sys
from pathlib import Path

import pykka
import pytest

from workloadmanager.errors import InputError
from workloadmanager.host.own_calls import CALLS, DIRECTORY_CALLS, PHONEBOOK_CALLS

from .conftest import ECHO

OWN = {*CALLS, *DIRECTORY_CALLS, *PHONEBOOK_CALLS}

MODEL = "@url = tfgrid.{}.thing.1\n{}\n"
SILENT = "class Silent(Exception):\n    def __str__(self):\n        raise ValueError('no text')\n\nraise Silent()\n"
EXITS = (
    "import pykka\n\nclass E(pykka.ThreadingActor):\n    def __init__(self, context):\n        raise SystemExit(1)\n"
)
PING = """\
from workloadmanager.actors import CallActor

class Ping(CallActor):
    '''Answer.

    ```in
    {taken}
    ```

    ```out
    {returned}
    ```
    '''

    def {name}(self, *, value=None):
        return self._output.new()
"""


def ping(name="ping", taken="value = (S)", returned="answer = (S)"):
    """Return the files of a package with one call."""
    return {"actors/ping.py": PING.format(name=name, taken=taken, returned=returned)}


OWN_ERROR = "from workloadmanager.errors import Conflict\nraise Conflict('no')\n"
FAULTS = [
    ({"package.toml": "[source]\nname = 5\n"}, "", "manifest", "3 mistakes"),
    ({}, '[[bcdbs]]\nname = "node_proof"\n', "manifest", 'the bcdb "node_proof" belongs to the host'),
    ({}, '[[bcdbs]]\nname = "node_name"\n', "manifest", 'the bcdb "node_name" belongs to the host'),
    ({}, '[[bcdbs]]\nname = "reservation_refund"\n', "manifest", 'the bcdb "reservation_refund" belongs to the host'),
    ({}, '[[bcdbs]]\nname = "workloadmanager:new"\n', "manifest", '"workloadmanager:new" belongs to the host'),
    ({}, '[[bcdbs]]\nname = "first_bcdb"\n', "manifest", 'the bcdb "first_bcdb" belongs to first'),
    ({}, '[requires]\npython = ["no-such-distribution"]\n', "requirements", "not installed"),
    ({}, '[requires]\npython = ["pykka < 1"]\n', "requirements", "is installed"),
    ({}, "[requires]\npython = [\"pykka; os_name ~= 'posix'\"]\n", "requirements", "condition is invalid"),
    ({}, '[requires]\npackages = ["nowhere"]\n', "requirements", "which was not found"),
    ({}, '[requires]\npackages = ["first > 1"]\n', "requirements", "1.0.0 runs"),
    ({"models/thing.toml": MODEL.format("broken", "name = (Q)")}, "", "models", "thing.toml:2"),
    ({"models/thing.toml": MODEL.format("broken", "a = (O) !no.such.url.1")}, "", "models", "no.such.url"),
    ({"models/thing.toml": MODEL.format("first", "name = (I)")}, "", "models", "thing.toml of the package first"),
    ({"actors/a.py": "import no_such_module\n"}, "", "actors", "No module named"),
    ({"actors/a.py": "import prices", "prices.py": ""}, "", "actors", "import relatively: from .. import prices"),
    ({"actors/a.py": "from _tax import RATE", "actors/_tax.py": ""}, "", "actors", "relatively: from . import _tax"),
    ({"actors/a.py": "raise SystemExit(1)\n"}, "", "actors", "SystemExit"),
    ({"actors/a.py": "import asyncio\nraise asyncio.CancelledError"}, "", "actors", "a.py:2: the import fails"),
    ({"actors/a.py": "def f(:\n"}, "", "actors", "SyntaxError"),
    ({"actors/a.py": SILENT}, "", "actors", "a.py:5: the import fails: Silent"),
    ({"actors/a.py": 'raise Exception("one\\ntwo\\x1b[31m" + "x" * 99_999)'}, "", "actors", "two\\x1b[31mxx"),
    ({"actors/a.py": OWN_ERROR}, "", "actors", "a.py:2: the import fails: Conflict: no"),
    ({"__init__.py": "1 / 0\n"}, "", "actors", "__init__.py:1: the import fails: ZeroDivisionError"),
    ({"actors/a.py": ECHO.format(name="BrokenEcho")}, "", "actors", 'two actors have the name "broken_echo"'),
    ({"actors/a.py": ECHO.format(name="FirstEcho")}, "", "actors", 'the package first already has a call "first_echo"'),
    ({"actors/a.py": ECHO.format(name="ReservationsList")}, "", "actors", "the package workloadmanager"),
    ({"actors/a.py": ECHO.format(name="NodesGet")}, "", "actors", "the package workloadmanager"),
    (ping(name="acall"), "", "actors", 'rename the call "acall"'),
    (ping(name="running"), "", "actors", 'rename the call "running"'),
    ({}, '[actors]\ncalls.echo = "actors.broken_echo:BrokenEko"\n', "actors", "did you mean 'BrokenEcho'?"),
    ({}, '[actors]\ncalls.echo = "actors.broken_echo:pykka"\n', "actors", "is not an actor"),
    ({}, '[actors]\ncalls.echo = "echo:Echo"\n', "actors", "No module named 'echo'"),
    ({"a.py": "def __getattr__(name): 1 / 0"}, '[actors]\ncalls.echo = "a:A"\n', "actors", "a.py:1: the import fails"),
    ({"actors/broken_echo.py": ECHO.format(name="X") + "    def on_start(self): 1 / 0\n"}, "", "start", "by zero"),
    ({"actors/broken_echo.py": ECHO.format(name="X").replace("context", "a, b")}, "", "start", "TypeError"),
    ({"actors/a.py": EXITS}, "", "start", "SystemExit"),
    (ping(taken="value = (O) !no.such.url.1"), "", "start", "the docstring of ping:4: there is no schema"),
    (ping(returned="!no.such.url.1"), "", "start", "the docstring of ping:8: there is no schema"),
    (ping(taken="@url = tfgrid.phonebook.user.1\n    a = (S)"), "", "start", "is another schema already"),
]  # fmt: skip
"""Files of a package called ``broken``, more of its manifest, the stage that fails, and words of the reason."""


def test_of_many_packages_those_that_are_broken_fail_and_the_others_run(start, write_echo, caplog):
    """Whatever the fault is, a short record says where and why; nothing is left behind, and the others run."""
    folders = [write_echo("first", more='[[bcdbs]]\nname = "first_bcdb"\n')]
    for number, (files, more, _, _) in enumerate(FAULTS):

        def named(text, name=f"broken{number}"):
            return text.replace("broken", name).replace("Broken", name.title())

        folders.append(
            write_echo(named("broken"), {named(p): named(text) for p, text in files.items()}, more=named(more))
        )
    manager = start(packages=[*folders, write_echo("last")])
    for number, (_, _, stage, reason) in enumerate(FAULTS):
        record = manager.packages[f"broken{number}"]
        assert (record.status, record.stage) == ("failed", stage), record
        assert reason in record.reason.replace(f"roken{number}", "roken")
        assert len(record.reason) < 1000
        assert record.reason.isprintable()
        assert record.errors
        assert f"the package {record}" in caplog.messages
    assert [manager.packages[name].status for name in ("workloadmanager", "first", "last")] == ["running"] * 3
    assert manager.first_echo(said="hello") == ["first", {"said": "hello"}]
    assert manager.reservation_list().reservations == []
    assert set(manager.actors) == {*OWN, "first_echo", "last_echo"}
    assert not [module for module in sys.modules if module.startswith("threebot_package_broken")]
    things = [url for url in manager.registry.urls() if "thing" in url or "ping" in url]
    assert things == ["tfgrid.first.thing.1", "tfgrid.last.thing.1"]


def test_a_keyboard_interrupt_stops_the_start_and_leaves_nothing_behind(start, write_echo):
    with pytest.raises(KeyboardInterrupt):
        start(packages=[write_echo("broken", {"actors/a.py": "raise KeyboardInterrupt"})])
    assert not [module for module in sys.modules if module.startswith("threebot_package_broken")]
    assert pykka.ActorRegistry.get_all() == []


def test_packages_that_need_each_other_in_a_circle_do_not_run(start, write_echo):
    """The circle is named, what needs one of it is told so, and the rest runs."""
    needs = {"one": "two", "two": "three", "three": "one", "four": "three", "free": "workloadmanager"}
    manager = start(packages=[write_echo(name, more=f'[requires]\npackages = ["{n}"]\n') for name, n in needs.items()])
    reasons = {name: record.reason for name, record in manager.packages.items() if record.status == "failed"}
    assert set(reasons) == {"one", "two", "three", "four"}
    assert "circular dependency: " in reasons["one"]
    assert "which does not run: circular dependency" in reasons["four"]


def test_a_package_starts_after_those_that_it_needs_and_falls_with_them(start, write_echo):
    """The order in which they were given does not matter."""
    later = write_echo("later", more='[requires]\npackages = ["earlier >= 1", "workloadmanager"]\n')
    manager = start(packages=[later, write_echo("earlier")])
    assert [name for name in manager.actors if name not in OWN] == ["earlier_echo", "later_echo"]
    failing = ECHO.format(name="EarlierEcho") + "    def on_start(self): 1 / 0\n"
    manager = start(packages=[later, write_echo("earlier", {"actors/earlier_echo.py": failing})])
    assert "it needs the package earlier>=1, which does not run" in manager.packages["later"].reason


def test_of_two_packages_with_one_name_the_second_does_not_load(start, write_echo, tmp_path):
    """It has a record under the name of its folder; nor can a package take the name of this one."""
    second = write_echo("twin").rename(tmp_path / "other")
    manager = start(packages=[write_echo("twin"), second, write_echo("workloadmanager")])
    assert manager.packages["twin"].status == manager.packages["workloadmanager"].status == "running"
    assert 'already has the name "twin"' in manager.packages["other"].reason
    assert [record.status for record in manager.packages.values()].count("failed") == 2


@pytest.mark.parametrize(
    ("path", "reason"),
    [
        ("nowhere", "no package.toml"),
        ("a\0b", "valid path"),
        ("~nobody-has-this-name/packages", "valid path"),
    ],
)
def test_a_folder_without_a_package_is_a_record(start, path, reason):
    (record,) = (record for name, record in start(packages=[path]).packages.items() if name != "workloadmanager")
    assert (record.status, record.stage, reason in record.reason) == ("failed", "manifest", True)


@pytest.mark.parametrize("packages", [5, "sibling", b"sibling", Path("sibling"), [5], [None], [b"sibling"]])
def test_packages_are_a_list_of_folders(start, packages):
    """A single text would be read letter by letter."""
    with pytest.raises(InputError, match="folder") as refusal:
        start(packages=packages)
    assert refusal.value.path.startswith("packages")


def test_a_requirement_for_another_platform_does_not_matter(start, write_echo):
    """Markers mean what they mean to pip."""
    marked = """[requires]\npython = ['nothing; python_version < "3"', 'pykka>=4']\n"""
    assert start(packages=[write_echo("marked", more=marked)]).packages["marked"].status == "running"


def test_a_package_reaches_its_own_modules_and_sys_path_stays_as_it_is(start, write_package):
    """Relative imports work below the folder, whose name on the disk does not matter."""
    path = list(sys.path)
    greet = "from ..words import GREETING\n" + ECHO.format(name="Greet").replace("dict(message)", "GREETING")
    files = {"__init__.py": "GREETING = 'hello'\n", "words.py": "from . import GREETING\n", "actors/greet.py": greet}
    assert start(packages=[write_package("words", files)]).greet() == ["words", "hello"]
    assert sys.path == path


def test_only_what_has_a_call_of_its_own_is_started(start, write_package):
    """No base class, no private or imported one, and nothing that raises when it is asked, as flask's `request`."""
    more = """
class Base(CallActor):
    pass

class _Hidden(Ping):
    pass

class Proxy:
    @property
    def __class__(self):
        raise RuntimeError("working outside of a request")

request = Proxy()
"""
    files = {"actors/ping.py": ping()["actors/ping.py"] + more, "actors/again.py": "from .ping import Ping\n"}
    manager = start(packages=[write_package("pings", files)])
    assert manager.packages["pings"].calls == ("ping",)
    assert manager.ping().answer == ""


def test_a_package_without_actors_brings_its_models(start, write_package):
    manager = start(packages=[write_package("shared", {"models/thing.toml": MODEL.format("shared", "a = (S)")})])
    assert manager.packages["shared"].status == "running"
    assert "tfgrid.shared.thing.1" in manager.registry.urls()


def test_a_package_that_is_started_again_has_its_new_code(start, write_echo):
    """A shell user edits, stops and starts. Two at once have their own modules, and stopping forgets them."""
    first = start(packages=[write_echo("edited")])
    second = start(packages=[write_echo("edited", {"actors/edited_echo.py": ECHO.format(name="Edited")})])
    assert (first.edited_echo(), second.edited()) == (["edited", {}], ["edited", {}])
    for manager in (first, second):
        assert any(name.startswith("threebot_package_edited_") for name in sys.modules)
        manager.stop()
    assert not any(name.startswith("threebot_package_edited_") for name in sys.modules)


@pytest.mark.parametrize("information", ["workloadmanager.shop-1.0.dist-info", "workloadmanager-shop.egg-info"])
@pytest.mark.parametrize("is_zipped", [False, True])
def test_every_entry_point_that_python_finds_is_followed(start, monkeypatch, tmp_path, information, is_zipped):
    """Whatever the name of the distribution is, and where it is."""
    path = tmp_path / "installed"
    (path / information).mkdir(parents=True)
    (path / information / "METADATA").write_text("Name: workloadmanager.shop\n")
    (path / information / "PKG-INFO").write_text("Name: workloadmanager.shop\n")
    (path / information / "entry_points.txt").write_text("[threebot.packages]\nlost = no_such_package\n")
    monkeypatch.syspath_prepend(shutil.make_archive(path, "zip", path) if is_zipped else path)
    assert "not an importable folder" in start(packages=()).packages["lost"].reason


def test_an_installed_package_is_found_by_its_entry_point(start, write_echo, monkeypatch, tmp_path):
    """Its code runs under its own name, in the version that Python imports; where one leads nowhere is a record."""
    older = tmp_path / "older" / "installed-0.9.dist-info"
    older.mkdir(parents=True)
    (older / "entry_points.txt").write_text("[threebot.packages]\ninstalled = before\n")
    monkeypatch.syspath_prepend(older.parent)
    root = write_echo("installed")
    points = "[threebot.packages]\ninstalled = installed\nlost = no_such_package\nworse = pykka.nothing.there\n"
    information = root.parent / "installed-1.0.dist-info"
    information.mkdir()
    (information / "entry_points.txt").write_text(f"[console_scripts]\na = b:c\n\n{points}\n[other]\nd = e\n")
    monkeypatch.syspath_prepend(root.parent)
    manager = start(packages=())
    assert manager.installed_echo() == ["installed", {}]
    assert manager.actors["installed_echo"].actor_class.__module__ == "installed.actors.installed_echo"
    assert "not an importable folder" in manager.packages["lost"].reason
    assert "cannot be imported" in manager.packages["worse"].reason
    assert set(manager.packages) == {"workloadmanager", "installed", "lost", "worse"}
    for name in [name for name in sys.modules if name.partition(".")[0] == "installed"]:
        monkeypatch.delitem(sys.modules, name)
