"""A home server with the six projects of ``home/``, and a device that asks each program with its own client."""

import hashlib
import shlex
from pathlib import Path

from machine.base import ADDRESS, AUTHORITIES
from machine.own_server import MEDIA
from support.machines import applications
from support.machines.hosts import FAR, Host
from support.machines.terminals import Terminal

FLAGS = {
    "database": "--join backend",
    "broker": "--open mosquitto --join broker_default",
    "forge": "--open git:22 --open dns",
    "torrents": f"--open transmission --share {MEDIA}",
    "library": f"--join backend --share {MEDIA} --publish web:8000",
    "heating": "--join backend --join broker_default",
}
"""The projects in the order of their start, with what each needs beyond its own walls."""
TCP_PORTS = (53, 222, 1883, 9091)
REPOSITORY = f"ssh://git@{ADDRESS}:222/home/git/notes.git"
SIGNED = "--yes --timeout 300"


class HomeServer:
    """Alice works at the server itself, as user 1000.

    Attributes:
        has_moved: whether the projects have left Docker.
        rounds: how often `check` has stored something in each program.
    """

    def __init__(self, around):
        self.machine = around.machine
        self.has_moved = False
        self.rounds = 0
        image = applications.home_programs()
        images = {f"example/home:{tag}": image.but({"/version": tag}) for tag in "12"}
        images["example/home:broken"] = image.but(Entrypoint=["false"])
        around.publish(images | {"postgres:15": applications.postgres()})
        self.device = Terminal(around.internet, 90, FAR)
        self._seeder = Host(around.internet, 91, FAR).serve("films")
        tools = ("--detach", "--network=host", "--name=tools", "docker.io/example/home:1", "sleep", "infinity")
        self.device.run("podman", "run", *tools, timeout=self.machine.timeout)

    def run(self, script, project="", *, user="alice", check=True):
        """Run a script as a user, in the folder of a project."""
        script = f"set -e; export SSL_CERT_FILE={AUTHORITIES}; mkdir -p ~/{project}; cd ~/{project}; {script}"
        return self.machine.run(f"sudo --user {user} --set-home bash -c {shlex.quote(script)}", check=check)

    def write_project(self, project, *, user="alice"):
        text = Path(__file__).with_name("home").joinpath(f"{project}.yaml").read_text()
        self.run(f"echo {shlex.quote(text)} > compose.yaml", project, user=user)

    def sign(self, project, command, **how):
        printed = self.run(f"workloadmanager {command} {SIGNED}", project, **how)
        print(printed)
        return printed

    def set_tag(self, project, tag):
        self.run(f"sed -i 's|example/home:.*|example/home:{tag}|' compose.yaml", project)

    def inside(self, project, service, script, **how):
        program = "workloadmanager" if self.has_moved else "docker-compose"
        return self.run(f"{program} exec -T {service} sh -ec {shlex.quote(script)}", project, **how)

    def at_device(self, script, *, check=True):
        return self.device.run("podman", "exec", "--workdir=/root", "tools", "sh", "-ec", script, check=check)

    def list_open_ports(self):
        """Return the TCP ports that the device gets into."""
        knocks = (f"timeout 2 bash -c ': < /dev/tcp/{ADDRESS}/{port}' && echo {port} &" for port in TCP_PORTS)
        return tuple(sorted(map(int, self.at_device(f"{' '.join(knocks)} wait").split())))

    def look_up_printer(self, options=""):
        return self.at_device(f"dig +short +tries=1 +time=2 {options} @{ADDRESS} printer.home", check=False)

    def prepare_data(self):
        key = self.at_device("ssh-keygen -q -t ed25519 -N '' -f .ssh/id_ed25519; cat .ssh/id_ed25519.pub")
        setup = f"mkdir .ssh; echo {key} > .ssh/authorized_keys; git init --bare notes.git"
        self.inside("forge", "git", f"su - git -c '{setup}'")
        self.at_device("git config --global user.email alice@example.org; git config --global user.name Alice")
        self.at_device("echo StrictHostKeyChecking accept-new > .ssh/config")
        self.wait_for_programs()
        self.inside("heating", "control", "psql -c 'create table readings (degrees int)'")

    def wait_for_programs(self):
        self.machine.wait_for(lambda: self.list_open_ports() == TCP_PORTS, "the open ports")
        for client in (("heating", "control"), ("library", "web")):
            self.machine.wait_for(
                lambda client=client: "accepting" in self.inside(*client, "pg_isready", check=False), "PostgreSQL"
            )

    def check(self):
        """Store one more thing in each program, and find all earlier ones."""
        self.wait_for_programs()
        self.rounds += 1
        expected = [str(number) for number in range(1, self.rounds + 1)]
        assert (self.look_up_printer(), self.look_up_printer("+tcp")) == ("192.168.1.9", "192.168.1.9")
        assert self._push_commit() == expected
        assert self._report_temperature() == expected
        film = self._download_film()
        query = "psql -qAt -c 'select degrees from readings order by 1'"
        assert self.inside("library", "web", f"ln /data/downloads/{film} /data/films/; {query}").split() == expected
        assert self.machine.run(f"stat --format '%u %g %h' /mnt/disk?/films/{film}") == "1000 1000 2"

    def _push_commit(self):
        clone = f"rm -rf notes; git clone -q {REPOSITORY}; cd notes"
        push = f"git commit -q --allow-empty -m {self.rounds}; git push -q origin HEAD"
        return self.at_device(f"{clone}; {push}; git log --reverse --format=%s").split()

    def _report_temperature(self):
        """The device tells the broker. The heating hears all retained messages there, and adds a row."""
        self.at_device(f"mosquitto_pub -h {ADDRESS} --qos 1 --retain -t rooms/{self.rounds} -m {self.rounds}")
        listen = f"mosquitto_sub -h mosquitto -t 'rooms/#' -C {self.rounds} -W 20 | sort -n"
        insert = f"echo {self.rounds} | psql -q -c 'copy readings from stdin'"
        return self.inside("heating", "control", f"{listen}; {insert}").split()

    def _download_film(self):
        """Let Transmission fetch a torrent from a web seed, and return the name of its file."""
        name = f"film{self.rounds}"
        content = f"Reel {self.rounds}".encode()
        url = f"http://{self._seeder.address}/{name}"
        info = f"d6:lengthi{len(content)}e4:name{len(name)}:{name}12:piece lengthi16384e6:pieces20:"
        digest = hashlib.sha1(content, usedforsecurity=False).digest()
        torrent = f"d4:info{info}".encode() + digest + f"e8:url-list{len(url)}:{url}e".encode()
        (self._seeder.home / "pages" / name).write_bytes(content)
        (self._seeder.home / "pages" / f"{name}.torrent").write_bytes(torrent)
        assert "success" in self.at_device(f"transmission-remote {ADDRESS} --add {url}.torrent")
        read = f"cat {MEDIA}/downloads/{name}"
        self.machine.wait_for(lambda: self.machine.run(read, check=False) == content.decode(), "the download")
        return name
