"""The order in which an agent starts, stops and deletes the containers of a reservation."""

import pytest
from support.revisions import App, container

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

    def __init__(self, world):
        names = [{"workload_id": 3, "name": "db"}, {"workload_id": 4, "name": "web"}]
        names[1]["depends_on"] = {"db": "service_started"}
        super().__init__(world, options=names)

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
