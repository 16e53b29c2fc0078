"""What people are told about an app, given its status. Commands, pages and notifications share these words.

`_labels` names an app and its workloads. `_ends` says how it ends, `_exits` why a program did, and `_reach` who can
get in. `_updates` and `_earlier_versions` explain a failed update, and `_wal` the log files of databases.
"""

__all__: list[str] = []
