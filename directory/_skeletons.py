"""How a name looks: its invisible characters (PRECIS, RFC 8264), and its skeletons (Unicode's UTS #39).

Names with the same skeleton are confusable. The libraries are slow to import, and rarely needed.
"""

import re
import unicodedata
from functools import cache, lru_cache

_REVISION = 1  # raise it when `skeletons` changes, so that stores index their names anew
_BLANKS = "\u200c\u200d\u115f\u1160\u3164\uffa0\u2800\ufffc\U0001d159"
"""Joiners, fillers and blank symbols, which PRECIS does not count as ignorable."""
_SHAPERS = r"(?<=(.))[\u180b-\u180d\u180f\u200c\u200d\ufe00-\ufe0f\U000e0100-\U000e01ef]{1,2}(\u20e3)?"
"""Joiners and variation selectors, with the character before them, and the keycap after them if there is one."""
_UNSHAPED = ("LATIN", "GREEK", "CYRILLIC")
_HIDDEN_MARKS = r"(?<=[ijl])\u0307+|(?<=([\u0300-\u036f]))\1+"
"""A dot above a letter that has one, and an accent on top of the same one."""


def first_invisible(name: str) -> str:
    """Return the first character of a name that cannot be seen; empty if there is none.

    Joiners and variation selectors are fine where they shape a letter, as in Persian and Sinhala, or an emoji.
    """

    def unless_it_shapes(found: re.Match[str]) -> str:
        is_plain = found[1].isascii() or unicodedata.name(found[1], "").startswith(_UNSHAPED)
        return found[0] if is_plain and not found[2] else ""

    return next(filter(_is_invisible, re.sub(_SHAPERS, unless_it_shapes, unicodedata.normalize("NFC", name))), "")


def skeletons(name: str) -> tuple[str, str]:
    """Return the skeletons of a name: in lower case, and as it is written.

    Both are needed, as names ignore case but looks do not: the Cyrillic Ve looks like B only as a capital.
    """
    seen = "".join(each for each in name if not _is_invisible(each))
    return _skeleton(seen), _skeleton(_prototypes_of(seen))


def skeleton_version() -> str:
    """Return a string that changes whenever skeletons may."""
    from confusable_homoglyphs import __version__  # type: ignore[import-untyped]

    return f"{_REVISION} {__version__}"


def _skeleton(text: str) -> str:
    for _ in range(2):  # a prototype can be a capital, whose lower case has another prototype
        text = _prototypes_of(unicodedata.normalize("NFKC", text).casefold())
    return " ".join(re.sub(_HIDDEN_MARKS, "", text.casefold()).split())


def _prototypes_of(text: str) -> str:
    return unicodedata.normalize("NFD", unicodedata.normalize("NFD", text).translate(_prototypes()))


@cache
def _prototypes() -> dict[int, str]:
    """Return what each confusable character looks like.

    The library lists each pair in both directions, with marks around right-to-left text. A prototype is the side with
    several characters or several look-alikes. Of a pair without others, either will do.
    """
    from confusable_homoglyphs.utils import load  # type: ignore[import-untyped]

    alike = {text: [each["c"] for each in others] for text, others in load("confusables.json").items()}
    table = {}
    for text, (other, *more) in alike.items():
        source = text.strip("\u200e")
        prototype = other.strip("\u200e")
        if len(source) == 1 and not more and (len(prototype) > 1 or len(alike[other]) > 1 or prototype < source):
            table[ord(source)] = prototype
    return table


@lru_cache(4096)
def _is_invisible(character: str) -> bool:
    if character.isascii() or character in _BLANKS:
        return character in _BLANKS
    from precis_i18n import get_profile

    try:
        get_profile("FreeFormClass").enforce(character)
    except UnicodeEncodeError as refusal:  # the other reasons are about visible signs, which names in use have
        return refusal.reason.endswith("precis_ignorable_properties")
    return False
