"""The registry: lookups, versions, references, docstring blocks, and folders of model files."""

import os

import pytest

from workloadmanager.errors import InputError, SchemaError
from workloadmanager.schema import Registry, Schema, SchemaReference, read_tables


def write(folder, **files):
    """Write files into a folder; two underscores in a name stand for a slash."""
    for name, text in files.items():
        path = folder / f"{name.replace('__', '/')}.toml"
        path.parent.mkdir(parents=True, exist_ok=True)
        path.write_text(text, encoding="utf-8")
    return folder


def test_a_schema_is_found_by_its_url_in_any_case_and_by_its_identity(registry, reservation):
    """Of an unknown url the nearest is named."""
    assert registry.get(" TFGrid.Workloads.Reservation.1 ") is registry.by_md5(reservation.md5.upper()) is reservation
    found = {"tfgrid.Workloads.reservation.1": True, "tfgrid.workloads.reservation.9": False, 5: False}
    assert {each: each in registry for each in found} == found
    with pytest.raises(InputError, match="there is no schema with the md5 'x'"):
        registry.by_md5("x")
    with pytest.raises(InputError, match=r"reservation\.1'; did you mean 'tfgrid\.workloads\.reservation\.1'\?$"):
        registry.get("tfgrid.workload.reservation.1")


def test_the_newest_version_of_a_url_is_the_one_that_is_used():
    registry = Registry()
    first, second = registry.add_text("@url = some.url.1\na = (S)\n@url = some.url.1\nb = (S)")
    assert registry.get("some.url.1") is second
    assert registry.by_md5(first.md5) is first
    assert registry.urls() == ["some.url.1"]
    assert list(registry) == [second]


def test_documents_are_those_that_no_other_schema_of_the_load_refers_to():
    registry = Registry()
    tree, leaf = registry.add_text(
        "@url = test.tree.1\nme = (LO) !test.tree.1\nleaf = (O) !test.leaf.1\n@url = test.leaf.1\na = (S)"
    )
    registry.add_text("@url = other.package.1\ntree = (O) !test.tree.1")
    assert (tree.has_id, leaf.has_id) == (True, False)


def test_every_reference_must_lead_somewhere():
    registry = Registry()
    registry.add_text("@url = test.tree.1\na = (LO) !test.tee.1\nb = (O) !zzz.zzz.1\nc = (O) !test.tree.2")
    registry.add_block("!test.tre.1", url="x.y.z.in", source="call", line=7)
    with pytest.raises(SchemaError) as caught:
        registry.resolve()
    assert [str(problem) for problem in caught.value.errors] == [
        "call:8: there is no schema 'test.tre.1'; did you mean 'test.tree.1'?",
        "<text>:2: test.tree.1.a: there is no schema 'test.tee.1'; did you mean 'test.tree.1'?",
        "<text>:3: test.tree.1.b: there is no schema 'zzz.zzz.1'",
        "<text>:4: test.tree.1.c: there is no schema 'test.tree.2'; did you mean 'test.tree.1'?",
    ]


@pytest.mark.parametrize(
    ("text", "found"),
    [
        ("@url = test.a.one\nx = (O) !test.a.one", ["test.a.one.x"]),
        ("@url = test.a.one\nx = (O) !test.b.one\n@url = test.b.one\ny = (O) !test.a.one", ["test.b.one.y"]),
        (
            "@url = test.a.one\nx = (O) !test.b.one\ny = (O) !test.c.one\n"
            "@url = test.b.one\nz = (O) !test.c.one\n@url = test.c.one\nw = (O) !test.b.one",
            ["test.c.one.w"],
        ),
    ],
)
def test_an_object_cannot_hold_itself_without_end(text, found):
    registry = Registry()
    registry.add_text(text)
    with pytest.raises(SchemaError) as caught:
        registry.resolve()
    assert [problem.path for problem in caught.value.errors] == found
    assert all("use a list (LO), which can be empty" in problem.message for problem in caught.value.errors)


