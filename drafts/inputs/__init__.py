"""Reads what a customer writes: order files, requirements and names.

Begin with `_spec`, which all readers make. `_order_spec` makes it from an `_order_file`, which uses `_syntax` (YAML,
TOML, JSON), `_options`, `_variables` and `_site_syntax`. `_requirements_spec` makes it from `_requirements`, an order
without a file. `_defaults` fills in ids and addresses, and `_lookup` finds users, farms, nodes and workloads by name.
"""

__all__: list[str] = []
