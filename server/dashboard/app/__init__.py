"""The list of a user's apps, and the pages of one app.

Begin with `_page`, whose cards come from `_payments`, `_versions` and `_logs`. `_sign` has the pages that ask for a
signature, and `_actions` those that need only a login. `_list` is the page "Apps".
"""

__all__: list[str] = []
