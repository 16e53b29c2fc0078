"""What ``setup`` and ``node join`` need of systemd: writing units, and starting them."""

import os
import re
import subprocess
from collections.abc import Iterable, Mapping
from pathlib import Path

from ...errors import Unavailable, printable

UNITS = Path("/etc/systemd/system")


def has_systemd() -> bool:
    """Return whether systemd runs this machine."""
    return Path("/run/systemd/system").is_dir()


def systemctl(verb: str, *units: str) -> None:
    """Run a command of systemctl. Raise `Unavailable` if it fails."""
    done = run("systemctl", verb, *units)
    if done.returncode:
        reason = printable(done.stderr.strip().partition("\n")[0].rstrip("."))
        advice = f"; journalctl -u {units[0]} says why" if units else ""
        raise Unavailable(f"systemctl {verb} failed: {reason}{advice}")


def is_active(unit: str) -> bool:
    """Return whether the process of a unit runs. It does not while systemd waits to restart it."""
    return run("systemctl", "is-active", "--quiet", unit).returncode == 0


def authority_variables() -> dict[str, str]:
    """Return the variables of this process that name a private certificate authority. Services need them too."""
    names = [name for name in ("SSL_CERT_FILE", "SSL_CERT_DIR") if os.environ.get(name)]
    return {name: str(Path(os.environ[name]).absolute()) for name in names}


def format_environment(variables: Mapping[str, str]) -> str:
    """Return the lines of a unit that set some variables."""
    return "".join(f"Environment={quote_value(f'{name}={value}')}\n" for name, value in variables.items())


def format_command(argv: Iterable[str]) -> str:
    """Return a command as ``ExecStart=:`` takes it."""
    return " ".join(map(quote_value, argv))


def quote_value(word: str) -> str:
    """Quote a value for a unit file."""
    if not re.fullmatch(r"[A-Za-z0-9_@+=:,./-]+", word):
        word = '"{}"'.format(re.sub(r'["\\]', r"\\\g<0>", word))
    return word.replace("%", "%%")


def run(*argv: str) -> subprocess.CompletedProcess[str]:
    """Run a program of the system, and capture its output."""
    return subprocess.run(argv, capture_output=True, text=True, errors="replace", check=False)  # noqa: S603
