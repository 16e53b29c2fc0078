"""The keys of a Compose file: what is taken, what gets a note, and what is refused."""

import json

import pytest
from support.composing import one, problems_of, project_of, service_with

from workloadmanager.drafts import Choices, is_compose, read_compose, reservation_name
from workloadmanager.drafts.compose._spec import read_project_spec
from workloadmanager.errors import InputError, Problem

APP = """\
name: Choir Site
x-usual: &usual
  restart: unless-stopped
  environment: {TZ: Europe/Oslo}
services:
  web:
    <<: *usual
    image: nginx:1.27
    ports: ["8080:80"]
    depends_on:
      db: {condition: service_healthy}
  db:
    <<: *usual
    image: postgres:15
    environment:
      - POSTGRES_PASSWORD=${PASSWORD}
      - EMPTY=
    command: postgres -c max_connections=50
    healthcheck: {test: pg_isready, interval: 1m30s, retries: 3}
    mem_limit: 512m
    cpus: 1.5
    volumes: [rows:/var/lib/postgresql/data]
volumes:
  rows:
"""


def test_a_project_gives_the_data_and_the_options_of_a_reservation():
    project = project_of(APP, environ={"PASSWORD": "pa$$word", "UNNAMED": "x"})
    spec = read_project_spec(project)
    options = {(each.kind, each.index): each.options for each in spec.workloads}
    assert list(options) == [("containers", 0), ("containers", 1), ("volumes", 0)]
    web, db = (each.fields | {"secret_environment": each.secrets} for each in spec.select("containers"))
    assert (project.name, project.shell_variables) == ("choirsite", ["PASSWORD"])
    assert (web["flist"], web["secret_environment"]) == ("docker://docker.io/library/nginx:1.27", {"TZ": "Europe/Oslo"})
    assert (db["environment"], db["secret_environment"]) == ({"EMPTY": ""}, {"POSTGRES_PASSWORD": "pa$$word"})
    assert (web["capacity"], db["capacity"]) == ({"cpu": 1, "memory": 1024}, {"cpu": 2, "memory": 512})
    assert db["volumes"] == [{"volume_id": "rows", "mountpoint": "/var/lib/postgresql/data"}]
    assert [each.fields for each in spec.select("volumes")] == [{"size": 5}]
    assert [written.public for written in options.values()] == [
        {"name": "web", "depends_on": {"db": "service_healthy"}, "millicores": 250},
        {
            "name": "db",
            "command": ["postgres", "-c", "max_connections=50"],
            "healthcheck": {"test": ["CMD-SHELL", "pg_isready"], "interval": 90, "retries": 3},
            "millicores": 1500,
        },
        {"name": "rows"},
    ]
    assert [each.stated for each in project.services.values()] == [set(), {"cpu", "memory"}]
    assert json.loads(json.dumps(project.as_dict()))["services"]["web"]["ports"] == ["80/tcp"]


@pytest.mark.parametrize(
    "saved",
    [
        APP.replace("\n", "\r\n"),
        APP.replace("\n", "\r"),
        f"\ufeff{APP}",
        f"---\n{APP}...\n",
        f"```yaml\n{APP}```\n",
        APP.replace("\n", " \t\n"),
        APP.replace("\n", "\n\t\n"),
        APP.replace("image: ", "image:\t"),
        "".join(f"  {line}\n" for line in APP.splitlines()),
        f"x-first: &usual {{}}\nversion: '3.8'\n{APP}",
    ],
    ids=["crlf", "cr", "bom", "marks", "fence", "blanks", "blank-lines", "tab", "indented", "anchor-again"],
)
def test_a_file_as_people_save_it_gives_the_same(saved):
    assert is_compose(saved, "app.yaml")
    assert project_of(saved).as_dict()["services"] == project_of(APP).as_dict()["services"]


def test_json_is_read_with_its_lines():
    text = json.dumps({"services": {"web": {"image": "nginx", "init": True, "privileged": True}}}, indent="\t")
    assert is_compose(text, "app.json")
    assert [(each.path, each.line) for each in problems_of(text)] == [("services.web.privileged", 6)]


