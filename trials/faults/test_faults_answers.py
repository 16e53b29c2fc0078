"""Every message of a fault has a row in the table of docs/reference/errors.md."""

from pathlib import Path

import pytest
from faults.messages import MESSAGES

PAGE = Path(__file__).resolve().parents[2] / "docs" / "reference" / "errors.md"
HEADING = "# Troubleshooting"
LEAST = 12
"""The minimum length of a part of a message, so that it is unique."""


def rows():
    """Return the cells of each row of the table."""
    _, _, text = PAGE.read_text(encoding="utf-8").partition(HEADING)
    lines = text.partition("\n#")[0].splitlines()
    return [[cell.strip() for cell in line.strip("|").split(" | ")] for line in lines if line.startswith("| ")][1:]


def parts_of(cell):
    """Return the parts of the messages in a cell, split at the dots and in lower case."""
    text = cell.replace("`", "").replace(", …", "…").lower()
    return [part.strip(" ;:,.") for part in text.split("…") if len(part.strip(" ;:,.")) >= LEAST]


@pytest.mark.parametrize("fault", MESSAGES)
def test_a_fault_has_its_row(fault):
    """The row has the message, and what to do."""
    words = MESSAGES[fault].lower()
    found = [row for row in rows() if any(part in words or words in part for part in parts_of(row[0]))]
    assert found, f"no row has the words: {MESSAGES[fault]}"
    for row in found:
        assert len(row) == 2
        assert all(row)


def test_each_sentence_is_said_in_a_trial():
    """The list has no unused messages."""
    sources = "".join(path.read_text(encoding="utf-8") for path in Path(__file__).parent.glob("*.py"))
    for fault in MESSAGES:
        assert sources.count(f'"{fault}"') >= 2, f"no trial says {fault}"
