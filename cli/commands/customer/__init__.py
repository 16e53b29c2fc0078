"""The commands of customers: the verbs of Compose, ``reservation``, ``workload`` and ``explain``.

Each has the module of its name; modules with a longer name have more of its verbs, or its helpers. Begin with
``_up.py``. ``exec`` is beside ``run``, and ``start`` beside ``stop``; ``_services.py`` finds the app that they mean.
What several of them share is in ``cli/reservations/``.
"""

__all__: list[str] = []
