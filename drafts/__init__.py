"""Drafts of reservations: from what a customer wants to what can be registered.

The command line makes them on the customer's computer, and the dashboard on the server.
"""

from ._app import App, NewOrder, check_order_file
from ._devices import MAX_DEVICE_NAME, Device, devices_in
from ._draft import Draft, draft_of
from ._editing import Edit, Edits, add_device, edit, entrance, may_be_sealed, remove_device, seal_for
from ._file import DATA_MODEL, NAMED, OPTIONS, RESERVATION, own_registry
from ._filling import DATA, PAYING, complete
from ._images import Logins, check_images
from ._keeping import Entry
from ._names import farm_of, gwid_of, node_of, user_of
from ._network import access_of, configuration_of, make_network
from ._nodes import default_image, farms_with_capacity, is_silent
from ._options import files_in
from ._order import Order, Sources
from ._present import Customer, Present, data_in, read_present
from ._project_draft import ProjectDraft
from ._publication import Publication, label_from, port_in, publication_of, web_name
from ._publishing import DnsRecord, Route, dns_records, route_of
from ._requirements import NO_GATEWAY, Container, Part, Requirements, image_address, ssh_keys_of, variables_of
from ._revision import DELETE_DATA, Change
from ._rollback import rollback
from ._syntax import format_of, write_order_text
from ._variables import split_command
from .compose import (
    Choices,
    Folder,
    Pasted,
    Project,
    Reading,
    Service,
    Volume,
    compose_file_in,
    folder_at,
    folder_of,
    is_compose,
    read_compose,
    read_pasted,
    reservation_name,
)

# From wishes:
__all__ = [
    "DATA",
    "PAYING",
    "Container",
    "Draft",
    "Requirements",
    "complete",
    "default_image",
    "draft_of",
    "farms_with_capacity",
]
__all__ += ["check_images", "image_address", "is_silent", "make_network", "ssh_keys_of", "variables_of"]
# From files:
__all__ += ["DATA_MODEL", "NAMED", "OPTIONS", "RESERVATION", "Logins", "Order", "Sources", "files_in", "format_of"]
__all__ += ["own_registry", "write_order_text"]
# From Compose files:
__all__ += ["Choices", "Folder", "Project", "Reading", "Service", "Volume"]
__all__ += ["compose_file_in", "folder_at", "folder_of", "is_compose", "read_compose", "reservation_name"]
# From forms:
__all__ += ["Part", "Pasted", "ProjectDraft", "Route", "label_from", "port_in", "read_pasted", "route_of"]
__all__ += ["split_command"]
# From a file to what runs, on the first day and on later ones:
__all__ += ["App", "Change", "Customer", "NewOrder", "Present", "check_order_file", "read_present", "rollback"]
__all__ += ["access_of", "data_in"]
# Changes without a file, and devices:
__all__ += ["DELETE_DATA", "Edit", "Edits", "Entry", "edit", "may_be_sealed", "seal_for"]
__all__ += ["MAX_DEVICE_NAME", "Device", "add_device", "configuration_of", "devices_in", "entrance", "remove_device"]
# Publishing:
__all__ += ["NO_GATEWAY", "DnsRecord", "Publication", "dns_records", "publication_of", "web_name"]
# Names:
__all__ += ["farm_of", "gwid_of", "node_of", "user_of"]
# Released names, which go on working:
__all__ += ["Wish", "farms_with_room"]

Wish, farms_with_room = Requirements, farms_with_capacity
