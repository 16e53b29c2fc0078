"""The node agent carries out revisions: it changes what they touch, goes back if that fails, and says which runs."""

import json
import threading

import pytest
from support.revisions import LATE, App, container
from support.waiting import until

from workloadmanager.client import InProgress, NodeAgent
from workloadmanager.client.agent._types import AwaitsUpload, Late, NodeMessage, NotRunning, StartFailed
from workloadmanager.errors import PermissionDenied, Unavailable

SOON = 10  # seconds; far below the agent's interval of a minute


class Host:
    """A machine on which images can be broken or slow, and its line to the server, on which answers can be forged."""

    def __init__(self, world, path):
        self.world, self.path = world, path
        self.runs, self.hosts, self.did = {}, {}, []
        self.broken, self.slow = set(), set()
        self.missing, self.gone = set(), set()  # the images that `prepare` waits for, and that it cannot get
        self.forged = None
        self.polls = []

    def agent(self, **options):
        functions = {name: getattr(self, name) for name in ("deploy", "delete", "check", "change", "refresh")}
        about = {"key": self.world.north.key, "clock": self.world.clock, "journal": self.path}
        return NodeAgent(self, **about | functions | options)

    def __getattr__(self, name):
        return getattr(self.world.manager, name)

    def workloads_list(self, **arguments):
        self.polls.append(arguments)
        return self.forged or self.world.manager.workloads_list(**arguments)

    def deploy(self, workload):
        version = version_of(workload)
        if version in self.slow:
            raise InProgress(f"pulling {version}")
        if version in self.broken:
            self.runs.pop(workload.workload_id, None)
            raise RuntimeError(f"{version} is broken")
        if self.runs.get(workload.workload_id) != version:
            self.did.append(version)
        self.runs[workload.workload_id] = version
        return {"done": True} if version.startswith("migrate") else None

    def prepare(self, _earlier, workload):
        version = version_of(workload)
        if version in self.gone:
            raise RuntimeError(f"{version} cannot be pulled")
        if version in self.missing:
            raise InProgress(f"waiting for {version}")

    def change(self, _earlier, workload):
        return self.deploy(workload)

    def delete(self, workload):
        self.runs.pop(workload.workload_id, None)

    def check(self, workload):
        return "" if self.runs.get(workload.workload_id) == version_of(workload) else "it does not run"

    def refresh(self, workload):
        self.hosts[version_of(workload)] = sorted(name for each in workload.content["hosts"].values() for name in each)


def version_of(workload):
    return str(workload.content.get("flist") or workload.content.get("size", "network")).rpartition("/")[2]


@pytest.fixture
def app(world):
    """A reservation that runs."""
    world.new_node()
    return App(world, name=f"app-{world.orders}")


@pytest.fixture
def host(app, tmp_path):
    """Its machine, whose agent has deployed it."""
    host = Host(app.world, tmp_path / "journal")
    with host.agent() as agent:
        agent.run_once()
    host.did.clear()
    return host


def image(name):
    return {"flist": f"docker://registry.example/{name}"}


def result(app, number):
    """State and message of the result of a workload, and whether it went back."""
    results = app.world.get(app.reservation).reservation.results
    (found,) = (each for each in results if each.workload_id == f"{app.id}-{number}")
    return str(found.state), found.message, (json.loads(found.data_json) or {}).get("reverted", False)


def outcome(app):
    return max(app.history().revisions, key=lambda each: each.number).outcome


def test_only_what_a_revision_touches_is_changed(app, host):
    with host.agent() as agent:
        agent.run_once()
        app.change(app.edited(4, **image("web:2")))
        assert agent.run_once().changed == [f"{app.id}-4"]
        assert (host.did, outcome(app), app.queued()) == (["web:2"], "ok", {})
        host.runs.clear()
        agent.run_once()
        assert result(app, 4) == ("error", "it does not run", False)  # later results count, too
    assert host.runs[f"{app.id}-4"] == "web:2"


def test_a_version_that_fails_goes_back_and_is_not_retried(world, app, host):
    host.broken = {"web:2"}
    app.change(app.edited(4, **image("web:2")))
    for _ in range(2):
        with host.agent() as agent:
            agent.run_once()
        assert (result(app, 4), outcome(app)) == (("ok", "web:2 is broken", True), "reverted")
        world.clock.now += 3600
    assert host.did == ["web:1"]
    app.change(app.edited(4, **image("web:3")))
    with host.agent() as agent:
        agent.run_once()
    assert (result(app, 4), outcome(app)) == (("ok", "", False), "ok")


