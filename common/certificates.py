"""Reads from when until when a certificate is valid.

The module ``ssl`` tells that only of a peer's certificate, and ``cryptography`` would take 9 MiB in each idle process.
"""

import re
import ssl
from datetime import datetime

_PEM = re.compile(r"-----BEGIN CERTIFICATE-----.+?-----END CERTIFICATE-----", re.DOTALL)
_TIME = rb"(?:\x17\r|\x18\x0f)(\d{12,14})Z"  # a UTCTime or a GeneralizedTime
_VALIDITY = re.compile(b"0." + _TIME + _TIME, re.DOTALL)  # in DER, a sequence of two times


def read_validity(pem: str) -> tuple[datetime, datetime] | None:
    """Return ``notBefore`` and ``notAfter`` of the first certificate in a text; None if they are not found."""
    first = _PEM.search(pem)
    found = first and _VALIDITY.search(ssl.PEM_cert_to_DER_cert(first[0]))
    return (_read_time(found[1]), _read_time(found[2])) if found else None


def _read_time(digits: bytes) -> datetime:
    with_century = f"20{digits.decode()}"[-14:]  # of the form 20261222120000
    return datetime.strptime(f"{with_century}+0000", "%Y%m%d%H%M%S%z")
