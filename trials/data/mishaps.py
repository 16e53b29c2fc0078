"""Things that go wrong for a customer. Each function leaves her app as the mishap has left it."""

import json
import re
from contextlib import contextmanager
from dataclasses import replace

from data.compose import BUILT, WHOLE, ComposeCustomer
from data.customer import KEY, PATIENCE, ROWS
from data.sources import OrderFileCustomer
from support.waiting import until

from workloadmanager import apps

_CODE_BYTES = 6_000_000  # more than what passes `_STALL`, and what buffers hold
_STALL = """
table inet stall {
    chain output {
        type filter hook output priority 0
        tcp dport 2222 quota over 500 kbytes counter drop
    }
}
"""


def list_mishaps(customer):
    """Return the mishaps that can happen to the customer's kind of app."""
    mishaps = [import_over_a_log, lose_a_file_of_the_repository]
    if isinstance(customer, ComposeCustomer | OrderFileCustomer):
        mishaps += [deploy_a_typo, fail_to_pull]
    if isinstance(customer, ComposeCustomer):
        mishaps += [cut_an_upload, mount_her_files_over_the_rows, migrate_slowly, fail_to_migrate]
        mishaps += [migrate_behind_a_maintenance_page, update_while_the_repository_is_away]
    return mishaps


def live_through(alice, mishap, *, loses_grid):
    """Let a mishap happen, and then perhaps the loss of the server and its nodes. Alice's next deploy must work."""
    if loses_grid:
        alice.back_up_all()  # afterwards, this deploy could mend what the mishap has left
    mishap(alice)
    alice.wait_for_records()
    alice.check_data()
    if loses_grid and alice.has_records_on_volume:
        with _keeping_its_version(alice):
            alice.lose_grid_and_restore()
        alice.check()
    alice.deploy_again()


def deploy_a_typo(alice):
    with _keeping_its_version(alice):
        assert "went back" in alice.fail_to_deploy("typo")


def migrate_slowly(alice):
    """The new version takes longer than its health check allows, and meanwhile has the records in another file."""
    _migrate_late(alice, "slow-migration")


def migrate_behind_a_maintenance_page(alice):
    """As `migrate_slowly`, but it listens from the start, as Jellyfin does."""
    _migrate_late(alice, "listening-migration")


def _migrate_late(alice, mode):
    status, printed = alice.run(_prepare_update(alice, mode))
    alice.check()
    assert (status, "it is late" in printed) == (0, True), printed


def fail_to_migrate(alice):
    """The new version destroys half of the records, and exits. Alice types the command that its failure names."""
    if not alice.back_up_all():
        return
    _end_failed_update(alice)
    alice.wait_for_records()
    saved = alice.note_saved()
    with _keeping_its_version(alice):
        way_back = _find_way_back(alice.fail(*_prepare_update(alice, "failing-migration")))
        with alice.returning_to(saved):
            alice.sign(*way_back)


def update_while_the_repository_is_away(alice):
    """Such a migration gets no snapshot. Back at work, the repository first gets one of the damaged data.

    Alice types the command that the failure names, or a bare ``restore``. Both have to bring the last good snapshot.
    """
    if not alice.back_up_all():
        return
    _end_failed_update(alice)
    saved = alice.note_saved()
    alice.take_snapshot()
    with _keeping_its_version(alice):
        alice.repositories.stop()
        printed = alice.fail(*_prepare_update(alice, "failing-migration"))
        alice.repositories.start()
        assert re.search("(?i)(without a|no) snapshot", printed), f"it does not say that it has no snapshot: {printed}"
        way_back = _find_way_back(printed)
        alice.wait_for_records()
        alice.take_snapshot()
        with alice.returning_to(saved):
            alice.sign(*alice.random.choice([way_back, ("restore", alice.app)]))


def _end_failed_update(alice):
    """For an hour, or until a restore, the way back of a further update is the snapshot from before a failed one."""
    if alice.has_failed_update:
        alice.step_back_up_and_restore()


def _find_way_back(printed):
    advice = re.search("workloadmanager (restore .*)", printed)
    assert advice, f"it names no way back: {printed}"
    return advice[1].split()


def _prepare_update(alice, mode):
    """Return the command that deploys another image."""
    image = "2" if alice.read_version()[0] == "1" else "1"
    return alice.prepare_up(replace(alice.project, image=image, mode=mode))


def fail_to_pull(alice):
    """Alice's image has left its registry. A deploy without ``--pull`` can do with the one that the node has."""
    if isinstance(alice, ComposeCustomer) and alice.project.image == BUILT:
        alice.change(image="1")
    elif "@" in alice.get_image():  # after a restore or a rollback, the tag in Alice's file needs the registry
        alice.deploy_again()
    with alice.grid.registry.lacking("example/writer"):
        with _keeping_its_version(alice):
            assert "cannot be pulled" in alice.fail_to_deploy("pulled", "--pull")
        if alice.random.random() < 0.5:
            alice.deploy_again()


