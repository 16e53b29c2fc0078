"""What `up` gives to its builder. A script stands in for docker; tests/node has builds with podman."""

import os
import shlex
import shutil
import subprocess
import tempfile
from pathlib import Path
from unittest.mock import Mock

import pytest
from support.steps.built_apps import REGISTRY, plan, run_as_built

from ..apps import shop_in
from ..conftest import COMMAND

pytestmark = pytest.mark.process

DOCKER = """\
#!/bin/sh
home=$(dirname "$0")
digest() { cd "$home/context" && find . -type f | sort | xargs cat ../options | sha256sum | cut -c-64; }
echo "$*" >> "$home/calls"
eval "$AT_EACH_CALL"
case $1 in
build)
    eval "$DURING_BUILD"
    for context; do :; done
    rm -rf "$home/context" && cp -a "$context" "$home/context"
    printf '%s\\n' "$@" | grep -e ^--build-arg -e ^--no-cache -e ^--pull > "$home/options" ;;
image) echo '[{"Architecture": "amd64", "Id": "'$(digest)'"}]' ;;
push) echo "digest: sha256:$(digest)" ;;
esac
exit 0
"""
WITH_SECRETS = """\
services:
  web: {build: ., env_file: .env.production, environment: [TOKEN], secrets: [db]}
secrets:
  db: {file: secrets/password.txt}
"""
CODE = {"Dockerfile", "compose.yaml", "index.html"}


@pytest.fixture
def shop(keys, cli, monkeypatch):
    docker = keys.parent / "docker"
    docker.write_text(DOCKER)
    docker.chmod(0o755)
    monkeypatch.setenv("PATH", str(keys.parent), prepend=":")
    monkeypatch.setenv("WORKLOADMANAGER_BUILDER", "docker")
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.write("services: {web: {build: .}}")
        made.write("FROM busybox\nCOPY . /app\n", "Dockerfile")
        made.write("hello", "index.html")
        yield made


def list_built_files():
    return {path.name for path in Path("../context").rglob("*")}


def write_secrets(shop):
    shop.write(WITH_SECRETS)
    Path("secrets").mkdir()
    for name in (".env", ".env.production", "secrets/password.txt"):
        shop.write("TOKEN=1", name)


def test_secrets_and_keys_stay_out_of_the_build_so_a_clone_without_them_has_the_same_code(shop, keys):
    write_secrets(shop)
    shutil.copy(keys / "alice.key", "mine.json")
    shop.up(f"{REGISTRY} --access laptop.conf")
    out = shop.up("--build").out
    assert "stay out of the image: .env, .env.production, laptop.conf, mine.json, secrets/password.txt" in out
    assert list_built_files() == CODE
    shutil.rmtree("secrets")
    for name in (".env", ".env.production", "laptop.conf", "mine.json"):
        Path(name).unlink()
    assert plan(shop) == {}


def test_a_built_service_gets_her_folder_in_a_volume_and_a_node_that_cannot_do_that_is_refused(shop):
    shop.offer("options", "change", "mounts")
    Path("data").mkdir()
    shop.write("on", "data/settings.js")
    shop.edit("build: .", "build: ., volumes: ['./data:/app/data']")
    assert "no node offers your files in a volume" in shop.up(REGISTRY, status=1).err
    shop.offer("options", "change", "mounts", "filled")
    shop.up(REGISTRY)
    assert len(shop.runs["web"]["volumes"]) == 1
    assert list(shop.options("web").files) == ["/app/data/settings.js"]
    assert plan(shop) == {}


def test_a_secret_goes_into_the_build_if_the_dockerfile_or_an_exception_names_it(shop):
    write_secrets(shop)
    shop.write("!.env.production\n!secrets\n", ".dockerignore")
    shop.write("FROM busybox\nCOPY ./.env /app/\n", "Dockerfile")
    assert "can copy .env into the image" in shop.up(REGISTRY).out
    assert list_built_files() == {*CODE, ".dockerignore", ".env", ".env.production"}


@pytest.mark.parametrize(("instruction", "is_sent"), [("", False), ("COPY .git/HEAD /version", True)])
def test_the_builder_gets_git_only_if_it_is_named_and_no_unused_dotenv(shop, instruction, is_sent):
    Path(".git").mkdir()
    shop.write("ref: main", ".git/HEAD")
    shop.write("UNUSED=1", ".env")
    shop.write(f"FROM busybox\nCOPY . /app\n{instruction}", "Dockerfile")
    assert f"stay out of the image: .env{';' if is_sent else ', .git;'}" in shop.up(REGISTRY).out
    assert list_built_files() == CODE | ({".git", "HEAD"} if is_sent else set())


