"""Reads and changes reservations in the store, for the calls.

Start with `_changes`: it loads a reservation, lets the rules apply an event, and stores the result with its history and
queues. `_reading` is its counterpart for calls that only read.
"""

__all__: list[str] = []
