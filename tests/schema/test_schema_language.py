"""The language: expressions, names, both forms of a text, and where errors stand."""

import textwrap

import pytest

from workloadmanager.errors import SchemaError
from workloadmanager.schema import Registry, SchemaBlock, read_blocks

TOML = """
# The whole file.

# above the url
["test.pair.first.1"]  # behind the url
# above the key
"name**" = '"" (S)'  # behind the key
"&code"  = "(I)"

# not directly above

other = "(LO) !test.pair.second.1"  # several
"@acl" = "false"

["Test.Pair.Second.1"]
kind = '"#,!" (E)'  # "quoted"
"""

TEXT = """
# The whole file.

# above the url
@url = test.pair.first.1
# above the key
name** = "" (S)  # behind the key
&code  = (I)

# not directly above

other = (LO) !test.pair.second.1  # several
@acl = false

@url = Test.Pair.Second.1
kind = "#,!" (E)  # "quoted"
"""

DOCSTRING = """List reservations.

    Every filter may be empty.

    ```in
    node_id = (S)  # a node
    epoch = (I)
    ```

    ```out
    !some.url.1
    ```

    ```python
    ask({})
    ```

    '''acl
    admin
    '''

    Rules: docs.
    """


def load(text):
    """Register a text of its own."""
    return Registry().add_text(textwrap.dedent(text), source="models.toml")


def problems_of(text):
    """Return line, path and message of each error of a text."""
    with pytest.raises(SchemaError) as caught:
        load(text)
    assert all(problem.source == "models.toml" for problem in caught.value.errors)
    return [(problem.line, problem.path, problem.message) for problem in caught.value.errors]


def test_both_carriers_say_the_same():
    """Also on which line; comments become help."""
    for toml, text in zip(load(TOML), load(TEXT), strict=True):
        assert (toml.md5, toml.url, toml.directives, toml.line) == (text.md5, text.url, text.directives, text.line)
        assert [(each.name, each.index, each.kind.name, each.expression, each.help) for each in toml.properties] == [
            (each.name, each.index, each.kind.name, each.expression, each.help) for each in text.properties
        ]
    for carrier in (TOML, TEXT):
        first, second = load(carrier)
        assert [(first.line, *(each.line for each in first.properties)), second.line] == [(5, 7, 8, 12), 15]
        assert [each.help for each in first.properties] == ["above the key behind the key", "", "several"]
        assert second.properties[0].help == '"quoted"'
    assert load(TOML)[0].help == "above the url behind the url"


def test_a_comment_on_a_url_line_of_the_text_form_is_part_of_the_identity():
    (plain,), (commented,) = load("@url = some.url.1\na = (S)"), load("@url = some.url.1  # help\na = (S)")
    assert (commented.url, commented.help, commented.md5 == plain.md5) == (plain.url, "help", False)


def test_a_tab_is_part_of_the_identity():
    (spaces,), (tab,) = load("@url = some.url.1\na  =  (S)"), load("@url = some.url.1\na =\t(S) (S)")
    assert spaces.md5 == load("@url=some.url.1\na=(S)")[0].md5
    assert "\t" not in spaces.text
    assert spaces.md5 != tab.md5


