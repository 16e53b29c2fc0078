"""Backups, restores and moves, as orders and revisions (``docs/backups.md``). Begin with `_container`.

    _repository  where snapshots go: a `Destination` gives each reservation a `Repository`, with its `Credentials`
    _store       a store, which is an app that keeps repositories: `list_stores`, and `admit` for a new repository
    _container   the container that takes the backups of an app, and follows its volumes
    _choice      what ``up --backup`` and ``x-workloadmanager`` ask for
    _checks      what backups refuse, leave out, or warn of
    _revisions   `set_backups` and `restore_in_place`
    _app_names   which app a name or a number means
    _lineage     the reservations of one app, of which one runs at a time
    _snapshots   the snapshots that the server knows; `_restic` asks the repository itself
    _originals   the signed text that belongs to a snapshot
    _source      the snapshot that a restore takes
    _copy        the same app on another node
    _moving      the revisions of a move

Only `_choice` and the last four need the customer's private key. Secrets come back through the field ``kept``:
a form gets the copies from `make_draft` or `ProjectDraft.make`, and adds them to its text with `append_copies`. An edit
passes those of `make_copies` as `Edits.kept`.
"""

__all__: list[str] = []
