"""Where the images of containers come from, and what is left of them. The tests share one node."""

import json
import os
import socket
from base64 import b64encode
from dataclasses import replace

import pytest
from support.machines.hosts import NEAR
from support.machines.images import ARCHITECTURE, OCI_MANIFEST, busybox, entry
from support.machines.real_node import IMAGE, sealed
from support.machines.registries import LOGIN, NEIGHBOUR, FaultyRegistry, Registry
from support.waiting import until

from workloadmanager.errors import InputError

pytestmark = pytest.mark.node


def site(text):
    """An image that serves a text."""
    return busybox({"/srv/index.html": text})


@pytest.fixture(scope="module")
def faulty(here):
    """A registry whose downloads can wait and break."""
    with FaultyRegistry(here.add_host(7), site("from the registry")) as registry:
        yield registry


@pytest.fixture(scope="module")
def private(here):
    """The address of an image that needs a login."""
    return Registry(here.add_host(6), is_private=True).push("team/payroll:1", site("salaries"))


@pytest.fixture
def start(order, container):
    """Orders containers, each with another image."""
    return lambda *images: order(containers=[container(flist=image) for image in images])


def images_of(here):
    """How many images the node has."""
    return len(set(here.nodes[0].podman("images", "--all", "--quiet").split()))


def page(here, number=2):
    """What a container serves."""
    return here.laptop.fetch(f"http://10.10.1.{number}")


@pytest.mark.long
def test_a_slow_image_holds_up_only_its_own_container(here, faulty, start):
    stays = here.wait(start(IMAGE))
    faulty.is_open.clear()
    reservation = start(faulty.image, IMAGE)
    until(lambda: here.status(reservation) == {"1": "pending", "2": "ok"}, "the start of the other one")
    assert here.messages(reservation)["1"] == f"pulling the image {faulty.image.removeprefix('docker://')}"
    faulty.is_open.set()
    here.wait(reservation)
    assert images_of(here) == 2
    here.delete(reservation)
    until(lambda: images_of(here) == 1, "the removal of its image")
    assert here.status(stays) == {"1": "ok"}


@pytest.mark.long
def test_an_image_whose_reservation_is_deleted_while_it_is_pulled_does_not_stay(here, faulty, start):
    faulty.is_open.clear()
    faulty.asked.clear()
    reservation = start(faulty.image)
    until(lambda: any("/blobs/" in path for path in faulty.asked), "the download")
    here.delete(reservation)
    faulty.is_open.set()
    until(lambda: " pull " not in here.nodes[0].run("ps", "-e", "-ww", "-o", "args="), "the end of the download")
    until(lambda: not here.nodes[0].disks(), "the removal of the images")


@pytest.mark.long
def test_a_broken_download_is_retried_and_a_missing_image_is_an_error_with_its_name(here, faulty, start):
    faulty.broken = 100
    missing = faulty.image.replace("site", "sight")
    reservation = here.wait(start(faulty.image, missing, "docker://localhost/nothing:1"), "error")
    faulty.broken = 0
    for number, image in (("1", faulty.image), ("2", missing), ("3", "localhost/nothing:1")):
        assert image.removeprefix("docker://") in here.messages(reservation)[number]
    until(lambda: here.status(reservation)["1"] == "ok", "another download")


@pytest.mark.long
def test_a_name_that_no_registry_has_and_an_image_for_another_processor_say_so(here, start):
    foreign = here.registry.push("example/mainframe:1", replace(busybox(), architecture="s390x"))
    reservation = here.wait(start("docker://ngnix:1.27", foreign), "error")
    assert here.messages(reservation) == {
        "1": "the image docker.io/library/ngnix:1.27 cannot be pulled: the registry has no such image or tag",
        "2": "the image docker.io/example/mainframe:1 cannot be pulled: "
        f"it is made for s390x, but this node has {ARCHITECTURE}",
    }


