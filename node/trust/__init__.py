"""Verifies that customers have signed what this node runs."""

__all__: list[str] = []
