"""Earlier releases of the node, from the history of this repository: at today's server, and upgraded while it runs."""

import pytest
from support.machines.forks import COMMAND
from support.machines.images import busybox
from support.machines.node_grids import application
from support.machines.real_node import Revisions
from support.machines.releases import install_release
from support.waiting import until

import workloadmanager
from workloadmanager.errors import InputError
from workloadmanager.signing import seal

pytestmark = pytest.mark.node

RELEASE = "711fa725"
"""Version 0.2, whose containers are in the podman of the farmer."""
CHANGE = "echo kept > /note; cd /etc; echo more >> debian_version; rm issue; mv fstab moved; chmod 600 issue.net"
LOOK = "cat /note /etc/debian_version /etc/issue /etc/moved; stat -c '%a %u %s' /note /etc/issue.net /app/guestbook"


@pytest.fixture
def released(tmp_path, earlier_server):  # noqa: ARG001 - it has to be there
    """The command ``workloadmanager`` of the release, with the libraries of today."""
    return install_release(RELEASE, tmp_path)


@pytest.fixture
def here(grid, released):
    """A grid whose node is of the release."""
    found = grid(0)
    node = found.add_node(sizes=("--root-size", "1GiB"))
    node.program = released
    node.start_agent()
    return found


def upgrade(here):
    """Replace the agent by today's, and wait for its offer."""
    (node,) = here.nodes
    node.program = COMMAND
    node.restart_agent("--image-space", "2GiB", "--trial-time", "1")
    until(lambda: here.world.manager.nodes_find().nodes[0].version == workloadmanager.__version__, "the new offer")


@pytest.mark.long
def test_a_node_of_0_21_keeps_its_app_at_the_new_server_and_gets_changes_after_its_own_upgrade(
    grid, tmp_path, earlier_server
):
    here = grid(0)
    node = here.add_node("--trial-time", "1")
    node.program = install_release("16fa12a0", tmp_path)
    node.start_agent()
    here.wait_for_offers()
    volume = {"node_id": node.node_id, "size": 1}
    spare = here.wait(here.order(volumes=[volume]))
    app = Revisions(here, here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)])))
    before = node.podman("ps", "--format", "{{.Pid}}")

    earlier_server()
    node.restart_agent()
    until(lambda: here.world.manager.nodes_find().nodes[0].architecture, "its offer at the new server")
    change = {2: {"environment": {"VERSION": "2"}}}
    with pytest.raises(InputError, match="until its farmer upgrades it"):
        here.order(volumes=[volume])
    with pytest.raises(InputError, match="until its farmer upgrades it"):
        app.run(change)
    here.delete(spare)
    assert node.podman("ps", "--format", "{{.Pid}}") == before

    upgrade(here)
    assert node.podman("ps", "--format", "{{.Pid}}") == before
    assert app.run(change) == "ok"


@pytest.mark.long
def test_a_node_of_0_22_says_no_version_and_gets_orders_and_changes(grid, tmp_path):
    here = grid(0)
    node = here.add_node("--trial-time", "1")
    node.program = install_release("a015e944", tmp_path)
    node.start_agent()
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    assert here.world.manager.nodes_find().nodes[0].version == ""
    for word in ("first", "second"):
        service = f"{{image: 'busybox:1', restart: always, environment: [WORD={word}]}}"
        (here.laptop.home / "compose.yaml").write_text(f"name: choir\nservices: {{web: {service}}}")
        here.type_as_alice("up --yes")
        assert here.type_as_alice("exec web -- sh -c 'echo $WORD'").strip() == word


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


@pytest.mark.long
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


@pytest.mark.long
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


