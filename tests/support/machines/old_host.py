"""The customer's computer as her old host, with the containers of a Compose project under Docker or podman."""

import shutil
import subprocess

from support.programs import lacks

from ..waiting import until


class OldHost:
    """It starts containers with Compose's labels. They have no network."""

    def __init__(self, grid, program, project="choir"):
        self.grid = grid
        self.program = program
        self.project = project
        self.home = grid.laptop.home
        self.containers = []
        if program == "docker":
            self._start_daemon()

    def _start_daemon(self):
        if not shutil.which("dockerd"):
            lacks("this needs dockerd, from the package docker.io")
        laptop = self.grid.laptop
        (self.home / "daemon.json").write_text(f'{{"deprecated-key-path": "{self.home}/docker-key.json"}}')
        argv = ["dockerd", "--config-file", self.home / "daemon.json", "--data-root", self.home / "docker"]
        argv += ["--bridge=none", "--iptables=false", "--default-ulimit", "nofile=4096"]
        with (self.home / "dockerd.log").open("wb") as log:
            laptop.start(*argv, stdout=log, stderr=subprocess.STDOUT)
        until(lambda: "Server" in self.run("version", check=False), "the start of Docker")

    def run(self, *argv, **options):
        """Run a command of Docker or podman."""
        return self.grid.laptop.run(self.program, *argv, **options)

    def start(self, service, image, *options, command=()):
        """Start the container of a service, which has its name."""
        if self.program == "docker":  # which knows no stand-in for its registry
            load = f"podman pull --quiet docker.io/{image} && podman save docker.io/{image} | docker load"
            self.grid.laptop.run("sh", "-ec", load, timeout=600)
        labels = [f"--label=com.docker.compose.project={self.project}", f"--label=com.docker.compose.service={service}"]
        usual = ["--detach", "--network=none", "--name", service, *labels]
        self.run("run", *usual, *options, f"docker.io/{image}", *command, timeout=600)
        self.containers.append(service)

    def inside(self, service, script, **options):
        """What a script prints in a container."""
        return self.run("exec", service, "sh", "-ec", script, **options)

    def kill(self):
        """End all containers, and give them no time to tidy up."""
        self.run("stop", "--time", "0", *self.containers)
