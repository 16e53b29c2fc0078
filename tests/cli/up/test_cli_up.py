"""`up` and `down`: one command runs a file on the first day, and changes it on each later one."""

import json
import shutil

import pytest

from workloadmanager.rules import RegistryLogin

from ..apps import COMPOSE, shop_in
from ..conftest import NAMES

ORDER = """\
containers:
  - name: db
    flist: postgres:15
    secret_environment: {PASSWORD: "${PASSWORD}"}
    command: serve --password ${PASSWORD}
    volumes: [data:/data]
volumes:
  - {name: data, size: 2 GiB}
"""


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        yield made


@pytest.fixture
def running(shop):
    shop.up()
    return shop


def test_a_file_is_checked_without_a_server_a_key_or_a_store(cli, folder, monkeypatch):
    monkeypatch.setenv("PASSWORD", "x")
    (folder / "docker-compose.yml").write_text(COMPOSE)
    (folder / "order.yaml").write_text(f"customer_tid: alice\n{ORDER}")
    (folder / "inner").mkdir()
    assert cli("up", "order.yaml", "--check", "--json").document["containers"] == 1
    monkeypatch.chdir(folder / "inner")
    assert list(cli("up", "--check", "--json").document["services"]) == ["web", "db"]
    monkeypatch.delenv("PASSWORD")
    assert cli("up", "--check", "--json").error["errors"][0]["line"] == 7
    assert cli("up", "../order.yaml", "--check", "--json").error["errors"][0]["line"] == 5
    assert cli("up", ".", "--json").error["kind"] == "not_found"
    assert sorted(each.name for each in folder.iterdir()) == ["docker-compose.yml", "inner", "order.yaml"]


def test_the_first_day_shows_the_plan_signs_for_both_and_says_how_to_reach_it(shop):
    out = shop.up('--for "10 days"').out
    for part in ("New reservation shop, on node north", "postgres:15, 0.25 cores", "5 GiB SSD", "variable PASSWORD"):
        assert part in out
    assert f"sudo wg-quick up {shop.folder.parent}/keys/shop.conf" in out
    assert shop.variables("db") == {"PASSWORD": "open sesame"}
    text = shop.text()
    assert "open sesame" not in json.dumps(text) + out
    assert (text["name"], text["expiration_reservation"] - text["expiration_provisioning"]) == ("shop", 9 * 86400)


def test_nothing_is_stored_without_a_yes(shop):
    assert shop.run("up --key alice --json", 1).error["path"] == "--yes"
    assert shop.up("--dry-run --json").document["outcome"] == "dry run"
    assert shop.manager.reservation_list().reservations == []
    assert not list(shop.folder.parent.glob("keys/*.conf"))


@pytest.mark.process
def test_a_terminal_is_asked(shop, on_a_terminal):
    arguments = ("up", "shop", "--key", "alice")
    assert on_a_terminal(*arguments, answers=[("Order it?", "n")])[0] == 1
    assert shop.manager.reservation_list().reservations == []
    status, seen = on_a_terminal(*arguments, answers=[("Order it?", "y")])
    assert (status, "Reservation 1 runs." in seen) == (0, True)


@pytest.mark.process
def test_a_terminal_is_asked_for_the_passwords_that_a_new_service_lacks(shop, on_a_terminal, monkeypatch):
    monkeypatch.delenv("PASSWORD")
    shop.edit("${PASSWORD:?}", "$DB\n      SMTP_PASS: $SMTP_PASS\n      TZ: $TZ_NAME\n      TOKEN: ${TOKEN:-}")
    assert "DB is not set, neither in .env nor in the shell, so a password stays empty" in shop.up("--dry-run").out
    arguments = ("up", "shop", "--key", "alice")
    assert on_a_terminal(*arguments, answers=[("DB: ", "p$ss word"), ("SMTP_PASS: ", ""), ("Order it?", "y")])[0] == 0
    assert shop.variables("db") == {"PASSWORD": "p$ss word", "SMTP_PASS": "", "TZ": "", "TOKEN": ""}
    assert "Nothing differs" in on_a_terminal(*arguments, answers=[])[1]


def test_the_only_key_of_a_user_needs_no_option(shop, keys):
    assert shop.run("up --yes --json", 1).error["path"] == "--key"
    for name in NAMES.keys() - {"alice", "node"}:
        (keys / f"{name}.key").unlink()
    assert shop.run("up --yes --json").document["outcome"] == "running"


