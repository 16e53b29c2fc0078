"""Revisions on a real node: what changes, what stays, the way back, and an agent that is killed meanwhile."""

import pytest
from support.machines.images import busybox
from support.machines.node_grids import application
from support.machines.nodes import new_keys
from support.machines.real_node import Revisions, shell
from support.waiting import until

from workloadmanager.signing import seal

pytestmark = pytest.mark.node

QUICK = ("--cpu", "2", "--trial-time", "1")
KILLER = """#!/bin/sh
{program} "$@"
status=$?
step=$(head -n 1 {steps})
case "$*" in ${{step:-nothing}}) sed -i 1d {steps}; kill -KILL $PPID;; esac
exit $status
"""
"""Stands in for a program. After the call that matches the next step, it kills the agent that has made it."""


def site(text, **settings):
    """An image that serves a text, and the files of its ``VOLUME`` folder."""
    return busybox({"/srv/index.html": text, "/srv/notes/first": text}, Volumes={"/srv/notes": {}}, **settings)


def processes(node):
    """The process ids of the containers, by their workload numbers."""
    lines = node.podman("ps", "--format", "{{.Names}} {{.Pid}}").splitlines()
    return {int(line.split("-")[2]): line.split()[1] for line in lines}


def is_tidy(node, images):
    """Whether the node has so many images, and one record and one root for each container."""
    folders = [each.parent for each in node.path(node.folder).glob("workloads/*/disk/file-0")]
    versions = {len([*disk.glob("changes*"), *disk.parent.glob("container*.json")]) for disk in folders}
    return versions == {2} and len(set(node.podman("images", "--all", "--quiet").split())) == images


@pytest.mark.long
def test_a_new_image_keeps_all_rows_and_files_a_broken_one_goes_back_and_a_volume_grows(grid):
    """The database has no volume: its rows are in the ``VOLUME`` folder of its image."""
    here = grid(1, *QUICK, "--image-space", "3GiB")
    (node,) = here.nodes
    images = [here.registry.push(f"example/guestbook:{each}", application("guestbook", each)) for each in (1, 2)]
    password, capacity = seal(node.node_id, "word"), {"cpu": 1, "memory": 256}

    def service(name, number, image, options, **fields):
        options = {"name": name, "millicores": 300, **options}
        return here.container(node, f"10.10.1.{number}", flist=image, capacity=capacity, options=options, **fields)

    check = {"test": ["CMD-SHELL", "pg_isready -h 127.0.0.1"], "interval": 1, "start_period": 120}
    login = {"environment": {"PGHOST": "db", "PGUSER": "postgres"}, "secret_environment": {"PGPASSWORD": password}}
    job = {"command": ["migrate"], "restart": "no", "depends_on": {"db": "service_healthy"}}
    waits = {"depends_on": {"migrate": "service_completed_successfully"}, "healthcheck": {"start_period": 60}}
    postgres = here.registry.push("library/postgres:15", application("postgres"))
    containers = [
        service("app", 3, images[0], waits, volumes=[{"volume_id": "-2", "mountpoint": "/data"}], **login),
        service("migrate", 4, images[0], job, **login),
        service("db", 5, postgres, {"healthcheck": check}, secret_environment={"POSTGRES_PASSWORD": password}),
    ]
    volumes = [{"node_id": node.node_id, "size": 1}]
    reservation = here.order(networks=[here.network(node)], volumes=volumes, containers=containers)
    here.wait(reservation, timeout=600)
    here.connect_laptop()
    app = Revisions(here, reservation)

    def visit():
        until(lambda: here.laptop.fetch("http://10.10.1.3:8000"), "an answer")
        return here.laptop.fetch("http://10.10.1.3:8000/visit", "--max-time", "60")

    assert visit() == "guestbook 1 migrations=1 postgres=1 file=1"
    newer = here.registry.push("library/postgres:15.1", application("postgres").but({"/etc/newer": ""}))
    assert app.run({3: {"flist": images[1]}, 4: {"flist": images[1]}, 5: {"flist": newer}}) == "ok"
    assert visit() == "guestbook 2 migrations=2 postgres=2 file=2"

    before = processes(node)
    broken = application("guestbook", 3).but({"/app/guestbook": "#!/bin/sh\necho no such table; exit 3\n"})
    broken = here.registry.push("example/guestbook:3", broken)
    assert app.run({3: {"flist": broken}, 4: {"flist": broken}}) == "reverted"
    assert app.message(4) == "it ended with code 3; its last output: no such table"
    assert ("depends on migrate" in app.message(3), processes(node)) == (True, before)
    assert visit() == "guestbook 2 migrations=2 postgres=3 file=3"

    mode = here.inside(reservation, 3, "stat -c '%a %u' /data; ls -A /data")
    app.run({2: {"size": 2}})
    assert visit() == "guestbook 2 migrations=2 postgres=4 file=4"
    assert int(here.inside(reservation, 3, "df --output=size -m /data").split()[1]) > 1900
    assert here.inside(reservation, 3, "stat -c '%a %u' /data; ls -A /data") == mode
    assert (processes(node)[5], set(here.status(reservation).values())) == (before[5], {"ok"})
    until(lambda: is_tidy(node, images=2), "the release of earlier versions")
    here.delete(reservation)
    assert here.traces() == []


