"""A newcomer runs PostgreSQL with nothing but her browser, on a real node, and keeps her rows."""

import pytest
from support.machines.applications import postgres
from support.machines.node_grids import podman
from support.waiting import until

from .browsers import expect, fill, join, open_page, press, shows
from .new_grid import browser, grid

__all__ = ["browser", "grid", "open_page", "podman"]
pytestmark = [pytest.mark.node, pytest.mark.long]
ROWS = "/var/lib/postgresql/data"
WRITE = "CREATE TABLE songs AS SELECT generate_series(1, 1000) AS number"
READ = "SELECT sum(number) FROM songs"
SUM = "500500"


def join_grid(grid, open_page, name):
    page = open_page(grid.url, ignore_https_errors=True)
    join(page, name)
    press(page, "Continue")
    page.wait_for_url("**/apps")
    return page


@pytest.fixture
def farmer(grid, open_page):
    """The browser of the farmer, whose node is online."""
    for tag in ("latest", "17"):
        grid.registry.push(f"library/postgres:{tag}", postgres().but({"/release": "first"}))
    page = join_grid(grid, open_page, "Ingrid")
    grid.add_farm("Ingrid")
    return page


@pytest.fixture
def customer(grid, open_page, farmer):  # noqa: ARG001 - the form needs the farmer's farm
    """The browser of a newcomer, at the order form."""
    page = join_grid(grid, open_page, "Nadia")
    press(page, "Order")
    return page


def order(customer, farmer):
    press(customer, "Review the order")
    press(customer, "Sign the order")
    shows(customer, "Waiting")
    farmer.goto("/farm")
    press(farmer, "Confirm…")
    press(farmer, "Confirm the payment")
    shows(customer, "Running")


def order_postgres(grid, customer, farmer, fields):
    fill(customer, {"Volume": "1", **fields})
    press(customer, "Review the order")
    expect(customer.get_by_label("Sealed variables", exact=True)).to_have_value("POSTGRES_PASSWORD=")
    fill(customer, {"Sealed variables": "POSTGRES_PASSWORD=la-la-la"})
    order(customer, farmer)
    query(grid, WRITE)


def sign(customer, state="Running", button="Sign the change"):
    press(customer, button)
    customer.wait_for_url("**/reservations/1")
    shows(customer, state)


def run_inside(grid, script):
    """Return what a script prints in the service ``app``."""
    (node,) = grid.nodes
    workloads = grid.manager.reservation_get(reservation_id=1, status=True).status.workloads
    gwid = next(workload.workload_id for workload in workloads if workload.name == "app")
    name = node.podman("ps", "--filter", f"name=^wm-{gwid}-", "--format", "{{.Names}}")
    return node.podman("exec", name, "sh", "-c", script)


def query(grid, sql):
    until(lambda: "accepting" in run_inside(grid, "pg_isready || true"), "the start of PostgreSQL")
    return run_inside(grid, f'psql -At -U postgres -c "{sql}"')


def test_a_newcomer_orders_postgres_writes_rows_updates_it_and_keeps_them(grid, customer, farmer):
    order_postgres(grid, customer, farmer, {"Image": "postgres"})
    expect(customer.get_by_role("region", name="Volumes")).to_contain_text("/var/lib/postgresql in app")
    assert run_inside(grid, f"stat -c %m {ROWS}/PG_VERSION") == "/var/lib/postgresql"
    grid.registry.push("library/postgres:latest", postgres().but({"/release": "second"}))
    press(customer, "Update…")
    sign(customer)
    assert run_inside(grid, "cat /release") == "second"
    assert query(grid, READ) == SUM


def test_rows_beside_the_disk_move_onto_it_and_outlast_a_restart_and_a_stop(grid, customer, farmer):
    order_postgres(grid, customer, farmer, {"Image": "postgres:17", "Folder of the volume": "/data"})
    warning = customer.get_by_text(f"has no volume at {ROWS}")
    expect(warning).to_be_visible()
    disk = run_inside(grid, "stat -c %d /data")
    press(customer, "Change…")
    fill(customer, {"Folder of volume data": ROWS})
    press(customer, "Review the change")
    sign(customer, button="Sign, and go on")
    expect(warning).to_be_hidden()
    assert run_inside(grid, f"stat -c %d {ROWS}/PG_VERSION") == disk
    started = query(grid, "SELECT pg_postmaster_start_time()")
    press(customer, "Recreate…")
    sign(customer)
    assert query(grid, "SELECT pg_postmaster_start_time()") != started
    press(customer, "Stop…")
    sign(customer, "Stopped")
    press(customer, "Start…")
    sign(customer)
    assert query(grid, READ) == SUM


def test_an_app_reaches_the_postgresql_that_was_added_to_it_from_its_first_start(grid, customer, farmer):
    program = ["sh", "-ec", f'psql "$DATABASE_URL" -c "{WRITE}"; exec sleep infinity']
    grid.registry.push("example/songs:1", postgres().but(Cmd=program, Volumes={}, ExposedPorts={}))
    fill(customer, {"Image": "example/songs:1", "Volume": "0"})
    customer.get_by_text("More volumes, databases and people").click()
    press(customer, "Add a PostgreSQL database")
    fill(customer, {"Size": "1", "Password": "p@ss/word"})
    order(customer, farmer)
    until(lambda: run_inside(grid, f'psql -At "$DATABASE_URL" -c "{READ}" || true') == SUM, "the rows of the app")
