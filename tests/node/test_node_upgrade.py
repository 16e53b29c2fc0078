"""The last release of the node, from the history of this repository: at today's server, and upgraded while it runs."""

import pytest
from support.machines.images import busybox
from support.machines.node_grids import application
from support.machines.nodes import COMMAND
from support.machines.real_node import Revisions, sealed
from support.machines.releases import command_of_release
from support.waiting import until

from workloadmanager.errors import InputError
from workloadmanager.signing import seal

pytestmark = pytest.mark.node

RELEASE = "711fa725"
CHANGE = "echo kept > /note; cd /etc; echo more >> debian_version; rm issue; mv fstab moved; chmod 600 issue.net"
LOOK = "cat /note /etc/debian_version /etc/issue /etc/moved; stat -c '%a %u %s' /note /etc/issue.net /app/guestbook"


@pytest.fixture
def released(tmp_path):
    """The command ``workloadmanager`` of the release, with the libraries of today."""
    return command_of_release(RELEASE, tmp_path)


@pytest.fixture
def here(grid, released):
    """A grid whose node is of the release."""
    found = grid(0)
    node = found.add_node(sizes=("--root-size", "1GiB"))
    node.program = released
    node.start_agent()
    return found


def test_the_released_node_runs_reservations_of_the_new_server_and_gets_none_that_it_cannot_do(here):
    (node,) = here.nodes
    shop = here.container(node, flist=here.registry.push("example/shop:1", busybox({"/srv/index.html": "open"})))
    with pytest.raises(InputError, match="options"):
        here.order(networks=[here.network(node)], containers=[{**shop, "options": sealed(node, command=["true"])}])
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[shop]))
    here.connect_laptop()
    assert until(lambda: here.laptop.fetch("http://10.10.1.2"), "the page") == "open"
    here.delete(reservation)
    assert node.run("podman", "ps", "--all", "--quiet") == ""


def guestbook_with_database(here):
    """Order both, each with a volume, as workloads 4 and 5."""
    (node,) = here.nodes
    password, capacity = seal(node.node_id, "word"), {"cpu": 1, "memory": 512}
    database = here.container(
        node,
        "10.10.1.3",
        flist=here.registry.push("library/postgres:15", application("postgres")),
        capacity=capacity,
        secret_environment={"POSTGRES_PASSWORD": password},
        volumes=[{"volume_id": "-2", "mountpoint": "/var/lib/postgresql/data"}],
    )
    app = here.container(
        node,
        flist=here.registry.push("example/guestbook:latest", application("guestbook", 1)),
        capacity=capacity,
        entrypoint="sh -c 'until ./guestbook migrate; do sleep 1; done; exec ./guestbook serve'",
        environment={"PGHOST": "10.10.1.3", "PGUSER": "postgres"},
        secret_environment={"PGPASSWORD": password},
        volumes=[{"volume_id": "-3", "mountpoint": "/data"}],
    )
    volumes = [{"node_id": node.node_id, "size": 1}] * 2
    return here.wait(
        here.order(networks=[here.network(node)], volumes=volumes, containers=[database, app]), timeout=300
    )


def test_an_upgrade_leaves_containers_running_and_they_keep_their_data_and_image_over_a_reboot(here):
    """The tag of the image has moved. In the end, the podman of the farmer has nothing of them either."""
    (node,) = here.nodes
    reservation = guestbook_with_database(here)
    here.connect_laptop()

    def visit():
        until(lambda: here.laptop.fetch("http://10.10.1.2:8000"), "an answer", 300)
        return here.laptop.fetch("http://10.10.1.2:8000/visit", "--max-time", "60")

    def processes():
        return node.run("podman", "ps", "--filter", "name=^wm-[0-9]", "--format", "{{.Names}} {{.Pid}}").splitlines()

    assert visit() == "guestbook 1 migrations=1 postgres=1 file=1"
    before = processes()
    (name,) = (line.split()[0] for line in before if line.startswith(f"wm-{reservation.id}-5-"))
    files = node.run("podman", "exec", "--user", "0", name, "sh", "-c", f"{CHANGE}; {LOOK}")
    here.registry.push("example/guestbook:latest", application("guestbook", 2))

    node.program = COMMAND
    node.restart_agent("--image-space", "2GiB")
    here.delete(here.wait(here.order(volumes=[{"node_id": node.node_id, "size": 1}])))  # so the new agent has polled
    until(lambda: "GET /visit" in here.output(reservation, 5), "the logs")
    assert (visit(), processes()) == ("guestbook 1 migrations=1 postgres=2 file=2", before)
    assert set(here.status(reservation).values()) == {"ok"}

    node.reboot().start_agent("--image-space", "2GiB")
    here.connect_laptop()
    assert visit() == "guestbook 1 migrations=2 postgres=3 file=3"
    assert here.podman(reservation, 5, "exec --user 0", "sh", "-c", LOOK) == files
    here.delete(reservation)
    assert here.traces() == []
    assert [node.run("podman", *argv) for argv in (("ps", "-aq"), ("images", "-aq"), ("secret", "ls", "-q"))] == [
        ""
    ] * 3


