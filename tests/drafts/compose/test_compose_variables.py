"""Variables in a Compose project: interpolation, ``.env``, ``env_file``, and what is sealed."""

import json

import pytest
from hypothesis import given
from hypothesis import strategies as st
from support.composing import one, problems_of, project_of, service_with

from workloadmanager.errors import InputError

SHELL = {"SET": "one", "EMPTY": ""}
TEXTS = st.text(st.characters(codec="utf-8", exclude_characters="\0\r"), max_size=30)
SIGNS = st.lists(st.sampled_from([*"${}:-+?'\"\\#= \n", "SET", "${"]), max_size=12).map("".join)


def reading(written):
    return f"environment: {{V: {json.dumps(written)}}}"


@pytest.mark.parametrize(
    ("written", "value"),
    [
        ("$SET/${SET}s", "one/ones"),
        ("[$UNSET${UNSET}]", "[]"),
        ("${SET:-d} ${EMPTY:-d} ${UNSET:-d}", "one d d"),
        ("${SET-d} ${EMPTY-d} ${UNSET-d}", "one  d"),
        ("${SET:+a}|${EMPTY:+a}|${UNSET:+a}", "a||"),
        ("${SET+a}|${EMPTY+a}|${UNSET+a}", "a|a|"),
        ("${SET:?no}${EMPTY?no}", "one"),
        ("${UNSET:-${EMPTY:-$SET}}", "one"),
        ("${SET:-${UNSET:?only if it is used}}", "one"),
        ('${UNSET:-{"a": {"b": 1}}}', '{"a": {"b": 1}}'),
        ("$$SET $${SET} $$$SET", "$SET ${SET} $one"),
        ("5$ $1 $", "5$ $1 $"),
    ],
)
def test_each_form_of_interpolation_gives_what_compose_gives(written, value):
    assert one(reading(written), environ=SHELL).environment == {"V": value}


@pytest.mark.parametrize(
    "written", ["${", "${}", "${1}", "${SET:0:3}", "${UNSET?}", "${EMPTY:?}", "${U:-" * 20 + "}" * 20]
)
def test_a_variable_that_cannot_be_read_is_refused_without_the_text_around_it(written):
    (refusal,) = problems_of(service_with(reading(f"hunter2{written}")), environ=SHELL)
    assert (refusal.path, refusal.line) == ("services.web.environment.V", 4)
    assert "hunter2" not in refusal.message


@given(TEXTS)
def test_a_value_arrives_as_it_is_whatever_it_has(value):
    service = one("environment: [A=$V, V]\ncommand: ['${V}']", environ={"V": value})
    assert (service.environment, service.settings["command"]) == ({"A": value, "V": value}, [value])


@given(SIGNS)
def test_doubled_dollar_signs_keep_any_text(text):
    assert one(reading(text.replace("$", "$$")), environ=SHELL).environment == {"V": text}


@given(SIGNS, SIGNS)
def test_any_signs_are_read_or_refused_with_a_line(written, dotenv):
    try:
        one(f"{reading(written)}\ncommand: {json.dumps(written)}", {".env": f"A={dotenv}"}, environ=SHELL)
    except InputError as error:
        problems = error.problems
    else:
        problems = ()
    assert all(each.source and each.line for each in problems)


@given(
    TEXTS,
    st.sampled_from(["utf-8", "utf-8-sig", "utf-16", "utf-16-be", "utf-32"]),
    st.sampled_from(["\n", "\r\n", "\r"]),
)
def test_a_file_of_variables_can_have_any_encoding_and_line_ending(value, encoding, ending):
    quoted = value.replace("\\", "\\\\").replace('"', '\\"').replace("$", "\\$")
    saved = f'A="{quoted}"\nB=2\n'.replace("\n", ending).encode(encoding)
    assert one("env_file: .env\nenvironment: [C=$A]", {".env": saved}).environment == {"A": value, "B": "2", "C": value}


def test_a_file_of_variables_is_read_as_people_write_it():
    lines = r"""
        # a comment
        export PLAIN = two words   # and a comment
        HASH=a#b
        COLOUR= #fff
        SINGLE='$SET \n # it\'s'
        DOUBLE="$SET\t\"${PLAIN}\" \$SET" # a comment
        YAML: 1
        LINES="a
b"
        SET
        UNSET
    """
    assert one("env_file: [{path: ./app.env}]", {"app.env": lines}, environ=SHELL).environment == {
        "PLAIN": "two words",
        "HASH": "a#b",
        "COLOUR": "#fff",
        "SINGLE": r"$SET \n # it's",
        "DOUBLE": 'one\t"two words" $SET',
        "YAML": "1",
        "LINES": "a\nb",
        "SET": "one",
    }
    assert one("env_file: [{path: a, format: raw}]", {"a": "# b\nA='$B' # c"}).environment == {"A": "'$B' # c"}


def test_each_wrong_line_of_a_file_of_variables_is_named_but_not_quoted():
    found = problems_of(service_with(""), {".env": "A=1\nhunter2 is the password\nB='hunter2\nC=${\n"})
    assert [each.place for each in found] == [".env:2", ".env:3", ".env:4"]
    assert "hunter2" not in str(found)
    assert problems_of(service_with(""), {".env": "A=1\nB=é".encode("latin-1")})[0].place == ".env:2"