@pytest.mark.parametrize("step", ["prepare", "change"])
def test_the_facts_of_a_refusal_last_as_long_as_its_message_also_under_the_next_agent(app, host, step):
    def refuse(*_):
        raise RuntimeError(NodeMessage("any words", left_logs=["web:/app.db-wal"]))

    def read_left_logs():
        return [label for workload in app.status().workloads for label in workload.left_logs]

    app.change(app.edited(4, **image("web:2")))
    for data in ({"ports": ["80/tcp"]}, {"ports": ["81/tcp"]}):
        with host.agent(**{step: refuse}, describe=lambda _, data=data: data) as agent:
            agent.run_once()
            agent.run_once()
        assert read_left_logs() == ["web:/app.db-wal"]
    app.change(app.edited(4, **image("web:3")))
    with host.agent() as agent:
        agent.run_once()
    assert "left_logs" not in str(app.world.get(app.reservation).reservation.results[-1].data_json)
    assert read_left_logs() == []


def test_the_headline_of_a_failure_is_reported_until_it_runs_again(app, host):
    def read_headlines():
        results = app.world.get(app.reservation).reservation.results
        return {(json.loads(each.data_json) or {}).get("headline") for each in results}

    with host.agent(check=lambda _: NodeMessage("it broke: secret output", headline="it broke")) as agent:
        agent.run_once()  # deploys it again, as after a reboot
        agent.run_once()
        assert "it broke" in read_headlines()
    app.world.clock.now += 3600
    with host.agent(describe=lambda _: {}) as agent:
        agent.run_once()
    assert read_headlines() == {None}


def test_nothing_is_reported_until_the_earlier_version_is_back_also_by_the_next_agent(app, host):
    host.broken, host.slow = {"web:2"}, {"web:1"}
    app.change(app.edited(4, **image("web:2")))
    with host.agent() as agent:
        agent.run_once()
    assert outcome(app) == "starting"
    host.broken, host.slow = {"web:1"}, set()
    with host.agent() as agent:
        agent.run_once()
    state, message, _ = result(app, 4)
    assert (state, "web:2 is broken" in message, "web:1 is broken" in message) == ("error", True, True)


def test_a_change_is_finished_while_the_server_is_away(app, host):
    host.slow = {"web:2"}
    app.change(app.edited(4, **image("web:2")))
    with host.agent() as agent:
        assert agent.run_once().in_progress == [f"{app.id}-4"]

    def away(**_):
        raise Unavailable("it is away")

    host.slow, host.workloads_list = set(), away
    with host.agent() as agent:
        with pytest.raises(Unavailable):
            agent.run_once()
        assert host.did == ["web:2"]
        del host.workloads_list
        agent.run_once()
    assert outcome(app) == "ok"


def test_a_revision_overtakes_one_that_is_in_progress(app, host):
    host.slow, host.broken = {"web:2"}, {"web:3"}
    with host.agent() as agent:
        for name in ("web:2", "web:3"):
            app.change(app.edited(4, **image(name)))
            agent.run_once()
    assert (result(app, 4), host.did) == (("ok", "web:3 is broken", True), ["web:1"])


def raising(error):
    def callback(*_):
        raise error

    return callback


def test_a_late_version_is_reported_once_and_its_change_goes_on(app, host):
    app.change(app.edited(4, **image("web:2")))
    assert [run_round(host, change=raising(Late("it is late"))).reported for _ in range(2)] == [1, 0]
    assert (result(app, 4), host.did) == (("error", "it is late", False), [])
    run_round(host)
    assert (result(app, 4), outcome(app)) == (("ok", "", False), "ok")


def test_a_late_version_that_fails_goes_back(app, host):
    app.change(app.edited(4, **image("web:2")))
    run_round(host, change=raising(Late("it is late")))
    host.broken = {"web:2"}
    run_round(host)
    assert (result(app, 4), host.did) == (("ok", "web:2 is broken", True), ["web:1"])


