"""The calls as methods, for annotations.

Type checkers read the methods in ``calls.pyi``, which ``make stubs`` writes from the declarations of the calls.
"""

from typing import Protocol


class CallMethods(Protocol):
    """The protocol, for type checkers, of an object that has each API call of the workload manager as a method."""
