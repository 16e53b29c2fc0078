"""Where the API of an image registry is. A node needs this, and no HTTP library."""

from contextlib import suppress
from ipaddress import ip_address
from urllib.parse import urlsplit


def api_origin(registry: str) -> str:
    """Return the base URL of a registry's API. As in Docker, only a registry on loopback has no TLS."""
    scheme = "http" if is_loopback_url(f"//{registry}") else "https"
    return f"{scheme}://{'registry-1.docker.io' if registry == 'docker.io' else registry}"


def is_loopback_url(url: str) -> bool:
    host = urlsplit(url).hostname or ""
    with suppress(ValueError):
        return ip_address(host).is_loopback
    return host == "localhost"
