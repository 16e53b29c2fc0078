"""Small modules that several folders share. They import only `errors` and each other. Import each by its name."""

__all__: list[str] = []