def test_an_order_file_is_no_compose_file():
    assert not is_compose("containers:\n  - flist: example/services\n", "order.yaml")
    assert not is_compose('[[containers]]\nflist = "example/services"\n', "order.toml")
    assert is_compose("services:\n  web: [", "broken.yaml")
    assert "is service meant" in problems_of("service:\n  web: {image: nginx}\n")[0].message


@pytest.mark.parametrize(
    ("fields", "settings"),
    [
        (
            r"""command: sh -c "echo \"a b\" \$$HOME" '' x\ y""",
            {"command": ["sh", "-c", 'echo "a b" $HOME', "", "x y"]},
        ),
        ("command: |\n  serve \\\n    --port 80", {"command": ["serve", "--port", "80"]}),
        ("command: [sleep, 1.10, True]", {"command": ["sleep", "1.10", "True"]}),
        ("entrypoint: ''\ncommand:", {"entrypoint": []}),
        ("user: 1000:1000\nworking_dir: /app\ninit: yes", {"user": "1000:1000", "working_dir": "/app", "init": True}),
        ("user: ${UID}:${GID}\ninit: false", {}),
        ("security_opt: ['no-new-privileges:true']", {"no_new_privileges": True}),
        ("security_opt: [no-new-privileges]", {"no_new_privileges": True}),
        ("security_opt: [no-new-privileges=true, 'no-new-privileges:False']", {}),
        ("shm_size: 1gb", {"shm_size": 2**30}),
        ("stop_grace_period: 1m30s\nstop_signal: int", {"stop_grace_period": 90, "stop_signal": "SIGINT"}),
        ("hostname: rabbit", {"hostname": "rabbit", "aliases": ["rabbit"]}),
        ("restart: no", {"restart": "no"}),
        ("restart: on-failure:3", {"restart": "on-failure", "max_restarts": 3}),
        ("restart: no\ndeploy: {restart_policy: {condition: any}}", {}),
        ("deploy: {restart_policy: {condition: any}}\nrestart: no", {}),
        (
            "deploy: {restart_policy: {condition: on-failure, max_attempts: 2}}\nrestart: always",
            {"restart": "on-failure", "max_restarts": 2},
        ),
        ("deploy: {replicas: 1, restart_policy: {condition: none}}", {"restart": "no"}),
        ("healthcheck: {disable: true, test: ls}", {"healthcheck": {"test": ["NONE"]}}),
        ("healthcheck: {timeout: 500ms}", {"healthcheck": {"test": [], "timeout": 0.5}}),
        ("healthcheck: {test: [CMD-SHELL, a, b]}", {"healthcheck": {"test": ["CMD", "/bin/sh", "-c", "a", "b"]}}),
        ("container_name: site\nhostname: web\nnetworks: {default: {aliases: [www]}}", {"aliases": ["site", "www"]}),
        ("expose: [80]\nx-mine: 1\nprivileged: false\ndevices: []\ncap_add: [CHOWN]\nnetwork_mode: bridge", {}),
    ],
)
def test_a_key_is_taken_in_each_of_its_forms(fields, settings):
    assert one(fields).settings == settings


def test_ports_are_those_of_the_container():
    ports = "ports: [80, '[::1]:8443:443', '53:53/UDP', '1-2:7000-7001', {target: 22, published: 2222}, '${P:-1}:80']"
    assert one(ports).ports == ["80/tcp", "443/tcp", "53/udp", "7000/tcp", "7001/tcp", "22/tcp"]


@pytest.mark.parametrize(
    ("fields", "millicores", "memory"),
    [
        ("deploy: {resources: {limits: {cpus: '0.50', memory: 1.5G}}}", 500, 1536),
        ("cpus: 1.500\nmem_limit: 268435456", 1500, 256),
        ("cpus: 0.001", 10, 1024),
        ("cpus: 0\nmem_limit: 0", 250, 1024),
    ],
)
def test_limits_are_the_sizes(fields, millicores, memory):
    service = one(fields)
    assert (service.millicores, service.memory) == (millicores, memory)


