"""A machine that QEMU emulates: it has Debian's kernel with cgroups 2 and AppArmor, one slow core, and 2 GiB."""

import shlex

from machine.base import ADDRESS, Machine
from support.machines.hosts import NEAR, run

PROGRAMS = ("qemu-system-x86_64", "ssh")

_QEMU = (
    *("qemu-system-x86_64", "-accel", "tcg", "-machine", "q35", "-nodefaults", "-display", "none"),
    # With two cores, QEMU 7.2 can run code that the kernel has just patched away, and then that panics.
    *("-smp", "1", "-m", "2G", "-no-reboot"),
    # QEMU 7.2 can corrupt the flags after the instruction cmpxchg16b, and then the kernel panics.
    *("-cpu", "qemu64,cx16=off"),
    *("-device", "virtio-rng-pci", "-nic", "tap,ifname=cable,script=no,downscript=no,model=virtio-net-pci"),
    *("-chardev", "file,id=console,path=console.log,append=on", "-serial", "chardev:console"),
    # A flush reaches this computer's kernel, and not its disk. That is enough to survive the end of QEMU.
    *("-drive", "file=disk,format=raw,if=virtio,cache=unsafe", "-kernel", "kernel", "-initrd", "initrd"),
    *("-append", "root=/dev/vda ro console=ttyS0 loglevel=4 net.ifnames=0 mitigations=off panic=-1"),
)
_SSH = (
    *("ssh", "-q", "-F", "none", "-i", "key", "-o", "BatchMode=yes", "-o", "ConnectTimeout=120"),
    *("-o", "StrictHostKeyChecking=no", "-o", "UserKnownHostsFile=/dev/null", "-o", "ServerAliveInterval=60"),
)
_ADAPT = rf"""
echo '/dev/vda / ext4 errors=remount-ro 0 1' > /etc/fstab
printf 'auto eth0\niface eth0 inet static\naddress {ADDRESS}/24\ngateway {NEAR}.254\n' > /etc/network/interfaces.d/eth0
loginctl enable-linger root  # or each command waits for a new user manager of systemd
"""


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
        self._qemu = self._router.start(*_QEMU, cwd=self._folder)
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
