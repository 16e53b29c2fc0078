"""The manifest: one good sample, and many single errors with the message, the path and the line of each."""

import os
from pathlib import Path

import pytest

from workloadmanager.errors import SchemaError
from workloadmanager.host import read_manifest

SAMPLE = """\
[source]
name = "visits"
threebot = "tfgrid"
version = "1.2.0"
description = "who came by"

[[bcdbs]]
name = "visit"
namespace = "tfgrid"
type = "zdb"
instance = "default"

[models]
folder = "models"

[actors]
folder = "actors"

[requires]
python = ["pykka >= 4"]
packages = ["workloadmanager >= 0.1"]

[settings]
greeting = "hello"
most = 12
loud = true
"""


@pytest.fixture
def root(tmp_path):
    """A package's folder with both of its own folders, beside one that is not its own."""
    for name in ("visits/models", "visits/actors", "elsewhere"):
        (tmp_path / name).mkdir(parents=True)
    (tmp_path / "visits" / "out").symlink_to(tmp_path / "elsewhere")
    return tmp_path / "visits"


def parse(text, root):
    """Write a manifest, and read it."""
    (root / "package.toml").write_text(text, encoding="utf-8")
    return read_manifest(root)


def test_a_good_manifest_says_what_the_package_is(root):
    for text in (SAMPLE, "\ufeff" + SAMPLE):  # some editors write a byte order mark
        manifest = parse(text, root)
        assert (manifest.name, manifest.threebot, manifest.version) == ("visits", "tfgrid", "1.2.0")
        assert (manifest.models, manifest.actors) == (root / "models", (root / "actors",))
        assert (manifest.collections, *map(str, manifest.python)) == (("visit",), "pykka>=4")
        assert manifest.settings == {"greeting": "hello", "most": 12, "loud": True}


def test_an_original_manifest_reads_and_its_usual_folders_are_found(root):
    """Packages of the original name neither folder, and say where a bcdb is kept."""
    text = SAMPLE.partition("[models]")[0].replace('name = "visit"\n', "") + '[actor]\nnamespace = "tfgrid"\n'
    manifest = parse(text, root)
    assert (manifest.models, manifest.actors, manifest.collections) == (
        root / "models",
        (root / "actors",),
        ("tfgrid",),
    )


def test_the_frontend_of_an_original_manifest_has_no_effect(root):
    with_frontend = SAMPLE.replace("[source]", "[source]\nfrontend = true")
    assert with_frontend != SAMPLE
    assert parse(with_frontend, root) == parse(SAMPLE, root)


def test_the_folder_of_actors_for_js_sdk_has_no_effect(root):
    assert parse(f'actors_dir = "elsewhere"\n{SAMPLE}', root) == parse(SAMPLE, root)


def test_calls_can_be_named_one_by_one(root):
    manifest = parse(SAMPLE.replace('folder = "actors"', 'calls.visit_add = "actors.visit:Adder"'), root)
    assert (manifest.calls, manifest.actors) == ({"visit_add": "actors.visit:Adder"}, ())


