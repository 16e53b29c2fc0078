"""The faults of ``trials/planted/faults.py`` still fit the code, the tests and the promises."""

import re

import pytest
from planted.faults import ALL_FAULTS, FAULTS


@pytest.mark.parametrize("sentence", ALL_FAULTS)
def test_a_fault_quotes_one_place_of_the_code_and_names_a_test(sentence, repository):
    """If the code has changed, update the fault so that it does what its name says, and run ``trials/planted``."""
    fault = ALL_FAULTS[sentence]
    assert (repository / fault.module).read_text("utf-8").count(fault.stands) == 1
    assert fault.find_test(), f"there is no {fault.test}"


def test_every_section_of_the_promises_has_a_fault(repository):
    """Except the last one, which lists what is not promised."""
    page = (repository / "docs" / "reference" / "promises.md").read_text(encoding="utf-8")
    assert list(FAULTS) == re.findall(r"^## (.+)$", page, re.MULTILINE)[:-1]
