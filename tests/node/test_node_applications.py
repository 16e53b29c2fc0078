"""Real applications on a node with two cores, ordered with hand-written files and commands alone."""

import shutil
import subprocess
from pathlib import Path

import pytest
from support.machines.node_grids import application
from support.waiting import until

pytestmark = pytest.mark.node

ORDERS = Path(__file__).with_name("orders")
PASSWORD = "correct horse"  # noqa: S105 - it protects nothing
START = 600
"""Seconds for pulling the images, and for the first start of a database, on a busy machine."""


@pytest.fixture
def here(grid):
    """The node, and the computer of alice with the order files."""
    found = grid(1, "--cpu", "2", "--image-space", "3GiB")
    found.wait_for_offers()
    found.give_laptop_to_alice()
    found.laptop.environment["PASSWORD"] = PASSWORD
    shutil.copytree(ORDERS, found.laptop.home, dirs_exist_ok=True)
    return found


def typed(here, command, **options):
    """What a command prints that alice types, with its notes."""
    return here.laptop.run("sh", "-c", f"workloadmanager {command} 2>&1", **options)


def pay(here, file):
    """Register the order in a file, let the farmer confirm the payment, and return the reservation."""
    typed(here, f"reservation register {file} --sign-with ./alice.seed --access ./tunnel.conf")
    reservation = here.world.call("reservation_get", reservation_id=1)
    assert PASSWORD not in reservation.json
    here.world.sign(reservation, "farmer", here.world.frank)
    return reservation


def connect(here):
    """Connect the customer's computer, also anew."""
    here.laptop.run("sh", "-c", "wg-quick down ./tunnel.conf; wg-quick up ./tunnel.conf")


def deploy(here, file):
    """Let the order in a file run. Return the reservation, and the address of its first container."""
    reservation = pay(here, file)
    typed(here, f"reservation watch 1 --until running --timeout {START}", timeout=START + 10)
    connect(here)
    address = f"http://{reservation.data_reservation.containers[0].network_connection[0].ipaddress}"
    until(lambda: f"{address} (web)" in typed(here, "reservation get 1"), "its address in the status")
    return reservation, address


def mishaps(here, reservation):
    """Yield after the agent was killed, which no container notices, and after a reboot."""
    (node,) = here.nodes
    processes = ("ps", "--format", "{{.Names}} {{.Pid}}")
    before = node.podman(*processes)
    node.restart_agent()
    here.delete(here.wait(here.order(volumes=[{"node_id": node.node_id, "size": 1}])))  # so the new agent has polled
    assert node.podman(*processes) == before
    yield
    node.reboot().start_agent()
    until(lambda: node.podman(*processes, check=False).count("wm-") == before.count("wm-"), "the start", START)
    here.wait(reservation)
    connect(here)
    yield


def delete(here):
    """Delete the reservation, and see that nothing is left of it."""
    typed(here, "down -v 1 --yes --key ./alice.seed")
    typed(here, "reservation watch 1 --until deleted --timeout 80")
    assert here.traces() == []


@pytest.mark.long
def test_nginx_before_an_app_with_postgresql_redis_and_a_migration_keeps_its_data_and_leaves_nothing(here):
    for name, image in (("nginx:stable", "nginx"), ("postgres:15", "postgres"), ("redis:7", "redis")):
        here.registry.push(f"library/{name}", application(image))
    here.registry.push("example/guestbook:1", application("guestbook"))
    reservation, address = deploy(here, "guestbook.yaml")

    def visit():
        until(lambda: here.laptop.fetch(address) == "guestbook 1", "an answer")
        return here.laptop.fetch(f"{address}/visit", "--max-time", "60")

    assert visit() == "guestbook 1 migrations=1 postgres=1 redis=1 file=1"
    assert typed(here, "logs 1/migrate") == "migration 1"
    assert "GET /visit" in typed(here, "logs 1/web -n 1")
    for visits, _ in enumerate(mishaps(here, reservation), 2):
        assert visit() == f"guestbook 1 migrations=1 postgres={visits} redis={visits} file={visits}"
    delete(here)


@pytest.mark.long
def test_wordpress_with_mariadb_installs_serves_keeps_its_data_and_leaves_nothing(here):
    here.registry.push("library/wordpress:6", application("wordpress"))
    here.registry.push("library/mariadb:10", application("mariadb"))
    reservation, address = deploy(here, "wordpress.yaml")
    form = "weblog_title=Choir&user_name=alice&admin_password=word&admin_password2=word&admin_email=alice@example.org"
    installed = here.laptop.fetch(f"{address}/wp-admin/install.php?step=2", "--data", form, "--max-time", "80")
    assert "Success!" in installed

    def shows_the_blog():
        page = here.laptop.fetch(address, "--location", "--max-time", "30")
        return "<title>Choir" in page and "Hello world!" in page

    assert shows_the_blog()
    for _ in mishaps(here, reservation):
        until(shows_the_blog, "the blog")
    delete(here)


@pytest.mark.long
def test_a_customer_reads_and_follows_the_logs_of_a_database_that_failed(here):
    """`watch` names the cause, too. Each new start adds lines."""
    here.registry.push("library/postgres:15", application("postgres"))
    order = "{expiration_reservation: 1 day, containers: [{name: db, flist: 'postgres:15'}]}"
    (here.laptop.home / "db.yaml").write_text(order)
    pay(here, "db.yaml")
    cause = "POSTGRES_PASSWORD: a new database needs it"
    with pytest.raises(AssertionError, match=cause):
        typed(here, f"reservation watch 1 --until running --timeout {START}", timeout=START + 10)
    connect(here)
    known = typed(here, "logs 1/db -n 100").count(cause)
    argv = ("workloadmanager", "logs", "1/db", "-f", "-n", "100")
    follower = here.laptop.start("timeout", START, *argv, stdout=subprocess.PIPE, text=True)
    assert [cause in follower.stdout.readline() for _ in range(known + 1)] == [True] * (known + 1)
    assert known > 0
