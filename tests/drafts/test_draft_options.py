"""Options as people write them in a container: Compose's forms, variables, and local files."""

import json
import os
from contextlib import suppress

import pytest
import tomlkit
from hypothesis import given
from hypothesis import strategies as st

from workloadmanager.drafts import OPTIONS
from workloadmanager.errors import InputError, Unavailable
from workloadmanager.rules import EmbeddedFile, Healthcheck, RegistryLogin
from workloadmanager.signing import unseal

from .conftest import HEAD, NODE, container_with

SECRET = 'it\'s $a "secret"'  # noqa: S105 - of a grid that lives as long as its test


@pytest.mark.parametrize(
    ("written", "field", "meant"),
    [
        ("Name: db", "name", "db"),
        ("aliases: postgres", "aliases", ("postgres",)),
        ("command: -c 'a b'  c", "command", ("-c", "a b", "c")),
        ("command: [sleep, 010, no]", "command", ("sleep", "010", "no")),
        ("command: []", "command", ()),
        ("command: sh -c 'echo $HOME && ls'", "command", ("sh", "-c", "echo $HOME && ls")),
        ("command: sh -c 'echo $$HOME $${HOME} $$$$'", "command", ("sh", "-c", "echo $HOME ${HOME} $$")),
        (r'command: sh -c "echo \$HOME \\"', "command", ("sh", "-c", "echo $HOME \\")),
        ("command: |\n  serve \\\n  --url http://a/?b&c", "command", ("serve", "--url", "http://a/?b&c")),
        ("entrypoint: [tini, --]", "entrypoint", ("tini", "--")),
        ("user: 1000:1000", "user", "1000:1000"),
        ("working-dir: /app", "working_dir", "/app"),
        ("init: yes", "init", True),
        ("shm_size: 256m", "shm_size", 256 * 2**20),
        ("shm_size: 1.5gb", "shm_size", 1536 * 2**20),
        ("shm_size: 67108864", "shm_size", 64 * 2**20),
        ("tmpfs: /run:size=16m", "tmpfs", ("/run:size=16m",)),
        ("restart: no", "restart", "no"),
        ("restart: on-failure", "restart", "on-failure"),
        ("name: a\nrestart: unless-stopped", "restart", "always"),
        ("capacity: {cpu: 0.25}", "millicores", 250),
        ("capacity: {cpu: '0,5'}", "millicores", 500),
        ("capacity: {cpu: 1250m}", "millicores", 1250),
        (
            "healthcheck: curl -f localhost || exit 1",
            "healthcheck",
            Healthcheck(("CMD-SHELL", "curl -f localhost || exit 1")),
        ),
        ("healthcheck: [redis-cli, ping]", "healthcheck", Healthcheck(("CMD", "redis-cli", "ping"))),
        ("healthcheck: {disable: true}", "healthcheck", Healthcheck(("NONE",))),
        ("healthcheck: {timeout: 500ms, retries: 5}", "healthcheck", Healthcheck(timeout=0.5, retries=5)),
        ("healthcheck: {test: [CMD, a], interval: 1m30s}", "healthcheck", Healthcheck(("CMD", "a"), interval=90)),
        ("files: {/a: {content: $b, mode: 600}}", "files", {"/a": EmbeddedFile(b"$b", 0o600)}),
    ],
)
def test_an_option_is_read_as_compose_writes_it(shared, written, field, meant):
    (options,) = shared.container(written).options
    assert getattr(options, field) == meant


@pytest.mark.parametrize(
    "written", ["[db]", "db", "{db: }", "{db: service_started}", "{db: {condition: service_started}}"]
)
def test_dependencies_are_a_list_or_a_table(shared, written):
    text = container_with(f"depends_on: {written}") + "  - {name: db, flist: postgres}\n"
    assert shared.register(text, dry_run=True).options[0].depends_on == {"db": "service_started"}


@pytest.mark.parametrize("name", ["order.toml", "order.json"])
def test_toml_and_json_have_the_same_options_with_their_own_types(shared, name):
    container = {"flist": "nginx", "user": 1000, "init": True, "restart": False, "command": ["sleep", 5]}
    container |= {"capacity": {"cpu": 1.5}, "healthcheck": {"test": "true", "interval": 5}}
    order = {"customer_tid": 1, "expiration_reservation": "30 days", "containers": [container]}
    made = shared.register((json if name.endswith("json") else tomlkit).dumps(order), name, dry_run=True)
    (options,) = made.options
    assert (options.user, options.init, options.restart, options.command) == ("1000", True, "no", ("sleep", "5"))
    assert (made.data.containers[0].capacity.cpu, options.millicores, options.healthcheck.interval) == (2, 1500, 5)


