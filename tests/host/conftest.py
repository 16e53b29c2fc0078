"""What the tests of the host share: folders of packages."""

import pytest

MANIFEST = """\
[source]
name = "{name}"
threebot = "tfgrid"
version = "1.0.0"
"""
ECHO = """\
import pykka

class {name}(pykka.ThreadingActor):
    def __init__(self, context):
        super().__init__()
        self._context = context

    def on_receive(self, message):
        return [self._context.package, dict(message)]
"""


@pytest.fixture
def write_package(tmp_path):
    """Write the folder of a package: ``write_package("visits", {"actors/visit.py": "…"}, more="[models]…")``."""

    def write(name, files=None, *, more=""):
        root = tmp_path / "packages" / name
        texts = {"package.toml": MANIFEST.format(name=name) + more, **(files or {})}
        for path, text in texts.items():
            file = root / path
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(text, encoding="utf-8")
        return root

    return write


@pytest.fixture
def write_echo(write_package):
    """Write a package that works: a model, and the call ``<name>_echo``, which answers with its input."""

    def write(name, files=None, *, more=""):
        works = {
            f"actors/{name}_echo.py": ECHO.format(name=f"{name.title()}Echo"),
            "models/thing.toml": f"@url = tfgrid.{name}.thing.1\nname = (S)\n",
        }
        return write_package(name, works | dict(files or {}), more=more)

    return write
