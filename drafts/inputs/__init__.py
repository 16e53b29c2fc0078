"""Reads what a customer writes: order files, requirements and names.

Begin with `_order_file`, which uses `_syntax` (YAML, TOML, JSON), `_options`, `_variables` and `_site_syntax`.
`_requirements` describes an order without a file. `_defaults` fills in ids and addresses, and `_lookup` finds users,
farms, nodes and workloads by name.
"""

__all__: list[str] = []
