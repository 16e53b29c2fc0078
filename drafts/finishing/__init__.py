"""The last steps before the server sees a draft: checks its images, and seals its secrets.

Begin with `finish` in `_build`. `_images` asks registries through `_registry`, and `_sealing` encrypts secrets for
their nodes. `_secret_digests` lets a later revision recognise the secrets that did not change. `_compose_adapter`
presents a Compose project as an order file, so that both take the same steps.
"""

__all__: list[str] = []
