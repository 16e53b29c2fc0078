"""The plan that a customer reads agrees with what a node moves, for each change of two volumes among four folders.

A real node would need hours for these, so this asks the function by which it decides.
"""

import itertools
import json

import pytest
from support.backups import BackedUpApp
from support.revisions import App

from workloadmanager import drafts, rules
from workloadmanager.drafts.revisions._data_plan import RevisionComparison, plan_data

pytestmark = pytest.mark.sweep

ROWS = "/data/rows"
"""The ``VOLUME`` of the image."""
PATHS = ("/data", ROWS, f"{ROWS}/part", "/other")


def list_all_mounts():
    for volumes in itertools.product(("", "1-2", "1-9"), repeat=len(PATHS)):
        yield {path: volume for path, volume in zip(PATHS, volumes, strict=True) if volume}


def locate(layout, path):
    """The home of a folder, and its path there; None if it has no home."""
    mountpoint = rules.find_mountpoint(layout, path)
    return (layout[mountpoint], path.removeprefix(mountpoint)) if mountpoint else None


def add_kept_folder(mounts):
    return mounts if locate(mounts, ROWS) else {ROWS: ROWS, **mounts}


def list_hidden(before, after):
    """The folders that get another place, without their data."""
    old = add_kept_folder(before)
    new = add_kept_folder(after)
    moved = {move.path for move in rules.list_moves(old, new)}
    return {path for path in {*old, *new} - moved if locate(old, path) not in (None, locate(new, path))}


def test_the_plan_names_each_folder_that_a_node_would_hide_and_promises_no_move_that_it_does_not_make(new_world):
    app = App(new_world)
    reservation = new_world.get(app.reservation).reservation
    (result,) = (result for result in reservation.results if result.workload_id == "1-3")
    versions = []
    for mounts in list_all_mounts():
        draft = app.edited(3, volumes=[{"volume_id": volume, "mountpoint": path} for path, volume in mounts.items()])
        versions.append((mounts, rules.workloads_of(drafts.data_in(new_world.manager, json.dumps(draft)))))

    wrong = []
    for (before, old), (after, new) in itertools.product(versions, repeat=2):
        result.data_json = json.dumps({"mounted_image_volumes" if locate(before, ROWS) else "image_volumes": [ROWS]})
        plan = plan_data(RevisionComparison(reservation, old, new))
        is_hidden = {folder.path: folder.is_hidden for folder in plan}
        said = {path for path in PATHS if is_hidden.get(rules.find_mountpoint(is_hidden, path))}
        hidden = list_hidden(before, after)
        if not hidden <= said or (said and not hidden):
            wrong.append((before, after, hidden, is_hidden))
    assert not wrong, f"{len(wrong)} plans are wrong, such as {min(wrong, key=lambda case: len(str(case)))}"


def test_data_that_only_the_backup_container_sees_is_out_of_sight(new_world):
    app = BackedUpApp(new_world)
    texts = (json.dumps(app.draft()), json.dumps(app.without(3)))
    versions = [rules.workloads_of(drafts.data_in(new_world.manager, text), rules.options_of(text)) for text in texts]
    (folder,) = plan_data(RevisionComparison(app.reservation, *versions))
    assert (folder.service, folder.fate) == ("db", "unmounted")
