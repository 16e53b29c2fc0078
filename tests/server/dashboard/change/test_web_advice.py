"""The forms take no flags. Their advice names what works there, or says that it needs a terminal."""

import re

import pytest
from support.option_orders import offer
from support.revisions import FEATURES

from workloadmanager import drafts

from .steps import submit

__all__ = ["submit"]
GIT = 'services: {git: {image: "gitea/gitea:1", %s}}\n'
DATA = GIT % "volumes: [data:/data]"
KEY = re.compile(r"x-workloadmanager: \{.*?\]\}")
FORMS = ("/order", "/reservations/1/compose")


@pytest.fixture(autouse=True)
def forge(new_world):
    """An app of alice in the network backend, on her own server, which has a gateway and shares /srv."""
    world = new_world
    total = {"cru": 8, "mru": 16, "sru": 200}
    node = {"node_id": world.north.node_id, "farm_id": 1, "address": "185.69.166.1", "total_resources": total}
    world.call("nodes_add", node=node)
    world.call("farms_edit", farm_id=1, farmer_tid=world.alice.tid)
    features = [*FEATURES, "ports", "shared_networks", "folders"]
    offer(world, world.north, features=features, gateway="gw.example", owner_id=world.alice.tid, shares=["/srv"])
    customer = drafts.Customer(world.alice.tid, world.alice.key)
    file = GIT % "volumes: [old:/old]" + "volumes: {old: {}}\nx-workloadmanager: {join: [backend]}"
    project = drafts.read_compose(file, "compose.yaml", folder_name="forge")
    draft = drafts.AppDefinition(world.manager, project, "", world.clock.now, drafts.Sources(), "forge", "")
    reservation_id = draft.plan_order(customer).sign(world.manager, customer)
    world.sign(world.call("reservation_get", reservation_id=reservation_id), "farmer", world.alice)


def paste(submit, path, file):
    """Return the words of the answer, up to the form for a key, which names a command."""
    return str(submit(path, compose="yes", name="wiki", file=file)).partition("Sign with the key")[0]


@pytest.mark.parametrize("path", FORMS)
@pytest.mark.parametrize(
    ("file", "effect"),
    [
        (GIT % 'ports: ["222:22", "53:53/udp"]', "53/udp"),
        (GIT % 'ports: ["3001:3000"]', "opens 3001/tcp → 3000 to everybody"),
        (GIT % "networks: [mail]" + "networks: {mail: {external: true}}\n", "mail, as git"),
        (GIT % "volumes: [/srv/git:/data]", "/srv/git at /data"),
    ],
)
def test_the_key_that_a_note_advises_works_once_it_is_pasted(submit, path, file, effect):
    advised = paste(submit, path, file)
    assert " --" not in advised
    review = paste(submit, path, file + KEY.search(advised)[0].replace("PATH", "/srv/git"))
    assert effect in review
    assert "Sign" in review
    assert not KEY.search(review)


@pytest.mark.parametrize("path", FORMS)
@pytest.mark.parametrize(
    ("file", "advice"),
    [
        (GIT % 'ports: ["22"]', "cannot get a public name, which is for websites; on your own server, x-workloadm"),
        (GIT % "" + "x-workloadmanager: {open: none}\nx-workloadmanager: {join: none}", "put all its keys into one"),
        (GIT % "external_links: [db]", "give both apps x-workloadmanager: {join: [NETWORK]}, and"),
        (GIT % "mem_limit: 64m, environment: [NODE_OPTIONS=--max-old-space-size=512]", "MiB, with mem_limit."),
        (GIT % 'ports: ["80:80"]' + "x-workloadmanager: {open: [git]}", "use a public name for a website, and x-"),
    ],
)
def test_notes_and_errors_name_what_works_in_the_form(submit, path, file, advice):
    page = paste(submit, path, file)
    assert advice in page
    assert " --" not in page


@pytest.mark.parametrize("path", FORMS)
@pytest.mark.parametrize(
    ("file", "advice"),
    [
        (DATA + "volumes: {data: {external: true}}", "For --from-docker, you need a terminal."),
        (DATA + "volumes: {data: {driver: nfs}}", "{share: [PATH]}. For --from-docker, you need a terminal."),
    ],
)
def test_what_no_form_can_do_is_said_to_need_a_terminal(submit, path, file, advice):
    assert advice in paste(submit, path, file)


@pytest.mark.parametrize("path", FORMS)
def test_a_folder_that_the_server_does_not_share_needs_a_terminal_there(submit, path):
    file = GIT % "volumes: [/mnt/git:/data]" + "x-workloadmanager: {share: [/mnt/git]}"
    assert "in a terminal there, give that to workloadmanager setup" in paste(submit, path, file)


def test_a_change_names_no_flag_for_what_it_leaves_as_it_is(submit):
    review = paste(submit, FORMS[1], GIT % "networks: [inner]" + "networks: {inner: {}}")
    assert "Volume old is not used any more. It stays with its data, and its 5 GiB stay reserved." in review
    assert " --" not in review


def test_a_flag_that_an_error_quotes_from_the_file_is_no_advice(submit):
    page = paste(submit, FORMS[0], GIT % 'restart: "on --failure"')
    assert '"on --failure" is none of' in page
    assert "you need a terminal" not in page