@pytest.mark.parametrize(
    "fields",
    [
        "ports: [80]",
        "labels: {a: '${NEEDED:?}'}",
        "stop_grace_period: 1h",
        "cap_add: [CAP_IPC_LOCK]",
        "platform: linux/amd64",
        "hostname: not a name",
        "deploy: {resources: {reservations: {memory: 1g}}}",
        "volumes: ['/etc/localtime:/etc/localtime:ro']",
    ],
)
def test_what_works_otherwise_than_in_docker_gets_a_note_with_its_line(fields):
    (note,) = project_of(service_with(fields)).notes
    assert (note.source, note.line) == ("compose.yaml", 4)
    assert note.path.startswith(f"services.web.{fields.partition(':')[0]}")


@pytest.mark.parametrize(
    ("fields", "way_round"),
    [
        ("privileged: true", "service with Docker"),
        ("devices: [/dev/kvm]", "service with Docker"),
        ("sysctls: {net.ipv4.ip_forward: 1}", "service with Docker"),
        ("cap_add: [NET_ADMIN]", "service with Docker"),
        ("security_opt: [seccomp=unconfined]", "service with Docker"),
        ("network_mode: host", "service with Docker"),
        ("deploy: {resources: {reservations: {devices: [{driver: gpu}]}}}", "service with Docker"),
        ("ipc: host", "shm_size"),
        ("group_add: [70000]", "up to 65535"),
        ("group_add: [keep-groups]", "name of a group"),
        ("network_mode: service:vpn", "by their names"),
        ("networks: {default: {ipv4_address: 10.0.0.2}}", "by its name"),
        ("extends: {service: other}", "docker compose config"),
        ("volumes_from: [other]", "both services"),
        ("external_links: ['pg-db-1:db']", "--join NETWORK"),
        ("deploy: {replicas: 3}", "copy the service"),
        ("scale: 0", "profile"),
        ("platform: windows/amd64", "Linux"),
        ("enviroment: [A=b]", "did you mean environment?"),
        ("healthcheck: {intervall: 5s}", "did you mean interval?"),
        ("healthcheck: {interval: soon}", "30s"),
        ("healthcheck: {test: [curl, localhost]}", "CMD"),
        ("command: migrate && serve", "sh -c"),
        ("command: echo 'a", "not closed"),
        ("command: [echo, a: b]", "quotes"),
        ("restart: sometimes", "unless-stopped"),
        ("ports: [http]", "8080:80"),
        ("ports: [70000]", "8080:80"),
        ("mem_limit: 512", "512m"),
        ("cpus: many", "0.25"),
        ("working_dir: app", "absolute"),
        ("user: a b", "1000:1000"),
        ("depends_on: [wep]", "did you mean 'web'?"),
        ("depends_on: [web]", "web waits for web"),
        ("environment: [RESOLVER=127.0.0.11]", "without a resolver"),
        ("x-workloadmanager: {for: 30d}", "top level"),
    ],
)
def test_what_cannot_run_is_refused_with_its_line_and_a_way_round(fields, way_round):
    (refusal,) = problems_of(service_with(fields))
    assert (refusal.source, refusal.line) == ("compose.yaml", 4)
    assert refusal.path.startswith(f"services.web.{fields.partition(':')[0]}")
    assert way_round in refusal.message


def test_all_refusals_come_at_once_in_the_order_of_their_lines():
    text = "include: [a.yaml]\nservices:\n  a:\n    pid: host\n  b:\n  c:\n    image: Redis\n    ports: {a: b}\n"
    assert [(each.line, each.path) for each in problems_of(text)] == [
        (1, "include"),
        (3, "services.a"),
        (4, "services.a.pid"),
        (5, "services.b"),
        (7, "services.c.image"),
        (8, "services.c.ports"),
    ]


def test_a_merged_key_has_the_line_of_its_anchor_and_an_own_one_its_own():
    text = "x-a: &a\n  pid: host\n  ipc: host\nservices:\n  web:\n    ipc: host\n    <<: [*a]\n    image: nginx\n"
    assert [(each.line, each.path) for each in problems_of(text)] == [(2, "services.web.pid"), (6, "services.web.ipc")]


