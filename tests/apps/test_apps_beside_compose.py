"""We and Docker Compose read the same folders, and find the same services, variables and merged keys."""

import json
import subprocess
from typing import NamedTuple

import pytest
from support.programs.docker_compose import install_docker_compose

from workloadmanager import apps, drafts

pytestmark = pytest.mark.process


class Case(NamedTuple):
    """The files of a folder, the variables of the shell, and what the command chooses."""

    files: dict
    variables: dict = {}  # noqa: RUF012 - never changed
    profiles: tuple = ()
    services: tuple = ()


def web(keys, others=""):
    return f"services:\n  web: {{{keys}}}\n{others}"


def overridden(base, override, others="", **files):
    texts = {"compose.yaml": web(f"image: a, {base}", others), "compose.override.yaml": web(override)}
    return Case(texts | {f"{name}.env": text for name, text in files.items()})


def with_env_file(text, environment="{}", dotenv="", **shell):
    compose = web(f"image: a, env_file: app.env, environment: {environment}")
    return Case({"compose.yaml": compose, "app.env": text, ".env": dotenv}, shell)


def with_stages(dotenv="STAGE=development\nONLY=here\n", **shell):
    files = {
        "compose.yaml": web("image: a, environment: [STAGE, ONLY, LATER]"),
        "other.yaml": web("image: other"),
        ".env": dotenv,
        "live.env": "STAGE=live\n",
        "later.env": "LATER=after-$STAGE\nSTAGE=later\n",
        "file.env": "COMPOSE_FILE=other.yaml\nCOMPOSE_PROJECT_NAME=chosen\n",
    }
    return Case(files, shell)


def with_profiles(dotenv="", variables=None, **more):
    others = """\
  debug: {image: a, profiles: [tools, dev], depends_on: [probe]}
  probe: {image: a, profiles: [tools, dev]}
  seed: {image: a, profiles: [dev]}
"""
    compose = web("image: a, depends_on: {seed: {condition: service_started, required: false}}", others)
    return Case({"compose.yaml": compose, ".env": dotenv}, variables or {}, **more)


DB = "  db: {image: a}\n  cache: {image: a}\n"
URL = "NAME=test\nURL=postgres://${HOST:-localhost}/${NAME}\n"
CASES = {
    "env_file sees environment": with_env_file(URL, "{HOST: db, NAME: shop}"),
    "env_file sees a list": with_env_file(URL, "[HOST=db, NAME]"),
    "env_file prefers the shell": with_env_file(URL, "{HOST: db, NAME: shop}", "NAME=dotenv", HOST="shell"),
    "env_file sees an empty variable": with_env_file("A=${HOST-unset}|${HOST:-empty}", '{HOST: ""}'),
    "env_file sees interpolated values": with_env_file(URL, '{HOST: "${TIER:-x}-db$$"}', "TIER=live"),
    "a name alone hides the value of a file": with_env_file("A=file\nB=file\n", "[A, B]", B="shell"),
    "a name alone in a file": with_env_file("A=first\nA\nB=first\nB\nC\nD\nE=$D\n", "{D: own}", A="shell"),
    "escapes": with_env_file(r'A="\a\b\f\n\r\t\v\"\\\$x \q \x41 \0101 \0377"' + "\nB='\\b\\n\\''\nC=\\b\\n\n"),
    "broken octal escapes": with_env_file(r'A="\0 \01 \012 \0999 \0400 \01234"'),
    "comments": with_env_file('A=x #c\nB=x#c\nC= #c\nD="x" #c\nE=x\t#c\nF=#c\n  export G = y \nH: z\n'),
    "lines": with_env_file("A='x\ny'\r\nB=\"x\\\\\"\r\nC=a=b\r\nD=\n\n#E=1\nF=$$x ${UNSET:-${C}}"),
    "escapes in .env": with_env_file("", "[A]", r'A="x\by"'),
    "raw files": Case(
        {"compose.yaml": web("image: a, env_file: [{path: a.env, format: raw}]"), "a.env": 'A="$B" #c\n'}
    ),
    "env files of the shell": with_stages(COMPOSE_ENV_FILES="live.env"),
    "several env files": with_stages(COMPOSE_ENV_FILES="live.env,later.env,"),
    "env files that name the file": with_stages(COMPOSE_ENV_FILES="file.env"),
    "env files that .env names": with_stages("COMPOSE_ENV_FILES=live.env\nSTAGE=development\n"),
    "no .env": with_stages("STAGE=development\nCOMPOSE_FILE=other.yaml\n", COMPOSE_DISABLE_ENV_FILE="1"),
    ".env after all": with_stages(COMPOSE_DISABLE_ENV_FILE="false"),
    "env files without .env": with_stages(COMPOSE_DISABLE_ENV_FILE="true", COMPOSE_ENV_FILES="live.env"),
    "files of .env": with_stages("COMPOSE_PATH_SEPARATOR=,\nCOMPOSE_FILE=compose.yaml,other.yaml\nSTAGE=x\n"),
    "single name servers": overridden("dns: 1.1.1.1, dns_search: a.example", "dns: 8.8.8.8, dns_search: [b.example]"),
    "repeated name servers": overridden("dns: [1.1.1.1], dns_opt: [rotate]", "dns: 1.1.1.1, dns_opt: [rotate, edns0]"),
    "empty keys": overridden(
        "user: '5', working_dir: /a, dns: 1.1.1.1, mem_limit: 64m, restart: on-failure, ports: ['80']",
        "image: , user: , working_dir: , dns: , mem_limit: , restart: , ports: ",
    ),
    "empty strings": overridden("user: '5', working_dir: /a", "user: '', working_dir: ''"),
    "empty commands": overridden("command: [a], entrypoint: b", "command: , entrypoint: "),
    "empty variables": overridden("environment: {A: x, B: y, C: z}", "environment: {A: , B: ''}"),
    "empty variables in lists": overridden("environment: [A=x, B=y, C=z]", "environment: [A, B=]"),
    "empty mappings": overridden("environment: {A: x}, healthcheck: {test: a}", "environment: , healthcheck: "),
    "commands": overridden("command: [a, b], entrypoint: c d", "command: e 'f g', entrypoint: [h]"),
    "reset keys": overridden(
        "user: '5', ports: ['80'], environment: {A: x, B: y}, dns: 1.1.1.1",
        "user: !reset null, ports: !reset [], environment: {A: !reset null}, dns: !override 8.8.8.8",
    ),
    "files twice": overridden("env_file: [a.env, b.env]", "env_file: a.env", a="V=a", b="V=b"),
    "files in both forms": overridden("env_file: [a.env, b.env]", "env_file: [{path: a.env}]", a="V=a", b="V=b"),
    "short dependencies": overridden(
        "depends_on: {db: {condition: service_healthy, required: false}, cache: {condition: service_healthy}}",
        "depends_on: [db]",
        DB,
    ),
    "long dependencies": overridden("depends_on: [db, cache]", "depends_on: {db: {condition: service_healthy}}", DB),
    "health checks": overridden("healthcheck: {test: [CMD, a], retries: 2}", "healthcheck: {test: b, retries: }"),
    "lists": overridden("ports: ['80'], tmpfs: /a, group_add: ['1']", "ports: ['81', '80'], tmpfs: [/b, /a]"),
    "mounts": overridden("volumes: ['old:/x', 'old:/y']", "volumes: ['new:/x']", "volumes: {old: , new: }\n"),
    "no profile": with_profiles(),
    "a profile": with_profiles(profiles=("tools",)),
    "all profiles": with_profiles(profiles=("*",)),
    "profiles of .env": with_profiles("COMPOSE_PROFILES=other, dev"),
    "the flag for profiles wins": with_profiles(variables={"COMPOSE_PROFILES": "dev"}, profiles=("tools",)),
    "a named service": with_profiles(services=("debug",)),
    "merged profiles": overridden("profiles: [a]", "profiles: [b]", DB)._replace(profiles=("a",)),
}