def test_objects_may_lie_as_deep_as_documents_may():
    links = [f"@url = test.link.{number}\nnext = (O) !test.link.{number + 1}" for number in range(63)]
    registry = Registry()
    schemas = registry.add_text("\n".join([*links, "@url = test.link.63\na = (S)"]))
    registry.resolve()
    assert schemas[0].convert(schemas[0].to_dict(schemas[0].new())) == schemas[0].new()


def test_two_urls_do_not_share_one_identity():
    registry = Registry()
    registry.add_text("@url = some.url.1\na = (S)")
    with pytest.raises(SchemaError, match=r"has the same md5 as some\.url\.1; give it another url"):
        registry.add_text("@url = some.url.10:a=(S)")
    assert registry.urls() == ["some.url.1"]


def test_a_folder_is_read_with_the_folders_in_it(tmp_path):
    write(tmp_path, b='["test.b.one"]', deep__er__a='["test.a.one"]', _skipped="junk", _also__x="junk")
    (tmp_path / "notes.txt").write_text("junk", encoding="utf-8")
    schemas = Registry().add_folder(tmp_path)
    assert [(schema.url, schema.source) for schema in schemas] == [
        ("test.b.one", "b.toml"),
        ("test.a.one", "deep/er/a.toml"),
    ]


def test_all_errors_of_a_folder_are_reported_at_once(tmp_path):
    write(tmp_path, a='["test.a.one"]\nx = "(Q)"', b="@url = test.b.one\n\nid = (I)", c="x = ", d='["test.d.one"]')
    (tmp_path / "e.toml").write_bytes(b"\xef\xbb\xbf#\n\xff")
    registry = Registry()
    with pytest.raises(SchemaError) as caught:
        registry.add_folder(tmp_path)
    assert sorted((problem.source, problem.line) for problem in caught.value.errors) == [
        ("a.toml", 2),
        ("b.toml", 3),
        ("c.toml", 1),
        ("e.toml", 2),
    ]
    assert str(tmp_path) not in str(caught.value)
    assert registry.urls() == []


def test_a_folder_that_is_not_there_is_named_without_its_path(tmp_path):
    with pytest.raises(SchemaError, match="the folder of models 'gone' cannot be read: No such file") as caught:
        Registry().add_folder(tmp_path / "gone")
    assert str(tmp_path) not in str(caught.value)


def test_a_file_without_an_end_is_not_read(tmp_path):
    """Nor is one waited for. A link that leads nowhere is named, too."""
    os.mkfifo(tmp_path / "a.toml")
    (tmp_path / "b.toml").symlink_to("/dev/zero")
    (tmp_path / "c.toml").symlink_to("gone")
    with pytest.raises(SchemaError) as caught:
        Registry().add_folder(tmp_path)
    assert [str(problem) for problem in caught.value.errors] == [
        "a.toml: is not a regular file",
        "b.toml: is not a regular file",
        "c.toml: cannot be read: No such file or directory",
    ]


def test_a_link_that_leads_back_is_followed_once(tmp_path):
    write(tmp_path, one='["some.url.1"]')
    (tmp_path / "back").symlink_to(tmp_path)
    (tmp_path / "again").symlink_to(tmp_path)
    assert [schema.url for schema in Registry().add_folder(tmp_path)] == ["some.url.1"]


MODEL = '# Kaffeehäuser.\n["example.shop.1"]\nname = \'"Café" (s)\'  # what it is called\n'


@pytest.mark.parametrize("encoding", ["utf-8", "utf-8-sig", "utf-16", "utf-32"])
@pytest.mark.parametrize("line_end", ["\n", "\r\n", "\r"])
def test_a_model_is_the_same_however_an_editor_saves_it(tmp_path, encoding, line_end):
    (tmp_path / "SHOP.TOML").write_bytes(MODEL.replace("\n", line_end).encode(encoding))
    (schema,) = Registry().add_folder(tmp_path)
    (expected,) = Registry().add_text(MODEL)
    assert (schema.md5, schema.new().name, schema.line) == (expected.md5, "Café", 2)
    assert schema.properties[0].help == "what it is called"


