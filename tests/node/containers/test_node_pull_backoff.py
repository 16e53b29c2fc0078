"""How often a node downloads an image that fails. Its agent asks every five minutes, for days: time is injected."""

from contextlib import suppress
from pathlib import Path

import pytest

from workloadmanager.node.containers._pull_backoff import PullBackoff
from workloadmanager.node.containers._registries import ImageNotServed
from workloadmanager.node.system._workload import LocalWorkload

WEB = LocalWorkload("7-1", "container", "1", {}, "web", Path("web"))
FOREIGN = RuntimeError("it is made for arm64")


class Puller:
    """Fails as the agent would repeat it."""

    def __init__(self):
        self.minute = 0
        self.backoff = PullBackoff(lambda: self.minute * 60)

    def fail_for(self, minutes, error, workload=WEB):
        """Return the minutes at which a pull began."""
        pulls = []
        for _ in range(minutes // 5):
            with suppress(RuntimeError), self.backoff.attempt(workload):
                pulls.append(self.minute)
                raise error
            self.minute += 5
        return pulls


def test_an_image_that_cannot_run_is_downloaded_ever_more_rarely_and_the_reason_stays():
    puller = Puller()
    assert puller.fail_for(24 * 60, FOREIGN) == [0, 5, 10, 70, 190, 430, 910]
    with pytest.raises(RuntimeError, match="made for arm64"), puller.backoff.attempt(WEB):
        pass


def test_a_registry_that_is_down_is_asked_at_each_attempt():
    assert len(Puller().fail_for(60, ImageNotServed("it does not answer"))) == 12


def test_a_revision_or_a_retry_is_pulled_at_once():
    puller = Puller()
    puller.fail_for(20, FOREIGN)
    assert puller.fail_for(20, FOREIGN, WEB.at(2)) == [20, 25, 30]
    puller.backoff.forget(WEB)
    assert puller.fail_for(5, FOREIGN, WEB.at(2)) == [40]
