"""What a reservation costs, what was paid, and what is owed back (``docs/paying.md``).

Begin with `_prices`, which applies the tariffs of farms. `_shares` prices what a revision adds, and `_due` says what is
unpaid now. `_bills` lists everything that was bought; `_refunds` and `_payments` are computed from these bills,
and `_earnings` from the payments.
"""

__all__: list[str] = []
