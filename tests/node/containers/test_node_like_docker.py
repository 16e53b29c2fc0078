"""An image that runs under ``docker run`` without privileges behaves the same on a node. The tests share one node."""

import shutil

import pytest
from support.machines.hosts import FAR
from support.machines.images import busybox, entry, folder
from support.machines.node_grids import application
from support.machines.nodes import containers_conf
from support.waiting import until

from workloadmanager.errors import Conflict
from workloadmanager.signing import seal

pytestmark = pytest.mark.node

DATA = [{"volume_id": "-1", "mountpoint": "/data"}]


def test_the_program_is_the_first_process_and_opens_its_standard_streams(here, launch):
    """An init such as s6 needs the first, and servers whose logs are links need the second."""
    reservation = here.wait(launch("echo process $$ > /dev/stdout; echo no errors > /dev/stderr; exec sleep 600"))
    assert sorted(here.output(reservation).splitlines()) == ["no errors", "process 1"]


def test_a_health_check_and_a_command_open_their_standard_streams(here, launch):
    """As ``nginx -t`` does, whose logs are links to them."""
    reservation = here.wait(launch(options={"healthcheck": {"test": ["CMD-SHELL", "echo fine > /dev/stderr"]}}))
    assert here.inside(reservation, 1, "echo opened > /dev/stdout") == "opened"


@pytest.mark.long
def test_a_health_check_opens_them_under_crun_too(grid):
    """The real crun refuses a machine with both versions of cgroups, so runc stands in under its name."""
    here = grid(0)
    node = here.add_node("--trial-time", "1")
    crun = shutil.copy(shutil.which("runc") or shutil.which("crun"), here.folder / "crun")
    settings = node.home / "etc-containers/containers.conf"
    settings.write_text(f'{containers_conf().replace("runc", "crun")}[engine.runtimes]\ncrun = ["{crun}"]\n')
    node.start_agent()
    checked = here.container(node, options={"healthcheck": {"test": ["CMD-SHELL", "echo fine > /dev/stderr"]}})
    here.wait(here.order(networks=[here.network(node)], containers=[checked]))
    assert node.podman("inspect", "--latest", "--format", "{{.OCIRuntime}}") == "crun"


def test_a_user_who_is_not_root_listens_at_port_80_and_pings(here, launch):
    image = here.registry.push("example/baker:1", busybox({"/srv/index.html": "bread"}, User="baker"))
    reservation = here.wait(launch(flist=image))
    assert here.laptop.fetch("http://10.10.1.2") == "bread"
    # busybox can only ping as root; iputils and most others use the sockets of this setting
    first, last = map(int, here.inside(reservation, 1, "cat /proc/sys/net/ipv4/ping_group_range").split())
    assert first <= 1000 <= last


def test_root_pings_its_gateway_and_the_internet(here, launch):
    server, reservation = here.add_host(80), here.wait(launch())
    for address in ("10.10.1.1", server.address):
        assert "1 packets received" in here.inside(reservation, 1, f"ping -c 1 -W 10 {address}")


@pytest.mark.long
def test_setuid_bits_and_hard_links_of_an_image_work(here, launch):
    image = here.registry.push("library/debian:12", application("debian").but(User="nobody"))
    reservation = here.wait(launch("sleep 600", flist=image))
    assert here.inside(reservation, 1, "id -un; id-as-root -un").split() == ["nobody", "root"]
    first, second = here.inside(reservation, 1, "cd /usr/local/bin; stat -c '%i %h %a %U' id-*").splitlines()
    assert (first, first.split()[1:]) == (second, ["2", "4755", "root"])


@pytest.mark.long
def test_a_container_is_stopped_with_the_signal_of_its_image(here, order, container):
    """The volume is of another order, so it stays."""
    volume = here.wait(order(volumes=[{"node_id": here.nodes[0].node_id, "size": 1}]))
    mounts = [{"volume_id": f"{volume.id}-1", "mountpoint": "/data"}]
    image = here.registry.push("example/polite:1", busybox(StopSignal="SIGUSR1"))
    script = "trap 'echo saved > /data/note; exit' USR1; sleep 600 & wait"
    here.delete(here.wait(order(containers=[container(script, flist=image, volumes=mounts)])))
    assert here.inside(here.wait(order(containers=[container(volumes=mounts)])), 1, "cat /data/note") == "saved"


def test_an_empty_volume_gets_the_files_and_the_owner_of_its_folder_in_the_image_once(here, order, container):
    files = {"/data": folder(uid=1000, gid=50, mode=0o750), "/data/seed": entry("rye", uid=1000, mode=0o600)}
    baker = container(flist=here.registry.push("example/seeded:1", busybox(files, User="baker")), volumes=DATA)
    reservation = here.wait(order(volumes=[{"node_id": here.nodes[0].node_id, "size": 1}], containers=[baker]))
    look = "stat -c '%u:%g %a' /data; ls -A /data; cat /data/*"
    assert here.inside(reservation, 2, look).splitlines() == ["1000:50 750", "seed", "rye"]
    here.inside(reservation, 2, "rm /data/seed; chmod 700 /data; echo loaf > /data/bread")
    here.podman(reservation, 2, "rm --force --time 0")
    until(lambda: here.laptop.fetch("http://10.10.1.2"), "the second start")
    assert here.inside(reservation, 2, look).splitlines() == ["1000:50 700", "bread", "loaf"]


