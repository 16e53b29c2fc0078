"""A container's data and its program's last seconds, on a real node. ``trials/data`` mixes such steps at random."""

import base64
import itertools
import signal

import pytest
from support.machines.images import busybox
from support.machines.real_node import Revisions, shell
from support.waiting import TIMEOUT, until

pytestmark = pytest.mark.node

ADDRESSES = itertools.count(2)
FILL = """
cd /data/rows; echo row > plain; ln plain hard; ln -s /etc/passwd link; chown -h 1000:50 link
dd if=/dev/zero of=holes bs=1 count=1 seek=2G; chown 1000:50 .; chmod 700 .
"""
LOOK = "cd /data/rows; cat plain; stat -c '%n %a %u:%g %h %s %Y' plain link holes; stat -c '%a %u:%g' .; ls -A"
SAVES = """
trap 'echo {name} saves >> /data/log; sleep {seconds}; echo {name} has saved >> /data/log; exit' {signal}
echo {name} runs >> /data/log
while :; do sleep 0.1; done
"""


@pytest.fixture(scope="module")
def here(shared_grid):
    """A node on which a new version has to run for a second, with a network for all containers."""
    grid = shared_grid(1, "--trial-time", "1")
    grid.wait(grid.order(networks=[grid.network(*grid.nodes)]))
    return grid


@pytest.fixture(scope="module")
def image(here):
    return here.registry.push("example/rows:1", busybox(Volumes={"/data/rows": {}}))


def service(here, name, script="sleep 1d", volumes=(), **options):
    """A container that runs a script."""
    address = f"10.10.1.{next(ADDRESSES)}"
    options = {"name": name, "millicores": 100, **options}
    return here.container(here.nodes[0], address, entrypoint=shell(script), volumes=list(volumes), options=options)


def volume(here):
    return {"node_id": here.nodes[0].node_id, "size": 1}


def mount(mountpoint, volume_id="-1"):
    return [{"volume_id": volume_id, "mountpoint": mountpoint}]


def test_data_moves_with_its_owners_links_and_holes_and_never_hides_other_data(here, order, image):
    containers = [service(here, "db") | {"flist": image}, service(here, "other", volumes=mount("/mine"))]
    reservation = here.wait(order(volumes=[volume(here)], containers=containers))
    app = Revisions(here, reservation)
    here.inside(reservation, 2, FILL)
    before = here.inside(reservation, 2, LOOK)
    assert "link 777 1000:50" in before

    here.inside(reservation, 3, "mkdir /mine/rows; echo other > /mine/rows/plain")
    assert app.run({2: {"volumes": mount("/data")}}) == "reverted"
    assert "/data/rows has data both on the container's own disk and on volume" in app.message(2)
    assert (here.inside(reservation, 2, LOOK), here.inside(reservation, 3, "cat /mine/rows/plain")) == (before, "other")

    here.inside(reservation, 3, "rm /mine/rows/plain")
    assert app.run(options={2: {"attempt": 1}}) == "ok"
    assert (here.inside(reservation, 2, LOOK), here.inside(reservation, 3, "cat /mine/rows/plain")) == (before, "row")

    assert app.run({2: {"volumes": []}}) == "ok"
    assert here.inside(reservation, 2, LOOK) == before


def test_the_log_of_a_single_file_follows_it_to_another_path_in_the_next_version(here, order):
    db = service(here, "db", volumes=mount("/srv/a.db"), single_files=["/srv/a.db"])
    reservation = here.wait(order(volumes=[volume(here)], containers=[db]))
    here.inside(reservation, 2, "echo pages > a.db; echo rows > a.db-wal; chown 1000:50 a.db-wal")
    assert Revisions(here, reservation).run({2: {"volumes": mount("/b.db")}}, {2: {"single_files": ["/b.db"]}}) == "ok"
    assert here.inside(reservation, 2, "cat /b.db*; stat -c %u:%g /b.db-wal").split() == ["pages", "rows", "1000:50"]


def copies(**texts):
    """The option ``files`` with some files in /data/rows."""
    return {f"/data/rows/{name}": {"content": base64.b64encode(text.encode()).decode()} for name, text in texts.items()}


