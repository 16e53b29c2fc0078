"""The dashboard shows open ports and shared networks to the parties of an app, and its forms keep them."""

import json

import pytest
from support.revisions import FEATURES, offer_change

from workloadmanager import drafts

from ..order.steps import sent_by
from .steps import CHANGE, inputs, submit

__all__ = ["submit"]
FILE = 'services: {git: {image: "gitea/gitea:1", ports: ["222:22"]}}\n'
KEYS = "x-workloadmanager: {open: [git], join: [backend]}"
OPENS = "opens 222/tcp → 22 to everybody, over IPv4; IPv6 stays closed."


@pytest.fixture(autouse=True)
def forge(new_world):
    """An app on south, while north would come first. Both nodes are alice's."""
    world = new_world
    for farm_id, machine in enumerate((world.north, world.south), 1):
        total = {"cru": 8, "mru": 16, "sru": 200}
        node = {"node_id": machine.node_id, "farm_id": farm_id, "address": "192.0.2.7", "total_resources": total}
        world.call("nodes_add", node=node)
        world.call("farms_edit", farm_id=farm_id, farmer_tid=world.alice.tid)
        offer_change(world, machine, [*FEATURES, "ports", "shared_networks"])
    customer = drafts.Customer(world.alice.tid, world.alice.key)
    project = drafts.read_compose(FILE + KEYS, "compose.yaml", folder_name="forge")
    sources = drafts.Sources(requirements=drafts.Requirements(nodes=[world.south.node_id]))
    draft = drafts.AppDefinition(world.manager, project, "", world.clock.now, sources, "forge", "")
    reservation_id = draft.plan_order(customer).sign(world.manager, customer)
    world.sign(world.call("reservation_get", reservation_id=reservation_id), "farmer", world.alice)


def test_only_parties_see_them_on_the_page_and_in_the_status(submit):
    page = submit("/reservations/1")
    assert "192.0.2.7:222 Open to everybody once it runs. It leads to port 22 of git, over IPv4 only." in page
    assert "backend A shared network. The other apps in it reach git as git or forge-git-1" in page
    assert "192.0.2.7:222" in [mark.get("data-copy") for _, mark in page.elements]
    assert ":222" not in submit("/reservations/1", who="mallory")
    for path in ("/reservations/1", "/api/v2/reservations/1", "/api/v2/reservations"):
        assert "forge-git-1" in submit(path).response.text
        assert "forge-git-1" not in submit(path, who="mallory").response.text
    workloads = submit("/api/v2/reservations/1").response.json()["status"]["workloads"]
    assert {"222/tcp": 22} in [workload["open_ports"] for workload in workloads]


def report_all(world):
    """Let the nodes report that everything runs."""
    for workload in world.manager.reservation_get(1, status=True).status.workloads:
        machine = world.south if workload.node_id == world.south.node_id else world.north
        world.report(workload.workload_id, machine)


def report_git(world, **data):
    """Let the node report that the service runs."""
    (git,) = (each for each in world.manager.reservation_get(1, status=True).status.workloads if each.name == "git")
    world.report(git.workload_id, world.south, data_json=json.dumps(data))


def test_the_list_of_apps_does_not_call_one_with_an_open_port_private(submit):
    page = submit("/apps")
    assert "No public name Open to everybody: port 222" in page
    assert "Only for your devices" not in page


def test_a_port_that_another_program_has_taken_waits_for_her(new_world, submit):
    report_all(new_world)
    report_git(new_world, taken_ports=[["222/tcp", "<b>sshd"]])
    for path in ("/apps", "/reservations/1"):
        assert "Service git has lost its port 222/tcp, as the program <b>sshd listens there" in submit(path)
    assert "has lost an open port" in submit("/now")


def test_the_card_offers_no_lost_port_to_copy(new_world, submit):
    report_git(new_world)
    assert 'data-copy="192.0.2.7:222"' in submit("/reservations/1").response.text
    report_git(new_world, taken_ports=[["222/tcp", "sshd"]])
    assert 'data-copy="192.0.2.7:222"' not in submit("/reservations/1").response.text


def test_while_a_service_recovers_its_port_is_open_and_its_revision_has_not_failed(new_world, submit):
    report_all(new_world)
    (git,) = (each for each in new_world.manager.reservation_get(1, status=True).status.workloads if each.name == "git")
    new_world.report(git.workload_id, new_world.south, "error", data_json='{"phase": "recovering"}')
    page = submit("/reservations/1")
    assert "Revision 1 is recovering" in page
    assert "192.0.2.7:222 Open to everybody. It leads" in page


def test_the_list_misses_no_backups_of_an_app_without_volumes(submit):
    assert "No backups" not in submit("/apps")


def test_the_forms_for_a_change_keep_them(submit):
    pasted = submit("/reservations/1/compose", file=FILE.replace("gitea:1", "gitea:2"))
    (image_field,) = (name for name in inputs(submit(CHANGE)) if name.startswith("image"))
    edited = submit(CHANGE, {image_field: "gitea/gitea:2"})
    for review in (pasted, edited):
        assert f"git {OPENS} git is in the shared network backend, as git, forge-git-1." in review


def test_a_pasted_order_goes_to_its_neighbours_and_cannot_take_their_port(submit):
    assert "cannot open 222/tcp" in submit("/order", compose="yes", name="wiki", file=FILE + KEYS)
    review = submit("/order", compose="yes", name="wiki", file=FILE.replace("222", "223") + KEYS)
    assert "shared network: backend, as git, wiki-git-1" in review
    assert "In the network backend, it meets reservation 1 (forge)." in review
    assert "only the devices" in submit("/order", compose="yes", name="wiki", file=FILE)
    assert "only the devices" not in review


def test_an_app_that_is_ordered_again_gets_neither(submit):
    review = submit("/order", sent_by(submit("/order?again=1")))
    assert "opens no ports" in review
    assert "forge-git-1" not in review.response.text
