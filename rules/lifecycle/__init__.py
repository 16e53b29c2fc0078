"""What can happen to a reservation: its states, its events, and what nodes get.

Begin with the table at the end of `_states`; `_engine` applies the `_events` by it. More conditions and effects of the
table are in `_paying`, `_extending`, `_revising`, `_retrying` and `_ending`. `_accept_rules` accepts for farmers,
`_tasks` says who has to act next, and `_handout` builds the workloads for a node's poll.
"""

__all__: list[str] = []
