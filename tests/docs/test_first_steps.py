"""The first steps of the manual, typed in two terminals: with a real node, and with a simulated one."""

import json
import os
import re
import subprocess
from contextlib import contextmanager
from itertools import pairwise
from shutil import which

import pytest
from support.machines.node_grids import application

from .pages import REPOSITORY, Block, blocks
from .terminal import commands_of, variables

PAGE = REPOSITORY / "docs/practice.md"
ROOT = 'sudo "$(which workloadmanager)"'
STAYS = "workloadmanager node run"
"""The command that goes on in the first terminal."""


@pytest.fixture
def steps():
    """The commands of the page, with what they print; root types them without sudo."""
    text = PAGE.read_text(encoding="utf-8")
    (shown,) = re.findall(r"```console\n(\$ workloadmanager user add.*?)```", text, re.DOTALL)
    return list(commands_of(Block("console", shown.replace(ROOT, "workloadmanager"), 0, "", "")))


def start(*words, **options):
    """Start a program on this machine."""
    return subprocess.Popen(words, **options)


class Terminal:
    """Types commands in a folder with the files of the page, perhaps on another computer."""

    def __init__(self, folder, computer=None):
        self._folder, self._start = folder, computer.start if computer else start
        self._environment = computer.environment if computer else {**os.environ, **variables(folder)}
        for block in blocks(PAGE, "yaml"):
            (folder / block.file).write_text(block.text, encoding="utf-8")

    def type(self, command):
        """Type a command, and return what it prints."""
        with self._run("bash", "-c", command, stderr=subprocess.PIPE) as running:
            printed, complaint = running.communicate(timeout=120)
        assert running.returncode == 0, complaint
        return printed

    def _run(self, *words, **options):
        return self._start(
            *words, cwd=self._folder, env=self._environment, stdout=subprocess.PIPE, text=True, **options
        )

    @contextmanager
    def keep(self, command, lines):
        """Run a command during a block, which gets the first lines that it prints."""
        with self._run(*command.split(), stderr=subprocess.DEVNULL) as running:
            try:
                yield "".join(running.stdout.readline() for _ in range(lines))
            finally:
                running.terminate()


def test_the_python_of_the_readme_ends_with_a_workload_that_its_node_gets(capsys):
    (block,) = blocks(REPOSITORY / "README.md", "python")
    exec(block.text, {})  # noqa: S102 - our own README
    assert capsys.readouterr().out == "1-1\n"


@pytest.mark.node
def test_each_command_prints_what_the_manual_shows_until_the_page_answers(grid, steps):
    """It also names the next command. In the end, nginx from the registry answers through the customer's tunnel."""
    for step, following in pairwise(steps):
        assert following.text.startswith(step.shown.splitlines()[-1].removeprefix("Next: "))
    here = grid(0)
    here.registry.push("library/nginx:stable", application("nginx"))
    here.laptop.mount_disk("/var/lib", "16G")  # where the node has its folder
    terminal = Terminal(here.laptop.home, here.laptop)
    first, second, node, *others = steps
    for step in (first, second):
        assert step.prints(terminal.type(step.text)), step.text
    assert node.text.startswith(STAYS)
    with terminal.keep(node.text, len(node.shown.splitlines())) as printed:
        assert node.prints(printed)
        for step in others:
            printed = terminal.type(step.text)
            assert step.prints(printed), printed
        connect, address = (line.removesuffix(" (web)").rpartition(" ")[2] for line in printed.splitlines()[-2:])
        terminal.type(f"wg-quick up {connect}")
        assert "Welcome to nginx!" in here.laptop.fetch(address)
        terminal.type("workloadmanager logs")
        assert terminal.type("workloadmanager exec web echo inside") == "inside\n"
        terminal.type(f"wg-quick down {connect}")
        terminal.type("workloadmanager down -v --yes")
        terminal.type("workloadmanager reservation watch 1 --until deleted --timeout 60")


@pytest.mark.long
@pytest.mark.node
def test_a_machine_that_cannot_start_containers_is_not_added_to_the_farm(grid, steps):
    laptop = grid(0).laptop
    laptop.mount_disk("/var/lib", "16G")
    podman = laptop.home / "broken" / "podman"
    podman.parent.mkdir()
    real = which("podman", path=laptop.environment["PATH"])
    podman.write_text(f'#!/bin/sh\n[ "$1" = create ] && echo "Error: no cgroups" >&2 && exit 126\nexec {real} "$@"\n')
    podman.chmod(0o755)
    terminal = Terminal(laptop.home, laptop)
    first, second, node, *_ = steps
    terminal.type(f"{first.text} && {second.text}")
    server = "tcp://127.0.0.1:8901"
    with terminal.keep(f"workloadmanager serve --listen {server} --json", 1):
        assert "no cgroups" in terminal.type(f"! PATH={podman.parent}:$PATH {node.text} --connect {server} 2>&1")
    assert json.loads(terminal.type("workloadmanager node list --json"))["nodes"] == []


@pytest.mark.process
def test_a_simulated_node_takes_the_same_steps(steps, tmp_path):
    """Without root and podman."""
    terminal = Terminal(tmp_path)
    first, second, node, *others = steps
    for step in (first, second):
        terminal.type(step.text)
    with terminal.keep(node.text.replace("node run", "node simulate"), 1):
        for step in others:
            printed = terminal.type(step.text)
        assert "runs" in printed
        assert "2 of 2 ok" in terminal.type("workloadmanager reservation list")
