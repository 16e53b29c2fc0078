"""Drafts of reservations: from what a customer wants to what can be registered.

The command line makes them on the customer's computer, and the dashboard on the server.
"""

from ._draft import Draft, default_image, draft_of, farms_with_room, is_silent
from ._filling import DATA, PAYING, complete
from ._network import make_network
from ._wish import Container, Wish, image_address, ssh_keys_of, variables_of

__all__ = ["DATA", "PAYING", "Container", "Draft", "Wish", "complete", "default_image", "draft_of", "farms_with_room"]
__all__ += ["image_address", "is_silent", "make_network", "ssh_keys_of", "variables_of"]