def test_a_version_that_overtakes_a_late_one_and_fails_goes_back_to_that(app, host):
    app.change(app.edited(4, **image("web:2")))
    run_round(host, change=raising(Late("it is late")))
    host.broken = {"web:3"}
    app.change(app.edited(4, **image("web:3")))
    run_round(host)
    assert host.did == ["web:2"]


def test_a_late_version_is_the_one_that_a_suspension_stops_and_resumes(world, app, host):
    app.change(app.edited(4, **image("web:2")))
    run_round(host, change=raising(Late("it is late")))
    host.forged = world.manager.workloads_list(node_id=world.north.node_id)
    host.forged.workloads[-1].content["suspended"] = True
    deployed = []
    run_round(host, deploy=deployed.append)
    host.forged = None
    run_round(host, deploy=deployed.append)
    assert (list(map(version_of, deployed)), outcome(app)) == (["web:2", "web:2"], "ok")


def test_a_version_with_nothing_to_go_back_to_is_retried(world, app, host):
    app.change(app.edited(4, **image("web:2")))
    with host.agent(change=raising(StartFailed("it ended"))) as agent:
        agent.run_once()
        assert result(app, 4) == ("error", "it ended", False)
        world.clock.now += 10
        agent.run_once()
    assert (host.did, outcome(app)) == (["web:2"], "ok")


def test_what_is_known_to_be_down_after_a_reboot_is_not_ok_until_it_is_back(app, host):
    del host.runs[f"{app.id}-4"]
    run_round(host, deploy=raising(NotRunning()))
    assert status(app, 4) == ("error", "its node is starting it again")
    run_round(host)
    assert status(app, 4) == ("ok", "")


def test_what_never_ran_fails_until_a_revision_repairs_it(world, app, host):
    host.broken, draft = {"new:1", "new:2"}, app.draft()
    app.change(draft | {"containers": [*draft["containers"], container(world, 5, "new:1")]})
    app.answer("change-paid", world.frank)
    with host.agent() as agent:
        agent.run_once()
        for name, expected in (("new:2", ("error", "new:2 is broken", False)), ("new:3", ("ok", "", False))):
            app.change(app.edited(5, **image(name)))
            agent.run_once()
            assert result(app, 5) == expected


def test_a_volume_that_cannot_grow_fails_and_is_retried(world, app, host):
    host.broken = {"20"}
    app.change(app.edited(2, size=20))
    app.answer("change-paid", world.frank)
    with host.agent() as agent:
        agent.run_once()
        assert result(app, 2) == ("error", "20 is broken", False)
        host.broken = set()
        world.clock.now += 10
        agent.run_once()
    assert (result(app, 2), outcome(app)) == (("ok", "", False), "ok")


def with_migration(app, number):
    """A revision in which db is a job that web waits for, and both have a new image."""
    draft = app.edited(4, **image(f"web:{number}"))
    draft["containers"][0] |= image(f"migrate:{number}")
    draft["options"][1] |= {"restart": "no"}
    draft["options"][2] |= {"depends_on": {"db": "service_completed_successfully"}}
    return draft


def test_an_app_changes_only_after_its_migration(app, host):
    host.slow = {"migrate:2"}
    app.change(with_migration(app, 2))
    with host.agent() as agent:
        agent.run_once()
        assert host.did == []
        host.slow = set()
        agent.run_once()
        assert host.did == ["migrate:2", "web:2"]
        host.broken = {"migrate:3"}
        app.change(with_migration(app, 3))
        agent.run_once()
    assert (result(app, 4)[2], "depends on db" in result(app, 4)[1]) == (True, True)
    assert host.runs[f"{app.id}-4"] == "web:2"


def test_a_service_waits_for_an_added_job_that_is_late(app, host):
    draft = app.edited(4, **image("web:2"))
    draft["containers"].append(container(app.world, 5, **image("migrate:2")))
    draft["options"].append({"workload_id": 5, "name": "migrate", "restart": "no"})
    draft["options"][2] |= {"depends_on": {"migrate": "service_completed_successfully"}}
    app.change(draft)
    app.answer("change-paid", app.world.frank)

    def deploy(workload):
        if version_of(workload) in host.slow:
            raise RuntimeError(LATE)
        return host.deploy(workload)

    host.slow = {"migrate:2"}
    with host.agent(deploy=deploy) as agent:
        for _ in range(3):
            agent.run_once()
        assert (result(app, 5)[0], host.did) == ("error", [])
        host.slow = set()
        app.world.clock.now += 600
        for _ in range(3):
            agent.run_once()
    assert host.did == ["migrate:2", "web:2"]


