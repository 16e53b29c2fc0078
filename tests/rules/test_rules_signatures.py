"""The bytes that are signed, and what verifies."""

import hashlib

import base58
import pytest
from hypothesis import given, settings
from hypothesis import strategies as st
from nacl.signing import SigningKey

from workloadmanager.errors import InputError
from workloadmanager.rules import (
    FORMS,
    Purpose,
    Verification,
    login_bytes,
    node_key,
    signed_bytes,
    user_bytes,
    verifies,
    verify,
)

KEY = SigningKey(b"12345678901234567890123456789012")
PUBLIC = bytes(KEY.verify_key)
NODE_ID = "4CcKDtU1JNGi8U4D8Rv9CHzfmF7xzaxEAPFA54eQjRHF"
JSON = '{"description": "für mich"}'

GOLDEN = {
    "bound": (
        b"tfgrid.workloads/2 provision 12 7\n",
        "2cbf599a21d434b85079a3ddc26dff056222247cdaf6236e41be3278569e5dc5"
        "071c164fa08a954a17862685ed413aa8d75df5f1ca6a8126ef42f48264dcf407",
    ),
    "id-bound": (
        b"12",
        "0e299076e86ec05e57ae0810a23f515003c575f5afc66fbe34272c5d34996d61"
        "fc5720e537bb4914b38d51749f1bf06e57eaf04599cee1fbf0eb49d614827701",
    ),
    "plain": (
        b"",
        "05fc6fa3707bed3454512679f6d3483eed7bbd42d11e8bc0eb27db48b9909072"
        "50d8b4bf120c0393f0ef46893533948d972eace3fef89bf3fe6bd337c231c502",
    ),
}
"""What stands before the json in each form, and the signature: for provision of reservation 12 by threebot 7."""

NUMBERS = st.integers(0, 2**63 - 1)
JSONS = st.text(st.characters(exclude_categories=["Cs"]), max_size=30).map(lambda text: "{" + text)
WAYS = st.tuples(st.sampled_from(FORMS), JSONS, st.sampled_from(Purpose), NUMBERS, NUMBERS)


def bytes_of(form, json, purpose, reservation_id, tid):
    """Return the signed bytes."""
    return signed_bytes(form, json=json, purpose=purpose, reservation_id=reservation_id, tid=tid)


def checked(signature, *, key=PUBLIC, json=JSON, purpose=Purpose.provision, numbers=(12, 7), forms=FORMS):
    """Verify a signature, by default for what the golden ones are for."""
    reservation_id, tid = numbers
    return verify(key, signature, json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, forms=forms)


@pytest.mark.parametrize("form", FORMS)
def test_the_golden_signatures_stay_what_they_are(form):
    """A key has one signature for a message, so a change of the bytes shows here."""
    head, golden = GOLDEN[form]
    message = bytes_of(form, JSON, Purpose.provision, 12, 7)
    assert message == head + JSON.encode()
    assert KEY.sign(message).signature.hex() == golden
    digest = hashlib.sha256(bytes.fromhex(golden)).digest()
    for spelling in (golden, golden.upper()):
        assert checked(spelling) == Verification(form, digest)
    assert checked(golden).single_use is (form != "bound")


@pytest.mark.parametrize(
    ("purpose", "purpose_text"),
    [
        ("extend", "extend 12 7 3 1803600000"),
        ("extend-paid", "extend-paid 12 7 3 1803600000"),
        ("decline", "decline 12 7 3"),
    ],
)
def test_what_is_signed_about_an_extension_names_the_request(purpose, purpose_text):
    request = {"number": 3, "until": 1_803_600_000}
    message = signed_bytes("bound", json=JSON, purpose=Purpose(purpose), reservation_id=12, tid=7, **request)
    assert message == f"tfgrid.workloads/2 {purpose_text}\n{JSON}".encode()


