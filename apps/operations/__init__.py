"""The operations on an app. Each ``plan_…`` runs its guards, and attaches the steps of `Plan.apply`.

_deploying orders a file, or changes an app to match it; `_builds` provides its images; begin here
_moving_in gives a new app the data of its old containers
_ordering  what all new reservations share: their place, their plan, and their login at a backup store
_services  stop, start, restart and rollback
_down      stops an app until its next up, or deletes it
_extending asks for a later end
_backups   backup stores, snapshots and repositories
_restore   a snapshot in place, as a new app, or on another node
_move      an app to another node, with its last write; `_copying` orders the copy for both
"""

__all__: list[str] = []
