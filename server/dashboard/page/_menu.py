"""The menu of every page: Apps, Order and Grid, and Farm for farmers."""

from typing import NamedTuple

from ....rules.lifecycle._task_kinds import TASK_KINDS
from ._site import PageRequest

FARMERS_TASKS = frozenset(name for name, kind in TASK_KINDS.items() if kind.owner == "farmer")
"""The tasks that Farm lists. Apps has all others."""


class MenuEntry(NamedTuple):
    """A link to one page in the dashboard's navigation menu."""

    path: str
    name: str
    icon: str = ""
    number: int = 0  # of its open tasks


class Menu(NamedTuple):
    """The dashboard's navigation: the links of the main menu, and those of the submenu Grid."""

    main: list[MenuEntry]
    grid: list[MenuEntry]


def menu_of(page: PageRequest) -> Menu:
    """Return the menu, with the number of open tasks on each page."""
    of_farm = sum(each.number for each in page.tasks if each.does in FARMERS_TASKS)
    of_apps = sum(each.number for each in page.tasks) - of_farm
    order, farm = ("New app", "Machines") if page.has_private_farm else ("Order", "Farm")
    main, grid = plain_menu(page, of_apps, page.attention.urgent, order)
    return Menu([MenuEntry("/farm", farm, "node", of_farm), *main] if page.is_farmer else main, grid)


def plain_menu(page: PageRequest, of_apps: int = 0, urgent: int = 0, order: str = "Order") -> Menu:
    """Return the menu without making a call, so that an error page can have it."""
    main = [MenuEntry("/order", order, "plus"), MenuEntry("/now", "Grid", "network")]
    grid = [
        MenuEntry("/now", "Now", number=urgent),
        MenuEntry("/reservations", "Reservations"),
        MenuEntry("/nodes", "Nodes"),
        MenuEntry("/people", "People"),
        *([MenuEntry("/health-checks", "Health")] if page.sees_nodes else []),
    ]
    return Menu([MenuEntry("/apps", "Apps", "container", of_apps), *main] if page.caller.tid else main, grid)
