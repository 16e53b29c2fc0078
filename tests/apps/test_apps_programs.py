"""Programs deploy from threads, processes and coroutines, with the values that Python gives them."""

import asyncio
import multiprocessing
import pickle
import re
import socket
import threading
from concurrent.futures import ProcessPoolExecutor, ThreadPoolExecutor
from datetime import UTC, datetime, timedelta
from operator import attrgetter

import pytest
from support.waiting import TIMEOUT, until

from workloadmanager import apps
from workloadmanager.errors import Conflict, InputError
from workloadmanager.schema import to_dict

from ..cli.backups.conftest import FEATURES
from ..cli.backups.steps import sell_south

pytestmark = pytest.mark.sweep


def cancel_when(plan, condition):
    """Apply a plan in another thread, and cancel it once a condition holds."""
    cancel = threading.Event()
    with ThreadPoolExecutor(1) as pool:
        applying = pool.submit(plan.apply, cancel=cancel)
        until(lambda: applying.done() or condition())
        cancel.set()
        with pytest.raises(apps.Cancelled):
            applying.result()


def send_elsewhere(value):
    return pickle.loads(pickle.dumps(value))  # noqa: S301 - it was made here


def test_a_plan_that_is_cancelled_beforehand_signs_nothing(choir, alice):
    cancel = threading.Event()
    cancel.set()
    before = to_dict(choir.status(2))
    for plan in (alice.plan_stop(2), alice.plan_down(2, volumes=True), alice.plan_extend(2, duration="1d")):
        with pytest.raises(apps.Cancelled):
            plan.apply(cancel=cancel)
    assert to_dict(choir.status(2)) == before


def test_a_move_that_is_cancelled_at_a_silent_node_undoes_nothing_and_goes_on_with_its_next_plan(choir, alice):
    choir.switch_off(choir.north)
    cancel_when(alice.plan_move("choir", node="south"), lambda: choir.status(2).revision == 2)
    assert choir.status(2).revision == 2

    choir.north.is_on = True
    assert alice.plan_move("choir", node="south").apply().id == 3
    assert choir.has_all_rows(3)


def test_a_login_that_its_node_does_not_answer_can_be_cancelled(choir, alice):
    with socket.create_server(("127.0.0.1", 0)) as listener:
        entry = {"node_id": choir.north.key.node_id, "farm_id": 2, "address": "127.0.0.1"}
        choir.manager.nodes_add(node={**entry, "total_resources": {"cru": 8, "mru": 16, "sru": 200}})
        choir.north.offer([*FEATURES, "ssh"], ssh_port=listener.getsockname()[1])
        cancel = threading.Event()
        with ThreadPoolExecutor(1) as pool:
            moving = pool.submit(alice.plan_move("choir", node="south").apply, cancel=cancel)
            listener.settimeout(TIMEOUT)
            with listener.accept()[0]:
                cancel.set()
                with pytest.raises(apps.Cancelled) as raised:
                    moving.result()
    assert "connect" in [frame.name for frame in raised.traceback]
    assert choir.north.list_running(2) == ["db", "web"]


def test_the_coroutine_of_the_manual_ends_its_thread_when_its_task_is_cancelled(choir, alice, repository):
    names = {}
    page = (repository / "docs/apps.md").read_text(encoding="utf-8")
    exec(re.search(r"(?s)```python\n(import asyncio\n.*?)```", page)[1], names)  # noqa: S102 - our own page
    choir.switch_off(choir.north)
    plan = alice.plan_stop(2)
    outcomes = []

    class RecordingPool(ThreadPoolExecutor):
        def submit(self, *arguments):
            outcomes.append(super().submit(*arguments))
            return outcomes[-1]

    async def main():
        asyncio.get_running_loop().set_default_executor(RecordingPool())
        task = asyncio.create_task(names["deploy"](plan))
        await asyncio.to_thread(until, lambda: choir.status(2).revision == 2)
        task.cancel()

    asyncio.run(main())
    assert isinstance(outcomes[-1].exception(), apps.Cancelled)


def test_an_async_function_for_events_is_refused_before_anything_is_signed(choir, alice):
    with pytest.raises(InputError, match="run_coroutine_threadsafe"):
        alice.plan_stop(2).apply(on_event=asyncio.Queue().put)
    assert choir.status(2).revision == 1


