"""A whole machine in the internet of a test: Debian's kernel, systemd, cgroups 2 and AppArmor, emulated by QEMU."""

import shlex
import shutil

from machine.disk import make_disk
from support.machines.hosts import NAMESERVER, NEAR, run
from support.machines.registries import REGISTRIES_CONF
from support.waiting import until

PROGRAMS = ("qemu-system-x86_64", "mmdebstrap", "ssh", "git")
TIMEOUT = 2400
"""The seconds for a command or a condition. An emulated machine is slow."""
AUTHORITIES = "/etc/ssl/trial.pem"
"""The file on the machine with the certificates that the test's servers have."""

_INTERVAL = 3  # seconds between two checks, each of which takes the machine's time
_QEMU = (
    *("qemu-system-x86_64", "-accel", "tcg", "-machine", "q35", "-nodefaults", "-display", "none"),
    # QEMU 7.2 can corrupt the flags after the instruction cmpxchg16b, and then the kernel panics.
    *("-cpu", "qemu64,cx16=off"),
    *("-device", "virtio-rng-pci", "-nic", "tap,ifname=cable,script=no,downscript=no,model=virtio-net-pci"),
    *("-chardev", "file,id=console,path=console.log,append=on", "-serial", "chardev:console"),
    # A flush reaches this machine's kernel, and not its disk. That is enough to survive the end of QEMU.
    *("-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-kernel", "kernel", "-initrd", "initrd"),
    *("-append", "root=/dev/vda ro console=ttyS0 loglevel=4 net.ifnames=0 mitigations=off"),
)
_SSH = (
    *("ssh", "-q", "-F", "none", "-i", "key", "-o", "BatchMode=yes", "-o", "ConnectTimeout=120"),
    *("-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null"),
)


def eventually(condition, what):
    """Wait until a function returns something true, as long and as rarely as suits an emulated machine."""
    return until(condition, what, TIMEOUT, interval=_INTERVAL)


class Machine:
    """Its only cable leads to the router of an `Internet`, and it loses its power together with that."""

    address = f"{NEAR}.2"

    def __init__(self, internet, authorities, *, memory, packages):
        self._memory = memory
        self._router = internet
        self._folder = internet.folder / "machine"
        self._folder.mkdir()
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", self._folder / "key")
        interface = f"auto eth0\niface eth0 inet static\n address {self.address}/24\n gateway {NEAR}.254\n"
        files = {
            "/etc/hostname": "machine\n",
            "/etc/hosts": "127.0.0.1 localhost\n127.0.1.1 machine\n",
            "/etc/resolv.conf": f"nameserver {NAMESERVER}\n",
            "/etc/fstab": "/dev/vda / ext4 errors=remount-ro 0 1\n",
            "/etc/network/interfaces.d/eth0": interface,
            "/etc/containers/registries.conf.d/trial.conf": REGISTRIES_CONF,
            "/root/.ssh/authorized_keys": (self._folder / "key.pub").read_text(),
            "/var/lib/systemd/linger/root": "",  # or each command waits for a new user manager of systemd
            AUTHORITIES: authorities,
        }
        make_disk(self._folder, files, packages)
        internet.ip("tuntap add cable mode tap", f"link set cable master {NEAR} up")
        self.switch_on()

    def run(self, script, *, check=True):
        """Run a script as root, and return what it printed."""
        command = shlex.join(["bash", "-ec", f"exec 2>&1\n{script}"])
        argv = (*_SSH, f"root@{self.address}", command)
        return self._router.run(*argv, cwd=self._folder, input="", check=check, timeout=TIMEOUT)

    def switch_on(self):
        """Give it power, and wait until it answers."""
        self._qemu = self._router.start(*_QEMU, "-m", self._memory, cwd=self._folder)
        eventually(self._read_boot_id, "the start of the machine")

    def cut_power(self):
        """Let it lose all that it has not written to its disk."""
        self._qemu.kill()
        self._qemu.wait()

    def destroy(self):
        """Cut its power, and remove its disk and its cable."""
        self.cut_power()
        self._router.ip("link delete cable")
        shutil.rmtree(self._folder)

    def reboot(self):
        """Let it shut down, and wait until it answers again."""
        before = self._read_boot_id()
        self.run("systemctl reboot", check=False)
        eventually(lambda: self._read_boot_id() not in ("", before), "the reboot")

    def _read_boot_id(self):
        assert self._qemu.poll() is None, "QEMU has ended"
        return self.run("cat /proc/sys/kernel/random/boot_id", check=False)
