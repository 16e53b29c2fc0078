"""No command or mishap loses a record that a real app has acknowledged (``docs/data.md``)."""

import time

import pytest
from crash.workers import chance
from data import mishaps
from data.compose import ComposeCustomer, Project
from data.customer import ROWS
from data.sources import FormCustomer, OrderFileCustomer, ProgramCustomer
from data.tree import SharedTree
from support.machines.node_grids import grid, podman
from support.machines.real_node import SMALL, pool_of
from support.machines.releases import earlier_server, install_release

__all__ = ["earlier_server", "grid", "podman"]

NODE = ("--trial-time", "2")
CUSTOMERS = (ComposeCustomer, OrderFileCustomer, FormCustomer, ProgramCustomer, ComposeCustomer, ComposeCustomer)
"""They take turns. The one with a Compose file has the most kinds of steps."""
POOLS = (1, 2, 1, 0, 2)
"""How many of an app's two nodes have a pool, by turns."""
JOURNALS = ("wal", "wal", "wal", "wal", "wal", "delete")
"""The journal mode of each customer's SQLite, if she has a Compose file."""
STEPS_OF_AN_APP = 25
"""More steps take more apps, each on its own two nodes: a volume neither shrinks nor becomes new again."""
LOST_GRIDS = 0.3
"""The share of mishaps after which the server and its nodes are lost."""


def pytest_generate_tests(metafunc):
    if "first_step" in metafunc.fixturenames:
        metafunc.parametrize("first_step", range(0, metafunc.config.getoption("data_steps"), STEPS_OF_AN_APP))


