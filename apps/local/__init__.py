"""What operations read and write on the customer's computer. Begin with `_files`.

_files          finds and reads Compose files and order files
_sources        what they can use beside their content: variables, local files, logins and certificates
_stored_logins  the logins at registries that podman and docker have stored
_old_project    what becomes of the mounts of the old containers, which `_docker` reads
_survey         the sizes and the owners of their files
_tar_streams    the archives in which files go to a node
_copies         puts the files in place that come from a node
"""

__all__: list[str] = []
