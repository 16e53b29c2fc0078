"""The pages about the backups of an app. Begin with `_page`, which lists and restores them; `_setup` turns them on."""

from typing import TYPE_CHECKING

from ....common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ._page import backups_page
    from ._setup import setup_page
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["backups_page", "setup_page"]
