"""Images of real applications, made of Debian 12's packages to behave like the official ones.

The first use downloads the packages from Debian's mirror, which takes some minutes. The layers are kept in `CACHE`,
by a digest of their recipe. The self-hosted apps come from pip, npm and conda-forge instead, in pinned versions.
What the official images add to a program is in ``files/``.

The images lack what no test runs, such as manuals, Perl and PostgreSQL's compiler, because a node pulls them for nearly
each test.
"""

import fcntl
import hashlib
import os
import shutil
import subprocess
import sys
from functools import cache
from pathlib import Path
from tempfile import TemporaryDirectory

from platformdirs import user_cache_path

from .hosts import Missing, run
from .images import Image, Layer, busybox, entry, folder

CACHE = user_cache_path("workloadmanager-tests") / "layers"
FILES = Path(__file__).with_name("files")
PATH = "PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin"

_BASE = """
mmdebstrap --quiet --variant=minbase --dpkgopt=force-unsafe-io bookworm base.tar
mkdir layer
tar -C layer -xf base.tar --exclude './dev/*'
"""
# The layer is what an overlay on the base collects. Its character devices mark deleted files, and are left out.
_INSTALL = r"""
mkdir base layer work root
tar -C base -xzf "$1"
mount -t overlay -o lowerdir=base,upperdir=layer,workdir=work,metacopy=off,redirect_dir=off overlay root
mount --rbind /dev root/dev
mount -t proc proc root/proc
for folder in var/lib/apt/lists var/cache/apt; do mount -t tmpfs tmpfs root/$folder; done
for file in etc/hosts etc/resolv.conf; do touch root/$file; mount --bind /$file root/$file; done
printf '#!/bin/sh\nexit 101\n' | install /dev/stdin root/usr/sbin/policy-rc.d
DEBIAN_FRONTEND=noninteractive TMPDIR=/tmp chroot root sh -ec "$2"
find layer -type c -delete
"""
# Debian 12's restic is too old. busybox stands in for Alpine.
_RESTIC = """
mmdebstrap --quiet --variant=extract --include=restic,restic-rest-server,busybox-static trixie layer
cd layer
rm -rf dev/* usr/share/doc usr/share/man var/cache var/lib/apt
for each in $(usr/bin/busybox --list); do [ -e usr/bin/$each ] || ln -s busybox usr/bin/$each; done
for each in bin lib lib64; do [ -e $each ] || ln -s usr/$each $each; done
ln -s restic-rest-server usr/bin/rest-server
install -d -m 1777 tmp
echo root:x:0:0::/root:/bin/sh > etc/passwd
cd ..
"""
_SQLITE = """
mmdebstrap --quiet --variant=extract --include=sqlite3 bookworm all
mkdir -p layer/usr/bin layer/usr/lib layer/lib64
cp all/usr/bin/sqlite3 layer/usr/bin
for each in 'ld-linux*' 'lib[cmz].so.?' 'libsqlite3.so.?' 'libreadline.so.?' 'libtinfo.so.?'; do
    find all/lib all/usr/lib -path '*-linux-gnu/*' -name "$each" -exec cp -L {} layer/usr/lib ';'
done
ln -s usr/lib layer/lib
cp layer/usr/lib/ld-linux* layer/lib64
"""
_MUSL = """
mmdebstrap --quiet --variant=extract --include=musl-dev bookworm all
musl=$(echo all/usr/lib/*-linux-musl)
mkdir -p layer/usr/bin
printf %s "$1" | cc -x c - -x none -nostdinc -isystem all/usr/include/*-linux-musl -static -nostdlib \
    $musl/crt1.o $musl/crti.o $musl/libc.a -lgcc $musl/crtn.o -o layer/usr/bin/musl-host
"""
_LOOK_UP = """
#include <arpa/inet.h>
#include <netdb.h>
#include <stdio.h>
int main(int count, char **words) {
    struct hostent *host = gethostbyname(words[1]);
    return !host || puts(inet_ntoa(*(struct in_addr *)host->h_addr_list[0])) < 0;
}
"""
# The versions of Python and glibc are those of the base.
_PIP = """
site=layer/usr/local/lib/python3.11/dist-packages
"$TESTS_PYTHON" -m pip install --quiet --only-binary :all: --python-version 3.11 --target $site \
    $(for minor in $(seq 17 36); do echo --platform manylinux_2_${minor}_$(uname -m); done) \
    --platform manylinux2014_$(uname -m) "$@"
rm -rf $site/bin
"""
_NPM = """
npm install --silent --no-audit --omit=dev --ignore-scripts --prefix layer/usr/src/node-red "$1"
"""
_CONDA = """
micromamba create --quiet --yes --prefix "$PWD/conda" --channel conda-forge --no-deps "$1=$2"
install -D "conda/bin/$1" "layer/usr/local/bin/$1"
"""
# Each test pulls its images anew, which takes time for each byte. Debian's wrappers of psql and the like need Perl.
_SLIM = """
mkdir layer
tar -C layer --numeric-owner --xattrs --xattrs-include security.capability -xzf "$@"
find layer -lname '*/pg_wrapper' -delete
"""
_UNUSED = (
    *(f"./usr/share/{name}" for name in ("doc", "man", "info", "locale", "i18n", "perl*", "zoneinfo/right")),
    *(f"./usr/lib/*/{name}" for name in ("gconv", "perl", "perl-base", "libperl.*", "libapt-*")),
    *(f"./usr/lib/*/{name}" for name in ("libLLVM*", "libz3*", "llvmjit*", "bitcode")),  # PostgreSQL's compiler
    *("./usr/bin/perl*", "./var/lib/dpkg", "./var/cache/debconf"),
)
_PACK = "tar -C layer --numeric-owner --xattrs --xattrs-include security.capability -cf layer.tar ."


