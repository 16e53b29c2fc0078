"""The commands of operators, who run and maintain a server and its store.

Begin with ``_serve.py``; ``bcdb`` and ``recovery`` have modules of their names, too. ``_top.py`` declares the short
commands, among them ``doctor``, whose checks are in ``_doctor.py``.
"""

__all__: list[str] = []
