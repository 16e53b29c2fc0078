"""No command of a customer ends in an internal error, wherever the app comes from, and whatever its state is."""

import re

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st
from support.money import NUMBERED
from support.steps.commands import VERBS

from workloadmanager.cli.commands._index import ROLES  # no doorway: it is the command line's own

from .situations import CASES, SavedSituation, open_situation

INTERNAL = re.compile("internal error|a fault in the package")
SIGN = "--yes --timeout 10"
ARGUMENTS = {
    "events": ["{id}"],
    "ps": ["", "{id}", "{id} --json"],
    "logs": ["{id}"],
    "ls": ["--all"],
    "top": ["{id}"],
    "stats": ["{id} --no-stream"],
    "port": ["{gwid} 80"],
    "exec": ["{gwid} true"],
    "run": ["{gwid} true"],
    "restart": ["{id}"],
    "stop": [f"{{id}} {SIGN}"],
    "start": [f"{{id}} {SIGN}"],
    "up": [
        f"--name choir --pull {SIGN}",
        f"choir.yaml --name choir --backup vault {SIGN}",
        "--backup none --dry-run --json",
        "built.yaml --name choir --registry registry.example --dry-run",
    ],
    "down": ["--dry-run", "-v --dry-run", "{id} -v --yes"],
    "backup list": ["", "{id} --json", "vault"],
    "backup now": ["{id}"],
    "backup password": ["{id}"],
    "backup store": ["vault --size 20GiB --dry-run", f"choir {SIGN}"],
    "backup delete": [f"{{id}} {SIGN}"],
    "restore": [SIGN, f"{{id}} --data-only {SIGN}", f"{{id}} --name copy {SIGN}", f"{{id}} --node south {SIGN}"],
    "move": [f"{{id}} --node south {SIGN}", f"--node north {SIGN}"],
    "reservation get": ["{id} --history"],
    "reservation list": [""],
    "reservation history": ["{id}"],
    "reservation watch": ["{id} --until running --timeout 2"],
    "reservation new": ["new.yaml --container redis:7 --yes"],
    "reservation register": ["choir.yaml --sign-with alice --dry-run"],
    "reservation sign": ["customer {id}", "provision {id}", "change {id}", "change-paid {id}"],
    "rollback": [f"{{id}} {SIGN}", f"{{id}} --to 1 {SIGN}"],
    "reservation extend": ["{id} --for 30d"],
    "reservation renew": ["{id}"],
    "reservation decline": ["{id} --reason full"],
    "reservation suspend": ["{id} --reason spam"],
    "reservation resume": ["{id}"],
    "reservation returned": ["{id} --from farmer"],
    "reservation delete": ["{id} --yes"],
    "workload list": [""],
    "workload get": ["{gwid}"],
    "workload export": ["{gwid} /data out.tar"],
    "workload import": ["{gwid} /data files.tar"],
    "workload usage": ["{gwid}"],
    "workload forward": ["{gwid} 0:80"],
    "workload retry": ["{gwid} --delete-data"],
    "workload result": ["{gwid} --state ok --key alice"],
    "workload deleted": ["{gwid}"],
    "attention": [""],
}
LINES = [f"{command} {arguments}" for command, variants in ARGUMENTS.items() for arguments in variants]
NEEDS_NUMBERS = re.compile(
    r"^reservation (?!history|watch|extend|renew)|^workload (list|get|re|deleted)|^attention|choir\.yaml|--node south"
)
"""The commands of the protocol, a file without names, and those that give an app a second reservation."""


def find_fault(situation, line):
    """Return the output of a command that ends in an internal error, here or at the server, or is not understood."""
    finished = situation.type(line)
    is_internal = INTERNAL.search(finished.out + finished.err)
    if is_internal or finished.status not in (0, 1, 3):
        return f"{line}: {finished.out}{finished.err}"
    return ""


def find_numbers(situation, line):
    finished = situation.type(line)
    printed = (finished.out + finished.err).splitlines()
    return "\n".join(f"{line}: {each}" for each in printed if NUMBERED.search(each))


def check_each(opening, lines, check):
    """Return what a function finds for each line. After one that changes the state, the next gets that state anew."""
    remaining = list(lines)
    with opening as situation:
        saved = SavedSituation(situation)
        found = check_until_a_change(situation, remaining, check)
    while remaining:
        with saved.open() as situation:
            found += check_until_a_change(situation, remaining, check)
    return found


def check_until_a_change(situation, remaining, check):
    before = situation.count_events()
    found = []
    while remaining and situation.count_events() == before:
        found.append(check(situation, remaining.pop(0)))
    return found


def test_these_tests_know_each_command_for_customers():
    commands = {path.removeprefix("workloadmanager ") for path in VERBS}
    assert {command for command in commands if command.split()[0] in ROLES["For customers"]} <= ARGUMENTS.keys()


@pytest.mark.long
@settings(max_examples=settings.default.max_examples // 3)
@given(case=st.sampled_from(CASES), lines=st.lists(st.sampled_from(LINES), min_size=6, max_size=6, unique=True))
@example(case=("order file", "revised"), lines=[line for line in LINES if "rollback" in line])
@example(case=("program", "running"), lines=LINES)
def test_no_sequence_of_commands_ends_in_an_internal_error(cli, keys, case, lines):
    with open_situation(cli, keys, *case) as situation:
        for line in lines:
            assert find_fault(situation, line) == ""


@pytest.mark.sweep
@pytest.mark.long
@pytest.mark.parametrize(("source", "state"), CASES)
def test_no_command_ends_in_an_internal_error(cli, keys, source, state):
    faults = check_each(open_situation(cli, keys, source, state), LINES, find_fault)
    assert not any(faults), "\n".join(filter(None, faults))


@pytest.mark.sweep
@pytest.mark.long
@pytest.mark.parametrize("state", ["failed", "reverted", "stopped", "backed up", "node dead"])
def test_at_a_private_farm_no_command_calls_an_app_by_its_number(cli, keys, state):
    lines = [line for line in LINES if not NEEDS_NUMBERS.search(line)]
    lines = [line.replace("{id}", "choir").replace("{gwid}", "choir/web") for line in lines]
    numbered = check_each(open_situation(cli, keys, "compose", state, is_private=True), lines, find_numbers)
    assert not any(numbered), "\n".join(filter(None, numbered))


def test_a_command_that_needs_the_node_of_an_unpaid_app_says_what_the_app_waits_for(cli, keys):
    lines = ["logs {id}", "logs {gwid} -t", "exec {gwid} true", "run {gwid} true", "cp {gwid}:/a b", "top {id}"]
    with open_situation(cli, keys, "compose", "unpaid") as situation:
        for line in [*lines, "restart {id}", "workload usage {gwid}"]:
            refused = situation.type(line)
            assert refused.status == 1
            assert "2-1 is on no node: its reservation waits for alice and farmer to confirm payment" in refused.err
            assert "Next: " in refused.err
            assert "tunnel" not in refused.err
