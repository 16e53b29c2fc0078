"""The owner of a single host of 0.22.0 moves it from pipx to uv, and then upgrades it from Debian 12 to 13."""

import shutil
from importlib.metadata import version
from pathlib import Path

import pytest
from machine.base import list_commands
from machine.disk import provide_release, provide_upgrade
from machine.own_server import URL, set_up
from machine.surroundings import SIGNED
from support.machines.images import busybox
from support.machines.public import DOMAIN

pytestmark = [pytest.mark.node, pytest.mark.long]

UPGRADE = "apt-get update; DEBIAN_FRONTEND=noninteractive apt-get full-upgrade -y -o Dpkg::Options::=--force-confold"
INSTALL_RELEASE = """apt-get update && apt-get install -y git pipx
PIPX_HOME=/opt/pipx PIPX_BIN_DIR=/usr/local/bin pipx install "$(echo /srv/wheels/workloadmanager-*)[server,notify]"
"""
PYTHON = "readlink -f /proc/$(systemctl show --property MainPID --value {})/exe"
VERSIONS = "cat /etc/debian_version; python3 --version; pipx --version; podman --version; caddy version"


@pytest.fixture(scope="module")
def release():
    return "12"


def deploy(alice, name):
    """Deploy the app ``notes``, or change its command."""
    folder = alice.home / "notes"
    folder.mkdir(exist_ok=True)
    shutil.copy(Path(__file__).with_name("small.yaml"), folder / "compose.yaml")
    (folder / "compose.override.yaml").write_text("services: {web: {restart: always}}")  # which 0.22.0 can run
    (folder / ".env").write_text(f"NAME={name}")
    alice.type("up", "--publish", "web:80", *SIGNED, cwd=folder)


def run_inside(alice, script):
    return alice.type("exec", "notes/web", "--", "sh", "-c", script)


def wait_for_page(around, text):
    around.machine.wait_for(lambda: around.visit(f"{URL}/ready"), "an answer of the dashboard")
    around.machine.wait_for(lambda: around.visit(f"https://notes.{DOMAIN}") == text, f"the page with {text}")


def test_on_debian_12_an_app_serves_what_she_wrote_into_its_volume(around, machine, alice):
    machine.receive(provide_release("a015e94", "3.11"), "/srv/release")
    machine.run(f"cp /srv/release/*.whl /srv/wheels; {INSTALL_RELEASE}")
    alice.type("login", set_up(around), "--no-passphrase")
    around.publish({"busybox:1": busybox()})
    deploy(alice, "first")
    run_inside(alice, "echo milk > /pages/index.html")
    wait_for_page(around, "milk")
    assert machine.run(VERSIONS).startswith("12.")


def follow(machine, heading):
    machine.follow(
        *(command.replace("grid.example", DOMAIN) for command in list_commands("docs/upgrading.md", heading))
    )


def test_the_move_to_uv_restarts_no_app(around, machine, alice):
    server = machine.run("pgrep httpd")
    follow(machine, "From pipx to uv")
    assert version("workloadmanager") in machine.run("workloadmanager --version")
    for unit in ("workloadmanager", "workloadmanager-node"):
        assert machine.run(PYTHON.format(unit)).startswith("/usr/local/share/uv/python/")
    assert machine.run("grep -rl /opt/pipx /etc/systemd /etc/workloadmanager", check=False) == ""
    wait_for_page(around, "milk")
    assert (run_inside(alice, "cat /pages/index.html").strip(), machine.run("pgrep httpd")) == ("milk", server)


def test_after_an_upgrade_to_debian_13_and_a_reboot_the_app_is_back_without_any_step(around, machine):
    machine.receive(provide_upgrade(), "/srv/packages")
    machine.run(UPGRADE)
    assert machine.run(VERSIONS).startswith("13.")
    machine.reboot()
    wait_for_page(around, "milk")


def test_the_usual_upgrade_works_on_the_new_debian(around, machine):
    follow(machine, "A server from `setup`")
    wait_for_page(around, "milk")


def test_a_message_names_the_installation_with_a_missing_extra(machine):
    refusal = machine.run("workloadmanager doctor --store postgresql:///grid 2>&1", check=False)
    command = refusal.partition("which is not installed: ")[2].partition("\n")[0]
    assert "'workloadmanager[server,notify,postgres] @ git+file://" in command


def test_up_exec_and_the_doctor_work_as_before(around, machine, alice):
    deploy(alice, "second")
    assert "echo second" in run_inside(alice, "ps")
    run_inside(alice, "echo and bread >> /pages/index.html")
    wait_for_page(around, "milk\nand bread")
    print(alice.type("doctor"), machine.run(f"sudo workloadmanager doctor; {VERSIONS}"))
