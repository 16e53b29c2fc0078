"""What the commands about reservations share: signing, waiting, and output about money, names and access."""

__all__: list[str] = []
