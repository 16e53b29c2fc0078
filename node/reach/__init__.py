"""What reaches past the walls of an app: open ports and shared networks (``docs/internals/node.md``).

Begin with `_reach`, which a container calls as it starts and stops. `_ports` knows who has which port, and
``network/_forwarding`` has their rules. `_members` knows who is in which network, and `_junction` connects them.
"""

__all__: list[str] = []
