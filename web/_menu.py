"""The menu of every page: Apps, Order and Grid, and Farm for farmers."""

from typing import NamedTuple

from ._site import PageRequest

FARMERS_TASKS = frozenset(
    ("sign_farmer", "sign_extend_paid", "sign_change_paid", "refund", "nodes_approve", "node_offline")
)
"""The tasks that Farm lists. Apps has all others."""


class Entry(NamedTuple):
    """A page in the menu."""

    path: str
    name: str
    icon: str = ""
    number: int = 0  # how many things wait there


class Menu(NamedTuple):
    """The main menu, and the pages under Grid."""

    main: list[Entry]
    grid: list[Entry]


def menu_of(visit: PageRequest) -> Menu:
    """Return the menu, with how many things wait on each page."""
    of_farm = sum(each.number for each in visit.tasks if each.does in FARMERS_TASKS)
    of_apps = sum(each.number for each in visit.tasks) - of_farm
    main, grid = plain_menu(visit, of_apps, visit.attention.urgent)
    return Menu([Entry("/farm", "Farm", "node", of_farm), *main] if visit.is_farmer else main, grid)


def plain_menu(visit: PageRequest, of_apps: int = 0, urgent: int = 0) -> Menu:
    """Return the menu without making a call, as a page that tells of a failure needs it."""
    main = [Entry("/order", "Order", "plus"), Entry("/now", "Grid", "network")]
    grid = [
        Entry("/now", "Now", number=urgent),
        Entry("/reservations", "Reservations"),
        Entry("/nodes", "Nodes"),
        Entry("/people", "People"),
        *([Entry("/health-checks", "Health")] if visit.sees_nodes else []),
    ]
    return Menu([Entry("/apps", "Apps", "container", of_apps), *main] if visit.caller.tid else main, grid)