@pytest.mark.parametrize("line", [".env", "!.env"])
def test_an_image_that_may_have_a_secret_does_not_lose_it_without_her_word(shop, line):
    shop.write("services: {web: {build: ., env_file: .env}}")
    shop.write("TOKEN=1", ".env")
    run_as_built(shop)
    assert "the running image may contain the secrets in .env" in shop.up("--build", 1).err
    shop.write(line, ".dockerignore")
    shop.up()
    assert (".env" in list_built_files()) == (line == "!.env")


def test_a_computer_that_lacks_the_variables_of_the_last_build_is_told_to_set_them(shop, monkeypatch):
    shop.edit("build: .", "build: {args: ['URL=${API_URL:-localhost}', SITE_ID, NEVER_SET]}")
    shop.write(".env\ncompose.yaml", ".dockerignore")
    shop.write("API_URL=shop.example\nSITE_ID=7", ".env")
    assert "which are not set: NEVER_SET" in shop.up(REGISTRY).out
    shop.up("--memory web=2GiB")
    Path(".env").unlink()
    assert "was built with API_URL, SITE_ID, which this computer lacks" in shop.up(status=1).err
    monkeypatch.setenv("API_URL", "shop.example")
    monkeypatch.setenv("SITE_ID", "7")
    assert "Nothing differs" in shop.up().out
    monkeypatch.setenv("API_URL", "")
    shop.up()
    assert "URL=localhost" in Path("../options").read_text()
    monkeypatch.delenv("API_URL")
    assert "Nothing differs" in shop.up().out


def test_an_edit_during_a_build_does_not_reach_that_build(shop, monkeypatch):
    monkeypatch.setenv("DURING_BUILD", "echo experiment > index.html")
    shop.up(REGISTRY)
    assert Path("../context/index.html").read_text() == "hello"
    assert list(plan(shop)) == ["web"]
    shop.write("hello", "index.html")
    assert plan(shop) == {}


def test_an_image_is_known_by_the_files_that_it_got_and_not_by_those_of_the_plan(shop, monkeypatch):
    shop.write("services: {first: {build: .}, second: {build: .}}")
    monkeypatch.setenv("DURING_BUILD", "echo experiment > index.html")
    shop.up(REGISTRY)
    shop.write("hello", "index.html")
    assert list(plan(shop)) == ["second"]


def test_the_copy_has_links_modes_and_git_and_is_removed_afterwards(shop, monkeypatch):
    for name in (".git", "locked", "../temporary"):
        Path(name).mkdir()
    monkeypatch.setattr(tempfile, "tempdir", str(shop.folder.parent / "temporary"))
    shop.write("main", ".git/HEAD")
    shop.write("Dockerfile\n.gitignore\n!.git\n", ".gitignore")
    Path(".dockerignore").symlink_to(".gitignore")
    Path("locked/link").symlink_to("/nowhere")
    Path("locked").chmod(0o555)
    shop.up(REGISTRY)
    assert {"HEAD", "link", "Dockerfile"} < list_built_files()
    assert Path("../context/locked").stat().st_mode == Path("locked").stat().st_mode
    assert plan(shop) == {}
    assert list(Path("../temporary").iterdir()) == []


def deploy_during_build(shop, keys, monkeypatch):
    login = f"--connect {shop.manager.addresses[0]} --keys {keys} --role user:alice --login alice"
    newer = f"WORKLOADMANAGER_CHECK_IMAGES=no {shlex.join(COMMAND)} up --yes --image web=newer:2 {login}"
    monkeypatch.setenv("DURING_BUILD", newer)


def test_a_slow_first_build_does_not_order_the_app_a_second_time(shop, keys, monkeypatch):
    deploy_during_build(shop, keys, monkeypatch)
    assert "reservation 1" in shop.up(REGISTRY, 1).err
    assert len(shop.manager.reservation_list().reservations) == 1


def test_a_slow_build_does_not_replace_what_was_deployed_meanwhile(shop, keys, monkeypatch):
    shop.up(REGISTRY)
    shop.write("older", "index.html")
    deploy_during_build(shop, keys, monkeypatch)
    assert "has got revision 2 during this build" in shop.up(status=1).err
    assert shop.runs["web"]["flist"].endswith("newer:2")
    monkeypatch.delenv("DURING_BUILD")
    assert "as revision 3" in shop.up(REGISTRY).out


def test_no_cache_and_pull_reach_the_builder(shop):
    shop.edit("build: .", "build: {no_cache: true, pull: true}")
    shop.up(REGISTRY)
    assert Path("../options").read_text().split() == ["--pull", "--no-cache"]


def list_calls(verb):
    return [line for line in Path("../calls").read_text().splitlines() if line.startswith(f"{verb} ")]