def test_a_no_break_space_is_a_space():
    (schema,) = Registry().add_text(MODEL)
    (copied,) = Registry().add_text(MODEL.replace(" = ", "\xa0= ").replace(" (s)", "\xa0(s)"))
    assert copied.md5 == schema.md5


def test_a_block_of_fields_becomes_a_schema():
    block = "\nnode_id = (S)  # a node\nepoch = (I)\n"
    schema = Registry().add_block(block, url="actors.a.b.list.in", source="list", line=10)
    assert isinstance(schema, Schema)
    assert (schema.url, schema.has_id, schema.source) == ("actors.a.b.list.in", False, "list")
    assert [(each.name, each.help, each.line) for each in schema.properties] == [
        ("node_id", "a node", 12),
        ("epoch", "", 13),
    ]


@pytest.mark.parametrize("block", ["!Some.Url.1", "\n  ! some.url.1  # the reply\n\n", "# only\n!some.url.1"])
def test_a_block_may_be_a_reference(block):
    registry = Registry()
    reference = registry.add_block(block, url="actors.a.b.get.out", source="get")
    assert isinstance(reference, SchemaReference)
    assert reference.url == "some.url.1"
    assert registry.urls() == []


@pytest.mark.parametrize(
    ("block", "line", "message"),
    [
        ("a = (Q)", 6, "there is no type (q)"),
        ("a = (S)\n!some.url.1", 7, "'!some.url.1' is not a property"),
        ("a = (S)\n@url = own.url.1\nb = (S)", 7, "a block holds one schema"),
        ("some.url.1", 6, "'some.url.1' is not a property"),
    ],
)
def test_an_error_in_a_block_has_the_line_of_its_source(block, line, message):
    registry = Registry()
    with pytest.raises(SchemaError) as caught:
        registry.add_block(block, url="actors.a.b.get.in", source="reservation_get", line=5)
    (problem,) = caught.value.errors
    assert (problem.source, problem.line) == ("reservation_get", line)
    assert problem.message.startswith(message)
    assert registry.urls() == []


def test_a_call_that_takes_a_document_leaves_it_one(registry):
    block = "reservation = (O) !tfgrid.workloads.reservation.1"
    registry.add_block(block, url="actors.test.register.in", source="register")
    assert registry.get("tfgrid.workloads.reservation.1").has_id


def test_a_block_does_not_change_a_schema_that_is_there():
    registry = Registry()
    (schema,) = registry.add_text("@url = some.url.1\na = (S)")
    with pytest.raises(SchemaError, match=r"call:4: some\.url\.1 is another schema already"):
        registry.add_block("@url = some.url.1\nb = (S)", url="actors.a.b.get.in", source="call", line=3)
    assert registry.get("some.url.1") is schema
    assert registry.add_block("@url = some.url.1\na = (S)", url="actors.a.b.get.in", source="call") is schema


def test_a_toml_text_is_read_as_plain_data():
    assert read_tables('a = 1\n["b.1"]\nc = "x"', source="own.toml") == {"a": 1, "b.1": {"c": "x"}}
    for text, fragment in (
        ("a = 1\nb = ", "own.toml:2: this is not TOML: "),
        ("#" * 2**21, "split it into several files"),
    ):
        with pytest.raises(SchemaError, match=fragment):
            read_tables(text, source="own.toml")


def add_book(registry):
    registry.add_text("@url = shop.book.1\ntitle = (S)")


def test_schemas_for_later_are_registered_once_and_only_as_far_as_they_are_needed():
    runs = []
    registry = Registry()
    for add in (add_book, runs.append, runs.append):
        registry.add_later(add)
    assert registry.get(" Shop.Book.1").new(title="Emma").title == "Emma"
    assert runs == []
    assert registry.urls() == registry.urls() == ["shop.book.1"]
    assert runs == [registry]


def test_a_schema_for_later_does_not_replace_a_newer_one():
    registry = Registry()
    registry.add_later(add_book)
    (newer,) = registry.add_text("@url = shop.book.1\npages = (I)")
    assert list(registry) == [newer]
