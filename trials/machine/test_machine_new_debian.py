"""The owner of a single host upgrades it from Debian 12 to 13, and takes the steps of ``docs/upgrading.md``."""

import shutil
from pathlib import Path

import pytest
from machine.base import list_commands
from machine.disk import provide_upgrade
from machine.own_server import URL, set_up
from machine.surroundings import SIGNED
from support.machines.images import busybox
from support.machines.public import DOMAIN

pytestmark = [pytest.mark.node, pytest.mark.long]

UPGRADE = "apt-get update; DEBIAN_FRONTEND=noninteractive apt-get full-upgrade -y -o Dpkg::Options::=--force-confold"
VERSIONS = "cat /etc/debian_version; python3 --version; pipx --version; podman --version; caddy version"


@pytest.fixture(scope="module")
def release():
    return "12"


def deploy(alice, name):
    """Deploy the app ``notes``, or change its command."""
    folder = alice.home / "notes"
    folder.mkdir(exist_ok=True)
    shutil.copy(Path(__file__).with_name("small.yaml"), folder / "compose.yaml")
    (folder / ".env").write_text(f"NAME={name}")
    alice.type("up", "--publish", "web:80", *SIGNED, cwd=folder)


def run_inside(alice, script):
    return alice.type("exec", "notes/web", "--", "sh", "-c", script)


def wait_for_page(around, text):
    around.machine.wait_for(lambda: around.visit(f"{URL}/ready"), "an answer of the dashboard")
    around.machine.wait_for(lambda: around.visit(f"https://notes.{DOMAIN}") == text, f"the page with {text}")


def test_on_debian_12_an_app_serves_what_she_wrote_into_its_volume(around, machine, alice):
    machine.install("docs/install.md", "On a server")
    alice.type("login", set_up(around), "--no-passphrase")
    around.publish({"busybox:1": busybox()})
    deploy(alice, "first")
    run_inside(alice, "echo milk > /pages/index.html")
    wait_for_page(around, "milk")
    assert machine.run(VERSIONS).startswith("12.")


def test_debian_13_has_a_python_that_does_not_find_the_package(machine):
    for path, folder in provide_upgrade().items():
        machine.receive(folder, path)
    machine.run(UPGRADE)
    assert machine.run(VERSIONS).startswith("13.")
    assert "ModuleNotFoundError" in machine.run("workloadmanager --version", check=False)


def test_after_the_steps_of_the_manual_the_app_answers(around, machine):
    commands = list_commands("docs/upgrading.md", "A new Python")
    machine.follow(*(command.replace("grid.example", DOMAIN) for command in commands))
    wait_for_page(around, "milk")


def test_a_reboot_brings_the_app_back_with_its_data(around, machine):
    machine.reboot()
    wait_for_page(around, "milk")


def test_up_exec_and_the_doctor_work_as_before(around, machine, alice):
    deploy(alice, "second")
    assert "echo second" in run_inside(alice, "ps")
    run_inside(alice, "echo and bread >> /pages/index.html")
    wait_for_page(around, "milk\nand bread")
    print(alice.type("doctor"), machine.run(f"sudo workloadmanager doctor; {VERSIONS}"))
