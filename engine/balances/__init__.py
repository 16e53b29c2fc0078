"""Prepaid balances in the store (``docs/paying.md``, "Balances"). Start with `_book`.

Unlike the documents of ``derived``, these are never rebuilt: a sum that lacks a reservation would be too high.
"""

__all__: list[str] = []
