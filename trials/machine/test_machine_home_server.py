"""A whole home server moves in from Docker, with its ports, its networks and its disks under mergerfs.

Docker, ufw and the gateway stay on the machine all along (``docs/ports-and-networks.md``).
"""

import json
import re

import pytest
from machine.base import list_commands
from machine.home_server import FLAGS, TCP_PORTS, HomeServer
from machine.own_server import INSTALLATION, MEDIA, URL, set_up
from support.machines.public import DOMAIN
from support.machines.registries import HUB, PORT

pytestmark = [pytest.mark.node, pytest.mark.long]

DOCKER = {
    "registry-mirrors": [f"http://{HUB}:{PORT}"],
    "insecure-registries": [f"{HUB}:{PORT}"],
    "default-ulimits": {"nofile": {"Name": "nofile", "Hard": 4096, "Soft": 4096}},
}
DISKS = f"""
for disk in /mnt/disk1 /mnt/disk2; do
    install --directory --owner 1000 --group 1000 $disk/downloads
    install --directory --group 1500 --mode 770 $disk/films
done
mkdir {MEDIA}
echo '/mnt/disk* {MEDIA} fuse.mergerfs allow_other,cache.files=off,category.create=mfs,minfreespace=1M' >> /etc/fstab
systemctl daemon-reload
mount {MEDIA}
"""
UPDATED = ("broker", "forge", "torrents", "heating")


@pytest.fixture(scope="module")
def home(around):
    return HomeServer(around)


def find_database(home):
    return home.inside("heating", "control", "getent hosts db").split()[0]


def knock_at(address):
    return f"pg_isready --timeout 2 --host {address} || true"


def test_six_projects_run_under_docker(machine, home):
    machine.install(*INSTALLATION)
    machine.run(f"mkdir -p /etc/docker; echo '{json.dumps(DOCKER)}' > /etc/docker/daemon.json")
    machine.follow("apt-get install docker.io docker-compose mergerfs ufw", "ufw allow 22/tcp", "ufw enable")
    machine.run("groupadd --gid 1500 media; useradd --create-home --uid 1000 --groups docker,media alice")
    machine.run(DISKS)
    for project in FLAGS:
        home.write_project(project)
        home.run("docker-compose up --detach", project)
    home.prepare_data()
    home.check()


def test_setup_installs_all_beside_docker_and_a_dry_run_names_the_project_that_stays_behind(around, home):
    link = set_up(around, f"--share {MEDIA} --pool 6GiB --open-firewall")
    home.run(f"workloadmanager login '{link}' --no-passphrase")
    plan = home.run("workloadmanager up --from-docker --dry-run", "heating")
    print(plan)
    assert all(word in plan for word in ("--join backend", "database", "broker"))
    assert "--open git" in home.run("workloadmanager up --from-docker --dry-run", "forge")


def test_each_project_moves_in_with_its_data(around, home):
    home.sign("forge", f"up --from-docker --no-start {FLAGS['forge']}")
    assert home.list_open_ports() == TCP_PORTS
    for project, flags in FLAGS.items():
        home.run("docker-compose stop", project)
        home.sign(project, f"up --from-docker {flags}")
    home.has_moved = True
    home.check()
    assert around.visit(f"https://library.{DOMAIN}/film2") == "Reel 2"
    assert f"from {home.device.address} " in home.run("workloadmanager logs git", "forge")
    assert home.run("workloadmanager port git 22 2>/dev/null", "forge").endswith(":222")


def test_all_answer_after_a_deploy_without_the_flags(home):
    for project in UPDATED:
        home.set_tag(project, "2")
        home.sign(project, "up")
    home.sign("database", "up --force-recreate")
    home.check()


def test_all_answer_after_a_rollback(home):
    for project in UPDATED:
        home.sign(project, "rollback")
    assert home.inside("broker", "mosquitto", "cat /version") == "1"
    home.check()


def test_all_answer_after_a_failed_update(home):
    for project in UPDATED:
        home.set_tag(project, "broken")
        assert "code 1" in home.sign(project, "up", check=False)
        home.set_tag(project, "1")
    home.check()
    for project in UPDATED:
        home.sign(project, "up")