def test_a_container_of_the_release_is_reached_without_a_new_arp_request_after_an_upgrade(here):
    """Its MAC is random. With another one in the bridge's table, it would not answer until the kernel asks again."""
    (node,) = here.nodes
    page = here.container(node, flist=here.registry.push("example/page:1", busybox({"/srv/index.html": "open"})))
    here.wait(here.order(networks=[here.network(node)], containers=[page]))
    here.connect_laptop()
    until(lambda: here.laptop.fetch("http://10.10.1.2"), "the page")
    inside = ("ip", "netns", "exec", *node.namespaces())
    node.run(*inside, "sh", "-c", "echo 900 > /proc/sys/net/ipv4/neigh/bridge/delay_first_probe_time")
    node.run(*inside, "ip", "link", "set", *node.run(*inside, "ls", "/sys/class/net/bridge/brif").split(), "down")

    node.program = COMMAND
    node.restart_agent("--image-space", "2GiB")
    assert until(lambda: here.laptop.fetch("http://10.10.1.2"), "the page") == "open"


def test_a_container_of_the_release_keeps_the_data_in_its_volume_folder_over_changes(here):
    """It is in its root. The first change fails, so the container also goes back to that root."""
    (node,) = here.nodes
    images = [busybox({"/srv/index.html": each, "/srv/notes/first": each}, Volumes={"/srv/notes": {}}) for each in "12"]
    first, second = (here.registry.push(f"example/site:{number}", each) for number, each in enumerate(images, 1))
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node, flist=first)]))
    here.connect_laptop()
    name = node.run("podman", "ps", "--filter", "name=^wm-[0-9]", "--format", "{{.Names}}")
    node.run("podman", "exec", name, "sh", "-c", "echo mine | tee /srv/notes/second /srv/root")

    def pages(*paths):
        return [here.laptop.fetch(f"http://10.10.1.2/{path}", "--fail") for path in paths]

    def features():
        return next(each.features for each in here.world.manager.nodes_find().nodes if each.node_id == node.node_id)

    node.program = COMMAND
    node.restart_agent("--image-space", "2GiB", "--trial-time", "1")
    until(lambda: "change" in features(), "the new offer")
    app = Revisions(here, reservation)
    assert app.run({2: {"flist": second, "entrypoint": "false"}}) == "reverted"
    assert pages("", "root", "notes/second") == ["1", "mine", "mine"]
    assert app.run({2: {"entrypoint": ""}}) == "ok"
    assert pages("", "root", "notes/first", "notes/second") == ["2", "", "1", "mine"]
    here.delete(reservation)
    assert (here.traces(), node.run("podman", "ps", "-aq"), node.run("podman", "images", "-aq")) == ([], "", "")


def test_the_new_node_works_at_the_released_server_and_says_what_is_missing(grid, released):
    here = grid(0)
    address, store = f"unix://{here.folder}/released", here.folder / "released-store"
    options = ("--store", store, "--keys", here.folder / "keys")
    here.laptop.run(*released, "user", "add", "fred", "--no-passphrase", *options)
    here.laptop.run(*released, "farm", "add", "valley", "--farmer", "fred", *options)
    with here.laptop.start(*released, "serve", "--store", store, "--listen", address) as server:
        try:
            until((here.folder / "released").exists, "the server")
            node = (*COMMAND, "node", "run", "--farm", "valley", "--once", "--folder", here.folder / "node")
            said = here.laptop.run("sh", "-c", '"$@" 2>&1', "-", *node, "--connect", address)
            listed = here.laptop.run(*released, "node", "list", "--connect", address)
        finally:
            server.terminate()
    assert "the server is older: customers cannot use options" in said
    assert "docker" in listed
