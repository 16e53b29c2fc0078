"""The options that ``setup`` takes for the node of a single host."""

from dataclasses import dataclass
from typing import Annotated

from typer import Option

from ..farmer._node_options import OVERCOMMIT, NodeOptions

_POOL = "One disk for all new volumes and roots. A new host gets most of its free disk; a larger size enlarges it."


@dataclass(frozen=True, kw_only=True)
class SingleHostOptions(NodeOptions):
    """The node options of ``setup --single-host``, with defaults for a small machine without a storage pool."""

    overcommit: Annotated[int, Option(metavar="N", min=1, max=100, help=OVERCOMMIT)] = 4
    root_size: Annotated[str, Option(metavar="SIZE", help="The root file system of each container.")] = "1GiB"
    pool: Annotated[str, Option(metavar="SIZE|none", help=_POOL)] = ""
