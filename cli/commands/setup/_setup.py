"""``workloadmanager setup``: makes this machine the server of a grid (``docs/setup.md``), or a whole grid."""

import os
import re
from collections.abc import Callable, Iterable
from dataclasses import asdict
from pathlib import Path
from typing import Annotated, Any
from urllib.parse import quote, urlencode

from typer import Argument, Option

from ....common.extras import require_library
from ....errors import InputError, PermissionDenied, printable
from ..._command import command
from ..._files import CONFIGURATION, SECRETS, SINGLE_HOST
from ..._key_files import ask_secret
from ..._lazy import address, rules
from ..._option_groups import with_option_group
from ..._session import Session
from ..._text import Style
from ..farmer._node_gateway import check_name_price
from ._server_files import MAIL_PASSWORD, ServerInstallation
from ._single_host_options import SingleHostOptions

Host = Annotated[str, Argument(metavar="HOST", help="The name of this machine in DNS, as grid.example.")]
IsSingleHost = Annotated[bool, Option("--single-host", help="Also run your apps here, and admit only whom you invite.")]
Owner = Annotated[str, Option(metavar="NAME", help="Your user name at a single host.")]
Yes = Annotated[bool, Option("--yes", "-y", help="Add the packages and firewall rules that are missing.")]
Title = Annotated[str | None, Option(metavar="TEXT", help="The name of the grid; by default HOST.")]
Operator = Annotated[str | None, Option(metavar="TEXT", help="Who runs the grid, for its front page.")]
Contact = Annotated[str | None, Option(metavar="TEXT", help="How people reach you, for its front page.")]
Mail = Annotated[str, Option(metavar="ADDRESS", help="The sender of mails to users; it gets a test mail.")]
Smtp = Annotated[str, Option(metavar="HOST[:PORT]", help="The server that sends them, by default at port 587.")]
SmtpUser = Annotated[str, Option(metavar="NAME", help="The login there; by default the sender.")]
CERTIFICATE = "The certificate with its chain; by default certbot's. Not with --single-host."
CertificateFile = Annotated[str, Option(metavar="FILE", help=CERTIFICATE)]
KeyFile = Annotated[str, Option(metavar="FILE", help="Its key; by default in the same file.")]
Root = Annotated[str, Option(metavar="FOLDER", help="Use this folder as /, and start nothing. Not with --single-host.")]

_SMTP = re.compile(r"(?P<host>[^:/@\s]+)(:(?P<port>[0-9]{1,5}))?")

# The ports of mail servers.
_STARTTLS = 587
_TLS = 465


@command(
    "setup",
    "grid.example --single-host --owner alice",
    'grid.example --operator "Example Cooperative" --contact help@grid.example',
    "grid.example --mail grid@example.org --smtp smtp.example.org",
    shared=("as_json",),
)
@with_option_group
def setup(
    session: Session,
    host: Host,
    *,
    single_host: IsSingleHost = False,
    owner: Owner = "",
    yes: Yes = False,
    title: Title = None,
    operator: Operator = None,
    contact: Contact = None,
    mail: Mail = "",
    smtp: Smtp = "",
    smtp_user: SmtpUser = "",
    tls_certificate: CertificateFile = "",
    tls_key: KeyFile = "",
    root: Root = "",
    typed: SingleHostOptions,
) -> None:
    """With --single-host, it checks the machine, starts server, gateway and node, and prints your invitation.

    DNS has to lead HOST and *.HOST here. The options from --cpu on are for its node, as in `node join`.

    Without --single-host, it starts only a server and its nightly backup. Get a certificate for that first, with
    `certbot certonly --standalone -d HOST`.

    It asks for the password of the mail server, unless MAIL_PASSWORD has it. Run it again after a failure, to upgrade,
    or to change something: what you leave out stays as it is.
    """
    name = _host_name(host)
    service = _mail_service(mail.strip(), smtp.strip(), smtp_user.strip())
    node_options = _given_options(session, asdict(typed))
    check_name_price(typed.name_price)
    if tls_key and not tls_certificate:
        raise InputError("is for --tls-certificate; give both", path="--tls-key")

    def configure(grid: ServerInstallation) -> None:
        grid.describe(title=title, operator=operator, contact=contact)
        if service:
            question = f"The password of {printable(smtp_user or mail)} at {printable(smtp)}: "
            grid.use_mail(service, os.environ.get(MAIL_PASSWORD) or ask_secret(question, MAIL_PASSWORD))

    if single_host or (not root and SINGLE_HOST.exists()):
        _refuse_options(session, ("root", "tls_certificate"), "is not for a single host")
        grid = _set_up_single_host(session, name, configure, owner.strip(), node_options, yes=yes)
    else:
        grid = _prepare_server(session, name, root, ("owner", *node_options))
        grid.use_certificate(tls_certificate, tls_key)
        configure(grid)
        _start_server(session, grid, open_firewall=typed.open_firewall, yes=yes)
    if service:
        session.note(f"A test message went to {mail.strip()}.")
    elif not grid.notifies:
        session.note("Nobody gets mail yet: run this again with --mail and --smtp.", Style.WARNING)


