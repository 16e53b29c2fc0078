"""Prices, bills, payments and refunds."""

__all__: list[str] = []
