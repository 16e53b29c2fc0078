"""A file that is far too large is refused by its name, and not read into the memory."""

import tracemalloc

import pytest

from workloadmanager.apps.local._files import open_files, read_project
from workloadmanager.cli._files import read_text
from workloadmanager.drafts import Choices
from workloadmanager.errors import InputError


def read_app(files=(), env_files=()):
    return read_project(open_files(files, {}, env_files), Choices(name="shop"), {})


@pytest.mark.parametrize(
    ("name", "read"),
    [
        ("compose.yaml", read_app),
        ("compose.override.yaml", read_app),
        (".env", read_app),
        ("other.env", lambda: read_app(env_files=["other.env"])),
        ("order.yaml", lambda: read_app(["order.yaml"])),
        ("order.json", lambda: read_text("order.json")),
    ],
)
def test_a_file_of_three_gigabytes_is_refused_with_a_limit(name, read, tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)
    (tmp_path / "compose.yaml").write_text("services: {web: {image: nginx}}")
    with (tmp_path / name).open("ab") as file:
        file.truncate(3 * 10**9)
    tracemalloc.start()
    try:
        with pytest.raises(InputError, match=rf"{name}.* is larger than \d+ [KM]iB"):
            read()
        assert tracemalloc.get_traced_memory()[1] < 100 * 2**20
    finally:
        tracemalloc.stop()
