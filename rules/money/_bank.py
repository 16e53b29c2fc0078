"""Account numbers (ISO 13616) and creditor references (ISO 11649). Both have two check digits, by modulo 97."""

import re

from ...errors import InputError

MAX_HOLDER_LENGTH = 70  # of the name in a transfer

_IBAN = re.compile(r"[A-Z]{2}[0-9]{2}[A-Z0-9]{11,30}")
_REFERENCE = re.compile(r"RF[0-9]{13,22}")
_RANDOM_DIGITS = 10  # of a reference; the customer's threebot id follows them
_TYPING_ERROR = "has wrong check digits; look for a typing error"


def read_iban(text: str, path: str = "iban") -> str:
    """Return an IBAN in upper case and without spaces. Raise `InputError` for an invalid one."""
    iban = _compact(text).removeprefix("IBAN").removeprefix(":")
    if not _IBAN.fullmatch(iban):
        raise InputError("must be an IBAN, such as BE68 5390 0754 7034", path=path)
    if _compute_remainder(iban) != 1:
        raise InputError(_TYPING_ERROR, path=path)
    return iban


def make_reference(tid: int, random: int) -> str:
    """Return the reference of a customer, from a number that no other grid has for her."""
    digits = f"{random % 10**_RANDOM_DIGITS:0{_RANDOM_DIGITS}}{tid}"
    check = 98 - _compute_remainder(f"RF00{digits}")
    return f"RF{check:02}{digits}"


def is_reference(text: str) -> bool:
    """Return whether a text has the form of a customer's reference, whatever its check digits."""
    return bool(_REFERENCE.fullmatch(_compact(text)))


def read_reference(text: str, path: str = "reference") -> tuple[str, int]:
    """Return a reference without spaces, and the threebot id in it. Raise `InputError` for an invalid one."""
    if not is_reference(text):
        raise InputError("must be the customer's reference: RF and 13 to 22 digits", path=path)
    reference = _compact(text)
    if _compute_remainder(reference) != 1:
        raise InputError(_TYPING_ERROR, path=path)
    return reference, int(reference[len("RF00") + _RANDOM_DIGITS :])


def group_in_fours(code: str) -> str:
    """Return an IBAN or a reference as it is printed."""
    return " ".join(code[start : start + 4] for start in range(0, len(code), 4))


def _compact(text: str) -> str:
    return re.sub(r"[\s.-]", "", text).upper()


def _compute_remainder(code: str) -> int:
    rotated = code[4:] + code[:4]
    return int("".join(str(int(character, 36)) for character in rotated)) % 97