@pytest.mark.parametrize("name", ["_web", "web-", "123", "localhost", "a" * 64, "DB"])
def test_a_service_whose_name_is_no_host_name_has_to_be_renamed(name):
    (refusal,) = problems_of(f"services:\n  db: {{image: redis}}\n  {name}: {{image: nginx}}\n")
    assert (refusal.line, refusal.message.partition(":")[0]) == (3, "rename this service")


def test_a_link_is_a_name_and_a_dependency_and_a_name_belongs_to_one_service():
    project = project_of(service_with("links: ['db:sql']\nhostname: db") + "  db: {image: redis}\n")
    assert [each.settings for each in project.services.values()] == [
        {"depends_on": {"db": "service_started"}},
        {"aliases": ["sql"]},
    ]
    assert [each.path for each in project.notes] == ["services.web.hostname"]


def test_a_service_that_another_waits_to_end_runs_once():
    waiting = service_with("depends_on: {job: {condition: service_completed_successfully}}")
    assert project_of(f"{waiting}  job: {{image: a}}\n").services["job"].settings == {"restart": "no"}
    project = project_of(f"{waiting}  job: {{image: a, restart: always}}\n")
    assert project.services["job"].settings == {"restart": "on-failure"}
    assert [each.path for each in project.notes] == ["services.job.restart"]


def test_nothing_waits_for_the_health_of_a_service_without_a_check():
    waiting = service_with("depends_on: {db: {condition: service_healthy}}")
    (refusal,) = problems_of(f"{waiting}  db: {{image: a, healthcheck: {{test: [NONE]}}}}\n")
    assert refusal.path == "services.web.depends_on.db"


def test_a_service_with_a_profile_is_left_out_unless_the_flag_the_shell_or_dotenv_chooses_it():
    debug = "  debug: {image: a, profiles: [tools]}\n"
    text = service_with("depends_on: {debug: {condition: service_started, required: false}}") + debug
    assert (list(project_of(text).services), len(project_of(text).notes)) == (["web"], 2)
    assert list(project_of(text, {".env": "COMPOSE_PROFILES=a,tools"}).services) == ["web", "debug"]
    assert list(project_of(text, environ={"COMPOSE_PROFILES": "tools"}).services) == ["web", "debug"]
    assert list(project_of(text, choices=Choices(profiles=["tools"])).services) == ["web", "debug"]
    chosen = project_of(text, environ={"COMPOSE_PROFILES": "tools"}, choices=Choices(profiles=["other"]))
    assert list(chosen.services) == ["web"]
    assert "profiles" in problems_of(service_with("depends_on: [debug]") + debug)[0].message
    assert problems_of(f"services:\n{debug}")[0].path == "services"


def test_options_win_over_x_workloadmanager_and_that_over_the_keys():
    own = "name: choir, for: 90d, farm: green, images: {web: 'a:1'}, cpu: {web: 2, db: 3}, volume_size: {rows: 20GiB}"
    choices = Choices(cpus={"web": "500m"}, memory={"db": "2 GB"})
    project = project_of(f"{APP}x-workloadmanager: {{{own}}}\n", choices=choices)
    web, db = project.services.values()
    assert (project.name, project.defaults) == ("choir", {"for": "90d", "farm": "green"})
    assert (web.image, web.millicores, web.stated) == ("docker://docker.io/library/a:1", 500, {"cpu"})
    assert (db.millicores, db.memory) == (3000, 2048)
    assert (project.volumes["rows"].size, project.volumes["rows"].is_stated) == (20, True)


def test_a_wrong_choice_names_its_option():
    choices = Choices(images={"wep": "a"}, cpus={"db": "0"}, memory={"db": "4"}, volume_sizes={"rows": "0"})
    assert [each.path for each in problems_of(APP, choices=choices)] == [
        "--image",
        "--cpu",
        "--memory",
        "--volume-size",
    ]
    assert problems_of(f"{APP}x-workloadmanager: {{farms: a}}\n")[0].message.endswith("did you mean farm?")


def test_a_service_that_is_built_takes_an_image_or_keeps_that_of_its_reservation():
    text = "services:\n  web:\n    build: .\n"
    assert project_of(text, choices=Choices(images={"web": "ghcr.io/a/b:1"})).services["web"].image.endswith("/a/b:1")
    (reading,) = project_of(text, may_keep=True).readings
    assert (reading.service, reading.field, reading.refusal.path) == ("web", "image", "services.web.build")
    assert "is not built yet" in reading.refusal.message


