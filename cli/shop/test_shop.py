"""Run the package in this process, on a store in memory."""

from pathlib import Path
from typing import Any

import workloadmanager


def test_an_item_is_stored_and_listed() -> None:
    wm: Any  # type checkers know only the calls of the workload manager itself
    with workloadmanager.start(path=":memory:", packages=[Path(__file__).parents[1]]) as wm:
        assert wm.packages["shop"].status == "running", wm.packages["shop"].reason
        assert wm.shop_add_item(name="tea", price=2.5).id == 1
        assert [(item.name, item.price) for item in wm.shop_items().items] == [("tea", 2.5)]
