"""The bytes that are signed by people and by nodes, and whether a signature verifies.

See ``docs/reference/signatures.md``.
"""

import base64
import hashlib
import json
import re
from collections.abc import Collection, Iterable, Mapping
from functools import partial
from typing import Literal

import base58
import msgspec
from nacl.exceptions import CryptoError

from ...errors import InputError, PermissionDenied
from ...schema import check_size
from ._enums import Purpose, ResultState
from ._formats import format_gwid
from ._settings import Settings
from ._state import ReservationState

Form = Literal["bound", "id-bound", "plain"]
"""The name of a form of signed bytes."""

FORMS: tuple[Form, ...] = ("bound", "id-bound", "plain")
"""The forms of signed bytes, the strongest first."""

_WITH_END = (Purpose.extend, Purpose.extend_paid, Purpose.renew)
_WITH_NUMBER = (Purpose.decline, Purpose.change, Purpose.change_paid, Purpose.suspend, Purpose.resume)
_ONLY_BOUND = (*_WITH_END, *_WITH_NUMBER)  # older clients know nothing of these
OWN_TEXTS = b"tfgrid."
"""The beginning of every text that this package creates for signing, so that none can pass as a result."""

KEY_BYTES = 32
SIGNATURE_BYTES = 64
HEX_SIGNATURE = re.compile(r"[0-9a-fA-F]{128}")


class Verification(msgspec.Struct, frozen=True):
    """The result of verifying a signature; the object is truthy if the signature is valid."""

    form: Form | None  # the form of the bytes it verified for; None if it did not
    digest: bytes  # SHA-256 of the 64 bytes of the signature; empty if the text is not a signature
    reason: str = ""  # why it did not verify; empty if it did

    def __bool__(self) -> bool:
        """Return whether it verified."""
        return self.form is not None

    @property
    def single_use(self) -> bool:
        """Whether its bytes do not name a purpose, so that it counts only once."""
        return self.form in ("id-bound", "plain")


def accepted_forms(purpose: Purpose, settings: Settings, *, registering: bool = False) -> tuple[Form, ...]:
    """Return the forms that a signature can have, the strongest first.

    ``registering`` says that the reservation has no id yet: only plain signatures are possible then.
    """
    if settings.unbound_signatures == "refuse":
        return () if registering else ("bound",)
    if registering:
        return ("plain",)
    if purpose in _ONLY_BOUND:
        return ("bound",)
    return FORMS if purpose in (Purpose.provision, Purpose.delete) else ("bound", "plain")


def signed_bytes(
    form: Form, *, json: str, purpose: Purpose, reservation_id: int, tid: int, number: int = 0, until: int = 0
) -> bytes:
    """Return the bytes that a signature covers.

    Arguments:
        form: ``bound``, ``id-bound`` or ``plain``.
        json: the reservation's json text, exactly as it was registered, or that of the revision that is signed. It
            begins with ``{``, so that no form can be read as another.
        purpose: what the signature is for.
        reservation_id: the reservation.
        tid: the threebot id of the signer.
        number: the number of the extension, for ``extend``, ``extend-paid`` and ``decline``; that of the
            revision for ``change``, ``change-paid``, and a ``decline`` of its text; that of the farmer's suspension
            for ``suspend`` and ``resume``; that of the signature for ``renew``.
        until: the requested end, for ``extend`` and ``extend-paid``; the latest end for ``renew``.
    """
    if form not in FORMS:
        raise InputError(f"the form must be one of {', '.join(FORMS)}, not {form!r}", path="form")
    if not json.startswith("{"):
        raise InputError("a reservation's json begins with {", path="json")
    if form == "bound":
        head = f"tfgrid.workloads/2 {Purpose(purpose)} {reservation_id} {tid}"
        if purpose in _WITH_END:
            head += f" {number} {until}"
        elif purpose in _ONLY_BOUND:
            head += f" {number}"
        head += "\n"
    elif form == "id-bound":
        head = str(reservation_id)
    else:
        head = ""
    try:
        return (head + json).encode()
    except UnicodeEncodeError as error:
        raise InputError("a reservation's json is Unicode text without lone surrogates", path="json") from error


