"""The page of an app says when and why its services exited."""

import json

from support.revisions import LATE, WAY_BACK, App, list_advice
from support.world import user

from .steps import read

__all__ = ["read"]


def test_only_the_parties_see_the_exits_of_a_service_that_runs_again(new_world, read):
    app = App(new_world)
    night = new_world.clock.now - 7200
    exits = [{"time": night, "code": 137, "out_of_memory": True, "memory": 64}]
    runs = {"started": night, "restarts": 1, "exits": exits}
    new_world.report("1-4", new_world.north, data_json=json.dumps({"http_ports": [80], "runs": runs}))
    page = read()
    assert "Up for 2 h, 1 restart" in page
    assert "Last exits of web 2027-01-15 06:00 UTC out of memory at 64 MiB (code 137) Give it more memory" in page
    assert ("exits" in read("mallory"), "1 restart" in read("mallory")) == (False, False)
    seen = new_world.call("reservation_get", caller=user(new_world.mallory), reservation_id=1)
    assert json.loads(seen.results[-1].data_json) == {"http_ports": [80]}

    app.change(app.edited(4, entrypoint="serve"))
    app.work(runs=runs)
    assert ("out of memory" in read(), "Give it more memory" in read()) == (True, False)


def test_only_the_parties_see_that_a_worker_was_killed_for_memory(new_world, read):
    App(new_world)
    kills = [{"time": new_world.clock.now, "code": 137, "out_of_memory": True, "memory": 64, "ran_on": True}]
    new_world.report("1-4", new_world.north, data_json=json.dumps({"runs": {"started": 1, "kills": kills}}))
    assert "one of its processes was killed, out of memory at 64 MiB Give it more memory" in read()
    assert "killed" not in read("mallory")


def test_a_late_update_has_not_failed_and_only_the_parties_see_its_ways_on(new_world, read):
    app = App(new_world)
    app.change(app.edited(4, entrypoint="serve"))
    app.work("error", LATE, on_trial=True, backup=WAY_BACK)
    page = read()
    assert "web is late it does not listen on its published port 80" in page
    assert [line for line in list_advice("app") if line not in page] == []
    assert "Failed" not in page
    assert "5f0c2a9e" not in read("mallory")


def test_strangers_do_not_see_the_snapshot_of_an_update_that_went_back(new_world, read):
    app = App(new_world)
    app.change(app.edited(4, entrypoint="serve"))
    app.work(reverted=True, backup=WAY_BACK)
    assert list_advice("app")[-1] in read()
    assert "5f0c2a9e" not in str(
        new_world.call("reservation_get", caller=user(new_world.mallory), reservation_id=1).results
    )
