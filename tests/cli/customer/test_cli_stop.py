"""`stop` and `start` act on the app or the services that were meant, and nothing starts what is stopped unasked."""

import time

import pytest
from support.steps.stopping import COMPOSE
from support.waiting import until

from ..apps import shop_in
from ..conftest import NODE, TIDS


@pytest.fixture
def shop(keys, cli, monkeypatch, clock):
    clock.now = int(time.time())
    with shop_in(keys.parent, cli, monkeypatch, clock=clock) as made:
        made.write(COMPOSE)
        made.up()
        yield made


def sign(shop, line, status=0):
    shop.did.clear()
    return shop.run(f"{line} --yes --key alice --timeout 20", status)


def stopped(shop):
    return {workload.name for workload in shop.status().workloads if workload.stopped}


def test_an_app_stops_in_the_reverse_order_of_its_start(shop):
    said = sign(shop, "stop").out
    assert shop.did == ["stops web", "stops db"]
    assert "change container db: it stops" in said
    assert "Reservation 1 is stopped as revision 2." in said
    assert "It answers" not in said
    assert "is stopped, as revision 2: 4 of 4 ok, 2 stopped" in shop.run("reservation get 1").out
    assert shop.run("workload get 1/db").out.endswith(": stopped\n")
    assert "It answers" in sign(shop, "start").out
    assert shop.did == ["changes db", "changes web"]


@pytest.mark.parametrize(
    ("words", "meant"),
    [
        ("DB", {"db"}),
        ("web db", {"web", "db"}),
        ("shop", {"web", "db"}),
        ("1", {"web", "db"}),
        ("Shop/web", {"web"}),
        ("--name shop web", {"web"}),
    ],
)
def test_a_word_means_a_service_of_this_folder_or_else_an_app(shop, words, meant):
    sign(shop, f"stop {words}")
    assert stopped(shop) == meant


def test_up_starts_the_service_that_it_names_and_what_that_depends_on(shop):
    shop.run("down web db --yes --key alice")
    assert "change container db: it starts" in sign(shop, "up -d DB").out
    assert stopped(shop) == {"web"}
    sign(shop, "stop db")
    shop.edit("nginx:1.27", "nginx:1.28")
    assert sign(shop, "up web").out.count("it starts") == 2
    assert stopped(shop) == set()


def test_up_no_start_orders_an_app_that_stays_stopped_until_its_start(shop):
    said = sign(shop, "up --no-start --name blog").out
    assert "To run again: workloadmanager start 2" in said
    assert "old containers" not in said
    assert sign(shop, "up --name blog --json").document["outcome"] == "stopped"
    assert sign(shop, "start blog --json").document["outcome"] == "running"


def test_up_no_start_stops_what_it_changes_and_leaves_the_rest_as_it_is(shop):
    sign(shop, "up --no-start")
    assert (shop.status().revision, stopped(shop)) == (1, set())
    shop.edit("nginx:1.27", "nginx:1.28")
    sign(shop, "up --no-start")
    assert (shop.status().revision, stopped(shop)) == (2, {"web"})
    sign(shop, "up --no-start web")
    assert (shop.status().revision, stopped(shop)) == (2, {"web"})


def test_run_says_how_to_order_a_service_that_only_the_file_has(shop):
    shop.edit("services:\n", "services:\n  tool: {image: busybox, profiles: [tools]}\n")
    assert "Next: workloadmanager up --no-start tool" in shop.run("run --key alice tool true", 1).err
    assert "--no-start" not in shop.run("run --key alice wbe true", 1).err
    sign(shop, "up --no-start tool")
    assert stopped(shop) == {"tool"}
    shop.write("name: chat\nservices: {synapse: {image: synapse}}")
    refusal = shop.run("run --key alice --rm synapse generate", 1).err
    assert "alice has no reservation chat" in refusal
    assert "Next: workloadmanager up --no-start" in refusal


def test_an_app_or_a_container_is_named_in_any_folder(shop, monkeypatch):
    monkeypatch.chdir(shop.folder.parent)
    (gwid,) = (workload.workload_id for workload in shop.status().workloads if workload.name == "web")
    assert sign(shop, f"stop {gwid} --json").document["outcome"] == "running"
    assert stopped(shop) == {"web"}
    assert sign(shop, "stop shop --json").document["outcome"] == "stopped"


@pytest.mark.sweep
@pytest.mark.parametrize(
    ("words", "kind"),
    [
        ("wbe", "not_found"),
        ("web rows", "not_found"),
        ("shop/web blog/db", "input"),
        ("shop/db --name blog", "input"),
        ("shop/", "input"),
        ("shop/web shop/", "input"),
        ("/web", "input"),
        ("''", "input"),
        ("web ''", "input"),
    ],
)
def test_a_word_that_means_nothing_stops_nothing(shop, words, kind):
    assert sign(shop, f"stop {words} --json", 1).error["kind"] == kind
    assert shop.status().revision == 1


