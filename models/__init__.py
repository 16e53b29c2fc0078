"""The models: TOML files, one per family of documents. They are data; ``schema`` reads them.

`FOLDER` is the folder they are in, for `workloadmanager.schema.Registry.add_folder`. `UNITS` has the units of sizes.
"""

from collections.abc import Mapping
from pathlib import Path

__all__ = ["FOLDER", "UNITS"]

FOLDER = Path(__file__).parent
"""The folder of the model files, wherever the package is installed."""

UNITS: Mapping[tuple[str, str], str] = {
    ("tfgrid.workloads.reservation.container.capacity.1", "memory"): "MiB",
    ("tfgrid.workloads.reservation.volume.1", "size"): "GiB",
    ("tfgrid.workloads.reservation.zdb.1", "size"): "GiB",
}
"""The units of sizes in a reservation, by model and field. They are not in the models, whose md5 must not change."""
