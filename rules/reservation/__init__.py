"""What a reservation is: its case, signers, signatures and resources."""

__all__: list[str] = []
