"""The page of an app says who has suspended it, and why."""

from support.revisions import App
from support.suspensions import suspend

from ..change.steps import submit

__all__ = ["submit"]

APP = "/reservations/1"


def test_the_customer_reads_the_reason_and_is_not_asked_to_extend(new_world, submit):
    app = App(new_world)
    assert "Extend…" in submit(APP)
    suspend(app)
    page = submit(APP)
    assert "It was suspended by frank" in page
    assert "Reason: it sends" in page
    assert not any(words in page for words in ("Extend…", "Resume…", "expired"))
