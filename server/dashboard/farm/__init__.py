"""The pages of a farmer (``docs/prices.md``).

Begin with `_page`, the page "Farm". `_offer` adds a machine, and `_machines` approves, pauses and removes one. `_form`
edits the farm and its prices, and `_accept` its accept rule.
"""

__all__: list[str] = []
