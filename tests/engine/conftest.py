"""What the tests of the engine share."""

import pytest

from workloadmanager.engine import ReservationCodec


@pytest.fixture
def decoded(monkeypatch):
    """The ids of the reservations that are decoded from now on, once for each time."""
    ids = []
    decode = ReservationCodec.case

    def count(documents, record):
        ids.append(record.id)
        return decode(documents, record)

    monkeypatch.setattr(ReservationCodec, "case", count)
    return ids
