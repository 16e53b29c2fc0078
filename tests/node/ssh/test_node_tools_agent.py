"""The agent takes nothing on the word of its listener. These tests need no podman, and look behind the doorway."""

import threading
from contextlib import closing

import pytest
from support.world import key_of

from workloadmanager.node.ssh._keys import CustomerKeys
from workloadmanager.node.ssh._logins import SshLogins
from workloadmanager.node.ssh._messages import ConnectRequest, LogInRequest, RunRequest, SignRequest
from workloadmanager.node.ssh._workload_access import WorkloadAccess
from workloadmanager.node.trust._store import ReservationIdentity, TrustStore

NODE, ALICE, BOB = map(key_of, ("node", "alice", "bob"))


@pytest.fixture
def logins(tmp_path):
    """Those of a node that has verified 7-2 of alice, and does not run it any more."""
    with closing(TrustStore(tmp_path)) as store, store.transaction():
        store.pin(1, ALICE.public_key)
        store.keep_workload("7-2", ReservationIdentity(7, 1, 1000))
    with closing(CustomerKeys(None, tmp_path)) as keys:
        yield SshLogins(NODE, WorkloadAccess([], None, threading.Event(), None), keys)


def request_of(user):
    return b"\0\0\0\x20" + bytes(32) + b"\x32\0\0\0\x03" + user + b"\0\0\0\x0essh-connection"


def test_it_signs_a_hash_and_no_text_that_could_be_a_result(logins):
    assert logins.answer(SignRequest(b"\xff" * 32))[0].signature == NODE.sign_bytes(b"\xff" * 32)
    refusal, _ = logins.answer(SignRequest(b"\x01" + b"all is well".ljust(31)))
    assert (refusal.kind, refusal.signature) == ("permission", b"")


@pytest.mark.parametrize(
    ("key", "data", "reason"),
    [
        (BOB, request_of(b"7-2"), "not the customer"),
        (ALICE, request_of(b"7-3"), "not the customer"),
        (ALICE, b'{"an order": "that she has signed"}', "not the customer"),
        (ALICE, request_of(b"7-2"), "is deleted"),
    ],
)
def test_a_login_needs_the_signature_of_the_customer_for_this_workload(logins, key, data, reason):
    refusal, _ = logins.answer(LogInRequest("7-2", data, key.sign_bytes(data)))
    assert (refusal.kind, refusal.number, reason in refusal.message) == ("permission", 0, True)


@pytest.mark.parametrize("question", [RunRequest(1, "", ""), ConnectRequest(1, "localhost", 80)])
def test_nothing_runs_without_a_login(logins, question):
    refusal, descriptors = logins.answer(question)
    assert (refusal.kind, descriptors) == ("permission", [])
