"""The order form asks for what an app cannot do without, fills in what it can know, and says who is involved."""

import pytest

from .test_web_order import hidden, sent_by
from .test_web_order_apps import CHOIR, FILE, IMAGE, PASSWORD, PUBLIC, grid, order, send, wrong

__all__ = ["grid", "order", "send"]
UNSET = {**FILE, "variable.DB_PASSWORD": ""}


@pytest.mark.parametrize(
    ("line", "name"),
    [
        ("POSTGRES_PASSWORD: ${DB_PASSWORD}", "DB_PASSWORD"),
        ("POSTGRES_PASSWORD: ${DB}", "DB"),
        ("POSTGRES_PASSWORD:", "POSTGRES_PASSWORD"),
        ("URL: postgres://app:${DB_PASSWORD}@db", "DB_PASSWORD"),
    ],
)
def test_a_password_that_a_pasted_file_reads_is_asked_for(send, line, name):
    file = CHOIR.replace("POSTGRES_PASSWORD: ${DB_PASSWORD}", line)
    assert wrong(send(UNSET, file=file)) == [f"variable.{name}"]
    assert "Order this?" in send({**UNSET, f"variable.{name}": PASSWORD}, file=file)


def test_a_password_stays_empty_only_if_the_customer_or_her_file_says_so(send, order):
    review = send(UNSET, empty="DB_PASSWORD")
    assert sent_by(send(hidden(review.response), "change"))["empty"] == ["DB_PASSWORD"]
    assert "Order this?" in send(UNSET, file=CHOIR.replace("${DB_PASSWORD}", "${DB_PASSWORD:-}"))
    made, _ = order(UNSET, empty="DB_PASSWORD")
    assert dict(made.data_reservation.containers[1].environment) == {"POSTGRES_PASSWORD": ""}


def test_the_review_of_an_order_at_two_farms_has_the_total_and_says_who_can_read_the_traffic(send):
    page = send(PUBLIC, farm="2")
    assert "2.25 EUR in all" in page
    assert "frank.3bot can read and change that traffic" in page
    alone = send(PUBLIC, farm="1")
    assert "in all" not in alone
    assert "that traffic" not in alone
    assert "that traffic" in send(IMAGE, farm="2"), "her devices reach it that way, too"


def test_the_review_calls_a_machine_by_its_name_or_else_by_its_farm(grid, send):
    words = str(send(PUBLIC, farm="2")).partition("The exact text")[0]
    assert "Where south farm reached through north farm" in words
    assert [machine for machine in (grid.north, grid.south) if machine.node_id[:6] in words] == []
