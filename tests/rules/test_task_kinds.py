"""One table has the kinds of tasks, with all their words."""

import pytest

from workloadmanager.rules import PURPOSE_OF
from workloadmanager.rules.lifecycle._task_kinds import RESERVATION_TASKS, TASK_KINDS  # private: front ends read it


@pytest.mark.parametrize("name", RESERVATION_TASKS)
def test_a_task_about_a_reservation_has_a_title_for_its_owner_and_notifies(name):
    kind = TASK_KINDS[name]
    assert kind.title.format(customer="ann", farmers="frank")
    assert kind.notifies


def test_only_what_a_farmer_signs_has_other_words_if_it_is_free():
    signed = {name for name, kind in TASK_KINDS.items() if kind.owner == "farmer" and name in PURPOSE_OF}
    assert {name for name, kind in TASK_KINDS.items() if kind.worded(is_free=True) != kind} == signed
    assert not any(TASK_KINDS[name].worded(is_free=True).is_about_money for name in signed)
