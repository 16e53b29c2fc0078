"""The commands, with a module for each noun. Each is imported only when its command is used."""

__all__: list[str] = []
