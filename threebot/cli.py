"""The old import path of the command line, for console scripts of an earlier version."""

from ..cli import main

__all__ = ["main"]
