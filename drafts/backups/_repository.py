"""Where snapshots go: the URL, the login and the password of a restic repository.

The password is an HMAC-SHA256 of the repository's name, with the customer's private key. Browsers can compute that,
too. So the key and the URL are enough for a restore.
"""

import hmac
import re
import secrets
from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import NamedTuple
from urllib.parse import unquote

from ...client.web_names import label_from
from ...errors import InputError
from ...signing import Key

PASSWORD = "RESTIC_PASSWORD"  # noqa: S105 - the name of a variable, as are the next three
REST_USER = "RESTIC_REST_USERNAME"
REST_PASSWORD = "RESTIC_REST_PASSWORD"  # noqa: S105
CERTIFICATE = "RESTIC_CACERT"
S3_KEYS = ("AWS_ACCESS_KEY_ID", "AWS_SECRET_ACCESS_KEY")
SESSION_TOKEN = "AWS_SESSION_TOKEN"  # noqa: S105 - the name of a variable

LOGIN_VARIABLES = {"rest": (REST_USER, REST_PASSWORD), "s3": S3_KEYS}
_REGION = "AWS_DEFAULT_REGION"
_URL = re.compile(
    r"(?P<kind>rest|s3):(?P<scheme>https?://)?(?:(?P<user>[^:/]*):(?P<password>.*)@)?"
    r"(?P<host>(?:[a-z0-9.-]+|\[[0-9a-f:]+\])(?::[0-9]{1,5})?)(?P<path>(?:/[\w.~+=-]+)*)/*",
    re.IGNORECASE | re.ASCII,
)
_EXAMPLES = "rest:https://HOST/PATH or s3:https://HOST/BUCKET"
_MAX_URL = 500
_MAX_STEM = 40


class Credentials(NamedTuple):
    """The encryption password and the login password of a restic repository with an app's backups.

    The two secrets of a repository. The farmer of a store learns only the second.
    """

    password: str  # which encrypts it
    login: str  # its password at a store


@dataclass(frozen=True)
class Repository:
    """The restic repository with the backups of one reservation."""

    url: str
    variables: Mapping[str, str] = field(repr=False)  # restic's, with its password and its login
    certificate: bytes = b""  # of the authority of its server, if that is a private one

    @property
    def name(self) -> str:
        """The last part of its URL."""
        return self.url.rpartition("/")[2]

    @property
    def destination(self) -> BackupDestination:
        """The store, the server or the bucket that has it."""
        is_store = self.variables.get(REST_USER) == self.name
        login = {}
        if not is_store:
            login = {name: text for name, text in self.variables.items() if name != PASSWORD}
        return BackupDestination(self.url.rpartition("/")[0], login, self.certificate, is_store)


@dataclass(frozen=True)
class BackupDestination:
    """Where backups go: a backup store, restic REST server or S3 bucket, with a repository per reservation."""

    url: str
    login: Mapping[str, str] = field(default_factory=dict, repr=False)  # restic's variables
    certificate: bytes = b""
    is_store: bool = False  # then each repository has a login of its own

    def has(self, url: str) -> bool:
        """Return whether the repository with some URL is here."""
        return url.rpartition("/")[0] == self.url

    def make_repository(self, name: str, credentials: Credentials) -> Repository:
        """Return the repository with a name. Raise `InputError` if the login for a bucket is missing."""
        if self.url.startswith("s3:") and not self.login:
            raise InputError(f"{self.url} needs a login: set the variables {' and '.join(S3_KEYS)}")
        login = self.login
        if self.is_store:
            login = {REST_USER: name, REST_PASSWORD: credentials.login}
        return Repository(f"{self.url}/{name}", {**login, PASSWORD: credentials.password}, self.certificate)


def is_url(text: str) -> bool:
    """Return whether a text is meant as a URL, and not as the name of an app or a store."""
    return ":" in text or "/" in text


def read_destination(text: str, variables: Mapping[str, str], certificate: bytes = b"") -> BackupDestination:
    """Read a URL. Its login is in the URL, or in restic's ``variables``. Errors never quote it."""
    found = _URL.fullmatch(text.strip()) if len(text) <= _MAX_URL else None
    if found is None:
        raise InputError(f"is no URL of a place for backups; write {_EXAMPLES}")
    kind = found["kind"].lower()
    if kind == "s3" and not found["path"]:
        raise InputError("lacks the bucket, as in s3:https://HOST/BUCKET")
    user, password = LOGIN_VARIABLES[kind]
    login = {name: variables[name].strip() for name in (user, password) if variables.get(name, "").strip()}
    if found["user"] and found["password"]:
        login = {user: unquote(found["user"]), password: unquote(found["password"])}
    if len(login) == 1:
        raise InputError(f"needs both {user} and {password}, but only {min(login)} is set")
    if kind == "s3" and login:
        further = [_REGION]
        if login[user] == variables.get(user, "").strip():  # a token belongs to one key
            further.append(SESSION_TOKEN)
        login |= {name: variables[name].strip() for name in further if variables.get(name, "").strip()}
    origin = f"{found['scheme'] or 'https://'}{found['host']}".lower()
    return BackupDestination(f"{kind}:{origin}{found['path']}", login, certificate)


def read_repository_url(text: str, key: Key, variables: Mapping[str, str], certificate: bytes) -> Repository:
    """Read the URL of a repository. What ``variables`` do not have of its password and its login comes from the key."""
    whole = read_destination(text, variables, certificate)
    url, _, name = whole.url.rpartition("/")
    if url.endswith("/"):
        raise InputError(f"{whole.url} lacks the name of the repository")
    credentials = derive_credentials(key, name)
    if password := variables.get(PASSWORD):
        credentials = credentials._replace(password=password)
    return BackupDestination(url, whole.login, certificate, is_store=not whole.login).make_repository(name, credentials)


def name_repository(app: str) -> str:
    """Return a name that no other repository has, as ``choir-5f0c2a9e``."""
    return f"{label_from(app)[:_MAX_STEM] or 'app'}-{secrets.token_hex(4)}"


def is_repository_of(url: str, app: str) -> bool:
    """Return whether a URL ends with a name that `name_repository` gives for an app."""
    return bool(re.search(f"/{re.escape(app)}-[0-9a-f]{{8}}/*$", url))


def derive_credentials(key: Key, name: str) -> Credentials:
    """Return the secrets of the repository with a name. The dashboard's script derives the same."""
    seed = bytes.fromhex(key.seed_hex())

    def derive(purpose: str) -> str:
        return hmac.digest(seed, f"workloadmanager/1 backup {purpose} {name}".encode(), "sha256").hex()

    return Credentials(derive("password"), derive("login"))
