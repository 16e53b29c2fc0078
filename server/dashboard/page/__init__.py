"""What several pages share.

Begin with `PageRequest` in `_site`: a page gets one, and makes its calls through ``page.calls``. `_draft_manager` is
the manager that pages give to `drafts`. Most other modules describe one side of a reservation, such as its `_state`,
`_history` or `_money`.
"""

__all__: list[str] = []
