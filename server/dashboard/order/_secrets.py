"""Keeps secrets out of the HTML of the order form.

Between two pages, they travel in the hidden field ``kept``, encrypted with a key of the server. It decrypts them
only for the same user.
"""

import re
from collections.abc import Iterator, Mapping
from contextlib import suppress

import msgspec
from nacl.encoding import URLSafeBase64Encoder
from nacl.exceptions import CryptoError
from nacl.secret import SecretBox
from starlette.datastructures import QueryParams

VARIABLE = "variable."
"""The prefix of the fields for the variables of a Compose file."""

_Content = tuple[str, list[tuple[str, str]]]  # the owner, and the secret fields


def is_secret(field: str) -> bool:
    """Return whether a form field can contain a secret."""
    return field in ("secrets", "file", "digest_key") or field.startswith(VARIABLE)


def read_digest_key(fields: QueryParams) -> bytes:
    """Return the secret that ``order.js`` adds to a pasted file. A browser without the customer's key sends none."""
    text = fields.get("digest_key", "")
    return bytes.fromhex(text) if re.fullmatch("[0-9a-f]{64}", text) else b""


def boxed(fields: QueryParams, owner: str, key: bytes) -> str:
    """Encrypt the secret fields for one user; return "" if they are all empty."""
    hidden = [(name, value) for name, value in fields.multi_items() if is_secret(name)]
    if not any(value for _, value in hidden):
        return ""
    return SecretBox(key).encrypt(msgspec.msgpack.encode((owner, hidden)), encoder=URLSafeBase64Encoder).decode()


def without_secrets(fields: QueryParams, owner: str, key: bytes) -> list[tuple[str, str]]:
    """Return the fields for a hidden form, with the secret ones encrypted in ``kept``."""
    shown = [(name, value) for name, value in fields.multi_items() if not is_secret(name) and name != "kept"]
    return [*shown, ("kept", boxed(fields, owner, key))]


def after_login(fields: QueryParams, key: bytes) -> list[tuple[str, str]]:
    """Return the hidden fields with which the login page resumes an order after a session has expired."""
    owner = fields.get("owner", "")
    passed = without_secrets(with_secrets(fields, owner, key), owner, key)
    return [*(each for each in passed if each[0] != "do"), ("do", "review")]


def with_secrets(fields: QueryParams, owner: str, key: bytes) -> QueryParams:
    """Return the fields, with the decrypted value for each secret that was not typed again."""
    kept = QueryParams()
    with suppress(CryptoError, ValueError):  # it is missing or damaged
        content = SecretBox(key).decrypt(fields.get("kept", "").encode(), encoder=URLSafeBase64Encoder)
        whose, hidden = msgspec.msgpack.decode(content, type=_Content)
        kept = QueryParams(hidden if whose == owner else [])
    texts = iter(kept.getlist("secrets"))
    merged = []
    for name, value in fields.multi_items():
        if name == "secrets":
            merged.append((name, "\n".join(_filled(value, dict(_assigned(next(texts, "")))))))
        else:
            merged.append((name, value or kept.get(name, "") if name.startswith(VARIABLE) else value))
    return QueryParams([*merged, *(each for each in kept.multi_items() if each[0] not in fields)])


def names_only(text: str) -> str:
    """Return lines with ``NAME=VALUE`` without their values."""
    return "\n".join(f"{name}=" for name, _ in _assigned(text))


def _assigned(text: str) -> Iterator[tuple[str, str]]:
    parts = (line.strip().partition("=") for line in text.splitlines())
    return ((name, value) for name, equals, value in parts if equals)


def _filled(text: str, values: Mapping[str, str]) -> Iterator[str]:
    for line in map(str.strip, text.splitlines()):
        yield line + values.get(line[:-1], "") if line.endswith("=") else line
