"""The pages that change an app, or roll it back.

Begin with `_page`. `_form` reads the changes, and `_review` shows their `_diff` and price to everybody who signs.
`_compose` takes a pasted Compose file instead, and `_services` updates, recreates, stops and starts.
`_devices` adds and removes WireGuard peers, and `_device_list` lists them.
 `_backups` words what a revision does to backups.
"""

from typing import TYPE_CHECKING

from ....common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ._compose import compose_page
    from ._devices import device_page
    from ._page import change_page, rollback_page
    from ._services import services_page, without_logs_page
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["change_page", "compose_page", "device_page", "rollback_page", "services_page", "without_logs_page"]
