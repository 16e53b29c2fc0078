"""The card "Versions" tells a rollback from other changes."""

import pytest
from support.http_app import SECRET
from support.revisions import App

from workloadmanager import drafts

OLD = f"sha256:{'1' * 64}"
NEW = f"sha256:{'2' * 64}"


@pytest.fixture
def app(new_world):
    """An app whose versions 2 and 3 have each changed the image of web."""
    app = App(new_world)
    for tag, digest in ((2, OLD), (3, NEW)):
        app.change(app.edited(4, flist=f"docker://registry.example/web:{tag}"))
        app.work(image_digest=digest)
    return app


@pytest.fixture
def read(get_new_page):
    return lambda: str(get_new_page("/reservations/1", secret=SECRET))


@pytest.mark.parametrize(("target", "digest"), [(1, ""), (2, OLD)])
def test_a_rollback_names_its_version_and_the_next_change_does_not(new_world, app, read, target, digest):
    manager = new_world.manager
    alice = drafts.Customer(new_world.alice.tid, new_world.alice.key)
    present = drafts.read_present(manager, app.id, alice)
    _, change = drafts.rollback(manager, present, alice, new_world.clock.now, to=target)
    change.sign(manager, alice)
    assert f"Revision 4 is starting Rollback to revision {target}" in read()
    app.work(image_digest=digest)
    assert f"Revision 4 runs Rollback to revision {target}" in read()
    app.change(app.edited(2, size=30))
    assert read().count("Rollback to") == 1


def test_an_earlier_image_with_other_settings_is_no_rollback(app, read):
    app.change(app.edited(4, flist="docker://registry.example/web:2", environment={"MODE": "new"}))
    assert "Revision 4 is starting Change" in read()


def test_an_earlier_tag_that_has_moved_is_no_rollback(app, read):
    app.change(app.edited(4, flist="docker://registry.example/web:2"))
    app.work(image_digest=f"sha256:{'3' * 64}")
    assert "Revision 4 runs Change" in read()


def test_going_back_from_a_failed_version_is_a_rollback_and_trying_it_again_is_not(app, read):
    for image, is_reverted in (("web:4", True), (f"web@{NEW}", False), ("web:4", True)):
        app.change(app.edited(4, flist=f"docker://registry.example/{image}"))
        app.work(image_digest=NEW, reverted=is_reverted)
    assert "Revision 5 runs Rollback to revision 3" in read()
    assert read().count("Rollback to") == 1


def test_a_service_whose_update_has_not_begun_shows_both_images(app, read):
    app.change(app.edited(4, flist="docker://registry.example/web:4"))
    app.work("error", "the image cannot be pulled", running_revision=3)
    assert "Its node keeps registry.example/web:3 in place of registry.example/web:4" in read()
