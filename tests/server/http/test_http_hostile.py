"""Requests that no honest client sends: each is refused, and none is a fault of the server."""

from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from workloadmanager.server.http._table import BASE, TABLE, WITH_BODY

from .conftest import SECRET

TEXTS = st.one_of(
    st.text(max_size=12),
    st.sampled_from(["0", "-1", "1", "1-1", "9" * 30, "²", "1e9", "null", "\0", "\ud7ff", "..", "%", "true"]),
)
VALUES = st.recursive(
    st.none() | st.booleans() | st.integers() | st.floats(allow_nan=False, allow_infinity=False) | TEXTS,
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(TEXTS, inner, max_size=3),
    max_leaves=8,
)
FIELDS = (
    *("customer_tid", "json", "data_reservation", "signature", "volumes", "node_id", "farm_id", "name", "uptime"),
    *("state", "farm", "node", "location", "proof", "ifaces", "ports", "resource", "public", "free_to_use", "tid"),
    *("counter", "threebot_id", "email"),
)


@pytest.mark.sweep
@given(
    endpoint=st.sampled_from(TABLE),
    parts=st.lists(TEXTS.filter(bool), min_size=3, max_size=3),
    query=st.dictionaries(st.sampled_from(["cursor", "limit", "state", "order", "registered_after"]) | TEXTS, TEXTS),
    body=st.dictionaries(st.sampled_from(FIELDS), VALUES, max_size=4) | VALUES,
)
def test_nothing_that_is_sent_is_a_fault(ask, endpoint, parts, query, body):
    path = endpoint.path
    for part in parts:
        before, brace, rest = path.partition("{")
        path = before + quote(part, safe="") + rest.partition("}")[2] if brace else path
    options = {"json": body} if endpoint.method in WITH_BODY else {}
    headers = {"authorization": f"Bearer {SECRET}"}
    reply = ask(endpoint.method, BASE + path, params=query, headers=headers, **options)
    assert reply.status_code < 500, reply.text


@pytest.mark.parametrize(
    "body", [b"\xff", b"[" * 100_000, b'{"a": 1, "a": 2', b'"text"', b"null", b"1" * 5000, b'{"customer_tid": 1e999}']
)
def test_a_body_that_is_no_reservation_is_refused(ask, body):
    reply = ask("POST", f"{BASE}/reservations", content=body, headers={"content-type": "application/json"})
    assert (reply.status_code, reply.json()["kind"]) == (400, "input")