def nginx():
    """Its logs are links to the standard streams, templates get the environment, and its workers are not root."""
    layer = _installed(
        "nginx gettext-base curl",
        after="""ln -sf /dev/stdout /var/log/nginx/access.log; ln -sf /dev/stderr /var/log/nginx/error.log
        rm /etc/nginx/sites-enabled/default; cp /var/www/html/*.html /usr/share/nginx/html/index.html""",
    )
    site = entry("server { listen 80; listen [::]:80; root /usr/share/nginx/html; }\n", mode=0o644)
    image = _application("nginx", layer, ["nginx", "-g", "daemon off;"], port=80)
    return image.but({"/etc/nginx/conf.d/default.conf": site}, StopSignal="SIGQUIT")


def redis():
    """Options alone are options of the server. Root gives ``/data`` to the user redis, and becomes it."""
    layer = _installed(
        "redis-server gosu", before="useradd -r -U -u 999 redis", after="install -d -o redis -g redis /data"
    )
    return _application("redis", layer, ["redis-server"], port=6379).but(WorkingDir="/data", Volumes={"/data": {}})


def postgres():
    """An empty ``$PGDATA`` gets a new database, which needs ``POSTGRES_PASSWORD``. SIGINT is the fast shutdown."""
    data = "/var/lib/postgresql/data"
    layer = _installed(
        "postgresql-15 gosu",
        before="""useradd -r -U -u 999 -d /var/lib/postgresql postgres; mkdir /etc/postgresql-common
        echo create_main_cluster = false > /etc/postgresql-common/createcluster.conf""",
        after=f"install -d -o postgres -g postgres -m 1777 {data}; install -d -o postgres -m 3777 /run/postgresql",
    )
    variables = [f"{PATH}:/usr/lib/postgresql/15/bin", "LANG=C.UTF-8", f"PGDATA={data}"]
    image = _application("postgres", layer, ["postgres"], port=5432)
    return image.but(Env=variables, StopSignal="SIGINT", Volumes={data: {}})


def mariadb():
    """An empty folder gets a database, by ``MARIADB_ROOT_PASSWORD``, ``_DATABASE``, ``_USER`` and ``_PASSWORD``."""
    layer = _installed(
        "mariadb-server gosu",
        before="useradd -r -U -u 999 mysql",
        after="""rm -r /var/lib/mysql; install -d -o mysql -g mysql /var/lib/mysql /run/mysqld
        sed -i /^bind-address/d /etc/mysql/mariadb.conf.d/*""",
    )
    return _application("mariadb", layer, ["mariadbd"], port=3306).but(Volumes={"/var/lib/mysql": {}})