@pytest.mark.parametrize(
    ("text", "line", "path", "message"),
    [
        ("@url = some.url.1\na", 2, "", "'a' is not a property; write: name = (TYPE)  # help"),
        ("@url some.url.1", 1, "", "write an @url line as: @url = some.url.1"),
        ("@acl = false\n@url = some.url.1", 1, "@acl", "is before the first @url line"),
        ("@url = a.b", 1, "", "'a.b' is not a url: use 6 or more printable characters, no spaces"),
        ("@url = some url.1", 1, "", "'some url.1' is not a url: use 6 or more printable characters, no spaces"),
        ("@url =\na = (S)", 1, "", "'' is not a url: use 6 or more printable characters, no spaces"),
        ('["some.url.1"]\n\na = 5', 3, "some.url.1.a", "the value is the text of an expression, such as '(I)'"),
        ('["some.url.1"]\na = ["(I)"]', 2, "some.url.1.a", "the value is the text of an expression"),
        ('["some.url.1"]\na.b = "(I)"', 2, "some.url.1.a", "the value is the text of an expression"),
        ('a = "(I)"', 1, "a", "a model file holds one table per schema, with its url in quotes"),
        ('\n[some.url.one]\na = "(I)"', 2, "some", "a model file holds one table per schema, with its url in quotes"),
        ('[["some.url.1"]]\na = "(I)"', 1, "some.url.1", "a model file holds one table per schema"),
        ('["some.url.1"]\na = (I)', 2, "", "this is not TOML: Invalid value"),
        ('["some.url.1"]\na = "(I)"\na = "(S)"', 3, "", "this is not TOML: Cannot overwrite a value"),
        ('["some.url.1"]\na = "(I)"\n["some.url.1"]', 3, "", "this is not TOML: Cannot declare ('some.url.1',) twice"),
        ('["a.b"]\na = "(I)"', 1, "", "'a.b' is not a url"),
        ("['some.url.1']\n'a' = \"(Q)\"", 2, "some.url.1.a", "there is no type (q)"),
    ]
)  # fmt: skip
def test_an_error_has_its_line(text, line, path, message):
    ((found_line, found_path, found_message),) = problems_of(text)
    assert (found_line, found_path) == (line, path)
    assert found_message.startswith(message)


def test_a_key_in_a_text_of_several_lines_is_not_taken_for_a_property():
    (schema,) = load('["some.url.1"]\na = """(S)  # help:\nb = it goes on"""\nb = "(S)"')
    assert [each.line for each in schema.properties] == [2, 4]


def test_dots_in_comments_and_defaults_are_no_nesting():
    (schema,) = load(f'["some.url.1"]\n# {"." * 200}\na = \'"{"." * 200}" (S)\'  # {"." * 200}')
    assert schema.properties[0].default == "." * 200
    (problem,) = problems_of('["some.url.1"]\n"\\""' + ".a" * 200 + '."b" = "(S)"')
    assert problem == (2, "", "this is not TOML: it is nested too deeply")


def test_a_double_colon_in_a_default_is_kept():
    (schema,) = load('@url = some.url.1\nrange = "fd00::/64" (iprange)')
    assert schema.properties[0].default == "fd00::/64"
    assert schema.text.endswith('0 : range = "fd00:/64" (iprange)')


def test_a_line_ends_where_an_editor_ends_it():
    for text in ('["some.url.1"]\n# one\u2028two\na = "(S)"', "@url = some.url.1\n# one\u2028two\na = (S)"):
        (schema,) = load(text)
        assert [(each.help, each.line) for each in schema.properties] == [("one\u2028two", 3)]


@pytest.mark.parametrize(
    ("expression", "kind", "default"),
    [
        ("", "S", ""), ('""', "S", ""), ("(S)", "S", ""), ('"" (S)', "S", ""), ('"text" (S)', "S", "text"),
        ("'text' (S)", "S", "text"), ("text (s)", "S", "text"), ("don't (S)", "S", "don't"),
        ('"it\'s" (S)', "S", "it's"), ('"a # b" (S)', "S", "a # b"), ('"wow!" (S)', "S", "wow!"),
        ('"f(x)" (S)', "S", "f(x)"), ('"a = b" (S)', "S", "a = b"), (r'"one\ntwo"', "multiline", "one\ntwo"),
        ("(S", "S", ""), ("(S)(I)", "S", ""), ("(string )", "S", ""), ("5", "I", 5), ("0 (I)", "I", 0),
        ("(int)", "I", 2147483647), ("-5 (I)", "I", -5), ("(i64)", "I64", 9223372036854775807), ("1.5", "F", 1.5),
        ("1 (F)", "F", 1.0), ("true", "B", True), ("False", "B", False), ("yes (B)", "B", True),
        ("0 (B)", "B", False), ("[]", "LS", []), ("(L)", "LS", []), ("(list)", "LS", []),
        ("[1, 2] (LI)", "LI", [1, 2]), ('"1,2,3" (LI)', "LI", [1, 2, 3]), ('["a", "b"] (LS)', "LS", ["a", "b"]),
        ("[a, b] (LS)", "LS", ["a", "b"]), ('"a", "b c" (LS)', "LS", ["a", "b c"]),
        ("['a, b', 'c'] (LS)", "LS", ["a, b", "c"]), ('"a, b", "c" (LS)', "LS", ["a, b", "c"]),
        ('"" (Liprange)', "Liprange", []), ("10% (P)", "P", 0.1), ("0.5 (P)", "P", 0.5),
        ("10 usd (N)", "N", "10 USD"), ('"AAE=" (bytes)', "bytes", b"\x00\x01"), ("2026/11/24 (T)", "T", 1795478400),
        ('{"a": [1]} (dict)', "dict", {"a": [1]}), ("{} (json)", "json", {}), ("8080 (ipport)", "ipport", 8080),
        ("0 (ipport)", "ipport", 65535), ("null (json)", "json", {}), ('["", "5"] (LI)', "LI", [2147483647, 5]),
        ('[{"a": 1}] (Ldict)', "Ldict", [{"a": 1}]), ("\"'a'\" (S)", "S", "'a'"),
    ]
)  # fmt: skip
def test_an_expression_says_type_and_default(schema_from, expression, kind, default):
    (each,) = schema_from(f"field = {expression}").properties
    assert (each.kind.name, each.default) == (kind, default)
    assert type(each.default) is type(default)