def _set_up_single_host(
    session: Session,
    host: str,
    configure: Callable[[ServerInstallation], None],
    owner: str,
    node_options: dict[str, Any],
    *,
    yes: bool,
) -> ServerInstallation:
    from ....directory._checks import name_problems
    from ._single_host import set_up
    from ._single_host_files import SingleHost

    if owner:
        InputError.raise_if_any(list(name_problems(owner, "--owner")))
    elif not SINGLE_HOST.exists():
        raise InputError("is needed: choose your user name, as in --owner alice", path="--owner")
    _require_root()
    for library in ("uvicorn", "dns"):
        require_library("a server", library, "server")
    grid = SingleHost(host)
    configure(grid)
    set_up(session, grid, owner, node_options, yes=yes)
    return grid


def _prepare_server(session: Session, host: str, root: str, options: Iterable[str]) -> ServerInstallation:
    _refuse_options(session, [name for name in options if name != "open_firewall"], "is only for --single-host")
    if root:
        _refuse_options(session, ("open_firewall", "yes"), "has no use with --root, which changes no firewall")
    else:
        _require_root()
    return ServerInstallation(host, Path(root or "/").expanduser().absolute())


def _start_server(session: Session, grid: ServerInstallation, *, open_firewall: bool | None, yes: bool) -> None:
    grid.check()
    files = grid.write()
    grid.enable()
    problem = ""
    if grid.is_here:
        from ._server_firewall import open_server_ports

        blocked = open_server_ports(session, choice=open_firewall, yes=yes)  # a request from here passes all the same
        problem = grid.start() or blocked
    document = {"url": grid.url, "files": list(map(str, files)), "started": grid.is_here, "problem": problem}
    outcome = f"The grid runs. Hand out its address: {grid.url}" if grid.is_here else f"Wrote the files to {grid.root}."
    session.say(document, f"The server runs, but {grid.url} does not answer: {problem}." if problem else outcome)
    if problem:
        session.note(
            f"Check that {grid.host} leads to this machine, and that the ports 443 and 8901 are open.", Style.WARNING
        )
    session.note(
        f"Your secret for logging in is in {grid.path_of(SECRETS)}, all else in {grid.path_of(CONFIGURATION)}."
    )


def _given_options(session: Session, options: dict[str, Any]) -> dict[str, Any]:
    """Return the options that are on the command line, even if with their default values."""
    sources = {name: session.get_parameter_source(name) for name in options}
    return {name: options[name] for name, source in sources.items() if source and source.name == "COMMANDLINE"}


def _refuse_options(session: Session, names: Iterable[str], reason: str) -> None:
    for name in _given_options(session, dict.fromkeys(names)):
        raise InputError(reason, path=f"--{name.replace('_', '-')}")


def _require_root() -> None:
    if os.geteuid():
        raise PermissionDenied("this writes to /etc and starts a service: run it with sudo")


def _host_name(typed: str) -> str:
    """Return the name of a host as DNS has it. It may be typed as the address of a page."""
    name = re.sub(r"^https?://|\.?/?$", "", typed.strip().lower())
    try:
        name = name if name.isascii() else name.encode("idna").decode()
    except UnicodeError:
        name = ""
    if not rules.is_host_name(name):
        raise InputError(f'"{printable(typed)}" is not a name in DNS such as grid.example, without port and path')
    return name


def _mail_service(sender: str, smtp: str, user: str) -> str:
    """Return the URL of the service for mail, without its password; empty if none is asked for."""
    if not (sender or smtp or user):
        return ""
    if not re.fullmatch(r"[^@\s]+@[^@\s]+", sender):
        raise InputError("give the address that mails come from, as grid@example.org", path="--mail")
    if not (found := _SMTP.fullmatch(smtp)):
        raise InputError("give the server that sends the mails, as smtp.example.org or with a port", path="--smtp")
    server = address.parse_address(f"tls://{found['host']}:{found['port'] or _STARTTLS}", path="--smtp")
    query = {"smtp": server.host, "mode": "ssl" if server.port == _TLS else "starttls", "from": sender}
    login = f"{quote(user or sender, safe='')}:{{{MAIL_PASSWORD}}}"
    return f"mailtos://{login}@{server.host}:{server.port}/?{urlencode(query, safe='@')}&to={{address}}"
