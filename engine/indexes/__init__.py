"""Documents that are derived from all reservations, so that a call does not have to read them all.

Start with `_updates`, which keeps them up to date. `_ledger` has what farms have earned, and `_borrowers` the customers
whose reservations depend on each other.
"""

__all__: list[str] = []
