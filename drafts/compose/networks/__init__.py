"""Who can reach the services of a Compose file.

_segments     ``networks``, which keep services from each other and from the internet
_publish_key  x-workloadmanager.publish, and --publish
_open_key     x-workloadmanager.open, and --open; the notes on ports that stay closed
_join_key     x-workloadmanager.join, and --join
"""

from ._join_key import read_shared_networks
from ._open_key import read_open_ports
from ._publish_key import read_names
from ._segments import read_segments

__all__ = ["read_names", "read_open_ports", "read_segments", "read_shared_networks"]
