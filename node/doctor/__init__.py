"""The checks of ``node doctor``: whether this machine can be a node, and how to fix what it lacks.

Begin with `examine` in `_machine`. `_container` starts a test container, and `_gateway` has the checks for gateways.
`_single_host` has those that ``setup --single-host`` runs before it installs anything.
"""

__all__: list[str] = []