def test_the_name_of_a_project_is_one_that_a_reservation_can_have():
    assert [reservation_name(each) for each in ("My App.v2", "_Café", "日本", "a" * 70)] == [
        "myappv2",
        "cafe",
        "",
        "a" * 63,
    ]
    assert project_of(service_with(""), {".env": "COMPOSE_PROJECT_NAME=Choir"}).name == "choir"
    assert problems_of(f"name: 日本\n{service_with('')}")[0].path == "name"


def test_the_name_comes_from_the_flag_the_shell_dotenv_the_file_or_the_folder_and_is_a_variable():
    text = service_with("environment: {APP: $COMPOSE_PROJECT_NAME}")
    dotenv = {".env": "COMPOSE_PROJECT_NAME=dotenv"}
    shell = {"COMPOSE_PROJECT_NAME": "Shell"}

    def name_of(text, files=None, **more):
        return project_of(text, files, folder_name="My Folder", **more).services["web"].environment["APP"]

    named = f"name: file\n{text}"
    assert name_of(named, dotenv, environ=shell, choices=Choices(name="flag")) == "flag"
    assert name_of(named, dotenv, environ=shell) == "shell"
    assert name_of(named, dotenv, environ={"COMPOSE_PROJECT_NAME": ""}) == "dotenv"
    assert name_of(named) == "file"
    assert name_of(text) == "myfolder"


def test_an_error_that_a_server_finds_gets_its_place_in_the_file():
    located = project_of(APP).located
    assert located(Problem("no", "data_reservation.containers[1].flist")) == Problem(
        "no", "services.db.image", "compose.yaml", 14
    )
    assert located(Problem("no", "data_reservation.volumes[0].size")).line == 22
    assert located(Problem("no", "customer_tid")) == Problem("no", "customer_tid")


def doubling(form, levels=40):
    return "x-0: &a0 {a: b}\n" + "".join(f"x-{n + 1}: &a{n + 1} {form.format(f'*a{n}')}\n" for n in range(levels))


def many(lines, count):
    return "".join(lines.format(number) for number in range(count))


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("text", "limit"),
    [
        pytest.param("#" * 2**18 + "\n", "256 KiB", id="size"),
        pytest.param(f"x-a: {'[' * 5000}", "nested", id="brackets"),
        pytest.param(doubling("[{0}]"), "nested", id="aliases-in-aliases"),
        pytest.param("x-a: &a [*a]\n", "nested", id="alias-in-itself"),
        pytest.param(doubling("[{0}, {0}]"), "values", id="aliases"),
        pytest.param(doubling("{{<<: [{0}, {0}]}}"), "values", id="merges"),
        pytest.param(f"x-a: &a {'a' * 20_000}\nx-b: [{'*a,' * 900}]\n", "MiB", id="long-aliases"),
    ],
)
def test_a_file_past_a_limit_is_refused_at_once(text, limit):
    with pytest.raises(InputError, match=limit):
        read_compose(text + service_with(""), "compose.yaml")


def test_a_project_has_no_more_than_a_reservation_holds():
    assert "253" in problems_of("services:\n" + many("  s{}: {{image: a}}\n", 254))[-1].message
    assert "511" in problems_of(service_with(f"volumes: [{many('/d{}, ', 511)}]"))[-1].message
    reading = service_with(f"command: {many('$V{} ', 512)}")
    assert "512" in problems_of(reading, {".env": many("V{}=1\n", 512)})[-1].message
    variables = "x-a: &a {image: a, environment: {" + many("V{}: $LONG, ", 20) + "}}\n"
    (refusal,) = problems_of(f"{variables}services: {{a: *a, b: *a}}\n", environ={"LONG": "x" * 8000})
    assert (refusal.path, "1 MiB" in refusal.message) == ("services.b", True)
    assert "4 MiB" in problems_of(service_with(f"ports: [{'1-65535,' * 10}]"))[-1].message
    assert len(problems_of(service_with(many("key{}: 1\n", 300)))) == 100