def test_options_that_say_nothing_need_no_node_with_options(shared):
    assert shared.container("restart: always\ninit: no\naliases: []\ncommand:\ncapacity: {cpu: 2.0}").public is None


def test_a_string_entrypoint_stays_in_the_model_and_reads_no_variable(shared):
    made = shared.container("entrypoint: sh -c 'echo ${HOME} $$'", variables={"HOME": "/home/alice"})
    assert (made.data.containers[0].entrypoint, made.public) == ("sh -c 'echo ${HOME} $$'", None)


@pytest.mark.parametrize(
    ("written", "path", "said"),
    [
        ("command: migrate && serve", "command", "has &&, which only a shell understands"),
        ("command: echo 'a", "command", "quotation mark that is not closed"),
        ("command: [echo, a: b]", "command", "put each in quotes"),
        ("command: echo ${HOME}", "command", "HOME is not set: export HOME=…, or write $${HOME}"),
        ("command: echo ${A%b}", "command", "write $${ to keep it"),
        ("shm_size: 256", "shm_size", "has no unit"),
        ("restart: on-failure:3", "restart", "is none of always, unless-stopped, no, on-failure and unless-done"),
        ("init: perhaps", "init", "must be yes or no"),
        ("capacity: {cpu: 0.001}", "capacity.cpu", "less than the minimum"),
        ("capacity: {cpu: 0.3333}", "capacity.cpu", "write 0.333"),
        ("healthcheck: {intervall: 5s}", "healthcheck.intervall", "did you mean 'interval'?"),
        ("healthcheck: {interval: soon}", "healthcheck.interval", "is not a duration"),
        ("depends_on: {db: healthy}", "depends_on.db", "is none of service_started"),
        ("depends_on: [db]", "depends_on.db", "no container of this reservation has this name"),
        ("name: my db", "name", "not a host name"),
        ("files: [a]", "files", "must contain paths with local files"),
        ("files: {a.conf: {content: b}}", "files.a.conf", "is not an absolute path"),
        ("files: {/a: ./missing}", "files./a", "No such file"),
        ("files: {/a: .}", "files./a", "of a folder, name each file"),
        ("volumes: [./html:/html]", "volumes", "send small files with files"),
        ("volumes: [data:/data:ro]", "volumes", "a mount has no options"),
        ("volumes: [data:/data]", "volumes[0].volume_id", 'no volume has the name "data"'),
        ("registry_login: {username: a, password: hunter2}", "registry_login", "needs a password from a variable"),
        ("registry_login: yes", "registry_login", "you are not logged in to docker.io"),
        ("secret_environment: {A: $B}", "secret_environment", "write ${NAME}"),
        ("secret_environment: {A: '${B}${C}'}", "secret_environment.A", "the variables B, C are not set"),
        ("secret_environment: {A: '${B:-}'}", "secret_environment.A", "is empty"),
    ],
)
def test_a_wrong_option_is_the_only_error_and_has_its_line(shared, written, path, said):
    (problem,) = shared.problems_of(container_with(written))
    assert (problem.path, problem.line) == (f"containers[0].{path}", 5)
    assert said in problem.message


@pytest.mark.parametrize(
    ("text", "said"),
    [
        (container_with("secret_environment: {A: ${A}}"), "put a variable into quotes"),
        ("description:\xa0shop\n\ncontainers: []", "there is a no-break space"),
    ],
)
def test_yaml_that_looks_right_is_refused_with_its_cause(shared, text, said):
    assert said in shared.problems_of(text)[0].message


ANYTHING = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False) | st.text("a/:${}'0.5m\0 ", max_size=8),
    lambda parts: (
        st.lists(parts, max_size=2)
        | st.dictionaries(st.sampled_from(["test", "cpu", "content", "mode", "condition", "password", "/a"]), parts)
    ),
    max_leaves=4,
)


@given(
    st.dictionaries(st.sampled_from([*OPTIONS["containers"], "capacity", "volumes", "secret_environment"]), ANYTHING)
)
def test_any_value_is_read_or_refused(shared, fields):
    order = {"customer_tid": 1, "expiration_reservation": "+30d", "containers": [{"flist": "nginx", **fields}]}
    with suppress(InputError, Unavailable):
        assert shared.register(json.dumps(order), "order.json", dry_run=True).data.containers


