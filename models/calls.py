"""The calls as methods, for annotations.

Type checkers read the methods in ``calls.pyi``, which ``make stubs`` writes from the declarations of the calls.
"""

from typing import Protocol


class CallMethods(Protocol):
    """An object that has each documented call as a method."""
