"""The disk of a Debian 13 machine, on which this checkout is installed as the manual says.

The first use downloads Debian's packages, and keeps the system in `CACHE`. Each machine installs the package anew.
"""

import fcntl
import hashlib
import os
import shutil
from pathlib import Path

from platformdirs import user_cache_path
from support.machines.hosts import run

CACHE = user_cache_path("workloadmanager-tests") / "machines"
REPOSITORY = Path(__file__).resolve().parents[2]
TIMEOUT = 3600  # seconds for a build

PACKAGES = ("podman", "catatonit", "wireguard-tools", "nftables", "caddy", "certbot", "ufw")
"""The packages that the manual names. They are not installed, but in a repository on the machine's own disk."""

_BUILD = f"""
mmdebstrap --quiet --variant=important --dpkgopt=force-unsafe-io \
    --include=systemd-sysv,systemd-timesyncd,dbus,libpam-systemd,apparmor,openssh-server,ca-certificates,curl \
    --chrooted-customize-hook='apt-get install -y --install-recommends linux-image-amd64 pipx git' \
    --chrooted-customize-hook='systemctl mask apt-daily.timer apt-daily-upgrade.timer' \
    --chrooted-customize-hook='mkdir -p /srv/packages/partial' \
    --chrooted-customize-hook='apt-get install -y --install-recommends --download-only \
        -o Dir::Cache::Archives=/srv/packages {" ".join(PACKAGES)} docker.io firewalld' \
    --chrooted-customize-hook='cd /srv/packages && apt-ftparchive packages . > Packages' \
    trixie root
echo 'deb [trusted=yes] file:/srv/packages ./' > root/etc/apt/sources.list
cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
mke2fs -q -t ext4 -d root disk.new 40G
rm -rf --one-file-system root
mv disk.new disk
"""
_INSTALL = """
mount --mkdir -o loop disk root
mount --rbind /dev root/dev
mkdir root/root/clone
git -C "$1" ls-files -z --cached --others --exclude-standard |
    tar -C "$1" --create --null --ignore-failed-read --files-from - | tar -C root/root/clone --extract
cp "$2" root/tmp/authorities.pem
cp --remove-destination /etc/resolv.conf root/etc/
chroot root env -i PATH=/usr/sbin:/usr/bin PIP_CERT=/tmp/authorities.pem sh -ec '
    git init --quiet /root/clone
    git -C /root/clone add --all
    git -C /root/clone -c user.name=trial -c user.email=trial@example.org commit --quiet --message checkout
    pipx install --global "workloadmanager[server,notify] @ git+file://localhost/root/clone"'
if [ -n "$3" ]; then
    mount -t proc proc root/proc
    chroot root env -i PATH=/usr/sbin:/usr/bin DEBIAN_FRONTEND=noninteractive sh -ec "
        apt-get update
        apt-get install -y --install-recommends $3
        systemctl disable caddy || true"
    umount root/proc
fi
cp --recursive --remove-destination files/. root/
umount --recursive root
"""


def make_disk(folder, files, packages):
    """Put ``disk``, ``kernel`` and ``initrd`` into a folder. The disk gets packages, and texts by their paths."""
    system = _provide_system()
    run("cp", "--sparse=always", system / "disk", system / "kernel", system / "initrd", folder, timeout=TIMEOUT)
    for path, text in files.items():
        file = folder / "files" / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    authorities = os.environ.get("PIP_CERT", "/etc/ssl/certs/ca-certificates.crt")
    _run_script(_INSTALL, folder, REPOSITORY, authorities, " ".join(packages))


def _provide_system():
    """Return the folder with Debian alone. Of several processes, one builds it."""
    folder = CACHE / hashlib.sha256(_BUILD.encode()).hexdigest()[:16]
    CACHE.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not (folder / "disk").exists():
            shutil.rmtree(folder, ignore_errors=True)
            folder.mkdir()
            _run_script(_BUILD, folder)
    return folder


def _run_script(script, folder, *arguments):
    """Run a script whose mounts end with it."""
    run("unshare", "--mount", "sh", "-ec", script, "build", *arguments, cwd=folder, timeout=TIMEOUT)