def change_both(app):
    draft = app.edited(4, **image("web:2"))
    draft["containers"][0] |= image("db:2")
    app.change(draft)


def replace_web(app):
    """Sign a revision that changes db, removes web, and adds site."""
    draft = app.without(4)
    draft["containers"][0] |= image("db:2")
    draft["containers"].append(container(app.world, 5, "site:1"))
    draft["options"].append({"workload_id": 5, "name": "site"})
    app.change(draft)


def stop_services(app, *numbers):
    draft = app.draft()
    for options in draft["options"]:
        if options["workload_id"] in numbers:
            options["stopped"] = True
    app.change(draft)


def run_round(host, **options):
    """Run one round of a new agent that prepares its changes."""
    with host.agent(prepare=host.prepare, **options) as agent:
        return agent.run_once()


def status(app, number):
    workloads = app.world.call("reservation_get", reservation_id=app.id, status=True).status.workloads
    return next((each.status, each.message) for each in workloads if each.workload_id == f"{app.id}-{number}")


def test_no_service_changes_before_all_images_are_there_even_if_a_later_revision_has_the_last_one(app, host):
    host.missing = {"web:2", "web:3"}
    change_both(app)
    run_round(host)
    app.change(app.edited(4, **image("web:3")))
    run_round(host)
    assert (host.did, status(app, 3)) == ([], ("pending", "waiting for the image of web"))
    host.missing.clear()
    run_round(host)
    assert (host.did, outcome(app)) == (["db:2", "web:3"], "ok")


def test_one_image_that_cannot_be_pulled_reverts_all_services_without_a_restart(app, host):
    host.gone = {"web:2"}
    change_both(app)
    run_round(host)
    assert (host.did, outcome(app)) == ([], "reverted")
    assert result(app, 3) == ("ok", "its revision is not applied, because of web: web:2 cannot be pulled", True)


@pytest.mark.parametrize("mishap", ["missing", "gone"])
@pytest.mark.parametrize("version", ["site:1", "db:2"])
def test_nothing_is_added_or_removed_until_a_revision_has_all_its_images(app, host, mishap, version):
    before = dict(host.runs)
    getattr(host, mishap).add(version)
    replace_web(app)
    run_round(host)
    host.gone.clear()
    host.runs.clear()  # a reboot
    run_round(host)
    assert (host.runs, host.hosts) == (before, {})
    draft = app.edited(5, **image("site:2"))
    draft["containers"][0] |= image("db:3")
    app.change(draft)
    run_round(host)
    assert (sorted(host.runs.values())[1:], outcome(app)) == (["db:3", "network", "site:2"], "ok")


def test_the_next_agent_waits_for_an_added_image_while_the_server_is_away(app, host):
    def away(**_):
        raise Unavailable("it is away")

    host.missing = {"site:1"}
    replace_web(app)
    run_round(host)
    host.workloads_list = away
    with pytest.raises(Unavailable):
        run_round(host)
    assert host.did == []


def test_a_suspension_stops_what_runs_and_its_end_starts_nothing_of_a_revision_that_waits(world, app, host):
    host.missing = {"db:2"}
    replace_web(app)
    run_round(host)
    host.forged = world.manager.workloads_list(node_id=world.north.node_id)
    for workload in host.forged.workloads:
        if str(workload.type) == "container":
            workload.content["suspended"] = True
    suspended, resumed = [], []
    run_round(host, deploy=suspended.append)
    assert {version_of(each): each.content["suspended"] for each in suspended} == {"db:1": True, "site:1": True}
    host.forged = None
    run_round(host, deploy=resumed.append)
    assert [version_of(each) for each in resumed] == ["db:1"]
    host.missing.clear()
    run_round(host)
    assert (host.did, outcome(app)) == (["db:2", "site:1"], "ok")


def test_an_app_that_waits_for_an_image_can_be_deleted(world, app, host):
    host.missing = {"site:1"}
    replace_web(app)
    run_round(host)
    world.sign(app.reservation, "delete", world.alice)
    run_round(host)
    assert (host.runs, host.did) == ({}, [])


