"""The pages about the whole grid: its reservations, nodes, people and health.

Begin with `_now`, which shows who has to act next. `_front` is the page for visitors without a login, and
`_notifications` has a user's preferences. The other modules are named after their pages.
"""

__all__: list[str] = []