@pytest.mark.long
def test_a_version_keeps_its_image_and_its_neighbours_are_not_touched(grid):
    here = grid(1, *QUICK)
    (node,) = here.nodes
    image, network = here.registry.push("example/site:latest", site("one")), here.network(node)
    named = [{"name": name, "millicores": 100} for name in ("web", "other", "late")]
    containers = [
        here.container(node, flist=image, options=named[0]),
        here.container(node, "10.10.1.3", options=named[1]),
    ]
    reservation = here.wait(here.order(networks=[network], containers=containers))
    here.connect_laptop()
    app, neighbour = Revisions(here, reservation), processes(node)[3]

    def page(path=""):
        return here.laptop.fetch(f"http://10.10.1.2/{path}")

    link = here.inside(reservation, 2, "echo mine > notes/second; echo mine > root; cat /sys/class/net/eth0/address")
    here.registry.push("example/site:latest", site("two"))
    assert (app.run(options={2: {"attempt": 1}}), page(), "404" in page("root")) == ("ok", "one", True)
    assert (app.run(options={2: {"pull": 1}}), page()) == ("ok", "two")
    assert (page("notes/first"), page("notes/second")) == ("one", "mine")
    assert here.inside(reservation, 2, "cat /sys/class/net/eth0/address") == link

    before = processes(node)
    assert (app.run({2: {"flist": f"{image}-typo"}}), processes(node)) == ("reverted", before)
    assert "no such image or tag" in app.message(2)
    ill = {"healthcheck": {"test": ["CMD", "false"]}}
    assert app.run({2: {"flist": image, "entrypoint": shell("echo ill; exec httpd -f")}}, {2: ill}) == "reverted"
    assert (app.message(2).startswith("its health check"), app.message(2).endswith("output: ill")) == (True, True)
    assert page() == "two"

    by_digest = image.replace(":latest", f"@{site('one').digest}")
    assert (app.run({2: {"flist": by_digest, "entrypoint": ""}}, {2: {"healthcheck": None}}), page()) == ("ok", "one")
    pulls = here.registry.pulls
    assert (app.run({2: {"flist": by_digest.replace("@", ":1@")}}), here.registry.pulls) == ("ok", pulls)

    before, draft = processes(node), app.draft()
    draft["volumes"].append({"workload_id": 4, "node_id": node.node_id, "size": 1})
    draft["containers"].append(here.container(node, "10.10.1.5", workload_id=5, flist=f"{image}-typo"))
    draft["options"].append({"workload_id": 5, **named[2]})
    peers = draft["networks"][0]["network_resources"][0]["peers"]
    peers.append({"public_key": new_keys()[1], "allowed_iprange": ["10.10.255.9/32"]})
    assert (app.run(draft=draft), processes(node)) == ("failed", before)
    assert app.run({5: {"flist": image}}) == "ok"
    assert here.inside(reservation, 3, "wget -qO- http://late") == "two"
    tunnel = ("ip", "netns", "exec", *node.namespaces(), "sh", "-c", "wg show all allowed-ips; ip route")
    assert node.run(*tunnel).count("10.10.255.9") == 2

    draft = app.without(5, delete_data=[5])
    draft["networks"][0]["network_resources"][0]["peers"].pop()
    draft["containers"][0]["volumes"] = [{"volume_id": "-4", "mountpoint": "/srv/notes"}]
    assert (app.run(draft=draft), page("notes/second")) == ("ok", "mine")  # the new volume begins with its data
    assert ("late" in here.inside(reservation, 3, "cat /etc/hosts"), "255.9" in node.run(*tunnel)) == (False, False)
    assert processes(node)[3] == neighbour


