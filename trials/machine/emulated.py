"""A machine that QEMU emulates: it has Debian's kernel with cgroups 2 and AppArmor, two slow cores, and 2 GiB."""

import shlex

from machine.base import ADDRESS, Machine
from machine.disk import provide_folder
from support.machines.hosts import NEAR, run

# Debian 12's QEMU is slower, and makes a kernel with two cores panic.
_UNPACK_QEMU = "mmdebstrap --quiet --variant=extract --include=qemu-system-x86 trixie root"
_HARDWARE = (
    *("-accel", "tcg", "-machine", "q35", "-nodefaults", "-display", "none"),
    *("-smp", "2", "-m", "2G", "-no-reboot"),
    *("-device", "virtio-rng-pci", "-device", "virtio-net-pci,netdev=cable,romfile="),
    *("-netdev", "tap,id=cable,ifname=cable,script=no,downscript=no"),
    *("-chardev", "file,id=console,path=console.log,append=on", "-serial", "chardev:console"),
    # A flush reaches this computer's kernel, and not its disk. That is enough to survive the end of QEMU.
    *("-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-kernel", "kernel", "-initrd", "initrd"),
    *("-append", "root=/dev/vda ro console=ttyS0 loglevel=4 net.ifnames=0 mitigations=off init_on_alloc=0 panic=-1"),
)
_SSH = (
    *("ssh", "-q", "-F", "none", "-i", "key", "-o", "BatchMode=yes", "-o", "ConnectTimeout=120"),
    *("-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "ServerAliveInterval=60"),
)
_ADAPT = rf"""
echo '/dev/vda / ext4 errors=remount-ro 0 1' >> /etc/fstab
printf 'auto eth0\niface eth0 inet static\naddress {ADDRESS}/24\ngateway {NEAR}.254\n' > /etc/network/interfaces.d/eth0
loginctl enable-linger root  # or each command waits for a new user manager of systemd
"""


def _provide_qemu():
    """Return the command that runs Debian 13's QEMU, with its own libraries and firmware."""
    files = provide_folder(_UNPACK_QEMU) / "root/usr"
    libraries = files / "lib/x86_64-linux-gnu"
    loader = (libraries / "ld-linux-x86-64.so.2", "--library-path", libraries)
    return (*loader, files / "bin/qemu-system-x86_64", "-L", files / "share/seabios", "-L", files / "share/qemu")


class EmulatedMachine(Machine):
    """Takes over the disk of a `ContainedMachine`, on which things are installed much faster."""

    timeout = 1200
    interval = 6

    def __init__(self, internet, folder, container):
        self._router = internet
        self._folder = folder
        run("ssh-keygen", "-q", "-t", "ed25519", "-N", "", "-f", folder / "key")
        public_key = shlex.quote((folder / "key.pub").read_text())
        container.run(f"echo {public_key} > .ssh/authorized_keys\n{_ADAPT}")
        container.release_disk()
        internet.run("ip", "link", "delete", ADDRESS, check=False)
        internet.ip("tuntap add cable mode tap", f"link set cable master {NEAR} up")
        self.switch_on()

    def run(self, script, *, check=True):
        command = shlex.join(["bash", "-ec", f"exec 2>&1\n{script}"])
        argv = (*_SSH, f"root@{ADDRESS}", command)
        return self._router.run(*argv, cwd=self._folder, input="", check=check, timeout=self.timeout)

    def switch_on(self):
        self._qemu = self._router.start(*_provide_qemu(), *_HARDWARE, cwd=self._folder)
        self.wait_for(self._has_started, "the start of the machine")

    def cut_power(self):
        self._qemu.kill()
        self._qemu.wait()

    def reboot(self):
        self.run("systemctl reboot", check=False)
        self._qemu.wait(self.timeout)
        self.switch_on()

    def close(self):
        self.cut_power()

    def read_log(self):
        console = (self._folder / "console.log").read_text(errors="replace")
        return f"{console[-5000:]}\n{super().read_log()}"

    def _has_started(self):
        assert self._qemu.poll() is None, "QEMU has ended"
        return self.run("echo up", check=False) == "up"
