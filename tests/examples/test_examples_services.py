"""The units for systemd and the shell scripts, as systemd and ShellCheck read them."""

import re
import subprocess
from pathlib import Path
from shutil import which

import pytest

import workloadmanager

REPOSITORY = Path(__file__).resolve().parents[2]
UNITS = sorted([*REPOSITORY.glob("examples/*.service"), *REPOSITORY.glob("cli/commands/setup/files/*.service")])


@pytest.mark.process
@pytest.mark.skipif(not which("systemd-analyze"), reason="systemd-analyze is not installed (systemd in Debian)")
@pytest.mark.parametrize("unit", UNITS, ids=[unit.stem for unit in UNITS])
def test_systemd_finds_no_error_in_a_unit(unit, tmp_path):
    text = re.sub(r"ExecStart=\S+", "ExecStart=/bin/true", unit.read_text(encoding="utf-8"))
    (tmp_path / unit.name).write_text(text, encoding="utf-8")
    done = subprocess.run(
        ["systemd-analyze", "verify", tmp_path / unit.name], capture_output=True, text=True, check=False
    )
    assert (done.returncode, done.stderr) == (0, "")


@pytest.mark.process
@pytest.mark.skipif(not which("shellcheck"), reason="ShellCheck is not installed (shellcheck in Debian)")
def test_shellcheck_finds_no_error_in_the_scripts_of_the_package_and_of_ci():
    scripts = [*Path(workloadmanager.__file__).parent.rglob("*.sh"), *filter(Path.is_file, REPOSITORY.glob(".ci/*"))]
    assert {"copy-certificate.sh", "run"} <= {script.name for script in scripts}
    done = subprocess.run(["shellcheck", *scripts], capture_output=True, text=True, check=False)
    assert (done.returncode, done.stdout) == (0, "")


def test_systemd_waits_for_a_start_that_upgrades_a_large_store():
    """Its own limit of 90 seconds would kill the upgrade, again and again."""
    (unit,) = (each for each in UNITS if each.stem == "workloadmanager")
    assert "TimeoutStartSec=infinity" in unit.read_text(encoding="utf-8").splitlines()


def test_the_node_starts_only_after_the_disk_of_its_folder_is_mounted():
    """Otherwise it would make a new key, and be another node."""
    (unit,) = (each for each in UNITS if each.stem == "workloadmanager-node")
    assert "RequiresMountsFor=/var/lib/workloadmanager-node" in unit.read_text(encoding="utf-8").splitlines()
