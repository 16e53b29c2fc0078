"""No ordinary command loses a record that an app on a real node has acknowledged (``docs/node-workloads.md``)."""

import pytest
from crash.workers import chance
from data.customer import ROWS, Customer, Project
from support.machines.node_grids import grid, podman
from support.machines.releases import command_of_release

__all__ = ["grid", "podman"]

NODE = ("--trial-time", "2")
STEPS = sorted(name for name in vars(Customer) if name.startswith("step_"))
STEPS_OF_AN_APP = 25
"""More steps take more apps, each on its own two nodes: a volume neither shrinks nor becomes new again."""


def pytest_generate_tests(metafunc):
    if "first_step" in metafunc.fixturenames:
        metafunc.parametrize("first_step", range(0, metafunc.config.getoption("data_steps"), STEPS_OF_AN_APP))


def test_every_acknowledged_record_stays_in_view_through_random_steps(grid, amount, seed, first_step):
    random = chance(seed, "data", first_step)
    alice = Customer(grid(2, *NODE), random)
    alice.begin()
    deck = []
    for number in range(first_step, min(first_step + STEPS_OF_AN_APP, amount["data_steps"])):
        deck = deck or random.sample(STEPS, len(STEPS))  # so that a short run repeats no kind of step
        step = deck.pop()
        print(f"--- {number + 1}: {step} with {alice.project}")
        getattr(alice, step)()
        alice.check()
        alice.counts[step] += 1
    alice.end()
    print(f"{len(alice.witness.heard('wrote'))} records; {dict(alice.counts)}")


def add_a_volume_above_the_rows(alice):
    alice.change(mountpoint="/data")


def add_a_volume_below_the_rows(alice):
    alice.change(mountpoint=f"{ROWS}/part")


def add_a_volume_again_after_a_failed_update(alice):
    assert not alice.up(Project(image="broken", mountpoint=ROWS))
    alice.wait_for_writer()
    alice.change(mountpoint=ROWS)


def take_a_volume_out_again(alice):
    alice.change(mountpoint=ROWS)
    alice.change(mountpoint="")


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize(
    "steps",
    [
        add_a_volume_above_the_rows,
        add_a_volume_below_the_rows,
        add_a_volume_again_after_a_failed_update,
        take_a_volume_out_again,
    ],
)
def test_the_trial_finds_the_losses_of_a_node_of_release_0_9(grid, tmp_path, steps):
    here = grid(0)
    node = here.add_node(*NODE)
    node.program = command_of_release("fb017cad", tmp_path)
    node.start_agent()
    alice = Customer(here, chance("release"))
    alice.begin()
    alice.check()
    steps(alice)
    with pytest.raises(AssertionError, match="acknowledged records are out of sight"):
        alice.check()
