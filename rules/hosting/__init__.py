"""What containers, networks and public names may say, and how revisions differ.

Begin with `_signed_text`, which reads the fields that the models do not have. `_option_checks`, `_networks` and
`_sites` check options, networks and public names, and `_offers` whether nodes take them. `_plan` compares revisions.
`_data_layout` says which data a revision moves.
`_registries` and `_uploads` say where images come from.
"""

__all__: list[str] = []
