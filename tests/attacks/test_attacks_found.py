"""What fuzzing began with and what it once found: each input is tried again, without a fuzzer."""

from importlib import import_module

import pytest

TARGETS = import_module("fuzz.targets").TARGETS


def inputs():
    """Return each stored input, with its target. The first of each folder is a quick test, the others are a sweep."""
    return [
        pytest.param(
            target,
            file,
            id=f"{target.name}-{folder.parent.name}-{file.name[:40]}",
            marks=[pytest.mark.sweep] if index else [],
        )
        for target in TARGETS.values()
        for folder in (target.corpus, target.found)
        for index, file in enumerate(sorted(folder.iterdir() if folder.is_dir() else ()))
    ]


@pytest.mark.parametrize(("target", "file"), inputs())
def test_an_input_shows_no_fault(target, file):
    """It is taken and comes back the same, or it is refused in plain words and leaves nothing behind."""
    assert file.stat().st_size <= target.longest + 1
    target.function()(file.read_bytes())


@pytest.fixture(scope="module", autouse=True)
def _no_server_is_left():
    """A target keeps its actors from one input to the next."""
    yield
    for name in ("arguments", "frames"):
        import_module(f"fuzz.{name}").stop()