@pytest.mark.long
def test_a_moved_tag_reaches_new_reservations_and_never_those_that_run(here, start):
    image = here.registry.push("example/site:latest", old := site("old"))
    first = here.wait(start(image))
    here.registry.push("example/site:latest", new := site("new"))
    second = here.wait(start(image))
    here.podman(first, 1, "kill")
    until(lambda: page(here), "the second start")
    assert [page(here, 2), page(here, 3)] == ["old", "new"]
    assert [here.report(each)["image_digest"] for each in (first, second)] == [old.digest, new.digest]


@pytest.mark.long
def test_an_image_that_came_by_another_way_before_has_the_digest_that_its_own_registry_knows(here, start):
    """A rollback and a restore pull that digest."""
    original = site("one image")
    converted = replace(original, media_type=OCI_MANIFEST)
    here.registry.push("example/original:1", original)
    here.registry.push("example/converted:1", converted)
    names = ("original", "converted", "original", "converted")
    reservations = [here.wait(start(f"docker://docker.io/example/{name}:1")) for name in names]
    assert [here.report(each)["image_digest"] for each in reservations] == [original.digest, converted.digest] * 2


@pytest.mark.long
def test_an_image_for_several_processors_has_the_digest_of_their_list_each_time(here, start):
    image = site("for all")
    digest = here.registry.push_for_platforms("example/everywhere:1", replace(image, architecture="s390x"), image)
    reservations = [here.wait(start("docker://docker.io/example/everywhere:1")) for _ in range(2)]
    assert [here.report(each)["image_digest"] for each in reservations] == [digest, digest]


def test_the_index_of_an_image_decides_whether_it_is_for_this_processor(here, start):
    mislabelled = replace(site("mislabelled"), architecture="s390x", listed_as=ARCHITECTURE)
    here.registry.push_for_platforms("example/mislabelled:1", mislabelled)
    here.wait(start("docker://docker.io/example/mislabelled:1"))
    assert page(here) == "mislabelled"


@pytest.mark.long
@pytest.mark.skipif(ARCHITECTURE != "amd64", reason="only amd64 has these platforms")
def test_a_node_takes_the_best_platform_of_an_index_that_its_processor_has(here, start):
    indexes = [("386", "amd64/v2", "amd64/v9"), ("amd64/v2", "amd64"), ("s390x", "386")]
    for number, platforms in enumerate(indexes):
        images = [replace(site(platform), listed_as=platform) for platform in platforms]
        here.registry.push_for_platforms(f"example/levels{number}:1", *images)
    here.wait(start(*(f"docker://docker.io/example/levels{number}:1" for number in range(3))))
    assert [page(here, number) for number in (2, 3, 4)] == ["amd64/v2", "amd64", "386"]
    here.registry.push_for_platforms("example/future:1", replace(site(""), listed_as="amd64/v9"))
    refused = here.wait(start("docker://docker.io/example/future:1"), "error")
    assert here.messages(refused)["1"].endswith("it is not made for the processor of this node")


@pytest.mark.long
@pytest.mark.parametrize(("user", "named"), [("584792", "user 584792"), ("1000:584792", "group 584792")])
def test_an_image_whose_user_has_too_high_an_id_says_so_and_runs_as_another_user(here, launch, user, named):
    own = entry("mine", uid=584792, gid=584792, mode=0o644)
    image = here.registry.push("example/high:1", busybox({"/srv/index.html": own}, User=user))
    message = here.messages(here.wait(launch(flist=image), "error"))["1"]
    assert message.startswith(f"its {named} cannot exist, as ids end at 65535; give it another one"), message
    here.wait(launch(flist=image, options={"user": "1000:1000"}))
    assert page(here, 3) == "mine"


@pytest.mark.long
@pytest.mark.parametrize(("status", "cause"), [(403, "is private"), (429, "no more pulls"), (503, "is out of order")])
def test_the_refusal_of_a_token_service_is_told_in_plain_words(here, faulty, start, monkeypatch, status, cause):
    monkeypatch.setattr(faulty, "token_status", status)
    assert cause in here.messages(here.wait(start(faulty.image), "error"))["1"]


