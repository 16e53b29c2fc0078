"""Restores a snapshot. Begin with `_restoring`; `_transfers` says which folder goes where, and `_writing` writes it."""

__all__: list[str] = []
