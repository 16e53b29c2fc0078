"""Two farms with a gateway, and an app for them with PostgreSQL and files under constant writes."""

import json
import threading
import time
from contextlib import closing, contextmanager, suppress
from http.client import HTTPException

from ..waiting import until
from .applications import FILES
from .hosts import FAR
from .node_grids import application, public_around
from .nodes import PodmanHost
from .repositories import push_restic_images

NAME = "choir.gw.example"
PATIENCE = 600  # seconds for a command, with pulls, on a busy machine
COMPOSE = """\
name: choir
services:
  web:
    image: example/ledger:1
    environment: {DATABASE_URL: "postgres://postgres:${PASSWORD:?}@db/postgres"}
    volumes: [files:/data]
    depends_on: {db: {condition: service_healthy}}
    mem_limit: 256m
  db:
    image: postgres:15
    command: -c max_wal_size=128MB
    environment: {POSTGRES_PASSWORD: "${PASSWORD:?}"}
    healthcheck: {test: pg_isready -h 127.0.0.1, start_period: 10m, start_interval: 500ms}
    volumes: [rows:/var/lib/postgresql/data]
    mem_limit: 512m
volumes: {files: , rows: }
x-workloadmanager:
  publish: [web:8000=choir]
  volume_size: {files: 1GiB, rows: 1GiB}
"""


class Farms:
    """Alice has the nodes `gate` and `north` in one farm, and `south` in the farm `hills`, with some ``options``."""

    def __init__(self, grid, *options):
        self.grid = grid
        self.public = public_around(grid)
        manager = grid.world.manager
        alice = grid.world.alice
        manager.farms_edit(farm_id=manager.directory.find_farm(grid.farm).id, farmer_tid=alice.tid)
        manager.directory.add_farm(name="hills", farmer_tid=alice.tid)
        options = ("--image-space", "1GiB", *options)  # each node takes this from the machine's disk at once
        self.gateway = self.public.add_gateway(*options, network=FAR).start_agent()  # containers reach no LAN
        self.north = grid.add_node(*options).start_agent()
        self.south = grid.add_node("--farm", "hills", *options).start_agent()
        push_restic_images(grid.registry)
        grid.wait_for_offers()
        for name, node in {"gate": self.gateway, "north": self.north, "south": self.south}.items():
            manager.nodes_edit(node_id=node.node_id, name=name)
        grid.give_laptop_to_alice()
        grid.laptop.environment |= {"PASSWORD": "correct-horse", "RESTIC_CACERT": str(self.public.authority.root)}

    def write(self, text):
        """Give Alice a Compose file."""
        (self.grid.laptop.home / "compose.yaml").write_text(text)

    def get_status(self, number):
        return self.grid.world.call("reservation_get", reservation_id=number, status=True).status

    def change_computer(self):
        """Let Alice go on at a computer that has only her key."""
        self.grid.laptop = PodmanHost(self.grid.internet, 201)
        self.grid.give_laptop_to_alice()

    def start(self, line):
        """Start a command of Alice."""
        return self.grid.start_as_alice(line)

    def type(self, line, status=0):
        """What a command of Alice prints."""
        return self.grid.type_as_alice(line, status, 2 * PATIENCE)

    def sign(self, line, status=0):
        return self.type(f"{line} --yes --timeout {PATIENCE}", status)


class Ledger(Farms):
    """The same, with the Compose file of ``files/ledger``.

    Attributes:
        acknowledged: when a visitor got each token, by `time.monotonic`.
    """

    def __init__(self, grid, *options):
        super().__init__(grid, *options)
        self.acknowledged = {}
        program = {"/app/ledger": (FILES / "ledger").read_text()}
        grid.registry.push("example/ledger:1", application("guestbook").but(program, Entrypoint=["/app/ledger"]))
        grid.registry.push("library/postgres:15", application("postgres"))
        self.write(COMPOSE)

    def visit(self, path):
        """What a visitor of the public name gets."""
        return json.loads(until(lambda: self.public.visitor.fetch(f"https://{NAME}{path}", "--fail"), "an answer"))

    def check_database(self):
        self.type("exec choir/db --user postgres -- pg_amcheck --install-missing --heapallindexed postgres")

    def await_writes(self):
        before = len(self.acknowledged)
        until(lambda: len(self.acknowledged) > before + 20, "more writes")

    @contextmanager
    def writing(self, pause=0.1):
        """Let a visitor write all the time, with a pause of some seconds after each row."""
        stop = threading.Event()
        thread = threading.Thread(target=self._write, args=(stop, pause))
        thread.start()
        try:
            self.await_writes()
            yield
        finally:
            stop.set()
            thread.join()

    def _write(self, stop, pause):
        while not stop.wait(0.1):
            with suppress(OSError, HTTPException), closing(self.public.visitor.connect(NAME)) as connection:
                while not stop.wait(pause):
                    connection.request("GET", "/write")
                    response = connection.getresponse()
                    body = response.read()
                    if response.status == 200:
                        self.acknowledged[json.loads(body)] = time.monotonic()