@pytest.mark.long
def test_an_image_that_the_node_has_costs_no_pull(here, start):
    image = here.registry.push("example/popular:1", site("popular"))
    here.wait(start(image))
    pulls = here.registry.pulls
    here.wait(start(image))
    assert page(here, 3) == "popular"
    assert here.registry.pulls == pulls


def test_the_health_check_of_an_image_counts_with_an_oci_manifest(here, start):
    check = {"Test": ["CMD-SHELL", "echo not ready; false"], "Interval": 10**8, "Retries": 1}
    image = replace(busybox(Healthcheck=check), media_type=OCI_MANIFEST)
    reservation = here.wait(start(here.registry.push("example/checked:1", image)), "error")
    assert "not ready" in here.messages(reservation)["1"]


@pytest.mark.long
def test_a_container_has_its_own_image_again_after_the_node_lost_all_images(here, start):
    """Its tag has moved meanwhile."""
    (node,) = here.nodes
    reservation = here.wait(start(here.registry.push("example/moving:1", site("old"))))
    here.inside(reservation, 1, "echo kept > /srv/note")
    here.registry.push("example/moving:1", site("the new one, which is longer"))
    node.kill_agent()
    node.podman("rm", "--all", "--force", "--time", "0")
    node.podman("rmi", "--all", "--force")
    node.start_agent()
    assert until(lambda: page(here), "the second start") == "old"
    assert here.laptop.fetch("http://10.10.1.2/note") == "kept"


@pytest.mark.long
def test_a_short_name_means_docker_io_and_never_the_image_of_another_customer(here, faulty, start):
    here.wait(start(faulty.image))
    here.wait(start("docker://site:1"), "error")
    here.registry.push("library/site:2", site("official"))
    here.wait(start("docker://site:2"))
    assert page(here, 4) == "official"


def test_a_private_image_serves_only_those_who_have_its_login(here, private, launch):
    """Also while it is on the node for another customer, and the farmer has logged in."""
    (node,) = here.nodes
    here.wait(launch(flist=private, options=sealed(node, registry_login=LOGIN)))
    assert page(here) == "salaries"
    logins = json.dumps(
        {"auths": {private.split("/")[2]: {"auth": b64encode(":".join(LOGIN.values()).encode()).decode()}}}
    )
    for file in (node.home / ".docker/config.json", node.path("/run/containers/0/auth.json")):
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(logins)
    wrong = launch(flist=private, options=sealed(node, registry_login={**LOGIN, "password": "guessed"}))
    for refused in (wrong, launch(flist=private)):
        assert "login" in here.messages(here.wait(refused, "error"))["1"]
    assert LOGIN["password"] not in node.log.read_text()


@pytest.mark.long
def test_an_image_that_the_farmer_builds_again_reaches_new_reservations(here, start):
    (node,) = here.nodes
    for version in ("one", "two"):
        here.wait(start(node.build("shop:1", site(version), here.registry)))
    assert [page(here, 2), page(here, 3)] == ["one", "two"]


@pytest.mark.long
def test_the_podman_of_the_farmer_neither_shows_nor_harms_containers_of_customers(here, start):
    (node,) = here.nodes
    reservation = here.wait(start(node.build("shop:1", site("open"), here.registry)))
    assert node.run("podman", "ps", "--all", "--quiet") == ""
    node.run("podman", "system", "prune", "--all", "--force")
    here.podman(reservation, 1, "kill")
    assert until(lambda: page(here), "the second start") == "open"