def test_a_crash_is_reported_and_mended_while_the_next_version_waits(world, app, host):
    host.missing = {"web:2"}
    change_both(app)
    with host.agent(prepare=host.prepare) as agent:
        agent.run_once()
        del host.runs[f"{app.id}-4"]
        agent.run_once()
        assert (result(app, 4)[:2], host.did) == (("error", "it does not run"), ["web:1"])
        world.clock.now += 10
        agent.run_once()
        assert (result(app, 4)[0], status(app, 4)) == ("ok", ("pending", "waiting for web:2"))
        host.missing.clear()
        agent.run_once()
    assert (result(app, 4), outcome(app)) == (("ok", "", False), "ok")


def test_a_stop_does_not_wait_for_an_image(world, app, host):
    offer = {"kinds": ["container", "volume", "network"], "features": ["options", "change", "stop"]}
    world.manager.nodes_offer(node_id=world.north.node_id, images=["docker"], **offer)
    host.missing = {"web:2"}
    app.change(app.edited(4, **image("web:2")))
    stop_services(app, 3, 4)
    deployed = []
    assert run_round(host, deploy=deployed.append).changed == [f"{app.id}-3"]
    assert [(version_of(each), each.content["options"]["stopped"]) for each in deployed] == [("web:1", True)]


def test_containers_that_are_not_touched_learn_added_and_removed_names(world, app, host):
    draft = app.draft()
    draft["options"].append({"workload_id": 5, "name": "cache"})
    with host.agent() as agent:
        agent.run_once()
        app.change(draft | {"containers": [*draft["containers"], container(world, 5, "cache:1")]})
        app.answer("change-paid", world.frank)
        agent.run_once()
        assert host.hosts["web:1"] == ["cache", "db", "web"]
        app.change(app.without(5))
        agent.run_once()
    assert (host.hosts["web:1"], host.did) == (["db", "web"], ["cache:1"])


def test_an_older_version_is_never_taken(world, app, host):
    """As from a server whose backup was restored. A poll from cursor 0 finds that within ten minutes."""
    app.change(app.edited(4, **image("web:2")))
    backup, results = world.manager.workloads_list(node_id=world.north.node_id), []
    app.change(app.edited(4, **image("web:3")))
    with host.agent() as agent:
        agent.run_once()
        agent.run_once()
        world.clock.now += 600
        host.forged, host.set_workload_result = backup, lambda **arguments: results.append(arguments["result"])
        agent.run_once()
    assert [each["cursor"] for each in host.polls[-3:]] == [0, app.id + 1, 0]
    since = backup.workloads[-1].content["revision"]["since"]
    assert [(each["state"], json.loads(each["data_json"])) for each in results] == [
        (1, {"since": since, "reverted": True})
    ]
    assert (host.did, "later version" in results[0]["message"]) == (["web:3"], True)


def test_what_does_not_verify_never_runs_until_it_does(world, app, host):
    errors = [Unavailable("it is away")]

    def verify(workload):
        if errors and version_of(workload) in ("web:2", "new:1"):
            raise errors[0]
        return workload

    draft = app.edited(4, **image("web:2"))
    app.change(draft | {"containers": [*draft["containers"], container(world, 5, "new:1")]})
    app.answer("change-paid", world.frank)
    with host.agent(verify=verify) as agent, pytest.raises(Unavailable):
        agent.run_once()
    assert outcome(app) == "starting"
    errors[0] = PermissionDenied("its customer did not sign it")
    for _ in range(2):
        with host.agent(verify=verify) as agent:
            agent.run_once()
            world.clock.now += 3600
            agent.run_once()
    assert (result(app, 4), host.did) == (("ok", "its customer did not sign it", True), [])
    assert result(app, 5) == ("error", "its customer did not sign it", False)
    with host.agent(verify=verify) as agent:
        agent.run_once()
        errors.clear()
        world.clock.now += 60
        agent.run_once()
    assert (sorted(host.did), outcome(app)) == (["new:1", "web:2"], "ok")


def test_an_agent_without_a_function_for_changes_leaves_them_alone(app, host):
    app.change(app.edited(4, **image("web:2")))
    with host.agent(change=None) as agent:
        assert agent.run_once().reported == 0
    assert (host.did, outcome(app)) == ([], "starting")


