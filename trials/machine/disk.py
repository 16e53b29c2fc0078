"""The disk of a new Debian machine, which has all that its owner would download from the internet.

That is a repository of Debian's packages, the wheels that the package needs, and this checkout as a git repository.
The first use downloads the former two, and keeps them in `CACHE`. ``TEST_DEBIAN=12`` chooses the earlier release.
"""

import configparser
import fcntl
import hashlib
import os
import shutil
import sys
from pathlib import Path

from platformdirs import user_cache_path
from support.machines.hosts import run

CACHE = user_cache_path("workloadmanager-tests") / "machines"
REPOSITORY = Path(__file__).resolve().parents[2]
CLONE_URL = "file://localhost/srv/clone"
"""Where the machine finds this checkout, with the changes that are not committed."""

RELEASE = os.environ.get("TEST_DEBIAN", "13")
"""The release of Debian in the stories that name none."""

_SUITES = {"12": "bookworm", "13": "trixie"}
_PYTHONS = {"12": "3.11", "13": "3.13"}
_TIMEOUT = 3600  # seconds for a build
_PACKAGES = (
    "git pipx podman catatonit wireguard-tools wireguard-go nftables conntrack bindfs caddy certbot "
    "ufw docker.io docker-compose mergerfs"
)
_BUILD_SYSTEM = f"""
mmdebstrap --quiet --variant=important --dpkgopt=force-unsafe-io \
    --include=systemd-sysv,systemd-timesyncd,dbus,libpam-systemd,apparmor,openssh-server,ca-certificates \
    --include=curl,python3,perl,sudo,busybox,zstd,linux-image-amd64 \
    --chrooted-customize-hook='systemctl mask apt-daily.timer apt-daily-upgrade.timer' \
    --chrooted-customize-hook='mkdir -p /srv/packages/partial' \
    --chrooted-customize-hook='apt-get install -y --install-recommends --download-only \
        -o Dir::Cache::Archives=/srv/packages {_PACKAGES}' \
    --chrooted-customize-hook='cd /srv/packages && apt-ftparchive packages . > Packages' \
    {{suite}} root
echo 'deb [trusted=yes] file:/srv/packages ./' > root/etc/apt/sources.list
cp root/boot/vmlinuz-* kernel
cp root/boot/initrd.img-* initrd
mke2fs -q -t ext4 -d root disk 40G
rm -rf --one-file-system root
"""
_DOWNLOAD_UPGRADE = """
mmdebstrap --quiet --variant=apt --dpkgopt=force-unsafe-io --include=apt-utils \
    --chrooted-customize-hook='mkdir -p /srv/packages/partial' \
    --chrooted-customize-hook='apt-get install -y --install-recommends --download-only \
        -o Dir::Cache::Archives=/srv/packages -o Dir::State::status=/dev/null "?priority(required)" \
        "?priority(important)" systemd-timesyncd dbus libpam-systemd apparmor openssh-server curl sudo busybox zstd \
        git pipx podman catatonit wireguard-tools wireguard-go nftables conntrack bindfs caddy' \
    --chrooted-customize-hook='cd /srv/packages && apt-ftparchive packages . > Packages' \
    trixie root
mv root/srv/packages .
rm -rf --one-file-system root
"""
_DOWNLOAD_WHEELS = '"$0" -m pip download --quiet --python-version {python} --only-binary :all: "$@"'
_FILL = r"""
mount --mkdir -o loop disk root
cp --recursive "$2" root/srv/wheels
printf '[global]\nno-index = true\nfind-links = /srv/wheels\n' > root/etc/pip.conf
git init --quiet --bare root/srv/clone
export GIT_DIR=$PWD/root/srv/clone GIT_WORK_TREE=$1 GIT_CONFIG_GLOBAL=/dev/null
git -C "$1" add --all
git -c user.name=trial -c user.email=trial@example.org commit --quiet --message checkout
cp --recursive --remove-destination files/. root/
umount root
"""


def make_disk(folder, files, release):
    """Put ``disk``, ``kernel`` and ``initrd`` into a new folder. The disk also gets some texts, by their paths."""
    system = provide_folder(_BUILD_SYSTEM.format(suite=_SUITES[release]))
    run("cp", "--recursive", "--sparse=always", system, folder, timeout=_TIMEOUT)
    for path, text in files.items():
        file = folder / "files" / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    _run_script(_FILL, folder, REPOSITORY, _provide_wheels(release))


def provide_upgrade():
    """Return the folders with what a machine downloads for Debian 13, by their paths on it."""
    return {"/srv/packages": provide_folder(_DOWNLOAD_UPGRADE) / "packages", "/srv/wheels": _provide_wheels("13")}


def _provide_wheels(release):
    script = _DOWNLOAD_WHEELS.format(python=_PYTHONS[release])
    # redis needs async-timeout on Debian's Python 3.11.2, but pip evaluates that condition for the Python that runs it.
    return provide_folder(script, "pip", "setuptools", "wheel", "async-timeout", *_list_requirements())


def _list_requirements():
    """Return the libraries that a server needs."""
    settings = configparser.ConfigParser()
    settings.read(REPOSITORY / "setup.cfg")
    extras = settings["options.extras_require"]
    lines = settings["options"]["install_requires"] + extras["server"] + extras["notify"]
    return lines.strip().splitlines()


def provide_folder(script, *arguments):
    """Return a folder in which a script has run. Of several processes, one runs it."""
    folder = CACHE / hashlib.sha256(repr((script, arguments)).encode()).hexdigest()[:16]
    CACHE.mkdir(parents=True, exist_ok=True)
    with folder.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not folder.exists():
            unfinished = folder.with_suffix(".new")
            shutil.rmtree(unfinished, ignore_errors=True)
            unfinished.mkdir()
            _run_script(script, unfinished, *arguments)
            unfinished.rename(folder)
    return folder


def _run_script(script, folder, *arguments):
    """Run a script whose mounts end with it. Its ``$0`` is this Python."""
    run("unshare", "--mount", "sh", "-ec", script, sys.executable, *arguments, cwd=folder, timeout=_TIMEOUT)