def verify(
    public_key: bytes,
    signature: str,
    *,
    json: str,
    purpose: Purpose,
    reservation_id: int,
    tid: int,
    forms: Iterable[Form],
    number: int = 0,
    until: int = 0,
) -> Verification:
    """Verify a signature of a reservation, in any of the given forms. Never raises an error for a client's input.

    ``public_key`` has 32 bytes, ``signature`` 128 hex digits in either case; ``forms`` are from `accepted_forms`, the
    other arguments are those of `signed_bytes`.
    """
    if not HEX_SIGNATURE.fullmatch(signature):
        return Verification(None, b"", "a signature is hex text of 128 digits")
    raw = bytes.fromhex(signature)
    tried = tuple(forms)
    digest = hashlib.sha256(raw).digest()
    try:
        for form in tried:
            message = signed_bytes(
                form, json=json, purpose=purpose, reservation_id=reservation_id, tid=tid, number=number, until=until
            )
            if verifies(public_key, message, raw):
                return Verification(form, digest)
    except InputError as error:
        return Verification(None, digest, error.message)
    if not tried:
        return Verification(None, digest, "no form of signature is accepted here")
    accepted = ", ".join(tried)
    reason = f"it does not verify with the key of threebot {tid} for {purpose} in any accepted form ({accepted})"
    return Verification(None, digest, reason)


def verifies(public_key: bytes, message: bytes, signature: bytes) -> bool:
    """Return whether an ed25519 signature (64 bytes) of a message verifies with a key (32 bytes).

    libsodium refuses keys of small order, such as all zeros, and signatures that were altered to a second valid one.
    """
    from nacl.bindings import crypto_sign_open  # imported late, as most commands verify nothing

    if len(public_key) != KEY_BYTES or len(signature) != SIGNATURE_BYTES:
        return False
    try:
        crypto_sign_open(signature + message, public_key)
    except CryptoError:
        return False
    return True


def node_key(node_id: str) -> bytes | None:
    """Return the ed25519 key (32 bytes) that a node id encodes as base58; None for any other id."""
    if not 32 <= len(node_id) <= 44:  # decoding base58 takes quadratic time
        return None
    try:
        key = base58.b58decode(node_id)
    except ValueError:
        return None
    is_canonical = len(key) == KEY_BYTES and base58.b58encode(key).decode() == node_id  # each key has one spelling
    return key if is_canonical else None


def login_bytes(role: str, challenge: str, origin: str = "") -> bytes:
    """Return the bytes that are signed to log in.

    Arguments:
        role: the wanted role: ``operator``, ``node:<node id>`` or ``user:<threebot id>``.
        challenge: the hex text that the server created for this attempt.
        origin: the address of an HTTP server, as ``https://grid.example``; empty for the Redis protocol.
    """
    head = f"tfgrid.http/1 login {role} {origin}" if origin else f"tfgrid.gedis/1 login {role}"
    return f"{head}\n{challenge}".encode()


def user_bytes(json: str, *, tid: int = 0, counter: int = 0, purpose: str = "update") -> bytes:
    """Return the bytes that users sign of their entry in the phonebook.

    Arguments:
        json: the entry as JSON text, exactly as it is sent.
        tid: the threebot id of an entry that is changed; 0 for one that is registered.
        counter: the number of the change; the server accepts only a higher one than before.
        purpose: ``update`` for a whole entry, ``edit`` for some of its fields, ``remove`` without a text.
    """
    head = f"tfgrid.phonebook/1 {purpose} {tid} {counter}" if tid else "tfgrid.phonebook/1 register"
    return f"{head}\n{json}".encode()


def invitation_bytes(public_key: str) -> bytes:
    """Return the bytes that the key of an invitation signs to give the invited user her own key."""
    return f"tfgrid.phonebook/1 accept\n{public_key}".encode()


_STATE_BYTES = tuple(bytes([state]) for state in ResultState)
_ESCAPES = {ord(character): f"\\u{ord(character):04x}" for character in "<>&\u2028\u2029"}


class SignedReport(msgspec.Struct, frozen=True):
    """The fields of a node's result for a workload that its signature covers, with that signature, to verify it.

    ``data_json`` is the raw text that was sent: parsing and dumping it changes the bytes. ``signature`` is from
    `signature_bytes`; None if there is none.
    """

    state: int
    message: str
    data_json: str
    signature: bytes | None


def signature_bytes(text: str) -> bytes | None:
    """Read a result's signature: hex text of 128 digits, or base64 text of 64 bytes; None for anything else."""
    if HEX_SIGNATURE.fullmatch(text):
        return bytes.fromhex(text)
    try:
        raw = base64.b64decode(text, validate=True)
    except ValueError:
        return None
    return raw if len(raw) == SIGNATURE_BYTES else None


