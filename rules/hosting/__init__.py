"""What containers, networks and public names may say, and how revisions differ.

Begin with `_signed_text`, which reads the fields that the models do not have. `_option_checks`, `_networks` and
`_sites` check options, networks and public names, and `_offers` whether nodes take them. `_plan` compares revisions.
`_data_layout` says which data a revision moves.
`_registries` and `_uploads` say where images come from.
"""

__all__: list[str] = []

from typing import TYPE_CHECKING

from ...common.lazy_names import import_on_use

if TYPE_CHECKING:  # what an order without options or revisions does not need
    from ._backup_checks import check_backups
    from ._option_checks import check_options
    from ._plan import check_plan, find_highest_id, plan_of
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = ["check_backups", "check_options", "check_plan", "find_highest_id", "plan_of"]
