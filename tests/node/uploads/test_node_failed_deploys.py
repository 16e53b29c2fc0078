"""A deploy that fails or is cut off leaves a real app as it ran, also for later deploys and for restores."""

import json
import os
import shutil

import pytest
from support.machines.ledger import PATIENCE
from support.machines.node_grids import application
from support.machines.own_server import kill_during_upload, read_status, set_up_server
from support.machines.real_node import Revisions
from support.machines.terminals import Clone
from support.waiting import until

from workloadmanager.rules.hosting._uploads import UPLOADED

pytestmark = [pytest.mark.node, pytest.mark.long]

COMPOSE = """\
name: choir
services:
  web:
    build: .
    init: true
    mem_limit: 64m
    environment: {{WORD: {word}}}
    depends_on: {{db: {{condition: service_healthy}}}}
  db:
    image: postgres:15
    mem_limit: 256m
    environment: {{POSTGRES_PASSWORD: secret, WORD: {word}}}
    healthcheck: {{test: pg_isready -h 127.0.0.1, interval: 1s, start_period: 120s}}
    volumes: ['rows:/var/lib/postgresql/data']
volumes: {{rows: }}
x-workloadmanager: {{volume_size: {{rows: 1GiB}}}}
"""
DOCKERFILE = "FROM docker.io/library/busybox:1\nCMD test $WORD != typo && httpd -f -p 8000\nCOPY site /srv/\n"
SIGN = f"--yes --timeout {PATIENCE}"


def start_server(make_grid):
    server = set_up_server(make_grid(0), "--image-space", "3GiB")
    server.registry.push("library/postgres:15", application("postgres"))
    return server


def write_version(choir, word):
    """Put a word into the code, and into a variable of both services."""
    choir.write({"compose.yaml": COMPOSE.format(word=word), "site/index.html": word})


def read_words(clone, app="choir"):
    """The words in the code of web, in its variable, and in that of db."""
    web = clone.type(f"exec {app}/web -- sh -c 'echo $(cat /srv/index.html) $WORD'")
    return [*web.split(), clone.type(f"exec {app}/db -- printenv WORD").strip()]


def query(clone, statement, app="choir"):
    return clone.type(f"exec {app}/db -- psql -U postgres -Atc '{statement}'").strip()


def describe(choir, service):
    return json.loads(choir.type(f"ps {service} --json"))["services"][0]


def back_up(choir):
    """Add a row, and return the id of a snapshot that has it."""
    query(choir, "insert into rows default values")
    return json.loads(choir.type("backup now --json"))["snapshot_id"][:8]


def cut_an_upload(server, choir):
    (node,) = server.nodes
    write_version(choir, "second")
    (choir.folder / "site/video").write_bytes(os.urandom(60 * 2**20))
    kill_during_upload(choir, node)
    (choir.folder / "site/video").unlink()
    until(lambda: describe(choir, "db")["message"] == "waiting for the image of web", "the node's report")
    node.kill_agent()
    node.start_agent()
    gwid = describe(choir, "web")["workload_id"]
    node.podman("kill", node.podman("ps", "--quiet", "--filter", f"name=wm-{gwid}-"))
    until(lambda: describe(choir, "web")["restarts"] == 1, "the restart of the running version", PATIENCE)
    assert "web exited at" in choir.type("ps")


def fail_a_pull(_server, choir):
    write_version(choir, "third")
    started = [describe(choir, service)["started"] for service in ("web", "db")]
    assert "cannot be pulled" in choir.up("--pull", status=1)
    until(lambda: "pending" not in choir.type("ps"), "all results")
    assert [describe(choir, service)["started"] for service in ("web", "db")] == started


def revert_a_deploy(_server, choir):
    write_version(choir, "typo")
    assert "went back" in choir.up(status=1)


MISHAPS = (
    (cut_an_upload, ["first", "first", "first"], "second"),
    (fail_a_pull, ["second", "second", "second"], "third"),
    (revert_a_deploy, ["third", "third", "typo"], "fourth"),  # db has passed its own trial
)
"""Each with the words that run after it, and the word of the next deploy."""


def deploy_first_version(server):
    choir = Clone(server, server.laptop, "choir", {"Dockerfile": DOCKERFILE})
    write_version(choir, "first")
    choir.up(f"--backup {server.store.url('choir')}")
    query(choir, "create table rows ()")
    return choir


def test_after_each_mishap_the_next_up_works_and_the_app_comes_back_from_its_bucket_alone(grid, shared_grid):
    snapshots = {}
    with start_server(grid) as old:
        choir = deploy_first_version(old)
        with old.registry.lacking("library/postgres"):
            for mishap, words, next_word in MISHAPS:
                mishap(old, choir)
                assert read_words(choir) == words
                snapshots[back_up(choir)] = words
                write_version(choir, next_word)
                choir.up()
                assert read_words(choir) == [next_word] * 3
        url = read_status(old).backup.repository
    shutil.rmtree(old.nodes[0].folder)  # the new server needs that disk space

    new = start_server(shared_grid)
    shutil.copytree(old.store.folder, new.store.folder, dirs_exist_ok=True)
    empty = Clone(new, new.laptop, "empty", {"README": ""})
    for rows, (snapshot, words) in enumerate(snapshots.items(), 1):
        app = f"choir{rows}"  # the server knows nothing of it
        empty.type(f"restore {app} --from {url} --at {snapshot} {SIGN}")
        assert (read_words(empty, app), query(empty, "select count(*) from rows", app)) == (words, str(rows))
        new.delete(new.world.call("reservation_get", reservation_id=rows))


def test_a_service_outlives_a_replacement_without_an_image_and_obeys_a_stop_while_it_waits_for_one(grid):
    here = grid(1, "--cpu", "2", "--trial-time", "1")
    (node,) = here.nodes
    containers = [here.container(node, options={"name": "web", "millicores": 100})]
    volumes = [{"node_id": node.node_id, "size": 1, "options": {"name": "built.code"}}]
    app = Revisions(here, here.wait(here.order(networks=[here.network(node)], volumes=volumes, containers=containers)))
    image = containers[0]["flist"]

    def read_message(number):
        return next(each.message for each in app.status().workloads if each.workload_id == f"{app.id}-{number}")

    def list_running():
        return [int(name.split("-")[2]) for name in node.podman("ps", "--format", "{{.Names}}").split()]

    draft = app.without(3)
    draft["containers"].append(here.container(node, "10.10.1.4", workload_id=4, flist=f"{image}-typo"))
    draft["options"].append({"workload_id": 4, "name": "web", "millicores": 100})
    app.sign(draft=draft)
    until(lambda: "cannot be pulled" in read_message(4), "the failed pull")
    assert (read_message(3).startswith("it stays until"), list_running()) == (True, [3])
    assert (app.run({4: {"flist": image}}), list_running()) == ("ok", [4])

    app.sign({4: {"flist": f"docker://{UPLOADED}/web@sha256:{'5' * 64}"}}, {4: {"stopped": True}})
    until(lambda: list_running() == [], "the stop")
    app.sign(options={4: {"stopped": False}})
    until(lambda: list_running() == [4], "the start of the earlier version")
    here.delete(app.reservation)
    assert here.traces() == []
