"""What the commands about reservations share: signing, waiting, and output about money, names and access.

No command is declared here; they are in ``cli/commands/customer/``. Begin with `Run` in ``_changing.py``, which shows
a plan of `apps`, asks, and applies it. ``_confirming.py`` and ``_revision_signing.py`` check that signers sign what
they saw.
"""

__all__: list[str] = []
