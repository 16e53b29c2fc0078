"""An app with a backup container, whose node reports what a test tells it to."""

import json

from support.revisions import App, container

REPOSITORY = "rest:https://vault.example/app-1"


def make_snapshot(time, **fields):
    """A snapshot as a node reports it. Its id follows from its time."""
    return {"id": f"{time:08x}" * 8, "time": time, "revision": 2, "size": 5 * 2**30, "pause": 1.5, **fields}


def add_backups(app, **options):
    """The next revision of an `App`, with the backup container 5."""
    draft = app.draft()
    mounts = [{"volume_id": "-2", "mountpoint": "/volumes/data"}]
    small = {"cpu": 1, "memory": 512}
    draft["containers"].append(container(app.world, 5, "restic:1", volumes=mounts, capacity=small))
    draft["options"].append({"workload_id": 5, "name": "backup", "backup": {"to": REPOSITORY}, **options})
    return draft


class BackedUpApp(App):
    """An `App` whose revision 2 has turned on hourly backups. It has no snapshot yet. Only bob can be a co-signer."""

    def __init__(self, world, **changes):
        super().__init__(world, **changes)
        self.change(add_backups(self))
        if "signing_request_delete" in changes:
            self.answer("change", world.bob)
        if self.status().waiting:
            self.answer("change-paid", world.frank)
        self.work()

    def report(self, *times, state="ok", **fields):
        """Let its node report snapshots from some times; ``fields`` replace those of the report."""
        gwid = f"{self.id}-5"
        since = self.world.call("workload_get", gwid=gwid).content["revision"]["since"]
        report = {"reservation_id": self.id, "repository": REPOSITORY, "snapshots": [*map(make_snapshot, times)]}
        data = {"since": since, "backup": report | fields}
        self.world.report(gwid, self.world.north, state, data_json=json.dumps(data))

    def with_options(self, *, stopped=False, **options):
        """The next revision, with other options of the backup container, and with all services ``stopped`` or not."""
        draft = self.draft()
        for entry in draft["options"][1:3]:
            entry["stopped"] = stopped
        draft["options"][3].update(options)
        return draft