def test_the_errors_of_the_file_and_of_the_server_come_together(shared):
    text = container_with("name: web\nshm_size: much\ncommand: ${A}\nuser: a b") + "  - {name: WEB, flist: redis}\n"
    found = shared.problems_of(text)
    assert [each.line for each in found] == [6, 7, 8, 9]
    assert found[-1].message.startswith("containers[0].name has the name")


def test_a_variable_is_read_and_sealed_also_inside_a_value(shared):
    made = shared.container("secret_environment: {URL: 'db://a:${PW}@db/${DB:-shop}'}", variables={"PW": SECRET})
    assert unseal(NODE, made.data.containers[0].secret_environment["URL"]) == f"db://a:{SECRET}@db/shop"
    assert "the variables PW, DB" in made.remarks[0]


def test_the_password_of_a_zdb_can_be_a_variable(shared):
    made = shared.register(HEAD + "zdbs: [{size: 1, password: '${PW}'}]", variables={"PW": SECRET}, dry_run=True)
    assert unseal(NODE, made.data.zdbs[0].password) == SECRET


def test_commands_with_a_variable_are_sealed_and_its_value_stays_one_argument(shared):
    written = "command: serve --key ${PW}\nentrypoint: [tini]\nhealthcheck: [check, '${PW}']"
    made = shared.container(written, variables={"PW": SECRET})
    assert made.public[0].keys() == {"workload_id", "entrypoint", "sealed"}
    assert (made.options[0].command, made.options[0].healthcheck.test[2]) == (("serve", "--key", SECRET), SECRET)


def test_a_login_in_the_file_is_sealed_and_the_customer_is_told(shared):
    made = shared.container("registry_login: {username: alice, password: '${PW}'}", variables={"PW": SECRET})
    assert (made.public[0].keys(), made.options[0].registry_login) == (
        {"workload_id", "sealed"},
        RegistryLogin("alice", SECRET),
    )
    assert "Your login alice at docker.io is sent to the node: use a token that can only pull" in made.remarks[1]


def test_environment_reads_no_variable_and_says_so(shared):
    made = shared.container("environment: {PW: '${PW}'}", variables={"PW": SECRET})
    assert made.data.containers[0].environment == {"PW": "${PW}"}
    assert "only secret_environment reads variables" in made.remarks[0]


def test_files_are_sealed_byte_for_byte_and_stay_executable(shared):
    (shared.folder / "a.bin").write_bytes(b"\xff\r\n")
    (shared.folder / "run.sh").touch(mode=0o700)
    made = shared.container("files: {/etc/a: a.bin, /run.sh: ./run.sh}")
    assert made.options[0].files == {"/etc/a": EmbeddedFile(b"\xff\r\n", 0o644), "/run.sh": EmbeddedFile(b"", 0o755)}
    assert ("files" in made.public[0], "the files a.bin, ./run.sh" in made.remarks[0]) == (False, True)


@pytest.mark.parametrize("name", ["../key", "link", "{outside}", "~/key"])
def test_no_file_outside_the_folder_is_read(grid, name):
    outside, grid.folder = grid.folder / "key", grid.folder / "order"
    outside.write_text("private")
    grid.folder.mkdir()
    (grid.folder / "link").symlink_to(outside)
    (problem,) = grid.problems_of(container_with(f"files:\n  /a: {name.format(outside=outside)}"))
    assert (problem.line, "is outside the folder" in problem.message) == (6, True)


def test_a_pipe_is_not_waited_for(shared):
    os.mkfifo(shared.folder / "pipe")
    assert "regular file" in shared.problems_of(container_with("files: {/a: pipe}"))[0].message


def test_files_can_have_128_kib_together(shared):
    (shared.folder / "half").write_bytes(bytes(64 * 1024))
    assert len(shared.container("files: {/a: half, /b: half}").options[0].files) == 2
    (problem,) = shared.problems_of(container_with("files: {/a: half, /b: half, /c: {content: x}}"))
    assert (problem.path, "the most is 131072" in problem.message) == ("containers[0].files", True)


def test_json_can_have_the_list_of_options_as_the_call_takes_it(shared):
    options = [{"workload_id": 1, "name": "web"}]
    order = {
        "customer_tid": 1,
        "expiration_reservation": "+30d",
        "containers": [{"flist": "nginx"}],
        "options": options,
    }
    assert shared.register(json.dumps(order), "order.json", dry_run=True).public == options