def give_node_an_architecture(shop, architecture):
    for node in shop.manager.nodes_find().nodes:
        offer = {name: getattr(node, name) for name in ("node_id", "kinds", "images")}
        shop.manager.nodes_offer(**offer, features=[*node.features, "filled"], architecture=architecture)


@pytest.mark.parametrize(
    ("dockerfile", "is_for_the_node"),
    [
        ("FROM --platform=$BUILDPLATFORM python:3", True),
        ('from --platform="${BUILDPLATFORM}" python:3 as base\nCOPY . /app\nFROM base', True),
        ("FROM --platform=$BUILDPLATFORM golang:1 AS build\nFROM busybox\nCOPY --from=build /app /", False),
    ],
)
def test_the_stage_that_runs_is_never_built_for_her_own_processor(shop, dockerfile, is_for_the_node):
    give_node_an_architecture(shop, "amd64")
    shop.write(dockerfile, "Dockerfile")
    shop.up(REGISTRY)
    assert ("BUILDPLATFORM=linux/amd64" in list_calls("build")[0]) == is_for_the_node


def test_a_docker_without_buildx_does_not_blame_the_base_image(shop, monkeypatch):
    give_node_an_architecture(shop, "arm64")
    assert "use a base image" in shop.up(REGISTRY, 1).err
    monkeypatch.setenv("AT_EACH_CALL", "[ $1 = buildx ] && exit 1")
    assert "install docker-buildx" in shop.up(REGISTRY, 1).err


def test_a_docker_from_a_snap_gets_the_files_in_her_home_and_none_stay_there(shop, monkeypatch, tmp_path):
    programs = tmp_path / "snap/bin"
    programs.mkdir(parents=True)
    shutil.copy("../docker", programs)
    monkeypatch.setenv("PATH", str(programs), prepend=":")
    monkeypatch.setenv("HOME", str(tmp_path / "home"))
    shop.up(REGISTRY)
    assert f" {tmp_path}/home/snap/docker/common/" in (programs / "calls").read_text()
    assert {path.name for path in (programs / "context").iterdir()} == CODE
    assert list((tmp_path / "home/snap/docker/common").iterdir()) == []


def test_her_own_builder_loads_the_image_and_her_default_platform_does_not_count(shop, monkeypatch):
    monkeypatch.setenv("BUILDX_BUILDER", "mine")
    monkeypatch.setenv("AT_EACH_CALL", '[ "$2" = --help ] && echo --load && exit')
    shop.write("services: {web: {build: ., volumes: ['data:/data']}}\nvolumes: {data: }")
    shop.up(REGISTRY)
    assert "--load" in list_calls("build")[-1]
    assert "--platform=linux/amd64" in list_calls("create")[0]


def test_only_its_own_builds_before_the_last_three_are_removed(shop, monkeypatch):
    tags = [f"build-{number:012}-abcdef" for number in range(5)]
    monkeypatch.setenv("AT_EACH_CALL", f"[ $1 = images ] && echo {' '.join(tags)} build-7 latest")
    shop.up(REGISTRY)
    assert [name.rpartition(":")[2] for name in list_calls("rmi")[-1].split()[1:]] == tags[3:]


def test_the_finders_file_is_no_code_and_an_exception_opens_no_other_ignored_folder(shop, monkeypatch):
    shop.write("node_modules\ndist\n!dist/*.js\n!README.md", ".dockerignore")
    for name in ("node_modules", "dist"):
        Path(name).mkdir()
        shop.write("", f"{name}/{name}.js")
    shop.up(REGISTRY)
    assert list_built_files() == {*CODE, ".dockerignore", "dist", "dist.js"}
    shop.write("icons", ".DS_Store")
    monkeypatch.setattr(os, "scandir", Mock(wraps=os.scandir))
    assert plan(shop) == {}
    assert {Path(call.args[0]).name for call in os.scandir.call_args_list} & {"dist", "node_modules"} == {"dist"}


def test_sigterm_ends_a_silent_builder_and_leaves_no_temporary_files(shop, keys, monkeypatch):
    temporary = keys.parent / "temporary"
    temporary.mkdir()
    monkeypatch.setenv("TMPDIR", str(temporary))
    monkeypatch.setenv("WORKLOADMANAGER_CHECK_IMAGES", "no")
    # More than a pipe holds, so the command is reading it.
    monkeypatch.setenv("DURING_BUILD", "printf %0200000d 0; kill $PPID; exec sleep 100")
    login = f"--connect {shop.manager.addresses[0]} --keys {keys} --role user:alice --login alice"
    ended = subprocess.run([*COMMAND, *shlex.split(f"up --yes {REGISTRY} {login}")], timeout=60, check=False)
    assert (ended.returncode, list(temporary.iterdir())) == (143, [])