def test_a_waiting_poll_ends_at_work_at_news_and_at_a_stop(app, host):
    stop, news = threading.Event(), threading.Event()
    with host.agent(interval=60, news=news) as agent:
        thread = threading.Thread(target=agent.run, args=(stop,), daemon=True)
        thread.start()
        until(lambda: host.polls[-1].get("wait") == 55, timeout=SOON)
        app.change(app.edited(4, **image("web:2")))
        until(lambda: outcome(app) == "ok", timeout=SOON)
        host.runs.clear()
        news.set()
        until(lambda: len(host.runs) == 4, timeout=SOON)
        stop.set()
        thread.join(10)
        assert not thread.is_alive()


def test_rounds_make_no_poll_while_one_waits(host):
    stop, rounds = threading.Event(), []
    with host.agent(interval=1.1, describe=rounds.append) as agent:
        host.polls.clear()
        thread = threading.Thread(target=agent.run, args=(stop,), daemon=True)
        thread.start()
        until(lambda: len(rounds) >= 3 * len(host.runs), timeout=SOON)
        stop.set()
        thread.join(10)
    assert [each.get("wait") for each in host.polls] == [None, 11 * 1.1]


def phase(app, number):
    """The phase and the running revision of a workload."""
    (found,) = (each for each in app.status().workloads if each.workload_id == f"{app.id}-{number}")
    return found.phase, found.running_revision


def test_the_running_revision_is_known_at_each_step_of_an_update_that_fails(app, host):
    with host.agent(prepare=host.prepare) as agent:
        app.change(app.edited(4, **image("web:2")))
        assert phase(app, 4) == ("pending", 1)
        agent.run_once()
        assert (phase(app, 3), phase(app, 4)) == (("ok", 1), ("ok", 2))
        host.missing = host.slow = {"web:3"}
        app.change(app.edited(4, **image("web:3")))
        agent.run_once()
        assert phase(app, 4) == ("pending", 2)
        host.missing = set()
        agent.run_once()
        assert phase(app, 4) == ("pending", 3)
        host.slow, host.broken = set(), {"web:3", "web:2"}
        host.runs.clear()
        agent.run_once()
        assert phase(app, 4) == ("error", 2)


@pytest.mark.parametrize(("error", "expected"), [(Late, "late"), (AwaitsUpload, "awaits_upload")])
def test_a_phase_does_not_depend_on_the_words_of_its_message(app, host, error, expected):
    def change(_earlier, _workload):
        raise error("any words")

    app.change(app.edited(4, **image("web:2")))
    with host.agent(change=change) as agent:
        agent.run_once()
    assert phase(app, 4) == (expected, 2)


def test_the_output_of_a_program_cannot_name_a_phase(app):
    app.change(app.edited(4, **image("web:2")))
    app.work("error", "its last output: its node is starting it again", phase="error")
    assert phase(app, 4) == ("error", 2)


def test_a_node_without_these_fields_has_the_phase_that_its_message_names(app):
    app.change(app.edited(4, **image("web:2")))
    app.work("error", LATE)
    assert phase(app, 4) == ("late", 2)


def test_a_service_that_runs_again_is_recovering_until_its_backoff_has_passed(world, app, host):
    exits = []

    def describe(_workload):
        return {"runs": {"exits": exits, "has_exited": f"{app.id}-4" not in host.runs}}

    def run_for(seconds):
        for _ in range(seconds // 5):
            world.clock.now += 5
            agent.run_once()

    with host.agent(describe=describe) as agent:
        for _ in range(3):
            run_for(5)
            until(lambda: run_for(5) or f"{app.id}-4" in host.runs, "its restart")
            del host.runs[f"{app.id}-4"]
            exits.append({"time": int(world.clock.now), "code": 1})
            agent.run_once()
        assert phase(app, 4) == ("error", 1)
        entries = len(world.call("reservation_get", reservation_id=app.id, history=True).history)
        until(lambda: run_for(5) or f"{app.id}-4" in host.runs, "its restart")
        run_for(15)
        assert (phase(app, 4), result(app, 4)[:2]) == (("recovering", 1), ("error", "it does not run"))
        assert len(world.call("reservation_get", reservation_id=app.id, history=True).history) == entries
        run_for(300)
        assert phase(app, 4) == ("ok", 1)