@pytest.mark.long
@pytest.mark.parametrize("is_declared", [False, pytest.param(True, marks=pytest.mark.long)])
def test_a_copied_folder_keeps_what_was_written_through_failed_deploys_and_on_its_volume(
    here, order, image, is_declared
):
    def read():
        return here.inside(reservation, 2, "cd /data/rows; cat ledger seed log").split()

    files = copies(ledger="old\n", seed="seed\n")
    db = service(here, "db", files=files) | ({"flist": image} if is_declared else {})
    reservation = here.wait(order(volumes=[volume(here)], containers=[db]))
    app = Revisions(here, reservation)
    here.inside(reservation, 2, "cd /data/rows; echo made > log; echo new >> ledger")
    until(lambda: here.report(reservation, 2)["written_copies"] == ["/data/rows/ledger"], "its report")
    assert here.report(reservation, 2).get("written_folders", []) == ([] if is_declared else ["/data/rows"])

    assert app.run({2: {"entrypoint": "false"}}, options={2: {"files": copies(ledger="other")}}) == "reverted"
    assert read() == ["old", "new", "seed", "made"]

    failing = {"volumes": mount("/data/rows"), "entrypoint": shell("echo trial >> /data/rows/ledger; false")}
    assert app.run({2: failing}, options={2: {"files": {}}}) == "reverted"
    here.inside(reservation, 2, "echo later >> /data/rows/ledger")
    assert app.run({2: {"entrypoint": "sleep 1d"}}) == "ok"
    assert read() == ["old", "new", "trial", "later", "seed", "made"]

    assert app.run({2: {"volumes": []}}, options={2: {"files": copies(ledger="mistake")}}) == "ok"
    assert app.run({2: {"volumes": mount("/data/rows")}}, options={2: {"files": {}}}) == "ok"
    assert read() == ["old", "new", "trial", "later", "seed", "made"]


@pytest.mark.long
def test_a_user_can_write_to_the_copies_that_have_moved_to_a_volume(here, order):
    db = service(here, "db", files=copies(ledger="old\n"), user="1000")
    reservation = here.wait(order(volumes=[volume(here)], containers=[db]))
    assert Revisions(here, reservation).run({2: {"volumes": mount("/data")}}, options={2: {"files": {}}}) == "ok"
    script = "cd /data/rows; touch made ../made && id -u >> ledger; cat ledger"
    assert here.inside(reservation, 2, script).split() == ["old", "1000"]


@pytest.mark.long
def test_data_that_does_not_fit_its_new_home_stays_where_it_is(here, order, image):
    db = service(here, "db", volumes=mount("/data/rows")) | {"flist": image}
    reservation = here.wait(order(volumes=[volume(here) | {"size": 2}], containers=[db]))
    app = Revisions(here, reservation)
    here.inside(reservation, 2, "dd if=/dev/zero of=/data/rows/large bs=1M count=1100")
    assert app.run({2: {"volumes": []}}) == "reverted"
    assert app.message(2) == "the files in /data/rows cannot move to the container's own disk: they do not fit"
    assert here.inside(reservation, 2, "stat -c %s /data/rows/large; echo room > /note; cat /note").split() == [
        str(1100 * 2**20),
        "room",
    ]


@pytest.mark.long
def test_programs_get_their_signal_and_their_time_and_stop_in_reverse_order(here, order):
    def saving(name, seconds, **options):
        script = SAVES.format(name=name, seconds=seconds, signal="USR1")
        return service(here, name, script, mount("/data", f"{disk.id}-1"), stop_signal="SIGUSR1", **options)

    def log():
        return here.inside(disk, 2, "cat /data/log").splitlines()

    reader = service(here, "reader", volumes=mount("/data"), read_only=["/data"])
    disk = here.wait(order(volumes=[volume(here)], containers=[reader]))
    containers = [saving("db", 0), saving("web", 11, stop_grace_period=60, depends_on={"db": "service_started"})]
    reservation = here.wait(order(containers=containers))
    assert "Read-only" in here.inside(disk, 2, "rm /data/log 2>&1")
    here.delete(reservation)
    assert log()[2:] == ["web saves", "web has saved", "db saves", "db has saved"]


