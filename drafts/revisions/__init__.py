"""Writes the next revision of a reservation (``docs/deploy.md``).

Begin with `_base`, which reads what runs now. The new data comes from a file (`_matching`, `_sites`), from single
changes (`_edits`, `_mounts`, `_devices`, `_stopping`) or from an earlier revision (`_rollback`). `_propose` writes the
text to sign, and gets its plan and price from a dry run. `_data` adds what it does to data. `_entries` has the
typed containers and volumes that all of them work on.
"""

__all__: list[str] = []