def cut_an_upload(alice):
    """The code is either the writer's, which Alice's next deploy sends again, or that of a service she gives up."""
    laptop = alice.grid.laptop
    project = replace(alice.project, registry="none", mode="cut")
    is_for_writer = alice.random.random() < 0.5
    project = replace(project, image=BUILT) if is_for_writer else replace(project, has_worker=True)
    alice.write_code(_CODE_BYTES)

    def has_stalled():
        return "counter packets 0 " not in laptop.run("nft", "list", "table", "inet", "stall")

    def kill(process):
        until(lambda: has_stalled() or process.poll() is not None, "the upload", PATIENCE, interval=0.3)
        process.kill()

    with _keeping_its_version(alice):
        laptop.run("nft", "--file", "-", input=_STALL)
        _, printed = alice.run(alice.prepare_up(project), meanwhile=kill)
        assert has_stalled(), printed
        laptop.run("nft", "delete", "table", "inet", "stall")
        alice.wait_for_records(10)  # a writer that is being replaced writes a few more
    if is_for_writer:
        alice.project = project


def mount_her_files_over_the_rows(alice):
    """The app writes to a file that Alice has brought along. Later she takes that mount out again."""
    if _write_to_a_file_of_hers(alice):
        alice.check()
        assert alice.up(replace(alice.project, copied=""))


def make_a_volume_of_a_copied_folder(alice):
    """Up to release 0.21, such a folder was copied, and Alice was advised to mount a named volume in its place."""
    assert _write_to_a_file_of_hers(alice)
    assert alice.up(replace(alice.project, copied="", mountpoint=alice.random.choice(WHOLE)))


def _write_to_a_file_of_hers(alice):
    """Mount a folder with a file in place of the volume, and write to that file. Return False after a conflict."""
    if alice.project.mountpoint:
        alice.change(mountpoint="")
    if alice.project.mountpoint:
        alice.counts["steps left out for a conflict"] += 1
        return False
    name = f"ledger-{alice.random.randrange(10**6)}"
    file = alice.grid.laptop.home / name / "tree" / name
    file.parent.mkdir(parents=True)
    file.write_text("brought along\n")
    assert alice.up(replace(alice.project, copied=name))
    alice.tree.edit(f"grep brought {name}; echo written >> {name}")
    return True


def import_over_a_log(alice):
    """Alice brings an export back. Meanwhile a database has changed, and has left its write-ahead log."""
    place = (alice.get_writer().workload_id, f"{ROWS}/tree", f"tree-{alice.random.randrange(10**6)}.tar", *KEY)
    replaces = alice.random.random() < 0.5
    alice.type("workload", "export", *place, "--pause")
    exported = alice.tree.expected
    alice.tree.edit("echo later | tee -a small large large-wal large-shm later; rm symlink")
    alice.type("workload", "import", *place, *(["--replace"] if replaces else []))
    alice.wait_for_writer()
    if not replaces:
        alice.tree.edit("rm later")  # which has to be there
    alice.tree.expected = exported


def lose_a_file_of_the_repository(alice):
    """After the node's daily check, the next snapshot has to be whole."""
    if not alice.back_up_all():
        return
    alice.take_snapshot()
    world = alice.grid.world
    repository = apps.Client(world.manager, world.alice.key).find_repository(alice.app)
    name = repository.url.removeprefix(alice.repositories.url(""))
    packs = (alice.repositories.folder / name).glob("data/*/*")
    alice.node.kill_agent()
    max(packs, key=lambda pack: pack.stat().st_size).unlink()
    _start_with_daily_check(alice.node, repository.url)
    dump = ("dump", "--no-lock", "--target", "/dev/null", alice.take_snapshot(), "/")
    alice.repositories.restic(name, *dump, password=repository.variables["RESTIC_PASSWORD"])


def _start_with_daily_check(node, url):
    """Start an agent whose last check of a repository seems long ago, and wait for the next with its repair."""
    (file,) = (file for file in node.folder.glob("backups/*.json") if url in json.loads(file.read_text())["histories"])
    record = json.loads(file.read_text())
    record["histories"][url] |= {"maintained": 1, "damage": ""}
    file.write_text(json.dumps(record))
    node.start_agent()

    def has_checked():
        history = json.loads(file.read_text())["histories"][url]
        return (history["maintained"] > 1 or history.get("damage")) and not history.get("repair")

    until(has_checked, "the daily check", PATIENCE)


@contextmanager
def _keeping_its_version(alice):
    before = alice.read_version()
    yield
    alice.wait_for_records()
    assert alice.read_version() == before, "the app does not run as it did"