def test_a_container_of_version_0_2_keeps_the_data_in_its_volume_folder_over_changes(here):
    """It is in its root. The first change fails, so the container also goes back to that root."""
    (node,) = here.nodes
    images = [busybox({"/srv/index.html": each, "/srv/notes/first": each}, Volumes={"/srv/notes": {}}) for each in "12"]
    first, second = (here.registry.push(f"example/site:{number}", each) for number, each in enumerate(images, 1))
    reservation = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node, flist=first)]))
    here.connect_laptop()
    name = node.run("podman", "ps", "--filter", "name=^wm-[0-9]", "--format", "{{.Names}}")
    node.run("podman", "exec", name, "sh", "-c", "echo mine | tee /srv/notes/second /srv/root")
    assert "wm-image-" in node.run("podman", "ps", "--all", "--format", "{{.Names}}")

    def pages(*paths):
        return [here.laptop.fetch(f"http://10.10.1.2/{path}", "--fail") for path in paths]

    upgrade(here)
    app = Revisions(here, reservation)
    assert app.run({2: {"flist": second, "entrypoint": "false"}}) == "reverted"
    assert pages("", "root", "notes/second") == ["1", "mine", "mine"]
    assert app.run({2: {"entrypoint": ""}}) == "ok"
    assert pages("", "root", "notes/first", "notes/second") == ["2", "", "1", "mine"]
    here.delete(reservation)
    assert (here.traces(), node.run("podman", "ps", "-aq"), node.run("podman", "images", "-aq")) == ([], "", "")


@pytest.mark.long
def test_what_was_co_signed_before_there_was_a_shell_gets_one_only_with_a_co_signed_revision(here):
    world = here.world
    (node,) = here.nodes
    here.wait_for_offers()
    here.give_laptop_to_alice()
    data = world.order(
        networks=[here.network(node) | {"workload_id": 1}],
        volumes=[],
        containers=[here.container(node, workload_id=2)],
        signing_request_provision={"signers": [], "quorum_min": 0},
        signing_request_delete={"signers": [world.bob.tid], "quorum_min": 1},
    )
    reservation = world.register_signed(data)
    world.sign(reservation, "farmer", world.frank)
    here.wait(reservation)
    upgrade(here)

    def type_tool(words):
        return here.laptop.run("sh", "-c", f"workloadmanager {words} 2>&1", check=False)

    until(lambda: "memory" in type_tool("workload usage 1-2 --key ./alice.seed"), "the tools")
    assert "need their consent" in type_tool("exec --key ./alice.seed 1-2 whoami")
    app = Revisions(here, reservation)
    app.change(app.edited(2, environment={"VERSION": "2"}))
    app.answer("change", world.bob)
    here.wait(reservation)
    assert type_tool("exec --key ./alice.seed 1-2 whoami") == "root"


@pytest.mark.long
@pytest.mark.usefixtures("earlier_server")
def test_a_container_of_release_0_9_runs_on_and_its_kept_folder_moves_to_a_volume_above_it(grid, tmp_path):
    here = grid(0)
    node = here.add_node()
    node.program = install_release("fb017cad", tmp_path)
    node.start_agent()
    image = here.registry.push("example/notes:1", busybox(Volumes={"/data/notes": {}}))
    container = here.container(node, flist=image, options={"name": "notes"})
    volume = {"node_id": node.node_id, "size": 1}
    reservation = here.wait(here.order(networks=[here.network(node)], volumes=[volume], containers=[container]))
    here.inside(reservation, 3, "echo mine | tee /data/notes/first /srv/root")
    before = node.podman("ps", "--format", "{{.Pid}}")
    upgrade(here)
    here.delete(here.wait(here.order(volumes=[volume])))  # so the new agent has polled
    assert node.podman("ps", "--format", "{{.Pid}}") == before

    app = Revisions(here, reservation)
    assert [app.run(options={3: {"stopped": stopped}}) for stopped in (True, False)] == ["ok", "ok"]
    assert here.inside(reservation, 3, "cat /data/notes/first /srv/root") == "mine\nmine"
    assert app.run({3: {"volumes": [{"volume_id": "-2", "mountpoint": "/data"}]}}) == "ok"
    assert here.inside(reservation, 3, "cat /data/notes/first") == "mine"
