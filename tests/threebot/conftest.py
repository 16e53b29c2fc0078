"""The folders of packages, as the tests of the host write them."""

from ..host.conftest import write_echo, write_package

__all__ = ["write_echo", "write_package"]
