"""The certificates that clients trust."""

import ssl
from pathlib import Path

import truststore

from .greenlets import is_patched


def make_client_context(authority: str | Path | None = None) -> ssl.SSLContext:
    """Return a context that trusts what the system does, ``SSL_CERT_FILE``, and the file of an ``authority``."""
    kind = ssl.SSLContext if is_patched("ssl") else truststore.SSLContext  # under gevent, truststore's setters recurse
    context = kind(ssl.PROTOCOL_TLS_CLIENT)
    context.verify_flags |= ssl.VERIFY_X509_STRICT | ssl.VERIFY_X509_PARTIAL_CHAIN  # as Python's default context
    context.load_default_certs()  # on macOS, only this reads the variable
    if authority:
        context.load_verify_locations(authority)
    return context
