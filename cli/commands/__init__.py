"""The commands, with a module for each noun. Each is imported only when its command is used.

``customer/``, ``farmer/`` and ``operator/`` have the commands of one role; the modules here are for everybody.
`MODULES` in ``cli/_app.py`` names the module of each command. Begin with ``_user.py``, which is a typical one.
"""

__all__: list[str] = []