@pytest.mark.parametrize(
    ("good", "bad", "path", "line", "message"),
    [
        ('"visits"', '"Visits"', "source.name", 2, "lower-case letters"),
        ('"visits"', f'"{"x" * 100_000}-"', "source.name", 2, "lower-case letters"),
        ('"visits"', '"class"', "source.name", 2, "not a keyword of Python"),
        ('"visits"', '"list"', "source.name", 2, "not a keyword of Python"),
        ('name = "visits"', 'nam = "visits"', "source.nam", 2, "did you mean 'name'?"),
        ('threebot = "tfgrid"', 'threebot = " "', "source.threebot", 3, "not empty"),
        ('"1.2.0"', "1.2", "source.version", 4, "a version"),
        ('"1.2.0"', '"one"', "source.version", 4, "a version"),
        ('"1.2.0"', f'"{"1" * 100_000}"', "source.version", 4, "a version"),
        ('"who came by"', "1", "source.description", 5, "a string"),
        ('name = "visit"', 'title = "visit"', "bcdbs[0].title", 8, "unknown key"),
        ('name = "visit"\nnamespace = "tfgrid"', 'name = ""', "bcdbs[0]", 7, "a name of 1 to 64 bytes"),
        ("[[bcdbs]]", "[bcdbs]", "bcdbs", 7, "[[bcdbs]]"),
        ("[settings]", '[[bcdbs]]\nname = ""\n[settings]', "bcdbs[1]", 23, "1 to 64 bytes"),
        ("[models]", "[modles]", "modles", 13, "did you mean 'models'?"),
        ("[models]", '["my models"]', "my models", 13, "unknown key"),
        ('"models"', '"model"', "models.folder", 14, 'no folder "model"'),
        ('"models"', '"a\\u0000b"', "models.folder", 14, 'no folder "a\\x00b"'),
        ('"models"', f'"{"a" * 5000}"', "models.folder", 14, "no folder"),
        ('"models"', '"../elsewhere"', "models.folder", 14, "is outside the package"),
        ('"models"', '"/"', "models.folder", 14, "is outside the package"),
        ('"models"', '"out"', "models.folder", 14, "is outside the package"),
        ('folder = "actors"', "folder = []", "actors.folder", 17, "a string"),
        ('folder = "actors"', 'calls = "all"', "actors.calls", 17, "a table of calls"),
        ('folder = "actors"', 'calls.add = "actors/visit.py"', "actors.calls.add", 17, "module:Class"),
        ('folder = "actors"', 'calls.Add = "actors:Add"', "actors.calls.Add", 17, "lower-case letters"),
        ('folder = "actors"', 'folder = "actors"\ncalls = {}', "actors.calls", 18, "not both"),
        ('["pykka >= 4"]', '"pykka >= 4"', "requires.python", 20, "a list of strings"),
        ('["pykka >= 4"]', '["pykka", "=> 4"]', "requires.python[1]", 20, "not a requirement"),
        ('["pykka >= 4"]', "[4]", "requires.python[0]", 20, "not a requirement"),
        ('["pykka >= 4"]', f'["a; {"(" * 50_000}"]', "requires.python[0]", 20, "not a requirement"),
        ("packages =", "package =", "requires.package", 21, "did you mean 'packages'?"),
        ('"workloadmanager >= 0.1"', "\"a; os_name == 'x'\"", "requires.packages[0]", 21, "not a requirement"),
        ('"workloadmanager >= 0.1"', '"a @ file:///etc"', "requires.packages[0]", 21, "not a requirement"),
        ("most = 12", "most = [12]", "settings.most", 25, "a string, a number, true or false"),
        ("most = 12", "greeting = 5", "", 25, "not TOML: Cannot overwrite a value"),
        ("[settings]", "[source]", "", 23, "not TOML: Cannot declare"),
        ("most = 12", "most =", "", 25, "not TOML"),
        ("most = 12", "most\xa0= 12", "", 25, "there is a no-break space"),
        ("most = 12", "most = " + "[" * 100_000, "", 1, "nested too deeply"),
    ],
    ids=str,
)  # fmt: skip
def test_a_single_error_has_its_message_path_and_line(root, good, bad, path, line, message):
    """One change to the good sample, one error in the report, and a short one."""
    assert good in SAMPLE
    with pytest.raises(SchemaError) as refusal:
        parse(SAMPLE.replace(good, bad, 1), root)
    (found,) = (problem for problem in refusal.value.errors if problem.path == path)
    assert (found.line, found.source) == (line, str(root / "package.toml"))
    assert message in found.message
    assert len(found.message) < 500


def test_all_errors_are_reported_at_once(root):
    text = SAMPLE.replace('"visits"', '"Visits"').replace('"1.2.0"', '"one"').replace("[settings]", "[setings]")
    with pytest.raises(SchemaError) as refusal:
        parse(text, root)
    assert sorted(problem.path for problem in refusal.value.errors) == ["setings", "source.name", "source.version"]


@pytest.mark.parametrize("table", ["source", "models", "requires"])
def test_a_table_that_is_a_value_is_refused(root, table):
    """`models = "models"` is a natural slip, and the message says how to write it."""
    with pytest.raises(SchemaError, match=rf"write \[{table}\]"):
        parse(f'{table} = "models"\n', root)


OLD_ENCODING = "is not UTF-8; save it as UTF-8, not in an older encoding such as Windows-1252"


@pytest.mark.parametrize(
    ("make", "line", "message"),
    [
        (lambda _file: None, 0, "there is no package.toml; a package is a folder with one"),
        (os.mkfifo, 0, "this is not a regular file"),
        (Path.mkdir, 0, "this is not a regular file"),
        (lambda file: file.symlink_to("/dev/zero"), 0, "this is not a regular file"),
        (lambda file: file.write_text(SAMPLE + "#" * 300_000), 0, "this is larger than 262144 bytes"),
        (lambda file: file.write_bytes(SAMPLE.encode() + b"\xe9"), 27, OLD_ENCODING),
    ],
    ids=["missing", "pipe", "folder", "endless", "large", "latin"],
)
def test_a_manifest_is_a_file_of_a_few_lines(tmp_path, make, line, message):
    """Nothing waits for it, and nothing reads it without end."""
    make(tmp_path / "package.toml")
    with pytest.raises(SchemaError) as refusal:
        read_manifest(tmp_path)
    assert [(problem.line, problem.message) for problem in refusal.value.errors] == [(line, message)]
