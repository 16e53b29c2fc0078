"""Customers whose apps come from something else than a Compose file. Their records are on a volume from the start."""

import yaml
from data.customer import PATIENCE, ROWS, SIGNED, Customer

from workloadmanager import drafts
from workloadmanager.common.words import DAY

IMAGE = "docker://docker.io/example/writer:1"


class OrderFileCustomer(Customer):
    """A customer whose order file names neither its container nor its volume."""

    def order(self):
        self.type(*self._prepare_up())

    def deploy_again(self):
        mode = f"mode-{self.random.randrange(10**6)}"
        self.type(*self._prepare_up(mode=mode))
        assert mode in self.read_version()

    def bring_up(self):
        self.deploy_again()

    def fail_to_deploy(self, mode, *options):
        return self.fail(*self._prepare_up(mode=mode), *options)

    def step_update_and_roll_back(self):
        self.type(*self._prepare_up(IMAGE.replace(":1", ":2")))
        self.check()
        self.sign("rollback", self.app)
        assert self.run_beside_records("cat /version") == "1"

    def _prepare_up(self, image=IMAGE, mode="first"):
        """Write the customer's order file, and return the command that deploys it."""
        container = {
            "flist": image,
            "capacity": {"cpu": 1, "memory": "64MiB"},
            "environment": {"WITNESS": self.witness.url, "MODE": mode},
            "volumes": [{"mountpoint": ROWS}],
        }
        order = {"data_reservation": {"volumes": [{"size": 1}], "containers": [container]}}
        (self.grid.laptop.home / "notes.yaml").write_text(yaml.safe_dump(order))
        return ("up", "notes.yaml", *SIGNED, "--no-access", "--node", self.node.node_id, "--timeout", PATIENCE)


class FormCustomer(Customer):
    """A customer whose order is drafted by the function behind the dashboard's form."""

    def order(self):
        world = self.grid.world
        container = drafts.ContainerRequirements(
            image=IMAGE,
            memory=64,
            environment={"WITNESS": self.witness.url},
            mounts=[(1, ROWS)],
            options={"name": "writer"},
        )
        requirements = drafts.Requirements(containers=[container], nodes=[self.node.node_id], network="notes")
        terms = {"expiration_reservation": world.clock.now + 30 * DAY}
        draft = drafts.make_draft(world.manager, world.alice.tid, requirements, terms, world.clock.now)
        reservation = world.register_signed(draft.data | {"name": "notes"})
        world.sign(reservation, "farmer", world.alice)


class ProgramCustomer(Customer):
    """A customer whose program knows only the eleven calls, so her app has no name, options or grace period."""

    def order(self):
        grid = self.grid
        mounts = [{"volume_id": "-2", "mountpoint": ROWS}]
        container = grid.container(self.node, flist=IMAGE, environment={"WITNESS": self.witness.url}, volumes=mounts)
        grid.order(
            farmer=grid.world.alice,
            text={"expiration_reservation": grid.world.clock.now + 30 * DAY},
            networks=[grid.network(self.node)],
            volumes=[{"node_id": self.node.node_id, "size": 1}],
            containers=[container],
        )