def test_apps_with_one_backup_store_are_deployed_at_the_same_time(alice):
    plans = [alice.plan_up(name=f"choir{number}", node="north", backup="vault") for number in range(3)]
    with ThreadPoolExecutor(len(plans)) as pool:
        deployed = list(pool.map(apps.Plan.apply, plans))
    logins = " ".join(alice.get("vault").reservation.data_reservation.containers[0].environment.values())
    assert all(app.name in logins for app in deployed)


def test_a_plan_with_nothing_to_sign_is_refused_once_its_app_has_changed(choir, alice):
    plans = [alice.plan_up(), alice.plan_start(2)]
    assert [plan.text for plan in plans] == ["", ""]
    alice.plan_stop(2).apply()
    for plan in plans:
        with pytest.raises(Conflict, match="changed meanwhile"):
            plan.apply()
    assert choir.north.list_running(2) == []


@pytest.mark.usefixtures("choir")
def test_the_rest_of_a_restore_is_refused_once_its_reservation_is_deleted(alice):
    copy = alice.plan_restore("choir", node="south").apply()
    rest = alice.plan_restore("choir", node="south")
    alice.plan_down(copy, volumes=True).apply()
    with pytest.raises(Conflict, match="changed meanwhile"):
        rest.apply()


def test_an_extension_counts_once_and_is_refused_after_another_one(choir, alice):
    stale = alice.plan_extend(2, duration="20d")
    plan = alice.plan_extend(2, duration="10d")
    assert plan.apply().status.ends == plan.apply().status.ends == plan.until
    with pytest.raises(Conflict, match="changed meanwhile"):
        stale.apply()
    assert choir.status(2).ends == plan.until


def test_errors_are_pickled_with_all_that_they_tell(choir, alice):
    with pytest.raises(apps.WorkloadsFailed) as failed:
        alice.plan_up(image={"web": "broken:1"}).apply()
    assert send_elsewhere(failed.value).failures == failed.value.failures
    assert send_elsewhere(failed.value).as_dict() == failed.value.as_dict()

    unserved = send_elsewhere(apps.NotServed(2, choir.status(2).sites))
    assert [site.name for site in unserved.sites] == ["choir.gw.example"]

    objected = apps.ConsentNeeded(alice.plan_rollback(2), Conflict("it would hide data"))
    assert send_elsewhere(objected).plan.text == objected.plan.text
    assert str(send_elsewhere(objected)) == "it would hide data"


def test_another_process_reads_the_app_in_an_error(grid, alice):
    sell_south(grid)
    with pytest.raises(apps.SignaturesNeeded) as raised:
        alice.plan_up(node="south").apply()
    with ProcessPoolExecutor(1, multiprocessing.get_context("spawn")) as pool:
        app, signers = pool.submit(attrgetter("app", "signers"), raised.value).result()
    assert signers == raised.value.signers
    assert to_dict(app.status) == to_dict(raised.value.app.status)
    assert app.reservation.next_action == "pay"


def test_mappings_numbers_dates_and_paths_count_as_the_texts_of_flags(grid, alice):
    grid.edit("nginx:1.27", "nginx:${VERSION}")
    variables = grid.folder / "live.env"
    variables.write_text("VERSION=1.29")
    app = alice.plan_up(farm=3, env_file=variables, publish={"web": ["boutique", "shop"]}, gateway=None).apply()
    assert app.urls == ["https://boutique.gw.example", "https://shop.gw.example"]
    assert "nginx:1.29" in grid.south.apps[app.id]["web"]["flist"]

    end = datetime.fromtimestamp(app.status.ends, UTC) + timedelta(days=3)
    assert alice.plan_extend(app, until=end.date()).until == alice.plan_extend(app, until=f"{end:%Y-%m-%d}").until


def test_a_value_of_another_type_is_refused_with_its_keyword(alice):
    wrong = {"duration": timedelta(days=3), "memory": "db=2GiB", "node": ["north"], "publish": True, "profile": [None]}
    for keyword, value in wrong.items():
        with pytest.raises(InputError) as raised:
            alice.plan_up(**{keyword: value})
        assert raised.value.path == keyword
    with pytest.raises(InputError, match="its name or its id"):
        alice.plan_stop(None)