@pytest.fixture(scope="module")
def docker_compose():
    return install_docker_compose()


def unescape(value):
    """``config`` prints a Compose file, in which a dollar sign is doubled."""
    return json.loads(json.dumps(value).replace("$$", "$"))


def read_with_docker(program, case):
    flags = [word for profile in case.profiles for word in ("--profile", profile)]
    argv = [program, *flags, "config", "--format", "json", *case.services]
    done = subprocess.run(argv, env=case.variables, capture_output=True, text=True, check=False)
    assert done.returncode == 0, done.stderr
    project = unescape(json.loads(done.stdout))
    names = project["services"].keys()
    return project["name"], {name: describe_theirs(service, names) for name, service in project["services"].items()}


def describe_theirs(service, names):
    needs = {name: need for name, need in service.get("depends_on", {}).items() if name in names}
    lines = [f"nameserver {address}" for address in service.get("dns", ())]
    lines += [" ".join([word, *service[key]]) for word, key in RESOLVER if key in service]
    return {
        **{key: service.get(key) for key in SAME_KEYS},
        "image": service["image"],
        "environment": {name: value for name, value in service.get("environment", {}).items() if value is not None},
        "depends_on": {name: need["condition"] for name, need in needs.items()},
        "optional": sorted(name for name, need in needs.items() if not need["required"]),
        "healthcheck": service.get("healthcheck"),
        "memory": int(service.get("mem_limit", 2**30)) // 2**20,
        "ports": [f"{port['target']}/{port['protocol']}" for port in service.get("ports", ())],
        "resolver": lines,
        "volumes": {mount["target"]: mount["source"] for mount in service.get("volumes", ())},
    }


SAME_KEYS = ("command", "entrypoint", "user", "working_dir", "tmpfs", "group_add", "restart")
RESOLVER = (("search", "dns_search"), ("options", "dns_opt"))


def describe_ours(service):
    resolver = service.files.get("/etc/resolv.conf")
    return {
        **{key: service.settings.get(key) for key in SAME_KEYS},
        "image": service.image.rpartition("/")[2].removesuffix(":latest"),
        "environment": service.environment,
        "depends_on": service.settings.get("depends_on", {}),
        "optional": service.settings.get("optional", []),
        "healthcheck": service.settings.get("healthcheck"),
        "memory": service.memory,
        "ports": service.ports,
        "resolver": resolver.content.decode().splitlines() if resolver else [],
        "volumes": service.volumes,
    }


@pytest.mark.parametrize("case", CASES.values(), ids=CASES)
def test_a_folder_means_the_same_as_in_docker_compose(docker_compose, case, tmp_path, monkeypatch):
    folder = tmp_path / "shop"
    folder.mkdir()
    for name, text in case.files.items():
        (folder / name).write_text(text, newline="")
    monkeypatch.chdir(folder)
    choices = drafts.Choices(profiles=case.profiles, services=case.services)
    project = apps.read_project(apps.open_files("", case.variables), choices, case.variables)
    ours = {name: describe_ours(service) for name, service in project.services.items()}
    name, theirs = read_with_docker(docker_compose, case)
    assert ours == theirs
    assert (project.name or folder.name) == name