@pytest.mark.long
def test_an_agent_that_is_killed_at_each_step_finishes_the_change(grid):
    here = grid(1, *QUICK)
    (node,) = here.nodes
    steps = node.home / "steps"
    steps.touch()
    for name in ("podman", "flock", "umount", "fallocate"):
        program, script = node.run("sh", "-c", f"readlink -f $(command -v {name})"), node.home / "bin" / name
        script.unlink(missing_ok=True)
        script.write_text(KILLER.format(program=program, steps=steps))
        script.chmod(0o755)
    mount = [{"volume_id": "-2", "mountpoint": "/srv/data"}]
    web = here.container(node, flist=here.registry.push("example/site:1", site("one")), volumes=mount)
    volumes = [{"node_id": node.node_id, "size": 1}]
    reservation = here.wait(here.order(networks=[here.network(node)], volumes=volumes, containers=[web]))
    here.connect_laptop()
    here.inside(reservation, 3, "echo mine | tee notes/second data/third")
    app, name = Revisions(here, reservation), f"wm-{reservation.id}-3-??????????"

    def killed(*patterns, then=lambda: True, **change):
        """Make a change, and return its outcome and what the container serves afterwards."""
        steps.write_text("".join(f"{each}\n" for each in patterns))
        app.sign(**change)

        def is_done():
            if node.process.poll() is not None:
                node.start_agent()
            return not steps.read_text() and app.outcome() != "starting" and then() and node.process.poll() is None

        until(is_done, "the change", timeout=150)
        until(lambda: here.laptop.fetch("http://10.10.1.2"), "an answer")
        pages = (here.laptop.fetch(f"http://10.10.1.2/{path}") for path in ("", "notes/second", "data/third"))
        return app.outcome(), *pages

    swap = (f"rm * {name}", f"create --replace --name {name} *", f"* init {name}", f"start {name}")
    new = {3: {"flist": here.registry.push("example/site:2", site("two"))}}
    found = killed(
        "pull *site:2", "create *-idle *", *swap, "images --all *", fields=new, then=lambda: is_tidy(node, 1)
    )
    assert found == ("ok", "two", "mine", "mine")
    found = killed(swap[3], "create *httpd*", fields={3: {"entrypoint": "false"}})
    assert found == ("reverted", "two", "mine", "mine")
    found = killed("--length 2147483648 *", "*/disk", "* e2fsck *", "* resize2fs *", fields={2: {"size": 2}})
    assert found[1:] == ("two", "mine", "mine")
    assert int(here.inside(reservation, 3, "df -Pm /srv/data").split()[-5]) > 1900
    here.delete(here.wait(reservation))
    assert here.traces() == []
