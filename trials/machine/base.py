"""What can be done with a whole machine, whether podman or QEMU boots its disk."""

import re
from abc import ABC, abstractmethod

from machine.disk import CLONE_URL, REPOSITORY
from support.machines.hosts import NEAR
from support.waiting import until

ADDRESS = f"{NEAR}.2"
AUTHORITIES = "/etc/ssl/trial.pem"
"""The file on the machine with the certificates that the test's servers have."""


def list_commands(page, heading):
    """Return the commands that a section of the manual runs with sudo."""
    section = (REPOSITORY / page).read_text().split(f"\n## {heading}\n")[1].partition("\n## ")[0]
    return re.findall(r"(?m)^\$ (sudo .*)", section.replace("URL-OF-THIS-REPOSITORY", CLONE_URL))


class Machine(ABC):
    """Its only cable leads to the router of an `Internet`, and it loses its power together with that.

    Attributes:
        timeout: the seconds for a command or a condition.
        interval: the seconds between two checks of a condition, each of which takes the machine's time.
    """

    timeout: float
    interval: float

    @abstractmethod
    def run(self, script, *, check=True):
        """Run a script as root, and return what it printed."""

    @abstractmethod
    def switch_on(self):
        """Give it power, and wait until it answers."""

    @abstractmethod
    def cut_power(self):
        """Let it lose all that it has not written to its disk."""

    @abstractmethod
    def reboot(self):
        """Let it shut down, and wait until it answers again."""

    @abstractmethod
    def close(self):
        """Switch it off for good."""

    def read_log(self):
        """Return its last messages."""
        return self.run("journalctl --lines 100", check=False)

    def wait_for(self, condition, what):
        """Wait until a function returns something true, and return that."""
        return until(condition, what, self.timeout, interval=self.interval)

    def follow(self, *commands):
        """Run commands as a person who agrees to each question."""
        for command in commands:
            if command == "sudo reboot":
                self.reboot()
            else:
                self.run(f"yes | ({command})")

    def install(self, page, heading):
        """Follow the commands of a section that install something."""
        self.follow(*(command for command in list_commands(page, heading) if " install " in command))

    def list_loop_files(self):
        """Return the files on its disk that the kernel uses as disks."""
        disk = self.run("findmnt --noheadings --output MAJ:MIN /")
        lines = self.run("losetup --list --noheadings --output BACK-MAJ:MIN,BACK-FILE").splitlines()
        return [line for line in lines if disk in line.split()]
