"""The files that are copied into containers, and what programs write outside of their volumes.

Begin with `_copies`. `_handover` takes them along when their folder becomes a volume.
"""

__all__: list[str] = []
