"""The pages that change an app, or roll it back.

Begin with `_page`. `_form` reads the changes, and `_review` shows their `_diff` and price to everybody who signs.
`_compose` takes a pasted Compose file instead, and `_services` updates, recreates, stops and starts.
`_devices` adds and removes WireGuard peers. `_backups` words what a revision does to backups.
"""

__all__: list[str] = []