def test_every_acknowledged_record_stays_in_view_through_random_steps(grid, amount, seed, first_step):
    random = chance(seed, "data", first_step)
    customer_class = CUSTOMERS[first_step // STEPS_OF_AN_APP % len(CUSTOMERS)]
    pools = POOLS[first_step // STEPS_OF_AN_APP % len(POOLS)]
    here = grid(0)
    share = SharedTree(here.folder / "shared")
    options = (*NODE, "--owner-id", here.world.alice.tid, "--share", share.folder)
    for sizes in [SMALL] * (2 - pools) + [pool_of("2GiB")] * pools:
        here.add_node(*options, sizes=sizes).start_agent()
    alice = customer_class(here, random)
    alice.share = share
    if isinstance(alice, ComposeCustomer):
        alice.mount_her_files(JOURNALS[first_step // STEPS_OF_AN_APP % len(JOURNALS)])
        alice.mount_her_folder()
    ordinary = [getattr(customer_class, name) for name in dir(customer_class) if name.startswith("step_")]
    steps = mishaps.list_mishaps(alice) + ordinary
    alice.begin()
    deck = []
    for number in range(first_step, min(first_step + STEPS_OF_AN_APP, amount["data_steps"])):
        deck = deck or random.sample(steps, len(steps))  # so that a short run repeats no kind of step
        step = deck.pop()
        print(f"--- {number + 1}: {step.__name__} of {customer_class.__name__}")
        began = time.monotonic()
        alice.change_files()
        if step in ordinary:
            step(alice)
        else:
            mishaps.live_through(alice, step, loses_grid=random.random() < LOST_GRIDS)
        alice.check()
        alice.counts[step.__name__] += 1
        print(f"--- {number + 1} has taken {time.monotonic() - began:.0f} s")
    alice.end()
    print(f"{len(alice.witness.heard('wrote'))} records; {dict(alice.counts)}")


@pytest.mark.long
@pytest.mark.node
def test_uploaded_code_stays_with_its_records_through_each_way_of_recovery(grid):
    alice = ComposeCustomer(grid(2, *NODE), chance("uploads"))
    alice.begin()
    alice.step_rebuild_and_upload()
    version = alice.run_beside_records("cat /version")
    for step in (
        alice.step_broken_image,
        alice.step_back_up_and_restore,
        alice.step_expire_and_extend,
        alice.step_move,
        alice.step_reboot,
        alice.step_delete_and_restore_elsewhere,
    ):
        step()
        alice.check()
        assert alice.run_beside_records("cat /version") == version
    alice.step_rebuild_and_push()
    alice.check()
    alice.end()


@pytest.mark.long
@pytest.mark.node
def test_an_app_moves_whose_records_have_got_a_volume_since_its_latest_snapshot(grid):
    alice = ComposeCustomer(grid(2, *NODE), chance("moved records"))
    alice.project = Project(mountpoint="/data")
    alice.begin()
    assert alice.back_up_all()
    alice.change(mountpoint="")
    alice.take_snapshot()
    alice.change(mountpoint="/data")
    alice.step_move()
    alice.check()
    assert not alice.counts["steps left out for a conflict"]
    alice.end()


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize("is_large", [False, True], ids=["small at first", "large"])
def test_her_edits_and_those_of_the_program_meet_through_rollbacks_a_restore_and_a_deploy_from_elsewhere(
    grid, is_large
):
    alice = ComposeCustomer(grid(1, *NODE), chance("her folder"))
    alice.project = Project(mountpoint=ROWS)
    alice.mount_her_folder(is_large=is_large)
    alice.begin()
    for step in (
        alice.step_edit_her_files_and_roll_back,
        alice.step_edit_her_files_and_restore,
        alice.step_deploy_from_another_folder,
        alice.step_edit_her_files_and_roll_back,
        alice.step_rollback,
    ):
        alice.change_files()
        step()
        alice.check()
    assert alice.counts["files that both have changed"]
    assert alice.counts["files that have come back"]
    alice.end()


@pytest.mark.long
@pytest.mark.node
def test_records_rows_and_files_stay_through_down_and_each_way_back_up(grid):
    alice = ComposeCustomer(grid(1, *NODE), chance("down"))
    alice.mount_her_files()
    alice.mount_her_folder()
    alice.begin()
    for step in (
        alice.step_down_and_up_with_a_broken_image,
        alice.step_down_reboot_and_up,
        alice.step_down_edit_and_up,
        alice.step_down_restore_and_up,
    ):
        alice.change_files()
        step()
        alice.check()
    alice.end()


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
@pytest.mark.usefixtures("earlier_server")
def test_the_trial_finds_the_losses_of_a_node_of_release_0_9(grid, tmp_path, steps):
    here = grid(0)
    node = here.add_node(*NODE)
    node.program = install_release("fb017cad", tmp_path)
    node.start_agent()
    alice = ComposeCustomer(here, chance("release"))
    alice.begin()
    alice.check()
    steps(alice)
    with pytest.raises(AssertionError, match="acknowledged records are out of sight"):
        alice.check()


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize(
    ("step", "finding"),
    [
        ("step_back_up_and_restore", "start of growing"),
        ("step_move", "sparse has holes"),
        ("step_server_forgets_a_neighbour", "the letter of reservation 2 is erased"),
    ],
)
@pytest.mark.usefixtures("earlier_server")
def test_the_trial_finds_the_zeros_and_the_reused_ids_of_release_0_17(grid, tmp_path, step, finding):
    here = grid(0)
    released = install_release("cf7ea1ae", tmp_path)
    for _ in range(2):
        node = here.add_node(*NODE)
        node.program = released
        node.start_agent()
    alice = ComposeCustomer(here, chance("release"))
    alice.operator.keeps_ids = True
    alice.begin()
    alice.check()

    def take_step():
        getattr(alice, step)()
        alice.check()

    with pytest.raises(AssertionError, match=finding):
        take_step()


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize(
    ("mishap", "loses_grid", "finding"),
    [
        (mishaps.make_a_volume_of_a_copied_folder, False, "ledger-[0-9]+ regular empty file"),
        (mishaps.deploy_a_typo, True, "1/writer failed: it ended with code 3"),
    ],
)
@pytest.mark.usefixtures("earlier_server")
def test_the_trial_finds_the_lasting_harm_of_mishaps_in_release_0_18(grid, tmp_path, mishap, loses_grid, finding):
    here = grid(0)
    released = install_release("b86d8ad1", tmp_path)
    for _ in range(2):
        node = here.add_node(*NODE)
        node.program = released
        node.start_agent()
    here.laptop.environment["PYTHONPATH"] = str(tmp_path)  # the customer runs that release, too
    alice = ComposeCustomer(here, chance("release"))
    alice.deletion = ("down",)
    alice.begin()
    with pytest.raises(AssertionError, match=finding):
        mishaps.live_through(alice, mishap, loses_grid=loses_grid)


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize(
    ("step", "finding"),
    [
        (mishaps.migrate_slowly, "acknowledged records are out of sight"),
        (ComposeCustomer.step_exit_once_after_a_stop, "one exit has left it stopped"),
    ],
)
@pytest.mark.usefixtures("earlier_server")
def test_the_trial_finds_what_the_rollbacks_of_release_0_19_break(grid, tmp_path, step, finding):
    here = grid(0)
    node = here.add_node(*NODE)
    node.program = install_release("96b84eb8", tmp_path)
    node.start_agent()
    alice = ComposeCustomer(here, chance("release"))
    alice.begin()
    with pytest.raises(AssertionError, match=finding):
        step(alice)


@pytest.mark.long
@pytest.mark.node
@pytest.mark.parametrize(
    ("step", "finding"),
    [
        (ComposeCustomer.step_move, "acknowledged rows are not in the database"),
        (ComposeCustomer.step_back_up_and_restore, "from after the snapshot|damaged|malformed|rows are not in"),
        (mishaps.update_while_the_repository_is_away, "it does not say that it has no snapshot"),
        (mishaps.migrate_behind_a_maintenance_page, "acknowledged records are out of sight"),
        (ComposeCustomer.step_take_a_shared_folder_to_another_node, "lets the app go on without its share"),
    ],
)
@pytest.mark.usefixtures("earlier_server")
def test_the_trial_finds_the_holes_in_the_safety_net_of_release_0_20(grid, tmp_path, step, finding):
    here = grid(0)
    released = install_release("4c489b43", tmp_path)
    share = SharedTree(here.folder / "shared")
    for _ in range(2):
        node = here.add_node(*NODE, "--owner-id", here.world.alice.tid, "--share", share.folder)
        node.program = released
        node.start_agent()
    here.laptop.environment["PYTHONPATH"] = str(tmp_path)  # the customer runs that release, too
    alice = ComposeCustomer(here, chance("release"))
    alice.deletion = ("down",)
    alice.share = share
    alice.project = Project(mountpoint=ROWS)
    if "rows" in finding:
        alice.mount_her_files()
    alice.begin()
    alice.check()

    def take_step():
        step(alice)
        alice.check()

    with pytest.raises(AssertionError, match=finding):
        take_step()
