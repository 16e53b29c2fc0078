"""``ps`` and ``events`` say when and why a service exited, and what runs after a rollback."""

import json
import time

import pytest

from workloadmanager.signing import sign_result

from ..apps import NODE
from ..up.services import find_gwid, shop

__all__ = ["shop"]

NIGHT = 1_700_000_000
OUT_OF_MEMORY = {"time": NIGHT + 60, "code": 137, "out_of_memory": True, "memory": 64}


def report(shop, **runs):
    shop.switch_off()
    data = json.dumps({"runs": runs})
    result = {"state": "ok", "data_json": data, "signature": sign_result(NODE, state=1, data_json=data)}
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
