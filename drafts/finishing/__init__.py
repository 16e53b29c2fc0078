"""The last steps before the server sees a draft: checks its images, and seals its secrets.

`plan` takes them. `_images` asks registries through `_registry`, with the logins of `_sources`. `_sealing` encrypts
secrets for their nodes, and `_secret_digests` lets a later revision recognise those that did not change.
"""

__all__: list[str] = []
