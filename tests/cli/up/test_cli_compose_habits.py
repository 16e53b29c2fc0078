"""What users of Compose type has its effect, or is refused with the way that works.

`tests/node/ssh/test_node_compose_verbs.py` has the forms that need a real node.
"""

from importlib import metadata

import pytest
import yaml

from workloadmanager.client import ssh_protocol

from ..apps import shop_in
from .services import Connection, list_states


@pytest.fixture
def new_shop(keys, cli, monkeypatch):
    for name in ("bob", "carol", "farmer"):
        (keys / f"{name}.key").unlink()
    with shop_in(keys.parent, cli, monkeypatch) as made:
        yield made


@pytest.fixture
def shop(new_shop):
    new_shop.up()
    return new_shop


def is_live(shop, number=1):
    return shop.manager.reservation_get(reservation_id=number).next_action == "deploy"


def test_up_returns_when_the_app_runs_and_removes_orphans_but_not_their_data(new_shop):
    shop = new_shop
    shop.up("-d --wait")
    assert list_states(shop) == {"web": "running", "db": "running"}
    shop.edit("  web:\n    image: nginx:1.27\n", "")
    shop.up("--detach --remove-orphans")
    assert shop.did == ["deletes web"]
    shop.write("name: shop\nservices: {web: {image: nginx}}")
    shop.cli("up", "--yes", "--remove-orphans")
    assert "deletes data" not in shop.did


def test_force_recreate_and_pull_replace_unchanged_containers(shop):
    for options in ("--force-recreate", "--pull always", "--pull=always"):
        shop.up(options)
        assert sorted(shop.did) == ["changes db", "changes web"]
    assert shop.options("web").pull == 2
    for options in ("--force-recreate web", "--pull web"):
        shop.up(options)
        assert shop.did == ["changes web"]
    shop.up("--pull missing")
    assert shop.did == []


def test_up_with_services_deploys_those_and_what_they_need_and_touches_no_other(new_shop):
    shop = new_shop
    (shop.folder / "web").mkdir()
    shop.edit("services:", "services:\n  admin: {image: adminer, depends_on: [db]}")
    shop.up("admin")
    assert list_states(shop).keys() == {"admin", "db"}
    shop.up("Web")
    assert shop.did == ["runs web"]
    shop.edit("nginx:1.27", "nginx:1.28")
    assert "also changes web" in shop.up("db", 1).err
    shop.up("web")
    assert shop.did == ["changes web"]
    assert "there are admin, web, db" in shop.up("wbe", 1).err


def test_env_files_take_the_place_of_dotenv_and_the_later_one_wins(new_shop, monkeypatch):
    shop = new_shop
    monkeypatch.delenv("PASSWORD")
    shop.write("PASSWORD=local\nCOMPOSE_FILE=missing.yaml\nTAG=9", ".env")
    shop.write("PASSWORD=first\nCOMPOSE_PROJECT_NAME=live", "../a.env")
    shop.write("PASSWORD=${PASSWORD}-second", "b.env")
    shop.edit("1.27", "${TAG:-1.27}")
    shop.run("--env-file ../a.env up --env-file b.env --yes")
    assert shop.variables("db") == {"PASSWORD": "first-second"}
    assert shop.runs["web"]["flist"].endswith(":1.27")
    assert shop.run("--env-file ../a.env ps web --json").document["name"] == "live"
    assert "there is no file c.env" in shop.up("--env-file c.env", 1).err


def test_p_names_the_app_and_ls_lists_those_that_are_not_over(shop):
    shop.run("-p other up --yes")
    assert shop.run("--project-name other ps --json").document["reservation_id"] == 2
    for line in ("-p '' down --yes", "-p other down --name shop --yes", "-p other restore --yes"):
        shop.run(line, 2)
    shop.run("-p other down -v --yes")
    shop.run("reservation watch 2 --interval 0.05")
    assert [app["id"] for app in shop.run("ls --json").document["reservations"]] == [1]
    assert "other" in shop.run("ls -a").out


def test_config_prints_the_merged_files_with_their_variables(new_shop):
    new_shop.write("services: {web: {image: 'nginx:1.28', healthcheck: {test: 'true'}}}", "prod.yaml")
    services = yaml.safe_load(new_shop.run("-f compose.yaml -f prod.yaml config").out)["services"]
    assert services["web"]["image"].endswith("nginx:1.28")
    assert services["db"]["environment"] == {"PASSWORD": "open sesame"}
    for option, output in {"--services": "web\ndb\n", "--volumes": "data\n", "-q": ""}.items():
        assert new_shop.run(f"config {option}").out == output
    new_shop.edit("image", "imgae")
    assert "imgae" in new_shop.run("config -q", 1).err


def test_version_prints_the_version(cli):
    assert cli("version") == cli("--version")
    assert cli("version", "--short").out.strip() == metadata.version("workloadmanager")


def test_down_only_stops_a_service_even_if_an_app_has_its_name(shop):
    shop.up("--name web")
    assert "--delete-data" in shop.run("down -v web --yes", 1).err
    shop.run("down web --yes")
    assert list_states(shop) == {"web": "stopped", "db": "running"}
    shop.up()
    assert list_states(shop) == {"web": "running", "db": "running"}
    shop.edit("nginx:1.27", "nginx:1.27\n    profiles: [rare]")
    shop.run("down web --yes")
    shop.run("down wbe --yes", 1)
    assert (is_live(shop), is_live(shop, 2)) == (True, True)
    assert "--yes" in shop.run("down Shop -v", 1).err
    shop.run("down Shop -v --remove-orphans --yes")
    assert (is_live(shop), is_live(shop, 2)) == (False, True)


