"""The pages about the backups of an app. Begin with `_page`, which lists and restores them; `_setup` turns them on."""

__all__: list[str] = []
