"""The pages on which people order an app.

Begin with `_page`. `_image` and `_compose` are the two forms, and `_form` is their base. `_farm_offers` lists the farms
that can run the order, and `_review` shows what the customer signs. `_again` fills in the form from an earlier app.
`_suggestions` fills in the web address, `_postgres` adds a database, and `_variables` has the fields of a pasted file.
"""

from typing import TYPE_CHECKING

from ....common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ._page import order_page
    from ._secrets import after_login
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["after_login", "order_page"]
