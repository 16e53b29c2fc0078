"""Encrypts the secrets of a draft for their nodes. Begin with `_sealing`.

`_secret_digests` lets a later revision recognise those that did not change. `_kept` adds the customer's own copies.
"""

__all__: list[str] = []