def result_bytes(*, state: int | None, message: str, data_json: str) -> bytes:
    """Return the bytes that a node signs: the state as one byte, the message, the data as the raw text that was sent.

    ``state`` is None for the form of 2019, which leaves it out. A lone surrogate raises `UnicodeEncodeError`.
    """
    head = b"" if state is None else bytes([state])
    return head + message.encode() + data_json.encode()


def embedded_text(value: object) -> str:
    """Return the JSON text that a node signed, from the parsed value.

    It has no spaces, and escapes ``<``, ``>``, ``&`` and the two line separators of Unicode.
    """
    check_size(value, path="result.data_json")
    try:
        text = json.dumps(value, ensure_ascii=False, allow_nan=False, separators=(",", ":"))
    except (TypeError, ValueError, RecursionError) as error:
        raise InputError("is neither a JSON text nor a JSON value", path="result.data_json") from error
    return text.translate(_ESCAPES)


def verify_result(public_key: bytes, *, state: int, message: str, data_json: str, signature: bytes) -> bool:
    """Return whether a result verifies with a node's key, in the form of 2020 or that of 2019.

    The form of 2019 does not cover the state, so it is refused for two kinds of text. One that begins with a state byte
    could be a result of 2020 with its state moved into the message. One that begins with `OWN_TEXTS` could be a login.
    """
    try:
        with_state = result_bytes(state=state, message=message, data_json=data_json)
    except ValueError:
        return False
    if verifies(public_key, with_state, signature):
        return True
    without_state = with_state[1:]
    if without_state.startswith((*_STATE_BYTES, OWN_TEXTS)):
        return False
    return verifies(public_key, without_state, signature)


def reporter_of(
    case: ReservationState,
    workload_id: int,
    *,
    report: SignedReport | None,
    node_id: str = "",
    likely: Collection[str] = (),
    node_keys: Mapping[str, bytes | None],
    unsigned: bool,
) -> str:
    """Find the node that reports on a workload, and return its id.

    Arguments:
        case: the reservation.
        workload_id: the workload within it.
        report: what the node signed; None for ``workload_deleted``, which nodes send without a signature. That is safe,
            as it only counts after deletion was decided.
        node_id: the node that the report names; empty if it names none.
        likely: the nodes that poll from the address of the report. If an unsigned report can be from several nodes, it
            counts for the only one of them in ``likely``.
        node_keys: the keys (32 bytes) of the nodes on which the workload runs; None for unknown keys.
        unsigned: whether nodes without a known key can report.
    """
    gwid = format_gwid(case.reservation.id, workload_id)
    nodes = [placement.node_id for placement in case.placements if placement.workload_id == workload_id]
    if node_id:
        case.check_placed(workload_id, node_id, path="node_id")
    candidates = [node_id] if node_id else nodes
    if report is not None:
        for candidate in candidates:
            key = node_keys[candidate]
            if key and report.signature and verify_result(key, **msgspec.structs.asdict(report)):
                return candidate
        keyless = [candidate for candidate in candidates if node_keys[candidate] is None]
        if not keyless or not unsigned:
            raise _make_report_error(report, node_id, keyless=keyless == candidates)
        candidates = keyless
    chosen = candidates if len(candidates) == 1 else [candidate for candidate in candidates if candidate in likely]
    if len(chosen) != 1:
        raise InputError(f"workload {gwid} runs on {len(candidates)} nodes; name the one that reports", path="node_id")
    return chosen[0]


def _make_report_error(report: SignedReport, node_id: str, *, keyless: bool) -> PermissionDenied:
    """Return the error for a refused report. It does not name the workload's node, as anybody can send one."""
    node = f"node {node_id!r}" if node_id else "the node that it runs on"
    path = "result.signature"
    if keyless:
        advice = "the operator may set unsigned_results, which counts at open servers and for nodes that are logged in"
        return PermissionDenied(
            f"the key of {node} is not known, so its result cannot be verified; {advice}", path=path
        )
    if report.signature is None:
        message = f"the result has no signature (hex of 128 digits, or base64 of 64 bytes) of {node}"
        return PermissionDenied(message, path=path, advice=node, next_step=f"{node}; sign it with --key KEY")
    return PermissionDenied(f"the result does not verify with the key of {node}", path=path)


def verify_text(key: bytes, signature: str, text: str, reservation_id: int, tid: int, revision: int) -> Verification:
    """Verify that a key has signed the text of a revision as its customer. Revision 1 is the registered text."""
    check = partial(verify, key, signature, json=text, reservation_id=reservation_id, tid=tid)
    if revision == 1:
        return check(purpose=Purpose.customer, forms=("bound", "plain"))
    return check(purpose=Purpose.change, forms=("bound",), number=revision)
