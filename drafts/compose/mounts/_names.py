"""What follows from the name of a mounted path: what it probably is, and what its volume is called.

The names of volumes must be stable, as a later `up` finds each volume by its name. So a name derives from the source or
the mount path, and never from the mount's position.
"""

import hashlib
import posixpath
import re
from collections.abc import Iterable

from ....errors import InputError
from ....rules import MAX_NAME, EmbeddedFile, name_problem
from ....rules.hosting._data_layout import has_database_name
from .._folder import Folder
from .._reader import ComposeReader

SYSTEM_PATH = re.compile(
    r"/(?:etc|home|root|var|var/lib|tmp)?|~|.*\.sock|/etc/(?:passwd|group|shadow|hosts|machine-id|os-release)"
    r"|/(?:dev|proc|sys|run|boot|bin|sbin|lib|lib64|usr|pipe|\./pipe|var/(?:run|log|lib/docker))(?:/.*)?"
)
CLOCK_PATH = re.compile(r"/etc/(?:localtime|timezone)|/usr/share/zoneinfo/.*")
_FILE_NAME = re.compile(r"(?i:.*[^.]\.(?!d$)[a-z][a-z0-9]{0,9})|[A-Z][a-z]+file|\.(?:env|ht[a-z]+|[a-z]+rc)")
"""The name of a file, as nginx.conf or Caddyfile. For a missing source, only its name tells a file from a folder."""
_NO_LETTERS = re.compile("[^A-Za-z0-9]+")  # nor digits
_SETTINGS = re.compile(r".*\.(?:conf|cfg|cnf|ini|env|json|toml|xml|ya?ml|properties|sh|sql|pem|crt|key)")
_ONLY_READ = re.compile(
    r"(?i:.*\.(?:conf|cnf|env|template|sh|sql|py|js|html|css|pem|crt|key))|[A-Z][a-z]+file|\.htaccess"
)


def find_place(reader: ComposeReader, written: str) -> str:
    """Return where a source is on this computer."""
    home = reader.variable("HOME")
    if home and written.startswith("~/"):
        written = f"{home.text}/{written.removeprefix('~/')}"
    return reader.folder.locate(written)


def volume_names(written: str, host_names: Iterable[str]) -> tuple[str, str]:
    """Return the name of a volume, and its name if a service or an alias of the same name is added or removed.

    Containers and volumes share their names in a reservation, but not in Compose.
    """
    if "/" in written or written.startswith((".", "~")):
        kind = "volume" if ":" in written else "folder" if written.partition("/")[0] == "." else "host"
        return _valid(written.lstrip("./~").replace(":", "").replace("/", "."), kind, written), ""
    longer = _valid(written, "volume", written)
    if name_problem(written, MAX_NAME):
        return longer, ""
    return (longer, written) if written.lower() in map(str.lower, host_names) else (written, longer)


def _valid(stem: str, kind: str, written: str) -> str:
    """Return ``stem.kind``. If that is not a valid name, shorten it and add a hash."""
    if not name_problem(name := f"{stem}.{kind}", MAX_NAME):
        return name
    short = _NO_LETTERS.sub("-", stem)[-40:].strip("-")
    return f"{short}-{hashlib.sha256(written.encode()).hexdigest()[:8]}.{kind}".removeprefix("-")


def is_of_folder(volume: str) -> bool:
    """Return whether a volume is named after a folder."""
    return volume.endswith((".folder", ".host"))


def is_named_inside(volume: str, outer: str, path: str) -> bool:
    """Return whether a volume is named after some path in the folder of another one."""
    stem, _, kind = outer.rpartition(".")
    return is_of_folder(outer) and volume == _valid(f"{stem}.{path.replace('/', '.')}", kind, path)


def is_respelled(volume: str, other: str, project: str) -> bool:
    """Return whether the folders of two volumes differ only in where the project or the user's home is."""
    if volume.endswith(".folder") and other.endswith(".folder"):
        return volume == other
    return _shorten(volume, project) == _shorten(other, project)


def _shorten(volume: str, project: str) -> str:
    """Return the words of a volume's name after the folder of the project, with ``./``, or after a user's home."""
    stem = re.sub(r"(?:-[0-9a-f]{8})?\.(?:folder|host)$", "", volume)
    words, folder = (_NO_LETTERS.sub("-", text).lower() for text in (stem, project))
    if volume.endswith(".folder"):
        return f"./{words}"
    if inside := re.fullmatch(rf"(?:.*-)?{folder}-(.*)", words):
        return f"./{inside[1]}"
    return re.sub("^(?:(?:home|users)-[^-]+|root)-", "", words)


def is_file_name(source: str, target: str) -> bool:
    """Guess whether a source that is missing is a file. A domain, as in ``./example.org:/srv/www``, is a folder."""
    name = posixpath.basename(source)
    inner = posixpath.basename(target)
    is_domain = name.endswith((".com", ".org", ".net", ".io")) and "." not in inner
    return bool(name and (_FILE_NAME.fullmatch(name) or _SETTINGS.fullmatch(inner))) and not is_domain


def may_be_folder(project: Folder, name: str) -> bool:
    """Return whether a source in a project is a folder. Where only Docker can look, its name decides."""
    try:
        return project.kind(name) == "folder"
    except InputError:  # it is behind a link, or in a folder of another user
        return not is_file_name(name, name)


def is_data(name: str, file: EmbeddedFile) -> bool:
    """Guess whether a program writes to a file."""
    return not file.content or has_database_name(name) or name.endswith(".log")


def is_only_read(name: str) -> bool:
    """Return whether a file has the name of one that people write, and programs do not."""
    return bool(_ONLY_READ.fullmatch(posixpath.basename(name)))