@pytest.mark.parametrize(
    ("expression", "message"),
    [
        ('"open (S)', 'a " is not closed'), ("-5", "'-5' needs a type, as in: -5 (S)"),
        ("word", "'word' needs a type, as in: word (S)"),
        ("[1,2]", "'[1,2]' needs a type, as in: [1,2] (S)"),
        ("1.2.3", "the default must be a number, not the text '1.2.3'"),
        ("(S) word", "'word' is neither a type, nor a !reference, nor a # comment"),
        ("(strin)", "there is no type (strin); did you mean 'string'?"), ("(qqq)", "there is no type (qqq)"),
        ("(Lqqq)", "there is no type (lqqq)"), ("(acl)", "there is no type (acl)"),
        ("(duration)", "the type (duration) is not supported as a field: use (I) and say in the comment that"),
        ("(capnpbin)", "the type (capnpbin) is not supported as a field: use (bytes)"),
        ("(set)", "the type (set) is not supported as a field: use two (I) properties"),
        ("(yaml)", "the type (yaml) is not supported as a field: use (json)"),
        ("(msgpack)", "the type (msgpack) is not supported as a field: use (json) or (bytes)"),
        ('"a,b" (LE)', "a list of enumerations is not part of the language"),
        ("(O)", "(O) needs the schema of its objects, as in (O) !some.url.1"),
        ("(LO)", "(LO) needs the schema of its objects, as in (LO) !some.url.1"),
        ("(O) !", "a ! needs the url of a schema after it"),
        ("(S) !some.url.1", "a !reference needs (O) or (LO), not (S)"),
        ("!some.url.1", "a !reference needs (O) or (LO)"),
        ('"x" (O) !some.url.1', "the default cannot be combined with a reference: the text 'x'"),
        ("(E)", "an (E) lists its values"), ('"a,,b" (E)', "an (E) lists its values"),
        ('"a,B,b" (E)', "an (E) has a value twice; upper and lower case count as the same"),
        ('"a,mro" (E)', "an (E) has a value that Python reserves"),
        ('"a"b"c" (S)', 'the default "a"b"c" has quotes inside quotes'),
        ("3000000000 (I)", "the default must be from -2147483648 to 2147483647"),
        ("30/30/2026 (T)", "the default must be seconds since 1970"), ("+4h (T)", "the default must be a full date"),
        ("[1, x] (LI)", "the default must be a whole number, not the text 'x'"),
        ('"a" b (LS)', "the default must be a list"), ("[1] (dict)", "the default must be an object, not a list"),
        ("{ (json)", "the default must be JSON text"),
    ]
)  # fmt: skip
def test_an_expression_that_is_wrong_is_refused_with_its_line(schema_from, expression, message):
    with pytest.raises(SchemaError) as caught:
        schema_from("first = (S)", f"field = {expression}")
    (problem,) = caught.value.errors
    assert problem.message.startswith(message)
    assert (problem.path, problem.line, problem.source) == ("test.schema.1.field", 3, "<text>")


@pytest.mark.parametrize(
    "expression", ["(LO) !Some.Url.1", "(LO) ! some.url.1", '"Some.Url.1" (LO)', "(lo)!some.url.1 # x"]
)
def test_a_reference_may_be_written_in_several_ways(schema_from, expression):
    (each,) = schema_from(f"field = {expression}").properties
    assert (each.reference, each.kind.name, each.default) == ("some.url.1", "LO", [])


