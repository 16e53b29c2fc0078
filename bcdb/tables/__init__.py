"""Documents, indexes and queues on ordered tables of bytes. All backends share this code.

Start with `_view`, the interface that a backend provides, and `_keys`, the layout of the rows. `_reader` and
`_transaction` build on them, and `_writer` commits many changes together.
"""

__all__: list[str] = []
