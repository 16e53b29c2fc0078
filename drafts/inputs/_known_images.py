"""What common images need, for the dashboard.

A server asks no registry: the name of an image is a URL of the customer's choice, which could lead into the server's
own network. For all other images, the node reports the data folders once they run.
"""

from collections.abc import Collection, Mapping
from typing import NamedTuple

from ...rules import find_mountpoint
from ..revisions._data_plan import list_known_folders


class KnownImage(NamedTuple):
    """Built-in facts about a common container image: its data folder, its port and its password variables.

    All fields are empty for an unknown one.
    """

    folder: str = ""  # where it keeps its data
    port: int = 0
    is_database: bool = False  # otherwise its port answers HTTP
    passwords: tuple[str, ...] = ()  # it starts only with one of these variables; the first is the usual one
    earlier_folder: str = ""  # where earlier versions keep it, inside of ``folder``, if the tag names no version

    def is_on_volume(self, mountpoints: Collection[str]) -> bool:
        """Return whether one of some mount points has its data, or may have it."""
        return bool(find_mountpoint(mountpoints, self.earlier_folder or self.folder))

    def find_missing_password(self, variables: Collection[str]) -> str:
        """Return the variable without which it would not start; empty if it has what it needs."""
        has_one = any(name in variables or f"{name}_FILE" in variables for name in self.passwords)
        return self.passwords[0] if self.passwords and not has_one else ""


def _describe_database(folder: str, port: int, *passwords: str) -> KnownImage:
    return KnownImage(folder, port, is_database=True, passwords=passwords)


_MYSQL = ("MYSQL_ROOT_PASSWORD", "MYSQL_RANDOM_ROOT_PASSWORD", "MYSQL_ALLOW_EMPTY_PASSWORD")
_MARIADB = (
    "MARIADB_ROOT_PASSWORD",
    "MARIADB_ROOT_PASSWORD_HASH",
    "MARIADB_RANDOM_ROOT_PASSWORD",
    "MARIADB_ALLOW_EMPTY_ROOT_PASSWORD",
)
# The rows of every version are in or below this folder.
_POSTGRES = _describe_database("/var/lib/postgresql", 5432, "POSTGRES_PASSWORD", "POSTGRES_HOST_AUTH_METHOD")
_AT_DOCKER_HUB = {
    "library/postgres": _POSTGRES,
    "pgvector/pgvector": _POSTGRES,
    "postgis/postgis": _POSTGRES,
    "timescale/timescaledb": _POSTGRES,
    "library/mysql": _describe_database("/var/lib/mysql", 3306, *_MYSQL),
    "library/mariadb": _describe_database("/var/lib/mysql", 3306, *_MARIADB, *_MYSQL),
    "library/mongo": _describe_database("/data/db", 27017),
    "library/redis": _describe_database("/data", 6379),
    "valkey/valkey": _describe_database("/data", 6379),
    "library/rabbitmq": _describe_database("/var/lib/rabbitmq", 5672),
    "library/nginx": KnownImage(port=80),
    "library/httpd": KnownImage(port=80),
    "library/caddy": KnownImage("/data", 80),
    "library/wordpress": KnownImage("/var/www/html", 80),
    "library/nextcloud": KnownImage("/var/www/html", 80),
    "library/ghost": KnownImage("/var/lib/ghost/content", 2368),
    "gitea/gitea": KnownImage("/data", 3000),
    "grafana/grafana": KnownImage("/var/lib/grafana", 3000),
    "louislam/uptime-kuma": KnownImage("/app/data", 3001),
    "vaultwarden/server": KnownImage("/data", 80),
}
_OTHER_VARIANTS = ("fpm", "rootless")  # tags with other ports or folders


def look_up_image(image: str, environment: Mapping[str, str] | None = None) -> KnownImage:
    """Return what is known of an image, by its full address. Its variables can choose another folder."""
    repository, _, tag = image.removeprefix("docker://docker.io/").partition("@")[0].partition(":")
    if any(variant in tag for variant in _OTHER_VARIANTS):
        return KnownImage()
    known = _AT_DOCKER_HUB.get(repository, KnownImage())
    if known is not _POSTGRES:
        return known
    if folders := list_known_folders(image):
        known = known._replace(folder=folders[0])
    else:
        known = known._replace(earlier_folder=f"{known.folder}/data")
    chosen = (environment or {}).get("PGDATA", "")
    if chosen.startswith("/") and not find_mountpoint([known.folder], chosen):
        return known._replace(folder=chosen, earlier_folder="")
    return known
