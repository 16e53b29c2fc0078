"""The stored objects of packages' models.

Begin with `_model`, which has what packages call. `_layout` makes documents of objects. After a change of a model,
`_migration` indexes them again, and `_meaning` checks that each one still means the same.
"""

__all__: list[str] = []
