"""Reads the host names that people type, and derives one from the name of an app (``docs/domains.md``)."""

import re
from unicodedata import category, normalize

from ..common.words import brief
from ..errors import InputError
from ..rules import is_host_name

SCHEME = re.compile(r"^https?://", re.IGNORECASE)
_MAX_INPUT_LENGTH = 1000
_MAX_LABEL_LENGTH = 63
_NOT_IN_NAMES = {
    "*": "has a wildcard; publish each name by itself",
    "/": "has a path; a name leads to one container as a whole",
    ":": "has a port; visitors always use that of HTTPS",
}


def web_name(text: str) -> str:
    """Return a label or a host name in lowercase ASCII: ``xn--chre-7qa.example`` for ``https://Chöre.example/``."""
    if not text.strip():
        return ""
    bare = (
        SCHEME.sub("", normalize("NFKC", text[:_MAX_INPUT_LENGTH].strip())).removesuffix("/").removesuffix(".").lower()
    )
    name = ".".join(map(_in_ascii, bare.split(".")))
    if re.fullmatch("[0-9]+", name):
        raise InputError(f'"{brief(name, 40)}" looks like a port, but this is the place of the name')
    if not is_host_name(name if "." in name else f"{name}.example"):
        usual = f"is not a name: use up to {_MAX_LABEL_LENGTH} letters, digits and inner hyphens"
        usual += ", as choir or www.choir.example"
        reason = next((reason for sign, reason in _NOT_IN_NAMES.items() if sign in bare), usual)
        raise InputError(f'"{brief(text.strip(), 80)}" {reason}')
    return name


def _in_ascii(label: str) -> str:
    """Encode a label as browsers do. Python's codec follows IDNA 2003, which turns ß into ss."""
    is_foreign = not label.isascii() and all(sign == "-" or category(sign)[0] in "LMN" for sign in label)
    return f"xn--{label.encode('punycode').decode()}" if is_foreign and label == label.strip("-") else label


def label_from(name: str) -> str:
    """Derive a DNS label from the name of a reservation. It can be empty."""
    plain = normalize("NFKD", name[:_MAX_INPUT_LENGTH]).encode("ascii", "ignore").decode().lower()
    return re.sub("[^a-z0-9]+", "-", plain).strip("-")[:_MAX_LABEL_LENGTH].rstrip("-")
