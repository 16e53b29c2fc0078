"""The images that customers upload in place of a registry (``docs/build.md``).

`_store` keeps them in the code volume of an app, and `_volume` reports which it has. `_loading` gives them to podman.
They arrive through ``ssh/_uploading``.
"""

__all__: list[str] = []
