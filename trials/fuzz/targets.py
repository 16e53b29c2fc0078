"""The fuzz targets by name."""

from importlib import import_module
from pathlib import Path
from typing import NamedTuple

__all__ = ["FOLDER", "TARGETS"]

FOLDER = Path(__file__).resolve().parent


class Target(NamedTuple):
    """A module with ``TestOneInput``, which raises an error for a fault, and its maximum input in bytes."""

    name: str
    longest: int

    @property
    def corpus(self):
        """The folder of the first inputs."""
        return FOLDER / "corpus" / self.name

    @property
    def found(self):
        """The folder of the inputs that have failed."""
        return FOLDER / "found" / self.name

    def function(self):
        """Return the function that takes one input."""
        return import_module(f"fuzz.{self.name}").TestOneInput


SIZES = {"schema_text": 8192, "manifest": 4096, "archive": 8192, "arguments": 4096, "frames": 4096, "compose": 4096}
TARGETS = {name: Target(name, longest) for name, longest in SIZES.items()}