def test_down_at_a_terminal_asks_whether_to_stop_or_to_delete(shop, monkeypatch):
    monkeypatch.setattr("workloadmanager.cli._session.Session.can_ask", True)
    assert "Stop it?" in shop.cli("down", stdin="y\n").err
    assert list_states(shop) == {"web": "stopped", "db": "stopped"}
    assert (shop.cli("down", "-v", stdin="\n").status, is_live(shop)) == (1, True)
    assert "Delete it?" in shop.cli("down", "-v", stdin="y\n").err
    assert not is_live(shop)


def test_the_commands_for_a_reservation_take_the_name_of_the_app(shop):
    for line in ("get {}", "history {}", "watch {} --until running", "sign customer {}", "returned {} --from alice"):
        by_name, by_id = (shop.cli("reservation", *line.format(app).split()) for app in ("Shop", "1"))
        assert by_name == by_id
    end = shop.status().ends
    shop.run("reservation extend shop --for 1d")
    assert shop.status().ends == end + 86_400
    assert "there is shop" in shop.run("reservation get shpo", 1).err


def test_a_key_file_in_this_folder_needs_no_slash_but_hides_no_key(shop, keys):
    shop.write("no key", "alice")
    shop.run("ps --key alice")
    (keys / "alice.key").rename("alice.key")
    shop.run("ps --key alice.key")


@pytest.fixture
def requests(monkeypatch):
    """The requests to a node that answers as released ones do to a field that they lack."""
    sent = []

    def run(request, *_, **__):
        sent.append(request)
        raise ssh_protocol.error_of(
            "input", "the node does not understand the request: Object contains unknown field", 1
        )

    monkeypatch.setattr("workloadmanager.apps.RemoteWorkload.routes", [])
    monkeypatch.setattr("workloadmanager.apps.RemoteWorkload.connect", lambda *_: Connection(gwid="1-2", run=run))
    return sent


@pytest.mark.usefixtures("requests")
def test_an_older_node_is_named_as_the_cause(shop):
    for line in ("logs -t", "logs -f --since 1h", "exec -e A=b web env", "run -w / web pwd", "top"):
        assert "its node has an older version" in shop.run(line, 1).err


def test_the_options_of_her_command_stay_with_it(shop, requests):
    for verb in ("run", "exec"):
        shop.run(f"{verb} 1/web grep -i -e A -w /b", 1)
        assert b" ".join(requests[-1].argv) == b"grep -i -e A -w /b"
    assert "put -- before" in shop.run("run web rm -i a --user root", 2).err


def test_since_takes_durations_dates_and_unix_time(shop, requests, monkeypatch):
    monkeypatch.setattr("workloadmanager.cli.commands.customer._logs.time", lambda: 200_000)
    moments = {"10m": 199_400, "1h30m": 194_600, "2d": 27_200, "1970-01-01T02:00+01:00": 3600, "77": 77, "1y": 0}
    for text, seconds in moments.items():
        shop.run(f"logs web --since {text}", 1)
        assert requests.pop().since == seconds * 10**9
    for text in ("noon", "1.2.3", "9999-01-01", "9" * 400):
        assert "examples: 10m" in shop.run(f"logs --since {text}", 1).err


def test_times_are_never_dropped_for_lack_of_ssh(shop):
    assert "Without -t and --since" in shop.run("logs -t web", 1).err


WAYS = {
    "pull": "up --pull",
    "build web": "up --build",
    "kill -s HUP web": "stop SERVICE",
    "rm -f web": "out of the file",
    "status": "use ps",
    "deploy": "No such command 'deploy'; use up\n",
    "launch": "use up",
    "destroy shop": "down -v deletes",
    "remove": "down -v deletes",
    "remove node north": "type: workloadmanager node remove north",
    "prune": "the node manages",
    "sftp": "use cp",
    "import": "workload import",
    "ssh console": "exec SERVICE",
    "app logs": "leave that word out",
    "apps list": "use ls",
    "releases": "reservation history",
    "secrets set A=1": "run up",
    "server exec": "setup",
    "help": "use --help",
    "up --scale web=2": "--cpu",
    "up --pull never": "leave out",
    "up a.yaml b.yaml": "-f",
    "stop -t 3": "stop_grace_period",
    "--profile a up": "after up",
    "run -p 80:80 web sh": "workload forward",
    "ps --format json": "--json",
    "exec -e =a web env": "DEBUG=1",
    "exec -e A=b\nC web env": "one line",
    "exec -w app web pwd": "/app",
}


@pytest.mark.parametrize("line", WAYS)
def test_what_has_no_meaning_here_is_refused_with_the_way(cli, line):
    refused = cli(*line.split(" "))
    assert refused.status
    assert WAYS[line] in refused.err


@pytest.mark.parametrize("line", ["stat", "state", "Top", "Stats", "restarts", "workload stats", "workload results"])
def test_a_look_is_never_corrected_to_a_change(cli, line):
    advice = cli(*line.split()).err.partition(f"{line.split()[-1]}'")[2]
    assert advice
    assert not any(verb in advice for verb in ("start", "stop", "result"))


@pytest.mark.parametrize("line", ["launch", "lock", "storage", "boot", "secrets set A=1", "node lisst-all"])
def test_a_word_that_only_looks_like_a_command_gets_no_guess(cli, line):
    refused = cli(*line.split())
    assert refused.status == 2
    assert "?" not in refused.err
