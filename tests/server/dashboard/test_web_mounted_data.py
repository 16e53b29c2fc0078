"""What an app has written through its mounts stays when its customer changes it in a browser, on a real node."""

import shlex
from pathlib import Path
from tempfile import TemporaryDirectory

import pytest
from support.machines.images import busybox
from support.machines.node_grids import podman
from support.machines.real_node import RealGrid, pool_of
from support.waiting import until
from support.world import World

from .browsers import browser, expect, fill, findings, log_in, open_page, press

__all__ = ["browser", "open_page", "podman"]
pytestmark = [pytest.mark.node, pytest.mark.long]
COMPOSE = """\
name: shop
services:
  web:
    image: example/shop:1
    command: sleep 9999
    init: true
    volumes: [./data:/data, ./notes.dat:/srv/notes.dat]
"""


class GridWithDashboard(RealGrid):
    """Alice's own server, with its dashboard on loopback."""

    def _start_manager(self):
        settings = {"gedis": self.address, "http": "127.0.0.1:0"}
        self.world = self._stack.enter_context(World(settings, str(self.folder / "store")))
        self.world.manager.directory.add_farm(name=self.farm, farmer_tid=self.world.alice.tid)
        self.url = next(address for address in self.world.manager.addresses if address.startswith("http"))

    def run_in_app(self, script):
        return self.type_as_alice(f"exec shop/web -- sh -c {shlex.quote(script)}").split()

    def wait_for_outcome(self, number, outcome):
        def read():
            return self.world.call("reservation_revisions", reservation_id=1).revisions[-1]

        until(lambda: (read().number, read().outcome) == (number, outcome), f"{outcome} of revision {number}")


@pytest.fixture
def grid(podman):  # noqa: ARG001 - it has to be there
    """Its app has begun with the customer's settings in a mounted folder, and has written a file beside them."""
    with TemporaryDirectory(prefix="grid-") as folder:
        Path(folder).chmod(0o711)  # users of containers have to pass through
        with GridWithDashboard(Path(folder), nodes=0) as made:
            made.add_node("--trial-time", "1", sizes=pool_of("1GiB")).start_agent()
            for tag in ("1", "2"):
                made.registry.push(f"example/shop:{tag}", busybox({"/release": tag}))
            made.wait_for_offers()
            made.give_laptop_to_alice()
            home = made.laptop.home
            (home / "data").mkdir()
            (home / "data/settings").write_text("hers\n")
            (home / "notes.dat").write_text("rows\n")
            (home / "compose.yaml").write_text(COMPOSE)
            made.type_as_alice("up --yes")
            made.run_in_app("echo flows > /data/flows; echo changed >> /data/settings")
            yield made


def sign(grid, page, revision, outcome="ok"):
    page.get_by_role("button", name="Sign").click()
    grid.wait_for_outcome(revision, outcome)
    assert grid.run_in_app("cat /data/flows /data/settings") == ["flows", "hers", "changed"]


def test_a_filled_folder_keeps_its_data_through_each_kind_of_change_and_a_log_goes_only_if_she_agrees(grid, open_page):
    page = open_page(grid.url, "")
    log_in(page, grid.world)
    press(page, "Change…")
    fill(page, {"Image": "example/shop:2"})
    press(page, "Review the change")
    sign(grid, page, 2)
    assert grid.run_in_app("cat /release") == ["2"]

    page.goto("/reservations/1/rollback")
    press(page, "Review the change")
    sign(grid, page, 3)
    assert grid.run_in_app("cat /release") == ["1"]

    page.goto("/reservations/1/compose")
    page.get_by_label("Paste your Compose file").fill(COMPOSE.replace("shop:1", "shop:2"))
    press(page, "Review the change")
    sign(grid, page, 4)

    grid.run_in_app("echo row > /srv/notes.dat-wal")  # the image has no such folder
    page.goto("/reservations/1/services?do=restart")
    sign(grid, page, 5, "reverted")
    assert grid.run_in_app("cat /srv/notes.dat-wal") == ["row"]
    page.goto("/reservations/1")
    assert findings(page) == []
    press(page, "Go on without that log…")
    expect(page.get_by_role("region", name="It deletes data")).to_contain_text("web:/srv/notes.dat-wal")
    assert findings(page) == []
    sign(grid, page, 6)
    assert grid.run_in_app("ls /srv") == ["notes.dat"]
