"""The pages about prepaid balances: `_statement` for both parties, and one module for each of them."""

__all__: list[str] = []
