"""The actors of the calls about users, farms and nodes (``docs/reference/directory.md``).

They check the caller's rights, and leave storage to the phonebook and the directory in the folder above. Start with
`_base`, then `users`.
"""

__all__: list[str] = []
