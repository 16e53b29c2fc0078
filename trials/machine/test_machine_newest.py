"""A single host on Debian's testing, with its podman, bindfs, nftables, Caddy and Python. ``make newest`` runs it."""

import pytest
from machine.base import ADDRESS, list_commands
from machine.own_server import INSTALLATION, MEDIA, set_up
from machine.surroundings import SIGNED
from support.machines.images import busybox
from support.machines.public import DOMAIN

pytestmark = [pytest.mark.node, pytest.mark.long]

DISKS = f"""
install --directory --owner 1000 --group 1000 /mnt/disk {MEDIA}
mergerfs -o allow_other,minfreespace=1M /mnt/disk {MEDIA}
"""
COMPOSE = f"""name: films
services:
  web:
    image: busybox:1
    command: sh -c 'echo started >> /media/starts; exec httpd -f -p 8000 -h /media'
    user: "1000:1000"
    init: true
    ports: ["8080:8000"]
    volumes: ["{MEDIA}:/media"]
"""


def test_setup_installs_all_that_a_share_on_mergerfs_needs(around, machine, alice):
    machine.install(*INSTALLATION)
    machine.follow(*list_commands("docs/install.md", "If sudo does not find the command"), "apt-get install mergerfs")
    machine.run(DISKS)
    alice.type("login", set_up(around, f"--share {MEDIA} --pool 2GiB"), "--no-passphrase")
    print(machine.run("dpkg-query --show podman bindfs nftables caddy python3"))


def test_an_app_writes_to_the_share_as_its_user(around, machine, alice):
    around.publish({"busybox:1": busybox()})
    (alice.home / "compose.yaml").write_text(COMPOSE)
    alice.type("up", "--share", MEDIA, "--publish", "web:8000", "--open", "web", *SIGNED)
    assert machine.run("stat --format %u:%g /mnt/disk/starts") == "1000:1000"


def test_it_answers_at_its_public_name_and_at_its_open_port(around, machine):
    machine.wait_for(lambda: around.visit(f"https://films.{DOMAIN}/starts") == "started", "its public name")
    machine.wait_for(lambda: around.visit(f"http://{ADDRESS}:8080/starts") == "started", "its open port")


def test_it_gets_its_share_back_after_the_end_of_bindfs(around, machine):
    machine.run("kill -KILL $(pgrep --exact bindfs)")
    machine.wait_for(lambda: len(around.visit(f"https://films.{DOMAIN}/starts").split()) == 2, "its second start")
