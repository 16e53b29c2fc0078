"""The images and the large folders that customers upload (``docs/build.md``).

`_store` keeps the images in the code volume of an app, `_folders` the folders, and `_volume` reports which it has.
`_loading` gives them to containers. They arrive through ``ssh/_uploading``.
"""

__all__: list[str] = []