def wordpress():
    """It copies itself to its volume at the first start, and reads ``WORDPRESS_DB_HOST`` and the like."""
    layer = _installed(
        "wordpress wordpress-theme-twentytwentythree apache2 libapache2-mod-php",
        after="""cp -rL /usr/share/wordpress /usr/src/ || true  # some links lead nowhere
        cd /usr/src/wordpress; rm -f wp-config.php .htaccess /var/www/html/index.html
        cp -rL /var/lib/wordpress/wp-content . || true; chown www-data: /var/www/html
        ln -sf /dev/stdout /var/log/apache2/access.log; ln -sf /dev/stderr /var/log/apache2/error.log""",
    )
    files = {
        "/usr/src/wordpress/wp-config.php": (FILES / "wp-config.php").read_text(),
        "/usr/local/bin/apache2-foreground": (FILES / "apache2-foreground.sh").read_text(),
    }
    image = _application("wordpress", layer, ["apache2-foreground"], port=80)
    return image.but(files, WorkingDir="/var/www/html", Volumes={"/var/www/html": {}}, StopSignal="SIGWINCH")


def guestbook(version=1):
    """A web application of user 1000 with a health check. ``files/guestbook`` says what it does."""
    return Image((_base(), _python()), {}).but(
        {"/app/guestbook": (FILES / "guestbook").read_text()},
        Env=[PATH, f"VERSION={version}"],
        User="1000",
        WorkingDir="/app",
        Entrypoint=["/app/guestbook"],
        Cmd=["serve"],
        ExposedPorts={"8000/tcp": {}},
        Healthcheck={"Test": ["CMD", "bash", "-c", ": < /dev/tcp/127.0.0.1/8000"], "Interval": 10 * 10**9},
    )


def echo(version=1):
    """A web application for WebSockets and uploads. ``files/echo`` says what it does."""
    return guestbook(version).but({"/app/echo": (FILES / "echo").read_text()}, Entrypoint=["/app/echo"], Healthcheck={})


def debian():
    """Debian alone, with ``id-as-root``: a copy of ``id`` that is setuid root, and has the second name ``id-too``."""
    layer = _installed(after="cd /usr/local/bin; install -m 4755 /usr/bin/id id-as-root; ln id-as-root id-too")
    return Image((_base(), layer), {"Env": [PATH], "Cmd": ["bash"], "StopSignal": "SIGKILL"})


def home_programs():
    """Mosquitto, OpenSSH with git, dnsmasq and Transmission, each with its client, and that of PostgreSQL."""
    layer = _installed(
        "mosquitto mosquitto-clients openssh-server git dnsmasq-base bind9-dnsutils "
        "transmission-daemon transmission-cli postgresql-client-15 busybox",
        after="""useradd -m -u 1001 -p '*' git; install -d -o 1000 -g 1000 /config
        install -d /run/sshd /root/.ssh; install -d -o mosquitto /run/mosquitto
        printf 'listener 1883\\nallow_anonymous true\\n' > /etc/mosquitto/conf.d/home.conf""",
    )
    return Image((_base(), layer), {"Env": [f"{PATH}:/usr/lib/postgresql/15/bin"]})


def name_programs():
    """Those of `home_programs`, and ``musl-host NAME``, which finds an address as the programs of Alpine do."""
    image = home_programs()
    return Image((*image.layers, _read(_built(_MUSL, _LOOK_UP))), {"Env": [PATH], "StopSignal": "SIGKILL"})


def sqlite():
    """Debian's ``sqlite3`` with busybox. It writes to ``/app/app.db`` in WAL mode; ``files/rows`` says how."""
    small = busybox({"/bin/rows": (FILES / "rows").read_text(), "/app": folder(mode=0o777)})
    image = Image((*small.layers, _read(_built(_SQLITE))), {"Env": [PATH], "WorkingDir": "/app"})
    return image.but(Cmd=["rows", "write", "/app/app.db"])


def duckdb():
    """Python with DuckDB, and a folder ``/app`` in which every user can write."""
    layers = (_base(), _python(), _read(_built(_PIP, "duckdb==2.0.1")))
    return Image(layers, {"Env": [PATH], "WorkingDir": "/app"}).but({"/app": folder(mode=0o777)})


