"""The checks of ``node doctor``: whether this machine can be a node, and how to fix what it lacks.

Begin with `examine` in `_machine`. `_container` starts a test container, and `_gateway` has the checks for gateways.
"""

__all__: list[str] = []
