"""``workloadmanager setup``, which installs a server, or a whole grid on one machine.

Begin with ``_setup.py``. ``_single_host.py`` has the steps for a whole grid, and ``_preparation.py`` checks its machine
and installs packages. The other modules write the files.
"""

__all__: list[str] = []
