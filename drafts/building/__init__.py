"""Builds the images of a Compose file on the customer's computer, for a registry or an upload.

See ``docs/build.md``.

_choice       which services are built, and where their images go; begin here
_context      the files of a build: their fingerprint, by which unchanged code is known, and their copy for the builder
_key_files    which of these files, and of those in copied folders, have keys
_dockerfile   what a Dockerfile copies, and where to
_jobs         builds and checks an image, and pushes or saves it
_saved        reads a saved image, for its upload; _code_volume orders the space for that
_folders      prepares a large mounted folder for that, too; _digests tells which of its files have changed
_builder      runs docker or podman; _short_names lets podman search Docker Hub
_names        the addresses of built images, which carry that fingerprint
"""

__all__: list[str] = []