def test_the_port_of_the_servers_own_sshd_is_refused_while_the_app_goes_on(machine, home):
    processes = machine.run("pgrep 'dnsmasq|^sshd$'")
    home.run("sed -i s/222:22/22:22/ compose.yaml", "forge")
    assert "sshd" in home.sign("forge", f"up {FLAGS['forge']}", check=False)
    assert set(machine.run("pgrep 'dnsmasq|^sshd$'").split()) == set(processes.split())
    assert home.list_open_ports() == TCP_PORTS
    home.write_project("forge")
    home.sign("forge", f"up {FLAGS['forge']}")


def test_ports_and_shares_need_no_agent_and_all_answer_once_it_is_back(around, machine, home):
    machine.run(
        "systemctl kill --kill-whom main --signal KILL workloadmanager-node; systemctl stop workloadmanager-node"
    )
    assert home.list_open_ports() == TCP_PORTS
    assert around.visit(f"https://library.{DOMAIN}/film1") == "Reel 1"
    machine.run("systemctl start workloadmanager-node")
    home.check()


def test_all_answer_after_a_reload_of_ufw(machine, home):
    machine.run("ufw reload")
    home.check()


def test_all_answer_after_a_reboot(machine, home):
    machine.reboot()
    home.check()


def test_an_address_that_she_bans_does_not_get_in(machine, home):
    machine.run(f"ufw deny from {home.device.address}")
    assert home.list_open_ports() == ()
    assert "192.168.1.9" not in home.look_up_printer()
    machine.run(f"ufw delete deny from {home.device.address}")
    home.wait_for_programs()


def test_neither_a_service_outside_of_the_network_nor_a_container_of_docker_gets_in(home):
    knock = knock_at(find_database(home))
    assert "accepting" in home.inside("library", "web", knock)
    assert "no response" in home.inside("library", "thumbnails", knock)
    assert "no response" in home.inside("broker", "mosquitto", knock)
    assert "no response" in home.run(f"docker run --rm example/home:1 sh -c '{knock}'")


def test_a_friend_can_open_no_port_and_his_network_of_the_same_name_is_another_one(machine, home):
    link = re.search(f"{URL}/login#invitation=[^'\\s]+", machine.run("workloadmanager user invite bob"))[0]
    machine.run("useradd --create-home bob")
    home.run(f"workloadmanager login '{link}' --no-passphrase", user="bob")
    home.run("workloadmanager farm edit home --accept alice --accept bob")
    for project in ("broker", "heating"):
        home.write_project(project, user="bob")
    assert "owner" in home.sign("broker", "up --open mosquitto", user="bob", check=False)
    home.sign("heating", "up --join backend", user="bob")
    assert "no response" in home.inside("heating", "control", knock_at(find_database(home)), user="bob")


def test_a_suspension_closes_its_port_until_it_ends(machine, home):
    number = json.loads(home.run("workloadmanager ps --json 2> /dev/null", "broker"))["reservation_id"]
    home.run(f"workloadmanager reservation suspend {number} --reason 'It is too loud.'")
    machine.wait_for(lambda: home.list_open_ports() == (53, 222, 9091), "the end of the broker")
    home.run(f"workloadmanager reservation resume {number}")
    home.check()


def test_down_leaves_the_other_apps_running_and_gives_its_ports_back_to_docker(machine, home):
    assert "heating" in home.run("workloadmanager down -v --delete-data all --yes", "database")
    machine.wait_for(lambda: not home.inside("heating", "control", "getent hosts db || true"), "the end of the name")
    assert home.inside("heating", "control", "mosquitto_sub -h mosquitto -t rooms/1 -C 1 -W 20") == "1"
    home.run("workloadmanager down -v --delete-data all --yes", "forge")
    machine.wait_for(lambda: home.list_open_ports() == (1883, 9091), "the end of the forge")
    home.run("docker-compose start", "forge")
    machine.wait_for(lambda: home.list_open_ports() == TCP_PORTS, "the ports under Docker")


def test_uninstalling_leaves_no_rule_mount_or_process_and_all_films(machine, home):
    traces = "(nft list ruleset; iptables-save; findmnt --list; ip link) 2>&1 | grep -E 'workloadmanager|wmh|bindfs'"
    traces = f"{traces} || true; ip netns; pgrep -l 'bindfs|conmon|caddy|mosquitto|transmission' || true"
    assert "bindfs" in machine.run(traces)
    machine.follow(*list_commands("docs/own-server.md", "Uninstall"))
    assert machine.run(traces) == ""
    assert len(machine.run(f"ls {MEDIA}/films").split()) == home.rounds
