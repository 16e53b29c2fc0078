"""The template of ``workloadmanager package new``, which copies these files.

It is a small package with a model (``item.toml``), two calls (``items.py``) and a test. Begin with its ``README.md``.
`FILES` in ``cli/commands/_package.py`` says where each file goes.
"""

__all__: list[str] = []
