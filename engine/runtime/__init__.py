"""What every call runs on: its actor, its rights, the shared context, and metrics.

Start with `_call`, which turns a class with a docstring into a documented call. `_actor` is the Pykka actor below it,
`_access` decides who may call, and `_context` has what the host provides.
"""

__all__: list[str] = []
