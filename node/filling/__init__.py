"""Writes a customer's files into the volumes of her mounted folders, and keeps what programs have made of them.

Begin with `_mounts`, which does this for one container. `_filling` decides about each file of one volume, and keeps the
record. `_joining` adds the files of a service to a volume that has others already. `_tree` reads and changes files
without following a tenant's links.
"""

__all__: list[str] = []