def radicale():
    """Stands in for ``kozea/radicale``. It has a user by name and a volume, and lets nobody in without settings."""
    libraries = ("defusedxml==0.7.1", "passlib==1.10.0", "vobject==0.9.15", "python-dateutil==4.0.0")
    layer = _read(_built(_PIP, "radicale==3.9.4", *libraries))
    files = {**_list_user("radicale", "/var/lib/radicale"), "/var/lib/radicale": folder(uid=1000, gid=1000)}
    return Image((_base(), _python(), layer), {"Env": [PATH]}).but(
        files,
        User="radicale",
        Volumes={"/var/lib/radicale": {}},
        Entrypoint=["python3", "-m", "radicale"],
        Cmd=["--hosts", "0.0.0.0:5232,[::]:5232"],
    )


def node_red():
    """Stands in for ``nodered/node-red``. Its user writes ``settings.js`` to ``/data``, unless that is there."""
    layers = (_base(), _installed("nodejs curl"), _read(_built(_NPM, "node-red@4.1.18")))
    files = {
        **_list_user("node-red", "/usr/src/node-red"),
        "/usr/src/node-red/entrypoint.sh": (FILES / "node-red.sh").read_text(),
        "/data": folder(uid=1000, mode=0o775),
    }
    return Image(layers, {"Env": [PATH]}).but(
        files,
        User="node-red",
        WorkingDir="/usr/src/node-red",
        Entrypoint=["./entrypoint.sh"],
        ExposedPorts={"1880/tcp": {}},
        Healthcheck={"Test": ["CMD-SHELL", "curl -so /dev/null http://127.0.0.1:1880"]},
    )


def gitea():
    """Stands in for ``gitea/gitea``. s6 runs it beside sshd, and ends with it. It writes to its own ``app.ini``."""
    if not shutil.which("micromamba"):
        raise Missing("the image of Gitea needs micromamba")
    programs = _installed(
        "git openssh-server s6 gosu", after="useradd -u 1000 -p '*' -d /data/git git; rm /etc/ssh/ssh_host_*"
    )
    files = {
        "/etc/s6/sshd/run": (FILES / "gitea-sshd.sh").read_text(),
        "/etc/s6/gitea/run": (FILES / "gitea.sh").read_text(),
        "/etc/s6/gitea/finish": "#!/bin/sh\nexec s6-svscanctl -t /etc/s6\n",
    }
    return Image((_base(), programs, _read(_built(_CONDA, "gitea", "1.25.5"))), {}).but(
        files,
        Env=[PATH, "USER=git", "GITEA_CUSTOM=/data/gitea", "GITEA_WORK_DIR=/data/gitea"],
        Volumes={"/data": {}},
        Cmd=["s6-svscan", "/etc/s6"],
        ExposedPorts={"22/tcp": {}, "3000/tcp": {}},
    )


def syncthing():
    """Stands in for ``syncthing/syncthing``. It starts as root, and becomes the user ``PUID``."""
    script = """#!/bin/sh -e
    chown "$PUID:$PGID" /var/syncthing /var/syncthing/config
    exec gosu "$PUID:$PGID" env HOME=/var/syncthing syncthing --no-browser --home /var/syncthing/config
    """
    variables = [PATH, "PUID=1000", "PGID=1000", "STGUIADDRESS=0.0.0.0:8384"]
    return Image((_base(), _installed("syncthing gosu curl")), {"Env": variables}).but(
        {"/entrypoint.sh": script}, Entrypoint=["/entrypoint.sh"], Volumes={"/var/syncthing": {}}
    )


def caddy():
    """Stands in for ``caddy``, with wget."""
    command = ["caddy", "run", "--config", "/etc/caddy/Caddyfile", "--adapter", "caddyfile"]
    return Image((_base(), _installed("caddy wget")), {"Env": [PATH], "Cmd": command, "ExposedPorts": {"80/tcp": {}}})


def synapse():
    """Stands in for ``matrixdotorg/synapse``. It exits until it has settings, which its argument ``generate`` makes."""
    layers = (_base(), _installed("python3 gosu curl"), _read(_built(_PIP, "matrix-synapse==1.167.1")))
    check = {"Test": ["CMD-SHELL", "curl -fsS http://localhost:8008/health"]}
    register = '#!/bin/sh\nexec python3 -m synapse._scripts.register_new_matrix_user "$@"\n'
    return Image(layers, {"Env": [PATH]}).but(
        {"/start": (FILES / "synapse.sh").read_text(), "/usr/local/bin/register_new_matrix_user": register},
        Entrypoint=["/start"],
        ExposedPorts={"8008/tcp": {}, "8448/tcp": {}, "19090/tcp": {}},
        Healthcheck=check | {"Interval": 15 * 10**9, "Timeout": 5 * 10**9, "StartPeriod": 5 * 10**9},
    )