def test_no_reservation_makes_the_node_call_a_service_of_its_own_machine_or_network(here, start):
    """By its address, the server refuses it; by a name, the node does."""
    (node,) = here.nodes
    with node.network(), socket.create_server(("", 0)) as service:
        port = service.getsockname()[1]
        with pytest.raises(InputError, match=r"127\.0\.0\.1"):
            start(f"docker://127.0.0.1:{port}/some/path:1")
        here.add_host(53).answer_names(node.address)
        here.wait(start(f"docker://registry.example:{port}/some/path:1"), "error")
        service.setblocking(False)  # noqa: FBT003 - it has no name
        with pytest.raises(BlockingIOError):
            service.accept()


@pytest.mark.long
def test_a_registry_in_the_network_of_the_farmer_serves_once_she_allows_it(here, start):
    (node,) = here.nodes
    registry = Registry(here.add_host(int(NEIGHBOUR.rpartition(".")[2]), NEAR))
    image = registry.push("team/site:1", site("next door"))
    refused = here.wait(start(image), "error")
    assert registry.pulls == 0
    node.restart_agent("--allow-registry", registry.name)
    here.world.call("workload_retry", gwid=f"{refused.id}-1")
    here.wait(refused)
    assert (page(here), registry.pulls > 0) == ("next door", True)


@pytest.mark.long
def test_an_image_that_was_built_on_the_layer_of_a_killed_pull_is_removed_and_pulled_again(here, start):
    """Podman 4 lets another pull use the unfinished layer, and removes that layer later."""
    (node,) = here.nodes
    here.wait(start(IMAGE))
    base = site("whole")
    image = here.registry.push("example/torn:1", base.but({"/top": "layer"}))
    node.podman("pull", image)
    index = node.path(node.folder / "podman/images/storage/overlay-layers/layers.json")
    layers = json.loads(index.read_text())
    (torn,) = (each for each in layers if each.get("diff-digest") == base.layers[-1].diff_id)
    torn["flags"] = {"incomplete": True}
    index.write_text(json.dumps(layers))

    reservation = here.wait(start(image))
    assert page(here, 3) == "whole"
    assert f"workload {reservation.id}-1 could not be deployed" not in node.log.read_text()
    here.delete(reservation)
    until(lambda: images_of(here) == 1, "the removal of its image")


@pytest.mark.long
def test_images_that_fit_only_if_they_are_pulled_one_after_the_other_start(grid):
    """They share a layer. Pulled at once, each needs space for its own download of it."""
    here = grid(1, "--image-space", "1GiB")
    (node,) = here.nodes
    base = busybox({"/model.bin": entry(os.urandom(2**20) * 360)})
    containers = [
        here.container(node, f"10.10.1.{each}", flist=here.registry.push(f"example/app:{each}", base.but({"/n": each})))
        for each in "23"
    ]
    here.wait(here.order(networks=[here.network(node)], containers=containers), timeout=300)
    assert "could not be deployed" not in node.log.read_text()


@pytest.mark.long
def test_an_image_with_more_files_than_a_root_has_inodes_starts(here, start):
    """As images with node_modules or TeX have. A root of this node has 65,536 at most."""
    many = busybox({f"/lib/{number // 1000}/{number}.js": "" for number in range(70_000)})
    reservation = here.wait(start(here.registry.push("example/many:1", many)), timeout=300)
    assert here.inside(reservation, 1, "ls /lib/69 | wc -l") == "1000"


@pytest.mark.long
def test_an_image_that_is_larger_than_the_space_for_images_fails_and_others_do_not(grid):
    here = grid(1, "--image-space", "1GiB")
    (node,) = here.nodes
    image = busybox({"/first.bin": entry(bytes(2**27))}).but({"/model.bin": entry(bytes(2**30))})
    large = here.registry.push("example/model:1", image)
    reservation = here.order(networks=[here.network(node)], containers=[here.container(node, flist=large)])
    until(lambda: here.status(reservation)["2"] == "error", "the error")
    assert "does not fit" in here.messages(reservation)["2"]
    assert not node.run("find", node.folder / "podman/images", "-name", "first.bin"), "a layer of it has stayed"
    here.wait(here.order(containers=[here.container(node, "10.10.1.3")]))
