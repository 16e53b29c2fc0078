"""The other folders of the package, each imported at the first use of a name in it.

Imports are most of what a short command costs, and help and completion need none of these. So modules that declare
commands import ``rules`` from here, and use it inside their functions. They import types under ``TYPE_CHECKING``,
except for those in the signature of a command, which typer evaluates. From Python 3.15, a dataclass also looks up
the type of a field, so that cannot be a name such as ``rules.ReservationState``.
"""

from importlib import import_module
from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .. import apps as apps
    from .. import bcdb as bcdb
    from .. import client as client
    from .. import drafts as drafts
    from .. import engine as engine
    from .. import host as host
    from .. import models as models
    from .. import rules as rules
    from .. import schema as schema
    from .. import server as server
    from .. import signing as signing
    from .. import threebot as threebot
    from ..common import address as address
else:

    class _Folder:
        """A lazy stand-in for a subpackage or module, which is imported at the first use of a name in it."""

        def __init__(self, name: str) -> None:
            self._name = name

        def __getattr__(self, name: str) -> object:
            return getattr(import_module(f"..{self._name}", __package__), name)

    def __getattr__(name: str) -> _Folder:
        if name.startswith("_"):  # as __path__, which Python asks for
            raise AttributeError(name)
        return _Folder("common.address" if name == "address" else name)