@pytest.mark.parametrize(
    ("key", "name", "index", "unique"),
    [
        ("plain", "plain", "", False), ("name", "name", "", True), ("one*", "one", "*", False),
        ("two**", "two", "**", False), ("two **", "two", "**", False), ("three***", "three", "***", False),
        ("&only", "only", "&", True), ("& only", "only", "&", True), ("name**", "name", "**", True),
        ("0 : first", "first", "", False), ("0: first**", "first", "**", False), ("0 :: &first", "first", "&", True),
    ]
)  # fmt: skip
def test_a_key_says_name_and_index(schema_from, key, name, index, unique):
    (each,) = schema_from(f"{key} = (S)").properties
    assert (each.name, each.index, each.unique) == (name, index, unique)


@pytest.mark.parametrize(
    ("key", "message"),
    [
        ("id", "the name 'id' is reserved"), ("a-b", "'a-b' is not"), ("a.b", "'a.b' is not"),
        ("a b", "'a b' is not"), ("1a", "'1a' is not"), ("é", "'é' is not"), ("", "'' is not"),
        ("class", "'class' is not"), ("__slots__", "'__slots__' is not"),
        ("a****", "the marker of 'a****' must be one of"), ("&a**", "the marker of '&a**' must be one of"),
    ]
)  # fmt: skip
def test_a_name_that_would_break_later_is_refused_at_once(schema_from, key, message):
    with pytest.raises(SchemaError) as caught:
        schema_from(f"{key} = (S)")
    assert caught.value.message.startswith(f"<text>:2: {message}")


@pytest.mark.parametrize(
    ("lines", "message"),
    [
        (["a = (S)", "a = (I)"], "'a' is defined twice, first on line 2"),
        (["0 : a = (S)", "b = (I)"], "has no number, but the line before it has"),
        (["0 : a = (S)", "0 : b = (I)"], "the number 0 is taken"),
        (["0 : a = (S)", "2 : b = (I)"], "the number 2 is taken or too high: 2 properties have 0 to 1"),
        (["a = (S)", "no property"], "'no property' is not a property"),
    ],
)
def test_lines_that_do_not_go_together_are_refused_at_the_second(schema_from, lines, message):
    with pytest.raises(SchemaError) as caught:
        schema_from(*lines)
    (problem,) = caught.value.errors
    assert problem.message.startswith(message)
    assert problem.line == 3


def test_numbered_lines_may_follow_plain_ones_in_any_order(schema_from):
    schema = schema_from("a = (S)", "2 : b = (S)", "1 : c = (S)")
    assert schema.to_json(schema.new()) == '{"a": "", "b": "", "c": ""}'


def test_a_docstring_is_cut_into_its_blocks():
    """The help is what remains."""
    blocks = read_blocks(DOCSTRING)
    assert blocks.input == SchemaBlock("node_id = (S)  # a node\nepoch = (I)", 5)
    assert (blocks.output, blocks.acl) == (SchemaBlock("!some.url.1", 10), SchemaBlock("admin", 18))
    help_text = "List reservations.\n\nEvery filter may be empty.\n\n```python\nask({})\n```\n\nRules: docs."
    assert blocks.help == help_text


@pytest.mark.parametrize(
    ("docstring", "line", "message"),
    [
        ("Help.\n```in\na = (S)", 2, "the block 'in' is not closed"),
        ("```in\na = (S)\n'''", 1, "the block 'in' is not closed"),
        ("```in\n```\n```in\n```", 3, "there are two blocks 'in'"),
    ],
)
def test_blocks_that_do_not_fit_are_refused(docstring, line, message):
    with pytest.raises(SchemaError) as caught:
        read_blocks(docstring)
    (problem,) = caught.value.errors
    assert (problem.line, problem.message) == (line, message)


def test_no_sign_but_a_line_feed_ends_a_line():
    for sign in "\r\x0b\x0c\x1c\x85\u2028\u2029":
        with pytest.raises(SchemaError) as caught:
            read_blocks(f"Help {sign} goes on.\n```in\na = (S)  # {sign}\n```\n```out")
        assert [problem.line for problem in caught.value.errors] == [5]