def test_a_login_names_the_key(shop, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_SECRET")
    shop.run("up --yes --role user:alice --login alice")
    shop.run("up --yes --role user:alice --login alice --memory web=2GiB")
    assert shop.status().revision == 2


def test_the_same_file_again_changes_nothing_and_asks_nothing(running):
    assert "Nothing differs" in running.run("up --key alice").out
    assert running.manager.reservation_revisions(reservation_id=1).next == 2


def test_a_second_computer_needs_only_the_file_and_the_key(running, keys, monkeypatch):
    first = (keys / "shop.conf").read_text()
    (keys / "shop.conf").unlink()
    monkeypatch.delenv("PASSWORD")
    running.edit("postgres:15", "postgres:16")
    assert "lacks PASSWORD" in running.up().out
    assert (running.did, running.variables("db")) == (["changes db"], {"PASSWORD": "open sesame"})
    assert (keys / "shop.conf").read_text() == first
    assert "Endpoint = 192.0.2.7:" in first


def test_only_what_differs_is_touched_whatever_the_order_of_the_file(running):
    before = {each.name: (each.workload_id, each.address) for each in running.status().workloads}
    web, db = "  web:\n    image: nginx:1.27\n", "volumes:\n  data:\n"
    running.write(COMPOSE.replace(web, "").replace(db, web.replace("27", "28") + db))
    plan = running.up("--json").document["plan"]
    assert [(each["name"], each["fields"]) for each in plan] == [("web", ["flist"])]
    assert running.did == ["changes web"]
    assert {each.name: (each.workload_id, each.address) for each in running.status().workloads} == before


def test_what_options_said_stays(running):
    running.edit("image: nginx:1.27", "build: .")
    running.up("--image web=shop:2 --cpu web=1.5 --cpu db=1 --memory db=2GiB --volume-size data=7GiB")
    assert "Nothing differs" in running.up().out
    assert (running.options("web").millicores, running.runs["db"]["capacity"]["memory"]) == (1500, 2048)
    assert running.up("--volume-size data=6GiB --json", 1).error["errors"][0]["line"] == 8


def test_a_new_service_gets_an_id_and_an_address_that_were_never_or_are_not_in_use(running):
    old = {(each.workload_id, each.address) for each in running.status().workloads}
    running.is_on = False
    running.edit("  web:", "  front:")
    assert running.up("--timeout 0.01 --json", 1).error["kind"] == "unavailable"
    running.edit("services:", "services:\n  cache: {image: redis}")
    running.is_on = False
    running.up("--timeout 0.01", 1)
    new = [each for each in running.status().workloads if each.name in ("front", "cache")]
    assert sorted(each.workload_id for each in new) == ["1-5", "1-6"]
    assert len({each.address for each in new} - {address for _, address in old}) == 2
    running.is_on = True
    running.up()
    assert sorted(each.name for each in running.status().workloads) == ["", "cache", "data", "db", "front"]


def test_a_volume_stays_until_it_is_named_and_then_goes_after_its_mount(running):
    assert running.up("--delete-data data --json", 1).error["path"] == "--delete-data"
    running.write(COMPOSE.partition("    volumes")[0])
    assert "--delete-data data" in running.up("--dry-run").out
    assert "did you mean" in running.up("--delete-data date", 1).err
    running.up("--delete-data 1/data")
    assert running.did == ["changes db", "deletes data"]
    running.up("--memory web=2GiB")
    assert "delete_data" not in running.text()


def test_a_volume_that_comes_back_is_the_one_that_was_kept(running):
    running.write(COMPOSE.partition("    volumes")[0])
    running.up()
    running.write(COMPOSE)
    running.up()
    assert (running.did, running.runs["db"]["volumes"][0]["volume_id"][-2:]) == (["changes db"], "-3")


def test_a_version_that_fails_ends_with_1_and_the_next_up_tries_again(running):
    running.edit("nginx:1.27", "broken:1")
    assert "1/web went back to its earlier version: it ended with code 1" in running.up(status=1).err
    assert "reverted" in running.run("reservation get 1").out
    assert "reverted: it ended" in running.run("workload get 1/web").out
    running.run("reservation watch 1 --until running", 1)
    assert "a new attempt" in running.up(status=1).out
    running.edit("broken:1", "nginx:1.28")
    running.up()
    assert "Nothing differs" in running.up().out


@pytest.mark.parametrize("way_out", ["up", "rollback"])
def test_a_pull_that_was_reverted_is_not_asked_for_again(running, way_out):
    running.up("--pull")
    for _ in range(2):
        running.up("--pull --image web=broken", 1)
    finished = running.up() if way_out == "up" else running.run("rollback 1 --key alice --yes")
    assert "no new pull of its image" in finished.out
    assert (running.options("web").pull, running.options("db").pull) == (1, 3)


def test_what_the_file_omits_comes_from_the_version_that_runs(running, monkeypatch):
    before = running.variables("db"), running.runs["db"]["capacity"]
    monkeypatch.setenv("PASSWORD", "a typo")
    running.up("--image db=broken --memory db=64MiB", 1)
    monkeypatch.delenv("PASSWORD")
    running.up()
    assert (running.variables("db"), running.runs["db"]["capacity"]) == before


def test_a_typo_on_the_first_day_is_mended_in_the_same_reservation(shop):
    shop.up("--image web=broken", 1)
    assert shop.up("--json").document["reservation_id"] == 1


def test_pull_looks_up_the_tags_again_once(running):
    running.up("--pull")
    assert (sorted(running.did), running.options("web").pull) == (["changes db", "changes web"], 1)
    assert "Nothing differs" in running.up().out


def test_a_new_value_of_a_variable_is_a_change_that_names_no_value(running, monkeypatch):
    monkeypatch.setenv("PASSWORD", "another one")
    out = running.up().out
    assert ("change container db: environment PASSWORD" in out, "another one" in out) == (True, False)
    assert running.variables("db") == {"PASSWORD": "another one"}


def test_a_default_swallows_no_new_value_and_a_missing_variable_no_edit(shop, monkeypatch):
    shop.edit("${PASSWORD:?}", "db://${PASSWORD}@db:${DB_PORT:-5432}")
    shop.up()
    monkeypatch.setenv("PASSWORD", "new")
    shop.up()
    assert shop.variables("db") == {"PASSWORD": "db://new@db:5432"}
    monkeypatch.delenv("PASSWORD")
    assert "Nothing differs" in shop.up().out
    shop.edit("@db:", "@other:")
    assert shop.up("--json", 1).error["path"] == "services.db.environment.PASSWORD"
    shop.edit("@other:", "@db:")
    shop.edit("nginx:1.27", "nginx:1.27\n    environment: {NEW: $PASSWORD}")
    assert shop.up("--json", 1).error["path"] == "services.web.environment.NEW"


def test_a_line_that_is_removed_from_dotenv_stays_in_force_and_up_says_how_to_drop_it(shop):
    shop.edit("${PASSWORD:?}", "${SIGNUP:-false}")
    shop.write("SIGNUP=true", ".env")
    shop.up()
    shop.write("", ".env")
    assert "set it to nothing: SIGNUP=" in shop.up().out
    shop.write("SIGNUP=", ".env")
    shop.up()
    assert shop.variables("db") == {"PASSWORD": "false"}


def test_files_that_a_computer_lacks_stay_also_if_what_is_sealed_with_them_changes(shop):
    shop.write("A=1\n", "web.env")
    shop.write("key", "tls.key")
    shop.write("one", "site.conf")
    mounts = "[./tls.key:/etc/tls.key, ./site.conf:/etc/site.conf]"
    shop.edit("nginx:1.27", f"nginx:1.27\n    env_file: web.env\n    volumes: {mounts}")
    shop.up()
    (shop.folder / "web.env").unlink()
    (shop.folder / "tls.key").unlink()
    shop.edit("1.27", "1.28")
    shop.up()
    assert (shop.variables("web"), shop.options("web").files["/etc/tls.key"].content) == ({"A": "1"}, b"key")
    shop.write("two", "site.conf")
    assert "change container web: files /etc/site.conf\n" in shop.up().out
    assert shop.options("web").files["/etc/tls.key"].content == b"key"


def test_a_login_stays_at_a_computer_that_has_none(shop, monkeypatch):
    monkeypatch.setenv("WORKLOADMANAGER_REGISTRY_PASSWORD", "token")
    shop.edit("nginx:1.27", "ghcr.io/alice/web:1")
    shop.up("--registry-login alice@ghcr.io")
    shop.edit("web:1", "web:2")
    shop.up()
    assert shop.options("web").registry_login == RegistryLogin("alice", "token")
    shop.edit("ghcr.io/alice/web:2", "nginx")
    shop.up()
    assert shop.options("web").registry_login is None


def test_a_fresh_token_is_sent_only_when_the_node_has_to_pull(shop, monkeypatch):
    def login_after_up(token, options=""):
        monkeypatch.setenv("WORKLOADMANAGER_REGISTRY_PASSWORD", token)
        shop.up(f"--registry-login alice@ghcr.io {options}")
        return shop.options("web").registry_login.password

    shop.edit("nginx:1.27", "ghcr.io/alice/web:1")
    assert login_after_up("first") == "first"
    assert login_after_up("second") == "first"
    assert login_after_up("third", "--pull") == "third"
    shop.edit("web:1", "web:2")
    assert login_after_up("fourth") == "fourth"


def test_an_order_file_takes_the_same_way(shop, monkeypatch):
    shop.write(ORDER, "My Store.yaml")
    assert shop.up("'My Store.yaml' --json").document["status"]["name"] == "mystore"
    monkeypatch.delenv("PASSWORD")
    shop.edit("2 GiB", "3 GiB", "My Store.yaml")
    shop.edit(":15", ":16", "My Store.yaml")
    shop.up("'My Store.yaml'")
    assert sorted(shop.did) == ["changes data", "changes db"]
    assert shop.options("db").command == ("serve", "--password", "open sesame")
    assert shop.up("'My Store.yaml' --name other --json", 1).error["errors"][0]["line"] == 4
    shop.up("'My Store.yaml' --image db=redis", 1)


def test_a_reservation_from_before_up_is_found_by_its_network_and_matched_by_addresses(shop):
    shop.run("reservation new old.yaml --customer alice --container a:1 --container b:1 --volume 1GiB:/data --yes")
    shop.run("reservation register old.yaml --sign-with alice")
    shop.run("reservation sign farmer 1 --key alice")
    assert "Nothing differs from reservation 1" in shop.up("old.yaml").out
    shop.edit("b:1", "b:2", "old.yaml")
    shop.up("old.yaml")
    assert shop.did == ["changes 1-4"]


def test_volumes_without_names_are_never_matched_by_position(shop):
    shop.write("name: disks\nvolumes: [{size: 1}, {size: 2}]\n", "order.yaml")
    shop.up("order.yaml")
    assert [each["path"] for each in shop.up("order.yaml --json", 1).error["errors"]] == ["volumes[0]", "volumes[1]"]
    shop.write("name: disks\nvolumes: [{size: 3, workload_id: 2}, {size: 1, workload_id: 1}]\n", "order.yaml")
    shop.up("order.yaml")
    assert shop.did == ["changes 1-2"]


def test_a_reservation_that_waits_for_payment_ends_with_3_and_is_not_ordered_twice(shop):
    shop.sell()
    out = shop.up(status=3).out
    assert 'Pay 5.00 EUR to BE68, and write "order 1" beside it.' in out
    assert "reservation sign farmer 1 --key farmer" in out
    assert shop.up("--json", 3).document["reservation_id"] == 1
    assert shop.up("--image web=other --json", 1).error["kind"] == "conflict"
    shop.run("down -v --yes --key alice")
    assert shop.up("--image web=other --json", 3).document["reservation_id"] == 2


def test_a_node_that_cannot_change_is_said_on_both_days(shop):
    shop.offer("options")
    assert "cannot change what runs" in shop.up().out
    assert "Nothing differs" in shop.up().out
    assert "upgrade" in shop.up("--image web=other", 1).err


def test_down_shows_the_data_and_asks_and_up_can_follow_at_once(shop):
    shop.up("--volume-size data=90GiB")
    refused = shop.run("down -v --key alice", 1)
    assert ("90 GiB SSD" in refused.out, "1 volume is deleted for good" in refused.out) == (True, True)
    shop.run("down -v --key alice --dry-run")
    assert shop.status().summary == "4 of 4 ok"
    shop.run("down -v --key alice --yes")
    assert shop.up("--volume-size data=90GiB --json").document["reservation_id"] == 2
    shutil.rmtree(shop.folder)
    shop.folder.mkdir()
    shop.run("down -v --key alice --yes --name shop")
    assert shop.run("down -v --key alice --yes --name other --json", 1).error["kind"] == "not_found"


def test_down_ends_with_3_if_others_have_to_sign(shop):
    shop.write(f"signing_request_delete: {{signers: [alice, bob]}}\n{ORDER}", "order.yaml")
    shop.up("order.yaml")
    assert "missing bob" in shop.run("down -v order.yaml --yes --key alice", 3).out
