"""How workloads and public names are doing."""

__all__: list[str] = []