def test_a_stopped_container_keeps_all_its_files_and_its_host_name(here, order):
    files = {"/etc/app.conf": {"content": base64.b64encode(b"ordered\n").decode()}}
    script = SAVES.format(name="$(hostname)", seconds=1, signal="USR1")
    containers = [
        service(here, "db", script, mount("/data"), files=files, stop_signal="SIGUSR1"),
        service(here, "web", script, mount("/data"), depends_on={"db": "service_started"}, stop_signal="SIGUSR1"),
    ]
    reservation = here.wait(order(volumes=[volume(here)], containers=containers))
    app = Revisions(here, reservation)
    here.inside(reservation, 2, "echo changed > /etc/app.conf; echo noted > /note; rm /data/log")

    assert app.run(options={2: {"stopped": True}, 3: {"stopped": True}}) == "ok"
    assert (here.report(reservation, 2)["stopped"], here.nodes[0].podman("ps", "--quiet")) == (True, "")
    here.nodes[0].restart_agent()

    assert app.run(options={2: {"stopped": False}, 3: {"stopped": False}}) == "ok"
    assert here.inside(reservation, 2, "cat /etc/app.conf /note").split() == ["changed", "noted"]
    stops = ["web saves", "web has saved", "db saves", "db has saved"]
    assert here.inside(reservation, 2, "cat /data/log").splitlines() == [*stops, "db runs", "web runs"]


@pytest.mark.long
def test_a_renamed_container_starts_when_the_earlier_one_has_left_its_volume(here, order):
    script = SAVES.format(name="$(hostname)", seconds=3, signal="USR1")
    old = service(here, "old", script, mount("/data"), stop_signal="SIGUSR1")
    reservation = here.wait(order(volumes=[volume(here)], containers=[old]))
    app = Revisions(here, reservation)
    draft = app.draft()
    for each in (*draft["containers"], *draft["options"]):
        each["workload_id"] = 3
    draft["options"][0]["name"] = "new"
    draft["containers"][0]["network_connection"][0]["ipaddress"] = f"10.10.1.{next(ADDRESSES)}"
    assert app.run(draft=draft) == "ok"
    assert here.inside(reservation, 3, "cat /data/log").splitlines() == [
        "old runs",
        "old saves",
        "old has saved",
        "new runs",
    ]


@pytest.mark.long
def test_a_new_version_has_as_long_to_become_healthy_as_a_first_start(here, order):
    check = {"test": ["CMD", "test", "-e", "/ready"], "interval": 5, "retries": 20}
    reservation = here.wait(order(containers=[service(here, "db", "touch /ready; sleep 1d", healthcheck=check)]))
    slow = shell("sleep 8; touch /ready; sleep 1d")  # six times the node's trial time would be too short
    assert Revisions(here, reservation).run({1: {"entrypoint": slow}}) == "ok"


def test_a_node_refuses_the_folder_of_a_later_release(here):
    node = here.add_node()
    node.folder.mkdir()
    (node.folder / "layout").write_text("9\n")
    here.nodes.remove(node)
    assert node.start_agent().process.wait(TIMEOUT) != 0
    assert "folder of a later version" in node.log.read_text()


@pytest.mark.long
def test_a_shutdown_of_the_machine_stops_programs_in_reverse_order(here, order):
    """As is usual, the app depends on its database only through a job, which is long done."""
    (node,) = here.nodes
    script = SAVES.format(name="$(hostname)", seconds=1, signal="USR1")
    migrated = {"migrate": "service_completed_successfully"}
    containers = [
        service(here, "db", script, mount("/data"), stop_signal="SIGUSR1"),
        service(here, "migrate", "true", depends_on={"db": "service_started"}, restart="no"),
        service(here, "web", script, mount("/data"), depends_on=migrated, stop_signal="SIGUSR1"),
    ]
    reservation = here.wait(order(volumes=[volume(here)], containers=containers))
    with node.shutting_down():
        node.kill_agent(signal.SIGTERM)
    node.start_agent()
    until(lambda: len(node.podman("ps", "--quiet").split()) == 2, "the start of both")
    log = here.inside(reservation, 2, "cat /data/log").splitlines()
    assert log[2:6] == ["web saves", "web has saved", "db saves", "db has saved"]
