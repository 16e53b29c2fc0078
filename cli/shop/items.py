"""The calls of the package: each is an actor, and its docstring declares the arguments and the reply."""

from __future__ import annotations

from concurrent.futures import Future

from workloadmanager.actors import Access, CallActor
from workloadmanager.bcdb import Transaction

COLLECTION = "shop_item"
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

    def shop_add_item(self, *, name: str, price: float = 0.0) -> Future[object]:
        """Submit the item to the store. The reply is sent when it is on the disk."""
        schema = self._context.registry.get(MODEL)
        item = schema.new(name=name, price=price)

        def keep(transaction: Transaction) -> object:
            item.number = transaction.next_number(COLLECTION)
            transaction.put_document(COLLECTION, item.number, schema.encode(item))
            return item

        return self._context.store.submit(keep)


class ShopItems(CallActor):
    """List the items, in the order in which they were stored.

    ```in
    ```

    ```out
    items = (LO) !tfgrid.shop.item.1
    ```
    """

    _access = Access.session

    def shop_items(self) -> object:
        """Read all items."""
        schema = self._context.registry.get(MODEL)
        with self._context.store.read() as reader:
            return self._output.new(items=[schema.decode(body) for _, body in reader.documents(COLLECTION)])
