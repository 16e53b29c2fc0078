"""Builds the images of a Compose file on the customer's computer, and pushes them (``docs/build.md``).

_choice    which services are built, and where their images go; begin here
_context   the fingerprint of the files of a build, by which unchanged code is known
_builder   runs docker or podman
_names     the addresses of built images, which carry that fingerprint
"""

__all__: list[str] = []
