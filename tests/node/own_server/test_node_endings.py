"""Whether a node runs a program again that has ended."""

import json
import signal
import time

import pytest
from support.machines.forks import COMMAND
from support.machines.node_grids import application
from support.machines.real_node import pool_of
from support.machines.releases import install_release
from support.machines.repositories import LOGIN, RestServer
from support.waiting import until

from workloadmanager.node._update_policies import plan_trial  # private: a real node needs minutes for these cases
from workloadmanager.node.system._exits import (  # private: as above
    forget_end,
    ignore_end,
    judge_end,
    record_exit,
    record_start,
)
from workloadmanager.node.system._podman import ContainerState  # private: as above
from workloadmanager.node.system._process import BOOT_ID  # private: as above
from workloadmanager.node.system._workload import LocalWorkload, VersionRecord  # private: as above

THIS_BOOT = BOOT_ID.read_text(encoding="ascii")


def make_workload(folder, **options):
    spec = {"capacity": {"cpu": 1, "memory": 64}, "volumes": [], "options": options}
    return LocalWorkload("1-2", "container", "1", spec, "wm-1-2", folder)


def judge(workload, code, *, is_public=False):
    judge_end(
        workload, workload.load_record(), ContainerState(exit_code=code), "it ended{}".format, is_public=is_public
    )
    record = workload.load_record()
    return "done" if record.is_done else "failed" if record.failure else "restarts"


@pytest.mark.parametrize(
    ("restart", "outcomes"),
    [
        ("always", ["restarts", "restarts", "restarts"]),
        ("unless-done", ["done", "restarts", "failed"]),
        ("on-failure", ["done", "restarts", "done"]),
        ("no", ["done", "failed", "done"]),
    ],
)
def test_the_policy_decides_what_follows_code_0_code_1_and_code_0_of_a_public_service(tmp_path, restart, outcomes):
    workload = make_workload(tmp_path, restart=restart)
    for (code, is_public), outcome in zip([(0, False), (1, False), (0, True)], outcomes, strict=True):
        workload.save_record(VersionRecord(boot_id=THIS_BOOT))
        assert judge(workload, code, is_public=is_public) == outcome


@pytest.mark.parametrize("restart", ["unless-done", "on-failure"])
def test_code_0_is_no_result_after_a_shutdown_or_a_stop_by_the_node(tmp_path, restart):
    workload = make_workload(tmp_path, restart=restart)
    workload.save_record(VersionRecord(boot_id="an earlier one"))
    assert judge(workload, 0) == "restarts"
    workload.save_record(VersionRecord(boot_id=THIS_BOOT))
    ignore_end(workload)
    assert judge(workload, 0) == "restarts"


def test_each_failure_counts_once_and_a_restart_by_hand_begins_anew(tmp_path):
    workload = make_workload(tmp_path, restart="on-failure", max_restarts=2)
    for outcome in ("restarts", "restarts", "failed"):
        workload.save_record(
            VersionRecord(boot_id=THIS_BOOT, failed_runs=(workload.load_record() or VersionRecord()).failed_runs)
        )
        assert [judge(workload, 1), judge(workload, 1)] == [outcome, outcome]  # the next task finds the same container
    assert workload.load_record().failure == "it ended, and has failed 3 times, so it is not restarted"
    forget_end(workload)
    assert (workload.load_record().has_ended, workload.load_record().failed_runs) == (False, 0)


@pytest.mark.parametrize(
    ("earlier", "codes", "has_to_stay"),
    [
        (VersionRecord(is_prepared=True), [], True),
        (VersionRecord(is_prepared=True, is_server=True), [1], True),
        (VersionRecord(is_prepared=True, is_done=True), [], False),
        (VersionRecord(is_prepared=True), [1], False),
        (VersionRecord(is_prepared=True, is_server=True), [0], False),
    ],
    ids=["running", "crashed server", "done", "failing job", "looping job"],
)
def test_code_0_fails_an_update_only_of_a_service_that_kept_running(tmp_path, earlier, codes, has_to_stay):
    workload = make_workload(tmp_path)
    workload.save_record(earlier)
    for code in codes:
        record_start(workload, ContainerState())
        record_exit(workload, ContainerState(exit_code=code, finished=int(time.time())))
    trial = plan_trial(None, workload, make_workload(tmp_path, restart="unless-done"), 10)
    assert (trial.has_to_stay, trial.has_to_end) == (has_to_stay, False)


SERVER = "trap 'exit 0' TERM; httpd -p 80; echo run >> /own; until rm /quit 2>/dev/null; do sleep 0.2; done"
COMPOSE = f"""\
name: shop
services:
  web: {{image: "busybox:1", command: [sh, -c, "{SERVER}"], volumes: ["rows:/rows"]}}
  seed: {{image: "busybox:1", command: "sh -c 'echo run >> /rows/seeded'", volumes: ["rows:/rows"]}}
volumes: {{rows: }}
"""


