"""The options of containers on a real node (``docs/reference/order-files.md``). The tests share one node."""

from base64 import b64encode

import pytest
from support.machines.images import busybox
from support.machines.real_node import sealed

pytestmark = pytest.mark.node

SAY = '#!/bin/sh\necho "${0##*/}:" $(printf "[%s]" "$@")\nexec sleep 600\n'
"""A program that prints its name and its arguments."""


def file(text, **more):
    """An entry of the option ``files``."""
    return {"content": b64encode(text.encode()).decode(), **more}


@pytest.mark.long
def test_a_command_goes_to_the_entry_point_of_the_image_and_an_entry_point_replaces_both(here, order, container):
    programs = busybox({"/bin/own": SAY, "/bin/other": SAY}, Entrypoint=["own"], Cmd=["default"])
    image = here.registry.push("example/say:1", programs)
    plain = here.registry.push("example/say:2", programs.but(Entrypoint=[""], Cmd=["other", "of the image"]))
    expected = [
        ({}, "own: [default]"),
        ({"options": {"command": ["-c", "two words", "$HOME"]}}, "own: [-c][two words][$HOME]"),
        ({"options": {"entrypoint": ["other", "a b"]}}, "other: [a b]"),
        ({"options": {"entrypoint": ["other"], "command": ["--help"]}}, "other: [--help]"),
        ({"options": {"entrypoint": [], "command": ["other", "c"]}}, "other: [c]"),
        ({"options": {"entrypoint": [""], "command": ["other", "d"]}}, "other: [d]"),
        ({"flist": plain}, "other: [of the image]"),
        ({"flist": plain, "options": {"command": ["own", "e"]}}, "own: [e]"),
        ({"flist": plain, "options": {"entrypoint": []}}, "other: [of the image]"),
        ({"options": sealed(here.nodes[0], command=["--password", "word"])}, "own: [--password][word]"),
        ({"entrypoint": "other 'as released'"}, "other: [as released]"),
    ]
    reservation = here.wait(order(containers=[container(**{"flist": image, **changes}) for changes, _ in expected]))
    printed = [here.output(reservation, number) for number in range(1, len(expected) + 1)]
    assert printed == [line for _, line in expected]


def test_a_user_by_name_or_number_and_a_working_folder_replace_those_of_the_image(here, order, container):
    script = "echo $(id -u) $(id -g) $PWD; exec sleep 600"
    options = [
        {"user": "baker"},
        {"user": "baker:staff", "working_dir": "/etc"},
        {"user": "7:8", "working_dir": "/new"},
    ]
    reservation = here.wait(order(containers=[container(script, options=each) for each in options]))
    assert [here.output(reservation, number) for number in (1, 2, 3)] == ["1000 1000 /srv", "1000 50 /etc", "7 8 /new"]


def test_a_user_that_the_image_does_not_have_is_an_error_with_the_name(here, launch):
    assert "miller" in here.messages(here.wait(launch(options={"user": "miller"}), "error"))["1"]


def test_only_a_container_that_asks_for_it_gets_no_new_privileges_also_in_its_commands(here, order, container):
    look = "echo $(grep NoNewPrivs /proc/self/status)"
    containers = [container(f"{look}; exec sleep 600", options=each) for each in ({"no_new_privileges": True}, {})]
    reservation = here.wait(order(containers=containers))
    assert [here.output(reservation, number) for number in (1, 2)] == ["NoNewPrivs: 1", "NoNewPrivs: 0"]
    assert here.inside(reservation, 1, look) == "NoNewPrivs: 1"


def test_an_init_is_the_first_process_and_reaps_orphans(here, launch):
    reservation = here.wait(launch("(true &); echo $$; exec sleep 600", options={"init": True}))
    assert int(here.output(reservation)) > 1
    assert "Z" not in here.inside(reservation, 1, "ps -o stat")


def test_shared_memory_and_tmpfs_have_their_sizes_and_modes(here, launch):
    options = {"shm_size": 24 * 2**20, "tmpfs": ["/cache:size=8m,mode=750", "/scratch"]}
    reservation = here.wait(launch(options=options))
    sizes = here.inside(reservation, 1, "df -m /dev/shm /cache | awk 'NR > 1 {print $2}'")
    assert sizes.split() == ["24", "8"]
    assert here.inside(reservation, 1, "stat -c %a /cache; stat -f -c %T /scratch").split() == ["750", "tmpfs"]


def test_files_replace_those_of_the_image_and_have_their_modes(here, launch):
    """Open and sealed ones add up, and any user reads them."""
    image = here.registry.push("example/site:1", busybox({"/srv/index.html": "default", "/srv/logo": "kept"}))
    files = {"/srv/index.html": file("Grüße"), "/opt/new folder/hello": file("#!/bin/sh\necho hello", mode=0o755)}
    options = {"user": "baker", "files": files, **sealed(here.nodes[0], files={"/etc/token": file("word")})}
    reservation = here.wait(launch(flist=image, options=options))
    assert [here.laptop.fetch(f"http://10.10.1.2/{name}") for name in ("", "logo")] == ["Grüße", "kept"]
    script = "/opt/new*/hello; stat -c %a /etc/token; cat /etc/token"
    assert here.inside(reservation, 1, script).split() == ["hello", "644", "word"]


@pytest.mark.long
def test_containers_find_each_other_by_names_and_aliases_also_across_nodes(grid):
    """Those of another order do not."""
    here = grid(2)
    north, south = here.nodes
    database = here.container(south, "10.10.2.2", options={"name": "db", "aliases": ["postgres"]})
    database["entrypoint"] = "sh -c 'echo rows > index.html; exec httpd -f'"
    web = here.container(north, options={"name": "web"})
    reservation = here.wait(here.order(networks=[here.network(north, south)], containers=[web, database]))
    assert here.inside(reservation, 2, "wget -q -O- http://db; wget -q -O- http://postgres").split() == ["rows"] * 2
    assert "(10.10.1.2)" in here.inside(reservation, 3, "ping -c 1 web")
    other = here.wait(here.order(containers=[here.container(north, "10.10.1.3")]))
    assert "db" not in here.inside(other, 1, "cat /etc/hosts").split()
