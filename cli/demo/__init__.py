"""The two demos: the life of one reservation in a terminal, and a simulated grid for the dashboard.

Begin with `DemoScenario.run` in ``_story.py``, which lists the steps of ``workloadmanager demo``. ``_grid.py`` runs
``demo --web`` with the users, farms and reservations of ``demo.toml``.
"""

__all__: list[str] = []
