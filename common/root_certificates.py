"""Root certificates for a Python that has none, as that of python.org on a new Mac."""

import ssl


def find_fallback_file() -> str | None:
    """Return certifi's file of root certificates, or None if this Python has the system's."""
    paths = ssl.get_default_verify_paths()
    if paths.cafile or paths.capath:
        return None
    import certifi  # slow to load

    return certifi.where()
