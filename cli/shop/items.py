"""The calls of the package: each is an actor, and its docstring declares the arguments and the reply."""

from concurrent.futures import Future

from workloadmanager.actors import Access, CallActor
from workloadmanager.threebot import PackageContext

MODEL = "tfgrid.shop.item.1"


class ShopAddItem(CallActor):
    """Store an item.

    ```in
    name = (S)     # what it is called
    price = (F)    # what it costs
    ```

    ```out
    !tfgrid.shop.item.1
    ```
    """

    _access = Access.session  # clients that are logged in; without this line, only the operator
    _context: PackageContext

    def shop_add_item(self, *, name: str, price: float = 0.0) -> Future[object]:
        """Save the item. The reply is sent when it is on the disk."""
        items = self._context.model(MODEL)
        return items.save(items.new(name=name, price=price))


class ShopItems(CallActor):
    """List the items, in the order in which they were stored.

    ```in
    name = (S)    # only the item with this name
    ```

    ```out
    items = (LO) !tfgrid.shop.item.1
    ```
    """

    _access = Access.session
    _context: PackageContext

    def shop_items(self, *, name: str = "") -> object:
        """Find the items."""
        items = self._context.model(MODEL)
        return self._output.new(items=items.find(name=name) if name else items.find())
