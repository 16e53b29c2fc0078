"""What the owner of a single host does with it, and with her app ``choir``."""

import re
import shutil
import threading
from contextlib import contextmanager
from pathlib import Path

from machine.base import ADDRESS, AUTHORITIES, list_commands
from machine.surroundings import SIGNED
from support.machines import applications
from support.machines.hosts import FAR, Host
from support.machines.images import busybox
from support.machines.public import DOMAIN
from support.machines.repositories import LOGIN, RestServer

INSTALLATION = ("README.md", "A first app on your own server")
URL = f"https://{DOMAIN}"
APP = f"https://choir.{DOMAIN}"
SERVICES = "workloadmanager workloadmanager-node workloadmanager-gateway"
PAGE = "Second edition, +PONG, singers: ada bea"
POOL = "/var/lib/workloadmanager-node/pool"
MEDIA = "/srv/media"
FILMS = f"""services:
  web:
    image: busybox:1
    command: sh -c 'touch /media/started; echo start >> /starts.db; exec httpd -f -p 8000 -h /media'
    user: "1000"
    init: true
    volumes: ["{MEDIA}:/media", "./starts.db:/starts.db"]
"""


def set_up(around, options=""):
    """Run the README's ``setup``, and return the invitation."""
    around.dns[DOMAIN] = ADDRESS
    command = list_commands(*INSTALLATION)[-1].removeprefix("sudo ").replace("grid.example", DOMAIN)
    options += f" --yes --acme {around.authority.url}"
    printed = around.machine.run(f"sudo SSL_CERT_FILE={AUTHORITIES} {command} {options}")
    print(printed)
    assert "does not answer" not in printed
    return re.search(f"{URL}/login#invitation=[^']+", printed)[0]


def bring_choir(around):
    """Put the folder of the app on the owner's computer, and the images that it needs into the registry."""
    images = {"postgres:15": applications.postgres(), "redis:7": applications.redis(), "busybox:1": busybox()}
    around.publish(images | {"restic/restic:0.18.1": applications.restic()})
    shutil.copytree(Path(__file__).with_name("choir"), around.alice.home / "choir")


def edit_page(alice):
    page = alice.home / "choir/index.cgi"
    page.write_text(page.read_text().replace("First", "Second"))


def start_repository(around):
    """Return the address for the owner's backups, at another provider."""
    around.alice.environment |= LOGIN
    return RestServer(Host(around.internet, 9, FAR)).url("alice")


def deploy(alice, *options):
    printed = alice.type("up", *SIGNED, *options, cwd=alice.home / "choir")
    print(printed)
    return printed


def deploy_films(around):
    """Share a folder of user 1000, and deploy an app that serves its files."""
    around.publish({"busybox:1": busybox()})
    around.machine.run(f"install --directory --owner 1000 {MEDIA}; sudo workloadmanager setup {DOMAIN} --share {MEDIA}")
    folder = around.alice.home / "films"
    folder.mkdir(exist_ok=True)
    (folder / "compose.yaml").write_text(FILMS)
    around.alice.type("up", "--share", MEDIA, "--publish", "web:8000", *SIGNED, cwd=folder)


def drop_film(around, name):
    around.machine.run(f"echo {name} > {MEDIA}/{name}")
    around.machine.wait_for(lambda: around.visit(f"https://films.{DOMAIN}/{name}") == name, f"the file {name}")


def query(alice, statement, **how):
    return alice.type("exec", "choir/web", "--", "psql", "-qAt", "-c", statement, **how)


def wait_for_database(around):
    """Wait until ``exec`` reaches PostgreSQL."""
    around.machine.wait_for(lambda: query(around.alice, "select 6 * 7", status=None) == "42", "an answer of PostgreSQL")


def create_tables(around):
    wait_for_database(around)
    query(around.alice, "create table singers (name text); insert into singers values ('ada'), ('bea')")
    query(around.alice, "create table visits (number serial, filler text default repeat('x', 1900))")


def wait_for_grid(around):
    """Wait until the dashboard, the app and port 8901 answer."""
    around.machine.wait_for(lambda: around.visit(f"{URL}/ready"), "an answer of the dashboard")
    around.machine.wait_for(lambda: around.visit(APP) == PAGE, "the page of the app")
    assert "cache" in around.alice.type("ps", "choir")


def wait_for_backup(around):
    """Ask for a snapshot until one is taken. After a boot, the backup container can be the last to start."""
    command = ("backup", "now", "choir", "--json")
    around.machine.wait_for(lambda: "snapshot_id" in around.alice.type(*command, status=None), "a backup")


@contextmanager
def losing_no_row(around):
    """Let a visitor write rows before, during and after a block. Each acknowledged one has to be there in the end."""
    acknowledged = []
    stop = threading.Event()

    def write():
        while not stop.wait(around.machine.interval / 2):
            if number := around.visit(f"{APP}/cgi-bin/visit.cgi"):
                acknowledged.append(number)

    def await_rows():
        before = len(acknowledged)
        around.machine.wait_for(lambda: len(acknowledged) > before + 3, "more rows")

    visitor = threading.Thread(target=write)
    visitor.start()
    try:
        await_rows()
        yield
        await_rows()
    finally:
        stop.set()
        visitor.join()
    wait_for_database(around)
    print(f"{len(acknowledged)} rows were acknowledged")
    assert len(set(acknowledged)) == len(acknowledged)
    assert set(acknowledged) <= set(query(around.alice, "select number from visits").split())


def list_processes(machine, services=SERVICES):
    return machine.run(f"systemctl show --property MainPID {services}")
