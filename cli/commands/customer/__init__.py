"""The commands of customers: ``up``, ``down``, ``stop``, ``run``, ``reservation``, ``workload`` and ``explain``.

Each has the module of its name; modules with a longer name have more of its verbs, or its helpers. Begin with
``_up.py``. What several of them share is in ``cli/reservations/``.
"""

__all__: list[str] = []
