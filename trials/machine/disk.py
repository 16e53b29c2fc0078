"""The disk of a new Debian machine, which has all that its owner would download from the internet.

That is a repository of Debian's packages, the wheels that the package needs, this computer's Python 3.15 in place of
the one that uv downloads, and this checkout as a git repository. The first use keeps the former three in `CACHE`.
``TEST_DEBIAN=12`` chooses the earlier release, and ``TEST_DEBIAN=testing`` the next one, with the systemd of 13, and
without a kernel or Docker.
"""

import fcntl
import hashlib
import os
import shutil
import sys
from pathlib import Path

from platformdirs import user_cache_path
from support.machines.hosts import run
from support.machines.releases import list_server_requirements

CACHE = user_cache_path("workloadmanager-tests") / "machines"
REPOSITORY = Path(__file__).resolve().parents[2]
CLONE_URL = "file://localhost/srv/clone"
"""Where the machine finds this checkout, with the changes that are not committed."""

RELEASE = os.environ.get("TEST_DEBIAN", "13")
"""The release of Debian in the stories that name none."""

_SUITES = {"12": "bookworm", "13": "trixie", "testing": "testing"}
_TIMEOUT = 3600  # seconds for a build
_PACKAGES = "git pipx podman catatonit wireguard-tools wireguard-go nftables conntrack bindfs caddy mergerfs"
_PACKAGES_OF_RELEASES = "certbot ufw docker.io docker-compose"
_KERNEL = "--include=linux-image-amd64 --customize-hook='cp $1/boot/vmlinuz-* kernel; cp $1/boot/initrd.img-* initrd'"
# A later systemd does not start in a container if this computer has cgroups of version 1.
_EARLIER_SYSTEMD = r"""--setup-hook='cd $1/etc/apt
sed -n "1s/ testing / trixie /p" sources.list > sources.list.d/13.list
printf "Package: src:systemd\nPin: release n=trixie\nPin-Priority: 1001\n" > preferences.d/systemd'
""".strip()
_BUILD_SYSTEM = """
mmdebstrap --quiet --variant=important --dpkgopt=force-unsafe-io \
    --include=systemd-sysv,systemd-timesyncd,dbus,libpam-systemd,apparmor,openssh-server,ca-certificates \
    --include=curl,python3,perl,sudo,busybox,zstd {options} \
    --chrooted-customize-hook='systemctl mask apt-daily.timer apt-daily-upgrade.timer' \
    --chrooted-customize-hook='mkdir -p /srv/packages/partial' \
    --chrooted-customize-hook='apt-get install -y --install-recommends --download-only \
        -o Dir::Cache::Archives=/srv/packages {packages}' \
    --chrooted-customize-hook='cd /srv/packages && apt-ftparchive packages . > Packages' \
    {suite} root
rm -f root/etc/apt/sources.list.d/*
echo 'deb [trusted=yes] file:/srv/packages ./' > root/etc/apt/sources.list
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
_DOWNLOAD_WHEELS = '"$0" -m pip download --quiet --only-binary :all: "$@"'
# Libraries need the last five only on an earlier Python, but pip evaluates that condition for the Python that runs it.
_BUILD_RELEASE = """
git -C "$1" archive --prefix source/ "$2" | tar --extract
"$0" -m pip wheel --quiet --no-deps ./source && rm -r source
"$0" -m pip download --quiet --only-binary :all: --python-version "$3" "$(echo ./*.whl)[server,notify]" \
    async-timeout backports.tarfile importlib-metadata lazy-importer typing-extensions
"""
# uv finds the archive by this list. The Python has to run from any folder, as those of uv and of conda do.
_PACK_PYTHON = r"""
(cd "$1" && find . -lname '/*') > links  # uv refuses them
tar --create --gzip --file python.tar.gz --exclude 'site-packages/*' --exclude test --exclude-from links \
    --transform 's|^[.]|python|S' --directory "$1" .
"$1/bin/python3" -c '
import json, sys
version = dict(zip(("major", "minor", "patch"), sys.version_info), prerelease="", variant=None, sha256=None)
kind = {"name": "cpython", "arch": {"family": "x86_64", "variant": None}, "os": "linux", "libc": "gnu"}
print(json.dumps({"trial": version | kind | {"url": "file:///srv/python/python.tar.gz"}}))' > downloads.json
"""
_FILL = r"""
mount --mkdir -o loop disk root
cp --recursive "$2" root/srv/wheels
printf '[global]\nno-index = true\nfind-links = /srv/wheels\n' > root/etc/pip.conf
cp --recursive "$3" root/srv/python
mkdir root/etc/uv
printf 'no-index = true\nfind-links = ["/srv/wheels"]\npython-downloads-json-url = "/srv/python/downloads.json"\n' \
    > root/etc/uv/uv.toml
git init --quiet --bare root/srv/clone
export GIT_DIR=$PWD/root/srv/clone GIT_WORK_TREE=$1 GIT_CONFIG_GLOBAL=/dev/null
git -C "$1" add --all
git -c user.name=trial -c user.email=trial@example.org commit --quiet --message checkout
cp --recursive --remove-destination files/. root/
umount root
"""


def make_disk(folder, files, release):
    """Put ``disk``, ``kernel`` and ``initrd`` into a new folder. The disk also gets some texts, by their paths."""
    system = _provide_system(release)
    run("cp", "--recursive", "--sparse=always", system, folder, timeout=_TIMEOUT)
    for path, text in files.items():
        file = folder / "files" / path.lstrip("/")
        file.parent.mkdir(parents=True, exist_ok=True)
        file.write_text(text)
    _run_script(_FILL, folder, REPOSITORY, _provide_wheels(), _provide_python())


def provide_upgrade():
    """Return the folder with the packages that a machine downloads for Debian 13."""
    return provide_folder(_DOWNLOAD_UPGRADE) / "packages"


def provide_release(commit, python):
    """Return a folder with the wheels of an earlier release and of its libraries, for a version of Python."""
    return provide_folder(_BUILD_RELEASE, REPOSITORY, commit, python)


def _provide_system(release):
    suite = _SUITES[release]
    if suite == "testing":
        return provide_folder(_BUILD_SYSTEM.format(suite=suite, packages=_PACKAGES, options=_EARLIER_SYSTEMD))
    packages = f"{_PACKAGES} {_PACKAGES_OF_RELEASES}"
    return provide_folder(_BUILD_SYSTEM.format(suite=suite, packages=packages, options=_KERNEL))


def _provide_wheels():
    names = ("pip", "setuptools", "wheel", "uv", *list_server_requirements())
    return provide_folder(_DOWNLOAD_WHEELS, "--python-version", "3.15", *names)


def _provide_python():
    return provide_folder(_PACK_PYTHON, run("python3.15", "-c", "import sys; print(sys.base_prefix)"))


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
