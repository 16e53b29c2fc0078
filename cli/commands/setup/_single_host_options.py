"""The options that ``setup`` takes for the node of a single host."""

from dataclasses import dataclass
from typing import Annotated

from typer import Option

from ..farmer._node_options import OVERCOMMIT, NodeOptions


@dataclass(frozen=True, kw_only=True)
class SingleHostOptions(NodeOptions):
    """The options of a node, with defaults for a small machine."""

    overcommit: Annotated[int, Option(metavar="N", min=1, max=100, help=OVERCOMMIT)] = 4
    root_size: Annotated[str, Option(metavar="SIZE", help="The root file system of each container.")] = "1GiB"