@pytest.mark.sweep
@pytest.mark.parametrize(
    "line",
    ["stop --yes", "stop db --yes", "start --yes", "run db --entrypoint true", "ps", "logs", "exec db", "restart"],
)
def test_another_project_in_a_folder_of_the_same_name_is_left_alone(shop, line):
    shop.write("services: {db: {image: mariadb, volumes: ['tables:/tables']}}\nvolumes: {tables: }")
    assert "seems to be another project" in shop.run(f"{line} --key alice", 1).err


def test_a_dry_run_and_a_repeated_command_sign_nothing(shop):
    sign(shop, "stop --dry-run")
    sign(shop, "start")
    sign(shop, "stop")
    sign(shop, "stop")
    assert shop.status().revision == 2


def test_a_service_starts_with_what_it_depends_on(shop):
    sign(shop, "stop")
    sign(shop, "start db")
    assert stopped(shop) == {"web"}
    sign(shop, "stop")
    sign(shop, "start web")
    assert stopped(shop) == set()


def test_up_and_a_rollback_keep_an_app_stopped_with_its_new_services(shop):
    sign(shop, "stop")
    shop.edit("web:", "front:")
    assert "workloadmanager start 1" in shop.up("--image db=postgres:16").out
    assert stopped(shop) == {"front", "db"}
    sign(shop, "rollback shop --to 1")
    assert stopped(shop) == {"web", "db"}


def test_a_rollback_undoes_the_last_change_and_neither_a_stop_nor_a_start(shop):
    sign(shop, "stop")
    shop.up("--image web=nginx:1.28")
    sign(shop, "start")
    sign(shop, "rollback shop")
    assert shop.runs["web"]["flist"].endswith("nginx:1.27")
    assert stopped(shop) == set()


def test_a_service_that_fails_to_start_stays_stopped_until_the_next_start(shop):
    sign(shop, "stop web")
    shop.crashing.add("web")
    assert "it ended with code 1" in sign(shop, "start", 1).err
    assert stopped(shop) == {"web"}
    shop.crashing.clear()
    sign(shop, "start")
    assert stopped(shop) == set()


def test_a_stop_does_not_replace_the_version_that_runs_by_one_that_has_failed(shop):
    shop.up("--image web=broken", 1)
    assert "workloadmanager rollback 1" in sign(shop, "stop", 1).err
    sign(shop, "stop db")
    assert stopped(shop) == {"db"}


def test_a_service_can_be_stopped_after_a_rollback_that_has_failed_too(shop):
    digest = f"sha256:{'5' * 64}"
    shop.digests["docker://docker.io/library/nginx:1.28"] = digest
    shop.up("--image web=nginx:1.28")
    shop.up("--image web=broken", 1)
    shop.failing_images.add(f"docker://docker.io/library/nginx@{digest}")  # as a job that refuses migrated data
    assert "went back" in sign(shop, "rollback", 1).err
    sign(shop, "stop")
    assert stopped(shop) == {"db", "web"}


def test_a_lost_node_finds_the_stop_if_it_comes_back(shop):
    shop.switch_off()
    shop.run(f"node remove {NODE.node_id} --lost")
    assert "revision 2 is signed, but node" in sign(shop, "stop", 1).err
    polled = shop.manager.workloads_list(node_id=NODE.node_id, cursor=2).workloads
    assert [workload.content["options"]["stopped"] for workload in polled] == [True, True]


def test_no_command_waits_for_an_offline_node_which_obeys_when_it_is_back(shop, clock):
    shop.switch_off()
    clock.now += 21 * 60
    assert "(shop) is offline: 0 of 4 ok" in shop.run("reservation get 1").out
    assert "node north is offline" in shop.up(status=1).err
    assert "node north is offline; ask its farmer" in shop.up("--image web=nginx:1.28", 1).err
    assert "revision 3 is signed, but node north is offline" in sign(shop, "stop", 1).err
    shop.is_on = True
    until(lambda: stopped(shop) == {"web", "db"}, "the stop")


def test_a_node_that_cannot_stop_containers_is_named(shop):
    shop.offer("options", "change")
    assert "its farmer has to upgrade it" in sign(shop, "stop", 1).err


@pytest.mark.parametrize(("line", "status"), [("up --yes", 0), ("stop db --yes", 0), ("run db --entrypoint true", 1)])
def test_a_command_asks_for_the_passphrase_once(shop, monkeypatch, line, status):
    monkeypatch.setenv("WORKLOADMANAGER_NEW_PASSPHRASE", "a long one")
    shop.run("key passphrase alice")
    questions = []

    def answer(question, _):
        questions.append(question)
        return "a long one"

    monkeypatch.setattr("workloadmanager.cli._key_files.ask_secret", answer)
    shop.run(f"{line} --key alice --role user:{TIDS['alice']} --login alice", status)
    assert questions == ["Passphrase of the key alice: "]
