"""The checks of a registration or a revision, and the warnings about it (``docs/reference/registration.md``).

Begin with `check_registration` in `_registration`; `_workloads` has its checks of a single workload. `_known` says what
the caller has to look up first, and checks the use of other reservations. `_warnings` finds what is valid but risky.
"""

__all__: list[str] = []
