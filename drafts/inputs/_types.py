"""The type of the plain data that all steps of a draft work on."""

from typing import Any, TypeAlias

Fields: TypeAlias = dict[str, Any]
"""A reservation, or a part of one, as plain data."""