def restic():
    """Stands in for ``restic/restic:0.18.1``, with the restic of Debian."""
    return Image((_read(_built(_RESTIC), "*rest-server"),), {"Env": [PATH], "Entrypoint": ["/usr/bin/restic"]})


def rest_server():
    """Stands in for ``restic/rest-server:0.13.0``."""
    layer = _read(_built(_RESTIC), "./usr/bin/restic")
    image = Image((layer,), {"Env": [PATH], "Cmd": ["rest-server", "--path", "/data"]})
    return image.but(Volumes={"/data": {}}, ExposedPorts={"8000/tcp": {}})


def restic_programs():
    """Return a folder with ``restic`` and ``rest-server`` of those images, to be run outside of containers."""
    archive = _built(_RESTIC)
    programs = archive.with_suffix(".programs")
    with archive.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not programs.exists():
            with TemporaryDirectory(dir=CACHE) as work:
                names = [f"./usr/bin/{name}" for name in ("restic", "rest-server", "restic-rest-server")]
                run("tar", "-C", work, "-xzf", archive, *names)
                Path(work, "usr/bin").rename(programs)
    return programs


def _application(name, layer, command, port):
    """An image whose entry point is the script of this name."""
    image = Image((_base(), layer), {"Env": [PATH], "Cmd": command, "ExposedPorts": {f"{port}/tcp": {}}})
    script = {"/usr/local/bin/docker-entrypoint.sh": (FILES / f"{name}.sh").read_text()}
    return image.but(script, Entrypoint=["docker-entrypoint.sh"])


@cache
def _base():
    return _read(_built(_BASE))


def _python():
    return _installed(
        "python3 python3-psycopg2 python3-redis",
        after="useradd -m -u 1000 app; install -d -o app -g app /data; echo 0 > /data/visits; chown app /data/visits",
    )


def _list_user(name, home):
    """The files that give the user and the group 1000 a name."""
    return {
        "/etc/passwd": f"root:x:0:0::/root:/bin/sh\n{name}:x:1000:1000::{home}:/bin/sh\n",
        "/etc/group": f"root:x:0:\n{name}:x:1000:\n",
    }


def _installed(packages="", before="", after=""):
    """The layer that some packages, and commands before and after them, add to the base."""
    install = f"apt-get update -q; apt-get install -q -y --no-install-recommends {packages}" if packages else ""
    return _read(_built(_INSTALL, _built(_BASE), f"{before}\n{install}\n{after}"))


def _read(archive, *unused):
    """Return the layer in a file, without the files that no test needs, and without those of some more patterns."""
    path = _built(_SLIM, archive, *(f"--exclude={pattern}" for pattern in (*_UNUSED, *unused)))
    return Layer(path.read_bytes(), path.with_suffix(".id").read_text())


def _built(script, *arguments):
    """Return the file with what a script puts into the folder ``layer``. Of several processes, one runs it."""
    recipe = ["unshare", "--mount", "sh", "-ec", script + _PACK, "build", *map(str, arguments)]
    path = CACHE / f"{hashlib.sha256(repr(recipe).encode()).hexdigest()[:16]}.tgz"
    CACHE.mkdir(parents=True, exist_ok=True)
    with path.with_suffix(".lock").open("w") as lock:
        fcntl.flock(lock, fcntl.LOCK_EX)
        if not path.exists():
            _build(recipe, path)
    return path


def _build(recipe, path):
    if not shutil.which("mmdebstrap"):
        raise Missing("real images need mmdebstrap")
    with TemporaryDirectory(prefix="layer-") as work:
        Path(work).chmod(0o755)  # apt downloads as another user
        variables = os.environ | {"TESTS_PYTHON": sys.executable}  # not in the recipe, so that clones share layers
        pipes = {"stdout": subprocess.PIPE, "stderr": subprocess.STDOUT}
        done = subprocess.run(recipe, cwd=work, env=variables, text=True, **pipes)
        if done.returncode:
            raise Missing(f"real images cannot be built of their packages here: {done.stdout[-500:]}")
        layer = Layer.of(Path(work, "layer.tar").read_bytes())
    path.with_suffix(".id").write_text(layer.diff_id)
    path.with_suffix(".new").write_bytes(layer.content)
    path.with_suffix(".new").rename(path)