@pytest.mark.long
def test_a_container_joins_all_its_networks(here, order, container):
    (node,) = here.nodes
    back = [{"network_id": "back", "ipaddress": f"10.20.1.{number}"} for number in (2, 3)]
    both = container(network_connection=[{"network_id": "shop", "ipaddress": "10.10.1.2"}, back[0]])
    hidden = container("echo secret > index.html; exec httpd -f", network_connection=back[1:])
    network = here.network(node, name="back", first=20, ports=20)
    reservation = here.wait(order(networks=[network], containers=[both, hidden]))
    assert here.inside(reservation, 2, "wget -q -O- http://10.20.1.3") == "secret"
    assert "404" in here.laptop.fetch("http://10.10.1.2")
    assert here.inside(reservation, 3, "timeout 2 wget -O- http://10.10.1.2 2>&1 | grep 404") == ""


@pytest.mark.long
def test_a_container_that_starts_again_has_the_same_mac_address_and_its_files(here, launch):
    """So its neighbours reach it at once."""
    reservation = here.wait(launch("cat /sys/class/net/eth0/address >> index.html; exec httpd -f"))
    here.podman(reservation, 1, "rm --force --time 0")
    first, second = until(lambda: (seen := here.laptop.fetch("http://10.10.1.2").split())[1:] and seen, "the start")
    assert first == second


def test_the_status_names_the_ports_of_the_image_and_http_only_where_it_answers(here, launch):
    image = here.registry.push("example/ports:1", busybox(ExposedPorts={"8000/tcp": {}, "6379/tcp": {}}))
    reservation = here.wait(launch("httpd -p 8000; exec nc -ll -p 6379 -e echo -ERR", flist=image))
    until(lambda: here.report(reservation).get("http_ports"), "the report")
    assert sorted(here.report(reservation)["ports"]) == ["6379/tcp", "8000/tcp"]
    assert here.report(reservation)["http_ports"] == [8000]


@pytest.mark.long
def test_the_data_of_a_volume_of_the_image_stays_in_the_root_and_the_status_warns(here, launch):
    image = here.registry.push("example/volume:1", busybox({"/data": folder()}, Volumes={"/data": {}}))
    reservation = launch("echo start >> /data/starts; wc -l < /data/starts; exit 1", flist=image)
    until(lambda: "2" in here.output(reservation).split(), "the second start")
    here.wait(reservation, "error")
    assert here.report(reservation)["image_volumes"] == ["/data"]
    assert any("/data" in str(warning) for warning in here.world.status(reservation).warnings)
    # The nodes report meanwhile, so world.refused cannot compare the store before and after the call.
    with pytest.raises(Conflict, match="delete_data"):
        here.world.call("workload_retry", gwid=f"{reservation.id}-1")
    assert here.nodes[0].podman("volume", "ls", "--quiet") == ""


@pytest.mark.long
def test_the_status_says_that_two_reservations_write_to_one_volume_and_misses_no_terminal(here, order, container):
    first = order(volumes=[{"node_id": here.nodes[0].node_id, "size": 1}], containers=[container(volumes=DATA)])
    mounts = [{"volume_id": f"{first.id}-1", "mountpoint": "/data"}]
    second = order(containers=[container(volumes=mounts, interactive=True)])
    warnings = " ".join(here.world.status(here.wait(second)).warnings)
    assert ("no terminal" in warnings, f"{first.id}-1" in warnings) == (False, True)


def test_empty_secrets_and_those_of_several_lines_arrive_and_podman_does_not_show_them(here, launch):
    secrets = {"EMPTY": "", "KEY": "-----BEGIN-----\nof alice\n-----END-----\n"}
    hidden = {name: seal(here.nodes[0].node_id, text) for name, text in secrets.items()}
    reservation = here.wait(launch('echo "[${EMPTY-unset}][$KEY]"; exec sleep 600', secret_environment=hidden))
    assert here.output(reservation) == f"[][{secrets['KEY']}]"
    assert "of alice" not in here.nodes[0].run("ps", "-e", "-ww", "-o", "args=") + here.nodes[0].log.read_text()


def test_nothing_of_the_machine_reaches_a_container_whatever_its_image_asks_for(here, order, container):
    """Podman fills in a variable that has no value, or ends with a star, from its own environment."""
    (node,) = here.nodes
    (node.home / "hosts").write_text("127.0.0.1 localhost\n192.0.2.7 of-the-farmer\n")
    node.run("mount", "--bind", "hosts", "/etc/hosts")
    with (node.home / "etc-containers/containers.conf").open("a") as settings:
        settings.write('env = ["A=of-the-farmer"]')
    node.agent_environment |= {"TOKEN": "of-the-farmer", "ftp_proxy": f"http://of-the-farmer@{FAR}.9"}
    node.restart_agent()
    image = here.registry.push("example/curious:1", busybox(Env=["PATH=/bin", "TOKEN", "TOK*", "OWN=of the image"]))
    script = "env; cat /etc/hosts; echo end; exec sleep 600"
    reservation = order(containers=[container(script), container(script, flist=image)])
    until(lambda: "pending" not in here.status(reservation).values(), "the start")
    assert here.output(reservation).endswith("end")
    for number in (1, 2):
        assert "farmer" not in here.output(reservation, number) + here.messages(reservation)[str(number)]
