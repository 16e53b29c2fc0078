"""What reservations compete for: capacity, public names, network names and ports.

The rules see one reservation at a time; these checks compare it with the others in the store. Start with `_checks`,
which runs them when a signature arrives.
"""

__all__: list[str] = []