@settings(deadline=None)
@given(left=WAYS, right=WAYS)
def test_no_form_can_be_read_as_another(left, right):
    """Equal bytes mean the same thing, and the bytes of one form are no json of another."""
    assert isinstance(right, tuple)
    covered = {"bound": slice(0, 5), "id-bound": slice(0, 4, 3), "plain": slice(0, 1)}
    if bytes_of(*left) == bytes_of(*right):
        assert (left[0], left[1], left[covered[left[0]]]) == (right[0], right[1], right[covered[right[0]]])
    if left[0] != "plain":
        with pytest.raises(InputError):
            bytes_of(right[0], bytes_of(*left).decode(), *right[2:])


@pytest.mark.parametrize(
    "key", [b"", bytes(31), bytes(33), bytes(32), b"\x01" + bytes(31), b"\xff" * 32, PUBLIC + b"\0"]
)
def test_a_broken_key_verifies_nothing(key):
    """Wrong lengths, keys of small order, points that are none."""
    for signature in (GOLDEN["bound"][1], "00" * 64, "01" + "00" * 63):
        assert not checked(signature, key=key)


def test_no_byte_moves_between_a_signature_and_its_message():
    message = b"x" + JSON.encode()
    signature = KEY.sign(message).signature
    assert verifies(PUBLIC, message, signature)
    assert not verifies(PUBLIC, message[1:], signature + message[:1])
    assert not verifies(PUBLIC, signature[-1:] + message, signature[:-1])


def test_a_key_without_its_last_byte_verifies_nothing():
    """Not even if that was a zero, as libsodium finds one behind the others."""
    key = SigningKey((214).to_bytes(32))
    public, signature = bytes(key.verify_key), key.sign(b"x").signature
    assert public.endswith(b"\0")
    assert (verifies(public, b"x", signature), verifies(public[:-1], b"x", signature)) == (True, False)


@pytest.mark.parametrize("json", ["", "null", " {}", "12{}", "\ufeff{}", "{\ud800}"])
def test_a_json_that_cannot_be_signed_does_not_verify(json):
    """Signing it is an error with its path."""
    assert not checked(GOLDEN["bound"][1], json=json)
    with pytest.raises(InputError) as found:
        bytes_of("plain", json, Purpose.customer, 1, 1)
    assert found.value.path == "json"
    with pytest.raises(InputError, match="bound, id-bound, plain"):
        bytes_of("free", "{}", Purpose.customer, 1, 1)


@pytest.mark.parametrize("zeros", [0, 2, 11, 31, 32])
def test_a_node_id_is_its_key(zeros):
    """Keys that begin with zeros have shorter ids."""
    assert node_key(NODE_ID) == PUBLIC
    key = bytes(zeros) + b"\xff" * (32 - zeros)
    assert node_key(base58.b58encode(key).decode()) == key


@pytest.mark.parametrize(
    "node_id",
    ["", "node-1", NODE_ID[:-1], NODE_ID + " ", "1" + NODE_ID, "0" + NODE_ID[1:], "é" * 44, "1" * 31, "1" * 33],
)
def test_any_other_node_id_has_no_key(node_id):
    """Too short, too long, another alphabet, a second spelling."""
    assert node_key(node_id) is None


def test_what_is_signed_to_log_in_and_for_the_phonebook_is_the_documented():
    """To the letter: every client has to make the same."""
    assert login_bytes("node:abc", "5e5e") == b"tfgrid.gedis/1 login node:abc\n5e5e"
    over_http = login_bytes("user:7", "5e5e", "https://grid.example:8900")
    assert over_http == b"tfgrid.http/1 login user:7 https://grid.example:8900\n5e5e"
    assert user_bytes('{"name": "änn"}') == 'tfgrid.phonebook/1 register\n{"name": "änn"}'.encode()
    assert user_bytes("{}", tid=7, counter=3) == b"tfgrid.phonebook/1 update 7 3\n{}"
