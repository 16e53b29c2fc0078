"""The files that a customer has sent for one volume, whether they were sealed or uploaded."""

from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import NamedTuple, Self

from ....rules import EmbeddedFile
from ....rules.reservation._files import FileVersion, describe_file


class SentFiles(NamedTuple):
    """The files that the customer has sent for a volume. All paths are relative to the volume."""

    versions: Mapping[str, FileVersion]
    read: Callable[[str, FileVersion], Iterator[bytes]]  # yields the content of one
    folders: Sequence[str] = ()  # the empty ones

    @classmethod
    def of(cls, files: Mapping[str, EmbeddedFile], folders: Sequence[str] = ()) -> Self:
        """Return files that are in memory."""
        versions = {path: describe_file(file) for path, file in files.items()}
        return cls(versions, lambda path, _version: iter([files[path].content]), folders)

    @property
    def digests(self) -> dict[str, str]:
        return {path: version.digest for path, version in self.versions.items()}