class Shop:
    """An app with a server and a job, both without a restart key."""

    def __init__(self, grid):
        self.here = grid(0)
        self.node = self.here.add_node("--trial-time", "2", sizes=pool_of("1GiB"))

    def start(self):
        self.node.start_agent()
        self.here.accept_alice()
        self.here.wait_for_offers()
        self.here.give_laptop_to_alice()
        self.alice = self.here.type_as_alice
        self.file = self.here.laptop.home / "compose.yaml"
        self.file.write_text(COMPOSE)
        return self

    def count_runs(self):
        """Return how often the server has run with its present files, and how often the job has."""
        count = "exec shop/web -- sh -c 'wc -l < /own; wc -l < /rows/seeded'"
        until(lambda: not self.here.try_as_alice(count)[0], "the server")
        return tuple(map(int, self.alice(count).split()))

    def list_states(self):
        return {row["name"]: row["state"] for row in json.loads(self.alice("ps shop --json"))["services"]}

    def end_server(self):
        self.here.try_as_alice("exec shop/web -- touch /quit")
        until(lambda: self.list_states()["web"] == "done", "the end of the server")


@pytest.mark.node
@pytest.mark.long
def test_a_job_runs_once_and_a_server_comes_back_whenever_compose_would_start_it(grid):
    shop = Shop(grid).start()
    alice = shop.alice
    alice("up --yes")
    assert shop.list_states() == {"web": "running", "seed": "done"}
    assert "Nothing differs" in alice("up --yes")
    for runs, command in enumerate(("up --yes", "start --yes", "restart", "restart web"), 2):
        shop.end_server()
        alice(command)
        assert shop.count_runs() == (runs, 1)
    shop.end_server()
    alice("down --yes")
    alice("up --yes")
    assert shop.count_runs() == (6, 1)
    assert alice("run shop/seed -- cat /rows/seeded").split() == ["run"]

    shop.node.restart_agent()
    with shop.node.shutting_down():
        shop.node.kill_agent(signal.SIGTERM)
    shop.node.reboot().start_agent()
    assert shop.count_runs() == (7, 1)
    for runs, command in enumerate(("start seed --yes", "up seed --yes", "restart seed"), 2):
        alice(command)
        until(lambda runs=runs: shop.count_runs() == (7, runs), command)

    shop.file.write_text(COMPOSE.replace(SERVER, "echo usage").replace("echo run >>", "echo again >>"))
    assert "it ended with code 0, but it has to keep running" in alice("up --yes", 1)
    until(lambda: shop.list_states() == {"web": "reverted", "seed": "done"}, "the end of both trials")
    assert shop.count_runs() == (8, 5)


@pytest.mark.node
@pytest.mark.long
def test_a_job_does_not_run_again_after_a_restore_or_a_move(grid):
    shop = Shop(grid).start()
    here = shop.here
    here.registry.push("restic/restic:0.18.1", application("restic"))
    store = RestServer(here.add_host(9))
    here.laptop.environment |= LOGIN
    shop.alice(f"up --yes --backup {store.url('bucket')}")
    shop.alice("backup now")
    shop.alice("restore shop --yes")
    assert shop.count_runs() == (2, 1)
    other = here.add_node("--trial-time", "2", sizes=pool_of("1GiB")).start_agent()
    here.wait_for_offers()
    shop.alice(f"move shop --yes --node {other.node_id}")
    assert (shop.count_runs(), shop.list_states()["seed"]) == ((1, 1), "done")
    assert shop.alice("run shop/seed -- cat /rows/seeded").split() == ["run"]
    shop.alice("up --yes")  # which names the images by their tags again
    assert shop.count_runs() == (1, 1)
    shop.alice("backup now shop")
    shop.alice("restore shop --name copy --yes")
    shop.alice("start copy --yes")
    assert shop.alice("exec copy/web -- cat /rows/seeded").split() == ["run"]
    shop.alice("start copy/seed --yes")
    assert shop.alice("exec copy/web -- cat /rows/seeded").split() == ["run", "run"]


@pytest.mark.node
@pytest.mark.long
def test_up_ends_the_loop_of_a_job_that_the_last_release_has_deployed_and_restarts_nothing_else(grid, tmp_path):
    shop = Shop(grid)
    release = shop.node.program = install_release("a015e944", tmp_path)
    shop.start()
    shop.here.laptop.run(*release, "up", "--yes", "--key", "./alice.seed", check=False)
    until(lambda: shop.count_runs()[1] > 1, "the second run of the job")
    assert "its farmer has to upgrade it" in shop.alice("up --yes", 1)
    shop.node.program = COMMAND
    shop.node.restart_agent()
    until(lambda: "change container seed: restart" in shop.here.try_as_alice("up --yes")[1], "the upgrade")
    assert shop.list_states() == {"web": "running", "seed": "done"}
    assert shop.count_runs()[0] == 1
    assert "Nothing differs" in shop.alice("up --yes")
