"""Writes a customer's files into the volumes of mounted folders, and keeps what programs have made of them.

_delivery  does this for one container at its start; begin here
_mounts    the volumes of that container, and how earlier copies get into them
_merge     decides about each file of one volume
_record    what a volume remembers of that
_sent_files, _staging  the customer's files, and their owners and modes in a volume
_users     whom a container runs as
_joining   adds the files of a service to a volume that has others already
_tree, _contents  read and change files without following a tenant's links
"""

__all__: list[str] = []
