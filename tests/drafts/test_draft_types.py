"""The type checks find a wrong key in the code that writes revisions."""

import re
import shutil
import subprocess
import sys
from importlib.resources import files

import pytest

pytestmark = pytest.mark.process

FUNCTION = "def planted(present: RevisionBase, data: RevisionFields, service: ContainerEntry) -> None:"
FOUND_BY_MYPY = {
    'print(present.current.data["containers"][0]["capacity"]["memroy"])': "typeddict-item",
    'print(present.current.volumes[1].fields["flist"])': "typeddict-item",
    'service.options["stoped"] = True': "typeddict-unknown-key",
    'service.options["attempt"] = "1"': "typeddict-item",
    'data["pubilsh"] = []': "typeddict-unknown-key",
    'data["options"].append({})': "typeddict-item",
    'data["options"].append(service.options)': "arg-type",
}
FOUND_BY_THE_SCRIPT = {
    'print(service.options.get("nmae"))': "unknown-key",
    'print("bakcup" in service.options)': "unknown-key",
    'print(service.options["name"])': "optional-key",
    'service.options["pull"] += 1': "optional-key",
    'service.options.pop("restore")': "optional-key",
    'print(present.current.of("volumes")[1].fields["size"])': "untyped-key",
}


@pytest.mark.long
def test_each_wrong_key_that_is_planted_in_a_copy_of_the_rollback_is_reported(repository, tmp_path):
    mistakes = FOUND_BY_MYPY | FOUND_BY_THE_SCRIPT
    package = tmp_path / "workloadmanager"
    shutil.copytree(files("workloadmanager.drafts"), package / "drafts", ignore=shutil.ignore_patterns("__pycache__"))
    module = package / "drafts/revisions/_rollback.py"
    lines = [*module.read_text(encoding="utf-8").splitlines(), FUNCTION, *(f"    {line}" for line in mistakes)]
    module.write_text("\n".join(lines), encoding="utf-8")
    command = [sys.executable, repository / "scripts/check_keys.py", package]
    done = subprocess.run(command, cwd=tmp_path, capture_output=True, text=True, check=False)
    first_errors = {}
    for number, code in re.findall(r"(?m)_rollback\.py:(\d+): error: .*\[([a-z-]+)\]$", done.stdout):
        first_errors.setdefault(lines[int(number) - 1].strip(), code)
    assert (done.returncode, first_errors) == (1, mistakes), done.stdout + done.stderr