def test_the_shell_wins_over_dotenv_and_environment_over_the_files_in_their_order():
    files = {".env": "SET=two\nDOT=dot", "a.env": "A=1\nB=1\nC=1", "b.env": "B=2$A\nC=2"}
    service = one("environment: [C=$SET $DOT]\nenv_file: [a.env, b.env]", files, environ=SHELL)
    assert service.environment == {"A": "1", "B": "21", "C": "one dot"}


def test_values_stay_as_they_were_typed():
    typed = {"A": "1.10", "B": "True", "C": "010", "D": "no", "E": "22:22", "F": "2027-01-31"}
    assert one("environment:\n" + "".join(f"  {name}: {each}\n" for name, each in typed.items())).environment == typed


def test_only_the_variables_of_the_shell_that_arrive_are_listed_and_never_the_programs_own():
    shell = dict.fromkeys(["NAMED", "PASSED", "THROUGH", "IN_LABEL", "UNUSED", "WORKLOADMANAGER_PASSPHRASE"], "x")
    fields = "environment: [A=$NAMED$DOT, PASSED, B=$WORKLOADMANAGER_PASSPHRASE]\nlabels: [$IN_LABEL]"
    project = project_of(service_with(fields), {".env": "DOT=$THROUGH\nOTHER=$UNUSED"}, environ=shell)
    assert (project.shell_variables, project.files) == (["NAMED", "PASSED", "THROUGH"], [".env"])
    assert project.services["web"].environment == {"A": "xx", "PASSED": "x", "B": ""}


def test_a_command_is_sealed_if_it_reads_a_variable():
    fields = "entrypoint: [run, $$HOME]\ncommand: --password $SET\nhealthcheck: {test: 'ping ${UNSET:-x}', retries: 2}"
    options = one(fields, environ=SHELL).options()
    assert options.public == {
        "name": "web",
        "entrypoint": ["run", "$HOME"],
        "restart": "unless-done",
        "millicores": 250,
    }
    assert options.secret == {
        "command": ["--password", "one"],
        "healthcheck": {"test": ["CMD-SHELL", "ping x"], "retries": 2},
    }
    assert "one" not in str(options.outline)


def test_a_variable_that_is_not_set_is_told_from_an_empty_one():
    fields = "environment: [A=$EMPTY, B=$UNSET, 'C=$SET:${PORT:-80}', D=$DOT, PASSED, E=plain]"
    project = project_of(service_with(fields), {".env": "DOT=x$INNER"}, environ=SHELL)
    assert {each.name: (each.written, each.given, each.unset) for each in project.readings} == {
        "A": ("$EMPTY", {"EMPTY": ""}, ()),
        "B": ("$UNSET", {}, ("UNSET",)),
        "C": ("$SET:${PORT:-80}", {"SET": "one"}, ("PORT",)),
        "D": ("$DOT", {"DOT": "x"}, ("INNER",)),
        "PASSED": ("${PASSED}", {}, ("PASSED",)),
    }
    assert [each.message.split()[2] for each in project.notes] == ["UNSET", "INNER", "PASSED"]
    assert "PASSED" not in project.services["web"].environment


def test_what_a_second_computer_lacks_is_refused_unless_a_reservation_may_have_it():
    fields = "env_file: prod.env\nenvironment: ['A=${TOKEN:?}']\nvolumes: [./tls.key:/tls.key]"
    readings = project_of(service_with(fields), may_keep=True).readings
    assert [(each.field, each.name, each.unset) for each in readings] == [
        ("env_file", "", ("prod.env",)),
        ("environment", "A", ("TOKEN",)),
        ("files", "/tls.key", ("./tls.key",)),
    ]
    assert tuple(each.refusal for each in readings) == problems_of(service_with(fields))
    assert problems_of(service_with("user: ${WHO:?}"), may_keep=True)[0].path == "services.web.user"


def test_an_optional_file_of_variables_can_be_missing():
    (note,) = project_of(service_with("env_file: [{path: local.env, required: false}]")).notes
    assert note.path == "services.web.env_file[0]"


def test_an_image_names_the_variable_that_it_lacks():
    assert "variable TAG" in problems_of("services:\n  web:\n    image: app:$TAG\n")[0].message


@pytest.mark.parametrize("entry", ["A: b", "A = b", "=b", "A=$LONG", "A=$BYTES", '"A=\\0"'])
def test_a_variable_that_no_container_can_have_is_refused(entry):
    shell = {"LONG": "x" * 8145, "BYTES": "\udce9"}
    (refusal,) = problems_of(service_with(f"environment:\n  - {entry}"), environ=shell)
    assert (refusal.path, refusal.line) == ("services.web.environment[0]", 5)


def test_variables_that_repeat_each_other_are_refused_before_they_fill_the_memory():
    lines = "V0=x\n" + "".join(f"V{n + 1}=$V{n}$V{n}\n" for n in range(60))
    assert problems_of(service_with(""), {".env": lines})[0].place == ".env:20"
    assert "256 KiB" in problems_of(service_with(""), {".env": "#" * (2**18 + 1)})[0].message
