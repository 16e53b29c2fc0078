"""What `up` gives to its builder. A script stands in for docker; tests/node has builds with podman."""

import shlex
import shutil
import tempfile
from pathlib import Path

import pytest
from support.steps.built_apps import REGISTRY, plan, run_as_built

from ..apps import shop_in
from ..conftest import COMMAND

pytestmark = pytest.mark.process

DOCKER = """\
#!/bin/sh
home=$(dirname "$0")
digest() { cd "$home/context" && find . -type f | sort | xargs cat ../options | sha256sum | cut -c-64; }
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


def test_a_secret_goes_into_the_build_if_the_dockerfile_or_an_exception_names_it(shop):
    write_secrets(shop)
    shop.write("!.env.production\n!secrets\n", ".dockerignore")
    shop.write("FROM busybox\nCOPY ./.env /app/\n", "Dockerfile")
    assert "can copy .env into the image" in shop.up(REGISTRY).out
    assert list_built_files() == {*CODE, ".dockerignore", ".env", ".env.production"}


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
    shop.write("Dockerfile\n.gitignore\n", ".gitignore")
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
