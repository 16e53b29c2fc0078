"""A real Caddy serves a site of 50 MB from a mounted folder, whatever happens to its app."""

import hashlib
import os
import re
import shutil
import subprocess
from contextlib import suppress

import pytest
from support.machines.home.two_servers import TwoServers
from support.machines.node_grids import application
from support.money import deposit
from support.waiting import until

pytestmark = pytest.mark.node

COMPOSE = """\
name: site
services:
  web:
    image: caddy:${TAG:-1}
    volumes: [./Caddyfile:/etc/caddy/Caddyfile:ro, ./public:/srv:ro]
"""
CADDYFILE = "{\n admin off\n}\n:80 {\n root * /srv\n file_server\n}\n"
FETCH_ALL = "cd /srv; find * -type f | sort | sed 's,^,http://127.0.0.1/,' | wget -qO- -i - | md5sum"


class Site:
    """Alice's project, with 2,000 pages, 200 photos, and a file that git ignores."""

    def __init__(self, grid):
        self.servers = servers = TwoServers(grid(0))
        self.folder = servers.home / "public"
        servers.publish("library/caddy", application("caddy"))
        servers.write({"compose.yaml": COMPOSE, "Caddyfile": CADDYFILE, ".gitignore": "*.txt", "public/token.txt": "1"})
        servers.write({f"public/pages/{number % 50}/{number}.html": os.urandom(2500).hex() for number in range(2000)})
        subprocess.run(["git", "init", "--quiet", servers.home], check=True)
        self.replace_photos(200)

    def replace_photos(self, count):
        (self.folder / "photos").mkdir(exist_ok=True)
        for number in range(count):
            (self.folder / f"photos/{number}.jpg").write_bytes(os.urandom(200_000))

    def read_hers(self):
        files = sorted((file for file in self.folder.rglob("*") if file.is_file()), key=str)
        return hashlib.md5(b"".join(file.read_bytes() for file in files), usedforsecurity=False).hexdigest()

    def read_served(self, app="site"):
        command = f"exec {app}/web -- wget -qO- http://127.0.0.1/token.txt"
        until(lambda: not self.servers.grid.try_as_alice(command)[0], "an answer of Caddy")
        return self.servers.type(f'exec {app}/web -- sh -c "{FETCH_ALL}"').split()[0]

    def count_on_node(self, pattern):
        node = self.servers.node
        with suppress(OSError):
            return len(list(node.path(node.folder).glob(f"workloads/*/disk/{pattern}")))
        return 0

    def start_up_until(self, is_halfway):
        """Return a running ``up``, as soon as a function says so."""
        process = self.servers.grid.start_as_alice("up --yes --timeout 600")
        while not is_halfway():  # a pause would miss the moment
            assert process.poll() is None, process.stdout.read()
        return process


def test_caddy_serves_her_site_and_an_edit_sends_only_what_has_changed(grid):
    site = Site(grid)
    assert "2,201 of 2,201 files" in site.servers.sign("up")
    assert site.read_served() == site.read_hers()

    site.replace_photos(1)
    (site.folder / "pages/1/1.html").unlink()
    printed = site.servers.sign("up")
    assert "1 of 2,200 files, 196 KiB" in printed
    assert "This deletes your files in web: /srv/pages/1/1.html" in printed
    assert site.read_served() == site.read_hers()


@pytest.mark.long
def test_her_site_is_whole_after_a_clone_a_failed_update_a_rollback_a_restore_and_a_move(grid):
    site = Site(grid)
    servers = site.servers
    servers.up()
    first = site.read_hers()
    snapshot = servers.back_up("site")

    site.replace_photos(20)
    second = site.read_hers()
    shutil.copytree(site.folder, servers.home / "clone/public", ignore=shutil.ignore_patterns("*.txt"))
    for name in ("compose.yaml", "Caddyfile"):
        shutil.copy(servers.home / name, servers.home / "clone")
    servers.up("clone")
    assert site.read_served() == second
    assert "Nothing differs" in servers.up()

    site.replace_photos(20)
    assert "went back" in servers.up("--image web=caddy:broken", status=1)
    assert site.read_served() == second
    servers.sign("rollback --to 1")
    assert site.read_served() == first

    servers.up()
    servers.sign(f"restore site --at {snapshot}")
    assert site.read_served() == first
    servers.up()
    servers.sign(f"restore site --at {snapshot} --data-only")
    assert site.read_served() == site.read_hers()

    old = servers.node
    servers.move("site")
    assert site.read_served() == site.read_hers()
    site.replace_photos(1)
    assert "1 of 2,201 files" in servers.up()

    servers.back_up("site")
    servers.sign(f"restore site --name copy --node {old.node_id}")
    servers.sign("start copy")
    assert site.read_served("copy") == site.read_hers()


@pytest.mark.long
def test_her_site_is_whole_if_the_upload_or_the_agent_is_killed_halfway(grid):
    site = Site(grid)
    servers = site.servers
    with site.start_up_until(lambda: site.count_on_node("files/*") > 300) as process:
        process.kill()
    sent = re.search("uploaded: ([0-9,]+) of 2,201 files", servers.sign("up"))
    assert not sent or int(sent[1].replace(",", "")) < 1901
    assert site.read_served() == site.read_hers()

    before = site.read_hers()
    site.replace_photos(200)
    with site.start_up_until(lambda: site.count_on_node("files/*") > 2201) as process:
        servers.node.restart_agent()
        status = process.wait(600)
    assert site.read_served() == (before if status else site.read_hers())
    servers.sign("up")
    assert site.read_served() == site.read_hers()

    site.replace_photos(200)
    with site.start_up_until(lambda: site.count_on_node(".workloadmanager-files/new-*")) as process:
        servers.node.restart_agent()
        assert process.wait(600) == 0, process.stdout.read()
    assert site.read_served() == site.read_hers()
    assert not site.count_on_node(".workloadmanager-files/new-*")


@pytest.mark.long
def test_the_plan_at_a_rented_node_says_what_the_room_for_an_upload_costs(grid):
    here = grid(1)
    world = here.world
    here.wait_for_offers()
    here.give_laptop_to_alice()
    farm_id = world.manager.directory.find_farm(here.farm).id
    world.call("farms_edit", farm_id=farm_id, resource_prices=[{"currency": "EUR", "sru": 1, "hru": 1}])
    world.call("farms_accept", farm_id=farm_id, prepaid=True)
    deposit(world, "100", farm_id=farm_id)
    home = here.laptop.home
    (home / "compose.yaml").write_text("{name: site, services: {web: {image: 'busybox:1', volumes: [./public:/srv]}}}")
    (home / "public").mkdir()
    (home / "public/index.html").write_text("hello")
    here.type_as_alice("up --yes")

    (home / "public/photo.jpg").write_bytes(bytes(200_000))
    plan = " ".join(here.type_as_alice("up --dry-run").split())
    assert "add volume built.code: size 2 GiB" in plan
    assert re.search(r"The added capacity costs 2\.0\d EUR", plan)
    here.type_as_alice("up --yes")
    assert here.type_as_alice("exec web -- wc -c /srv/photo.jpg").startswith("200000")
