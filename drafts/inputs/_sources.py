"""What the customer's computer adds to a file: variables, local files, registry logins and flags."""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from ..building._key_files import KeyDetector
from ..building._saved import SavedImage
from ..images._checks import RegistryLogins
from ._options import ReadFile, no_files
from ._requirements import Requirements


@dataclass(frozen=True, kw_only=True)
class Sources:
    """The variables and local files that an order file can read. By default there are none."""

    variables: Mapping[str, str] = field(default_factory=dict)  # for ``${NAME}``
    read_file: ReadFile = no_files
    logins: RegistryLogins = field(default_factory=RegistryLogins)
    asks_registries: bool = False  # whether this computer may ask the registries of the images
    saved: Mapping[str, SavedImage] = field(default_factory=dict)  # the images to upload, by address
    customer: Callable[[], int] = lambda: 0  # returns the customer, if the file names none
    requirements: Requirements = field(default_factory=Requirements)  # node, gateway and network, if the file has none
    key_detector: KeyDetector = field(default_factory=KeyDetector)
    digest_key: bytes = field(default=b"", repr=False)  # from a browser, for the digests of sealed values
