"""The order in which an agent starts, stops and deletes the containers of a reservation."""

import pytest
from support.revisions import FEATURES, App, container, offer_change

from workloadmanager.client import InProgress, NodeAgent


class Machine:
    """Callbacks that note what they are asked. A deletion takes as long as ``is_saving`` is true."""

    def __init__(self):
        self.did = []
        self.is_saving = False

    def agent(self, world, journal):
        calls = {"deploy": self.deploy, "change": self.change, "delete": self.delete, "check": self.check}
        return NodeAgent(world.manager, key=world.north.key, journal=journal, **calls)

    def note(self, verb, workload):
        if str(workload.type) == "container":
            self.did.append(f"{verb} {workload.content['options']['name']}")

    def deploy(self, workload):
        self.note("deploy", workload)

    def change(self, _earlier, workload):
        self.note("stop" if workload.content["options"].get("stopped") else "start", workload)

    def check(self, workload):
        self.note("check", workload)
        return ""

    def delete(self, workload):
        if self.is_saving:
            raise InProgress
        self.note("delete", workload)

    def run(self, agent):
        """Run some rounds, and return what was done in them, without the checks."""
        self.did.clear()
        for _ in range(3):
            agent.run_once()
        return [each for each in self.did if not each.startswith("check")]


class Untouched(App):
    """An app whose web depends on its db, and for which only the agent works."""

    def __init__(self, world, **changes):
        names = [{"workload_id": 3, "name": "db"}, {"workload_id": 4, "name": "web"}]
        names[1]["depends_on"] = {"db": "service_started"}
        super().__init__(world, options=names, **changes)

    def work(self):
        pass

    def set_stopped(self, *, stopped):
        draft = self.draft()
        for options in draft["options"]:
            options["stopped"] = stopped
        self.change(draft)


@pytest.fixture
def machine():
    return Machine()


def test_containers_stop_and_go_in_the_reverse_order_of_their_start(world, machine, tmp_path):
    app = Untouched(world)
    with machine.agent(world, tmp_path / "journal") as agent:
        machine.run(agent)
        app.set_stopped(stopped=True)
        assert machine.run(agent) == ["stop web", "stop db"]
        app.set_stopped(stopped=False)
        assert machine.run(agent) == ["start db", "start web"]
        world.sign(app.reservation, "delete", world.alice)
        assert machine.run(agent) == ["delete web", "delete db"]


def test_a_removed_container_is_not_started_again_and_keeps_others_off_its_volume(world, machine, tmp_path):
    app = Untouched(world)
    draft = app.without(3, 4)
    draft["containers"] = [container(world, 5, volumes=[{"volume_id": "-2", "mountpoint": "/data"}])]
    draft["options"] = [{"workload_id": 5, "name": "renamed"}]
    with machine.agent(world, tmp_path / "journal") as agent:
        machine.run(agent)
        app.change(draft)
        machine.is_saving = True
        assert machine.run(agent) == []
    with machine.agent(world, tmp_path / "journal") as agent:
        assert machine.run(agent) == []
        assert "check db" not in machine.did
        machine.is_saving = False
        assert machine.run(agent) == ["delete web", "delete db", "deploy renamed"]


class MigratingMachine(Machine):
    """It tells a stop from a start, and its job ``db`` fails if ``is_failing``."""

    def __init__(self):
        super().__init__()
        self.is_failing = False
        self.running = set()

    def deploy(self, workload):
        options = workload.content.get("options", {})
        if options.get("name") == "web" and options.get("stopped"):
            self.note("stop", workload)
            self.running.discard("web")
        elif options.get("name") == "web":
            self.note("deploy", workload)
            self.running.add("web")
        return {"done": options.get("name") == "db"}

    def change(self, _earlier, workload):
        self.note("start", workload)
        if self.is_failing:
            raise RuntimeError("it ended with code 3")
        self.running.add(workload.content["options"]["name"])
        return {"done": workload.content["options"]["name"] == "db"}

    def check(self, workload):
        is_web = workload.content.get("options", {}).get("name") == "web"
        return "it is stopped" if is_web and "web" not in self.running else ""


@pytest.mark.parametrize(
    ("is_file", "changed", "is_failing", "steps"),
    [
        (True, (3, 4), False, ["stop web", "start db", "start web"]),
        (True, (3,), False, ["stop web", "start db", "deploy web"]),
        (True, (3, 4), True, ["stop web", "start db", "deploy web"]),
        (True, (4,), False, ["start web"]),
        (False, (3, 4), False, ["start db", "start web"]),
    ],
    ids=["both", "only the job", "failed job", "only the service", "folder"],
)
def test_a_service_stops_while_a_changed_job_writes_its_single_file(
    world, tmp_path, is_file, changed, is_failing, steps
):
    machine = MigratingMachine()
    world.new_node()
    app = Untouched(world, name=f"app{world.orders}")
    offer_change(world, world.north, [*FEATURES, "single_files"])
    draft = app.draft()
    for each in draft["containers"]:
        each["volumes"] = [{"volume_id": "-2", "mountpoint": "/data"}]
    job, web = draft["options"]
    job["restart"] = "no"
    web["depends_on"] = {"db": "service_completed_successfully"}
    job["single_files"] = web["single_files"] = ["/data"] if is_file else []
    with machine.agent(world, tmp_path / "journal") as agent:
        machine.run(agent)
        app.change(draft)
        machine.run(agent)
        draft = app.draft()
        for options in draft["options"]:
            options["attempt"] = int(options["workload_id"] in changed)
        app.change(draft)
        machine.is_failing = is_failing
        assert machine.run(agent) == steps
