"""``ps`` and ``events`` say when and why a service exited, and what runs after a rollback."""

import itertools
import json
import time

import pytest
from support.revisions import LATE, WAY_BACK, list_advice

from workloadmanager.signing import sign_result

from ..apps import NODE
from ..up.services import find_gwid, shop

__all__ = ["shop"]

NIGHT = 1_700_000_000
OUT_OF_MEMORY = {"time": NIGHT + 60, "code": 137, "out_of_memory": True, "memory": 64}


def report(shop, **runs):
    send_result(shop, "", runs=runs)


def send_result(shop, failure, **data):
    shop.switch_off()
    result = {"state": 0 if failure else 1, "message": failure, "data_json": json.dumps(data)}
    result["signature"] = sign_result(NODE, **result)
    shop.manager.set_workload_result(global_workload_id=find_gwid(shop, "web"), result=result)


def test_ps_and_events_explain_the_crashes_of_a_service_that_runs_again(shop):
    assert "No starts or exits are known" in shop.run("events").out
    exits = [{"time": NIGHT, "code": code} for code in (127, None, 139)]
    report(shop, started=int(time.time()) - 7200, restarts=4, exits=[*exits, OUT_OF_MEMORY])
    lines = shop.run("ps web").out.splitlines()
    assert lines[1].split()[-3:] == ["2", "h", "4"]
    assert lines[2:7] == [
        "web exited at 2023-11-14 22:14:20 UTC: out of memory at 64 MiB (code 137)",
        "web exited at 2023-11-14 22:13:20 UTC: ended by SIGSEGV (code 139)",
        "web exited at 2023-11-14 22:13:20 UTC: interrupted, as by a reboot of its node",
        "web: --all shows 1 more.",
        "web: Give it more memory, as with mem_limit: 128m in a Compose file.",
    ]
    assert "a command was not found (code 127)" in shop.run("ps -a").out
    web, db = shop.run("ps --json").document["services"]
    assert web["exits"][0] == {"time": NIGHT + 60, "code": 137, "cause": "out of memory at 64 MiB"}
    assert (web["restarts"], db["restarts"]) == (4, None)
    events = [(each["action"], each["code"]) for each in shop.run("events --json").document["events"]]
    assert events == [("die", 127), ("die", None), ("die", 139), ("die", 137), ("start", None)]


@pytest.mark.parametrize("exits", ["many", [{"time": 10**30}]])
def test_ps_ignores_exits_that_cannot_be(shop, exits):
    report(shop, exits=exits)
    assert shop.run("ps web --json").document["services"][0]["exits"] == []


def test_after_an_automatic_rollback_ps_shows_the_image_that_runs(shop):
    shop.edit("nginx:1.27", "broken:2")
    shop.up(status=1)
    assert shop.run("ps web").out.splitlines()[1].split()[1:3] == ["reverted", "docker.io/library/nginx:1.27"]
    assert "does not run as revision 2" in shop.run("ps").out


def test_up_and_ps_say_the_same_of_a_late_service_and_up_does_not_restart_it(shop):
    send_result(shop, LATE, on_trial=True, backup=WAY_BACK)
    status = shop.manager.reservation_get(reservation_id=1, status=True).status
    listed = shop.run("ps web").out
    assert listed.splitlines()[1].split()[:2] == ["web", "late"]
    deployed = shop.up("--timeout 0", status=1)
    assert "Nothing differs" in deployed.out
    assert "1/web is late: it does not listen" in deployed.err
    for line in list_advice(status.name):
        assert (line in listed, line in deployed.err) == (True, True)


def test_up_lets_a_late_service_notice_a_revision_that_changes_only_what_is_around_it(shop, monkeypatch):
    send_result(shop, LATE)
    shop.is_on = True
    polls = itertools.count()

    def recover_later(*_):
        if next(polls) == 3:
            send_result(shop, "")
            shop.is_on = True

    monkeypatch.setattr("workloadmanager.apps._waiting.pause", recover_later)
    assert "runs as revision 2" in shop.up("--memory db=2GiB --timeout 0").out


def test_a_plan_that_would_interrupt_a_late_service_says_so(shop):
    send_result(shop, LATE, on_trial=True)
    warning = "Warning: web may be migrating its data, and this interrupts it."
    assert warning in shop.up("--memory web=2GiB --dry-run").out
    assert warning in shop.run("stop --dry-run --key alice").out
    assert warning not in shop.run("stop db --dry-run --key alice").out


def test_a_version_that_was_not_healthy_in_time_gets_the_advice_of_a_start_period(shop):
    send_result(shop, "its health check did not pass in 60 seconds: 503")
    assert "If web needs longer, as for a migration, give its healthcheck a start_period." in shop.run("ps").out


def test_a_service_that_is_not_back_yet_after_a_reboot_is_starting(shop):
    send_result(shop, "its node is starting it again")
    assert " is starting: " in shop.run("ps").out


def test_a_node_cannot_put_its_own_words_into_the_advised_command(shop):
    send_result(shop, LATE, backup={**WAY_BACK, "snapshot_id": ";reboot;"})
    assert "restore" not in shop.run("ps").out
