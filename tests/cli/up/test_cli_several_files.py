"""Several Compose files are merged, whether `-f` or COMPOSE_FILE names them."""

from pathlib import Path

import pytest

from ..apps import shop_in

BOTH = "-f compose.yaml -f prod.yaml"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.write("services: {web: {image: nginx, ports: ['80:80'], environment: [MODE=plain]}}")
        made.write("services: {web: {environment: {MODE: development, DEBUG: '1'}}}", "compose.override.yaml")
        made.write("name: live\nservices: {web: {ports: ['80:80'], environment: {MODE: production}}}", "prod.yaml")
        yield made


def read_web(shop, line="up"):
    return shop.run(f"{line} --check --json").document["services"]["web"]


@pytest.mark.parametrize("line", [f"up {BOTH}", f"{BOTH} up", "-f compose.yaml up --file=prod.yaml"])
def test_named_files_are_merged_in_their_order_without_the_override(shop, line):
    web = read_web(shop, line)
    assert (web["environment"], web["ports"]) == ({"MODE": "production"}, ["80/tcp"])


def test_the_flag_wins_over_the_shell_and_that_over_the_env_file(shop, monkeypatch):
    shop.write("COMPOSE_PATH_SEPARATOR=;\r\nCOMPOSE_FILE='compose.yaml;prod.yaml'\r\n", ".env")
    assert read_web(shop)["environment"] == {"MODE": "production"}
    monkeypatch.setenv("COMPOSE_FILE", "prod.yaml;compose.yaml")
    assert read_web(shop)["environment"] == {"MODE": "plain"}
    assert read_web(shop, f"up {BOTH}")["environment"] == {"MODE": "production"}


def test_the_variable_holds_in_a_subfolder_and_for_a_named_folder(shop, monkeypatch):
    shop.write("COMPOSE_FILE=compose.yaml:prod.yaml", ".env")
    Path("src").mkdir()
    monkeypatch.chdir("src")
    assert read_web(shop)["environment"] == read_web(shop, "up ..")["environment"] == {"MODE": "production"}


def test_files_in_another_folder_get_the_variables_of_both_env_files(shop):
    Path("deploy").mkdir()
    shop.write("COMPOSE_FILE=deploy/base.yaml\nA=outer", ".env")
    shop.write("A=inner\nB=inner", "deploy/.env")
    shop.write("services: {web: {image: nginx, environment: [A, B]}}", "deploy/base.yaml")
    assert read_web(shop)["environment"] == {"A": "outer", "B": "inner"}


def test_the_other_commands_find_the_app_of_the_merged_files(shop, monkeypatch):
    shop.up()
    shop.up(BOTH)
    assert shop.run(f"ps web {BOTH} --key alice --json").document["reservation_id"] == 2
    assert "2-1" in shop.run(f"{BOTH} logs -f web --key alice", 1).err
    monkeypatch.setenv("COMPOSE_FILE", "compose.yaml:prod.yaml")
    assert shop.run("down -v --yes --key alice --json").document["reservation_id"] == 2


@pytest.mark.parametrize(
    ("variable", "options", "cause"),
    [
        ("compose.yaml,prod.yaml", "", 'separate several files with ":"'),
        ("../keys/alice.key", "", "is outside the folder"),
        ("", "-f compose.yaml prod.yaml", "put -f before it"),
        ("", "-f compose.yaml -f prod.yml", "there is no file prod.yml"),
        ("", "-f compose.yaml -f typo.yaml", "typo.yaml:2:"),
    ],
)
def test_a_wrong_list_of_files_is_refused_with_its_cause(shop, variable, options, cause):
    shop.write(f"COMPOSE_FILE={variable}", ".env")
    shop.write("services:\n  web: {imagee: nginx}", "typo.yaml")
    assert cause in shop.run(f"up --check {options}", 1).err


def test_a_command_that_reads_no_compose_file_refuses_one(shop):
    assert "does not take -f" in shop.run("-f prod.yaml reservation list", 2).err


@pytest.mark.parametrize("start", ["run shop/web", "run --name shop web"])
def test_the_option_of_a_program_is_not_dropped_as_a_compose_file(shop, start):
    assert "put -- before" in shop.run(f"{start} psql -f dump.sql", 2).err
