"""Verifies that customers have signed what this node runs, whatever its server says.

See ``docs/reference/security.md``.
"""

import hashlib
import json
import logging
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import closing, suppress
from functools import lru_cache
from pathlib import Path
from typing import Any, cast

from ... import rules
from ...client import Workload
from ...common.words import brief
from ...errors import InputError, NotFound, PermissionDenied, Unavailable
from ...models.documents import Data, Reservation
from ...models.manager import Manager
from ...models.replies import ReservationKeys, Revision
from ...rules import ReservationState, with_fields
from ...rules.reservation._signatures import verify_text
from ...schema import Registry, Schema
from ._store import TRUST_FILE, PinnedKey, ReservationIdentity, SignedText, TrustStore

logger = logging.getLogger(__name__)

_TID = re.compile(r"[1-9][0-9]{0,9}")
_KEY = re.compile(r"[0-9a-f]{64}")
_KEY_CHANGE = re.compile(r"tfgrid\.phonebook/1 (?:update|edit) ([0-9]{1,10}) ([0-9]{1,18})\n(.*)", re.DOTALL)


class SignatureVerifier:
    """Verifies each workload against its customer's signed JSON. Call it from one thread at a time."""

    def __init__(self, manager: Manager, node_id: str, folder: Path) -> None:
        self._manager = manager
        self._node_id = node_id
        self._store = TrustStore(folder)

    def close(self) -> None:
        """Close its file."""
        self._store.close()

    def adopt(self, workloads: Iterable[Mapping[str, Any]]) -> None:
        """Record the owners of the workloads in the journal, which ran before this node verified signatures."""
        with self._store.transaction():
            for each in workloads if self._store.is_new() else ():
                with suppress(PermissionDenied, InputError):
                    origin = _origin_of(each["workload_id"], each["user"], each["created"])
                    self._note_unverified(each["workload_id"], origin, each.get("signature", ""), each["content"])

    def verify(self, workload: Workload, in_use: Collection[int] = ()) -> Workload:
        """Return a polled workload as its customer signed it. Only its times and its ``revision`` are the server's.

        ``in_use`` has the ``since`` of its versions on this node. Their texts are kept for `find_version_text`.

        Raises:
            PermissionDenied: it must not run; the message is for its customer.
            Unavailable: the server or the disk does not answer now.
        """
        origin = _origin_of(workload.workload_id, workload.user, workload.created)
        stamp, current = _check_revision(workload.content)
        with self._store.transaction():
            text = self._store.text(origin)
        # A restored server can reuse a revision number for a new text, which then has a later time.
        if text is None or not text.json or text.number != current or stamp.since > text.since:
            text = self._accept(origin, self._fetch(origin, current), text)
        signed = self._workload_in(text, origin, workload, stamp)
        with self._store.transaction():
            self._check_owners(signed, origin)
            self._store.keep_workload(signed.workload_id, origin)
            if str(signed.type) == "container":
                self._store.keep_version(signed.workload_id, stamp.since, text)
                self._store.forget_versions(signed.workload_id, but={stamp.since, *in_use})
        return signed

    def find_version_text(self, gwid: str, since: int) -> SignedText | None:
        """Return the latest verified text that has a version of a container, if the node has kept it."""
        with self._store.transaction():
            return self._store.text_of_version(gwid, since)

    def find_text(
        self, gwid: str, user: str, created: int
    ) -> tuple[ReservationIdentity, SignedText, ReservationState] | None:
        """Return the reservation of a workload with its latest verified text and what that orders, if any."""
        with self._store.transaction(), suppress(PermissionDenied, InputError):
            origin = _origin_of(gwid, user, created)
            text = self._store.text(origin)
            if text and text.json:
                return origin, text, _case_of(self._manager.registry, origin, text)
        return None

    def get_text(self, origin: ReservationIdentity) -> SignedText:
        """Return the latest text of a reservation. Its ``json`` is empty if the node has not verified it."""
        with self._store.transaction():
            return self._store.text(origin) or SignedText(1, "")

    def get_first_json(self, origin: ReservationIdentity) -> str:
        """Return the text with which a reservation was registered; empty if the node has not kept it."""
        text = self.get_text(origin)
        if text.number == 1:
            return text.json
        with self._store.transaction():
            return self._store.first_json(origin)

    def get_pinned_key(self, tid: int) -> str:
        with self._store.transaction():
            return self._store.customer(tid).key

    def forget(self, workload: Workload) -> None:
        """Record that a workload is deleted. The customer's pinned key and the replay protection stay."""
        with self._store.transaction():
            self._store.forget_workload(workload.workload_id)

    def _fetch(self, origin: ReservationIdentity, number: int) -> Revision:
        """Return the current revision with its signed text."""
        try:
            reply = self._manager.reservation_revisions(reservation_id=origin.reservation_id, current=True)
        except NotFound as error:
            raise _refusal(f"the server has no signed text for it ({error.message})") from error
        if [revision.number for revision in reply.revisions] != [number]:
            raise Unavailable(f"reservation {origin.reservation_id} has changed since the poll")
        return reply.revisions[0]

    def _note_unverified(
        self, gwid: str, origin: ReservationIdentity, signature: str, content: Mapping[str, Any]
    ) -> None:
        if self._store.text(origin) is None:
            self._store.keep_text(origin, SignedText(1, signature.lower()))
        self._store.keep_workload(gwid, origin)
        self._store.claim_sealed(_sealed_in(content, self._node_id), origin.tid)

    def _accept(self, origin: ReservationIdentity, revision: Revision, known: SignedText | None) -> SignedText:
        """Verify the text that the server offers for a reservation, and store it instead of the ``known`` one."""
        digest = rules.digest_of(revision.json)
        text = SignedText(revision.number, revision.signature.lower(), digest, 0, revision.since, revision.json)
        if (
            known and (known.number, known.signature, known.digest) == text[:3]
        ):  # valid even if its key was rotated since
            text = text._replace(issued=known.issued)
        else:
            key, counter = self._signer(origin, text)
            heading = rules.heading_of(json.loads(text.json)) if text.number > 1 else None
            text = text._replace(issued=heading.issued if heading else 0)
            with self._store.transaction():
                self._check_is_new(origin, text, heading.base if heading else "", known)
                if key:
                    self._store.pin(origin.tid, key, counter)
        workloads = rules.hand_out(_case_of(self._manager.registry, origin, text), self._node_id, self._schema())
        if text.number > 1:
            self._keep_first_json(origin)
        with self._store.transaction():
            self._store.keep_text(origin, text)
            for workload in workloads:
                self._store.claim_sealed(_sealed_in(workload.content, self._node_id), origin.tid)
        return text

    def _keep_first_json(self, origin: ReservationIdentity) -> None:
        """Keep the registered text of a reservation, which a restored server needs beside the latest one."""
        first_json = self.get_first_json(origin)
        if not first_json:
            first_json = self._manager.reservation_keys(reservation_id=origin.reservation_id, first=True).json
        with self._store.transaction():
            self._store.keep_first_json(origin, first_json)

    def _check_is_new(self, origin: ReservationIdentity, text: SignedText, base: str, known: SignedText | None) -> None:
        """Refuse a replay: a text of another reservation, or one that is older than the ``known`` one."""
        first_seen = self._store.origin_of_signature(text.signature)
        if first_seen not in (None, origin):
            raise _refusal(f"its customer signed this text for an earlier reservation ({first_seen.reservation_id})")
        if known and (known.number, known.signature) == (text.number, text.signature):
            return  # it ran before it could be verified
        if known is None and text.number > 1:
            known = self._store.last_text_with_id(origin)
        if known is None or (not known.signature and text.number == 1):
            return
        has_times = text.issued and known.issued and text.issued != known.issued
        is_later = text.issued > known.issued if has_times else text.number > known.number
        if first_seen or not (is_later or (base and base == known.digest)):
            reason = f"it has had revision {known.number}, and the server offers a text that is not newer"
            raise _refusal(f"{reason}; sign a new revision, at a computer whose clock is right")

    def _signer(self, origin: ReservationIdentity, text: SignedText) -> tuple[str, int]:
        """Verify a text's signature. Return the key to pin and its rotation counter, or no key if the pin stays."""
        with self._store.transaction():
            customer = self._store.customer(origin.tid)
            unverified = self._store.unverified(origin.tid)
        if _is_signed(customer.key, origin, text):
            return "", 0
        history = self._manager.reservation_keys(reservation_id=origin.reservation_id)
        if not customer.key and unverified:
            customer = customer._replace(key=self._pin_earlier_signer(origin.tid, unverified))
        is_first = not (customer.key or unverified)
        trusted = [(key, 0) for key in history.keys] if is_first else [*_successors(customer, history)]
        signer = next(((key, counter) for key, counter in trusted if _is_signed(key, origin, text)), None)
        present = next((key for key in history.keys[-1:] if not signer and _is_signed(key, origin, text)), "")
        if signer or (present and present != customer.offered):
            with self._store.transaction():
                self._store.note_offer(origin.tid, brief(history.name), present)
        if signer:
            return signer
        if present:
            raise _refusal(
                "it is signed with another key than its customer's earlier workloads here; if that key is lost, "
                f"ask the farmer to run `workloadmanager node trust {origin.tid}` on the node"
            )
        raise _refusal("its text is not signed with the key that this node knows of its customer")

    def _pin_earlier_signer(self, tid: int, unverified: list[tuple[int, str]]) -> str:
        """Pin and return the key that signed the workloads that ran unverified. A signature fits only one key."""
        for reservation_id, signature in unverified:
            with suppress(NotFound, PermissionDenied):
                history = self._manager.reservation_keys(reservation_id=reservation_id, first=True)
                for key in history.keys:
                    if _is_signed(
                        key, ReservationIdentity(reservation_id, tid, 0), SignedText(1, signature, json=history.json)
                    ):
                        with self._store.transaction():
                            self._store.pin(tid, key)
                        return key
        return ""

    def _workload_in(
        self, text: SignedText, origin: ReservationIdentity, polled: Workload, stamp: rules.WorkloadVersion
    ) -> Workload:
        """Build a workload from a verified text, as an honest server would."""
        case = _case_of(self._manager.registry, origin, text)
        number = rules.parse_gwid(polled.workload_id).workload_id
        if not any(placement.row == (self._node_id, number) for placement in case.placements):
            raise _refusal("the text that its customer signed does not have it on this node")
        if text.number > 1:
            case = case.with_terms(changes=rules.get_changes(case))
            case = case.changed(current=text.number, stamps={(self._node_id, number): stamp})
        signed = rules.envelope(case, number, self._schema(), node_id=self._node_id)
        times = {"duration": polled.duration, "signature": getattr(polled, "signature", "")}
        return with_fields(signed, **times)

    def _check_owners(self, workload: Workload, origin: ReservationIdentity) -> None:
        """Refuse a workload that uses the secrets or the volumes of others."""
        for digest in _sealed_in(workload.content, self._node_id):
            if self._store.owner_of_sealed(digest) != origin.tid:
                raise _refusal("it has a sealed value that another customer used first; seal that anew")
        for mount in workload.content.get("volumes", ()):
            owner = self._store.origin_of_workload(mount["volume_id"]) or origin
            if owner.tid != origin.tid or (owner.reservation_id == origin.reservation_id and owner != origin):
                raise _refusal(f"its volume {mount['volume_id']} belongs to another customer or an earlier reservation")

    def _schema(self) -> Schema:
        return self._manager.registry.get("tfgrid.workloads.reservation.workload.1")


def _refusal(reason: str) -> PermissionDenied:
    return PermissionDenied(f"the node refuses it: {reason}")


def _origin_of(gwid: str, user: str, created: int) -> ReservationIdentity:
    parsed = rules.parse_gwid(gwid)
    if not _TID.fullmatch(user) or rules.format_gwid(*parsed) != gwid:  # other spellings would name other folders
        raise _refusal("the server does not say whose it is")
    return ReservationIdentity(parsed.reservation_id, int(user), created)


def _check_revision(content: Mapping[str, Any]) -> tuple[rules.WorkloadVersion, int]:
    """Return the revision that last changed a workload, and the current one, as the server reports them."""
    given = content.get("revision") or {"number": 1, "since": 0, "current": 1}
    numbers = [given.get(name) for name in ("number", "since", "current")] if isinstance(given, Mapping) else [None]
    if not all(type(each) is int and each >= 0 for each in numbers):
        raise _refusal("the server does not say which revision it is")
    number, since, current = cast("list[int]", numbers)
    return rules.WorkloadVersion(number, since), current


def _is_signed(key: str, origin: ReservationIdentity, text: SignedText) -> bool:
    """Return whether a key has signed a text as its customer."""
    if not _KEY.fullmatch(key):
        return False
    raw_key = bytes.fromhex(key)
    return bool(verify_text(raw_key, text.signature, text.json, origin.reservation_id, origin.tid, text.number))


def _successors(customer: PinnedKey, history: ReservationKeys) -> Iterator[tuple[str, int]]:
    """Yield the pinned key and then its chain of signed rotations, each with its counter."""
    key = customer.key
    counter = customer.counter
    yield key, counter
    for change, signature in zip(history.changes, history.signatures, strict=False):
        found = _KEY_CHANGE.fullmatch(change)
        raw = rules.signature_bytes(signature)
        is_next = found and raw and int(found[1]) == customer.tid and int(found[2]) > counter
        if found and raw and is_next and rules.verifies(bytes.fromhex(key), change.encode(), raw):
            key = str(json.loads(found[3]).get("pubkey", key)).lower()
            counter = int(found[2])
            yield key, counter


def latest_key(customer: PinnedKey, history: ReservationKeys) -> PinnedKey:
    """Return a customer with the key at the end of the chain of signed rotations."""
    *_, (key, counter) = _successors(customer, history)
    return customer._replace(key=key, counter=counter)


def data_in(registry: Registry, text: SignedText) -> Data:
    """Return the reservation data in a verified text."""
    model = registry.get("tfgrid.workloads.reservation.data.1")
    data: Data = model.convert(json.loads(text.json), unknown="ignore", relative_dates=False, parsed=True)
    return data


@lru_cache(maxsize=1)  # a poll has the workloads of a reservation together
def _case_of(registry: Registry, origin: ReservationIdentity, text: SignedText) -> ReservationState:
    """Build a running reservation from a verified text alone."""
    data = data_in(registry, text)
    reservation: Reservation = registry.get("tfgrid.workloads.reservation.1").convert({"next_action": "deploy"})
    about = {"id": origin.reservation_id, "customer_tid": origin.tid, "epoch": origin.created}
    reservation = with_fields(reservation, data_reservation=data, **about)
    placements = rules.placements_of(data)
    terms = rules.Terms(sites=rules.sites_of(text.json))
    return ReservationState(reservation, placements=placements, terms=terms, options=rules.options_of(text.json))


def _sealed_in(content: Mapping[str, Any], node_id: str) -> set[str]:
    """Return the digests of the values in a workload's content that are sealed to a node."""
    resources = [each for each in content.get("network_resources", ()) if each.get("node_id") == node_id]
    values = [each.get("wireguard_private_key_encrypted") for each in resources]
    values += [content.get("password"), content.get("cluster_secret"), content.get("options", {}).get("sealed")]
    values += content.get("secret_environment", {}).values()
    return {hashlib.sha256(str(each).lower().encode()).hexdigest() for each in values if each}


def known_customer(folder: Path, customer: str) -> PinnedKey:
    """Return what the node in a folder knows of a customer, given the threebot id or the name.

    Raises:
        NotFound: the folder is not that of a node, or the node does not know one such customer.
    """
    if not (folder / TRUST_FILE).exists():
        raise NotFound(f"no node has verified workloads in {folder}; name its folder with --data-dir")
    with closing(TrustStore(folder)) as store, store.transaction():
        known = store.customers()
    wanted = customer.strip().casefold()
    found = [each for each in known if str(each.tid) == wanted]
    found = found or [each for each in known if wanted and wanted == each.name.casefold()]
    if len(found) != 1:
        raise NotFound(f'this node knows no customer "{brief(customer)}"; give the threebot id that the status names')
    return found[0]


def trust_key(folder: Path, tid: int, key: str) -> None:
    """Pin another key for a customer, which gives it the customer's volumes and secrets. The node can be running.

    Raises:
        InputError: the key is not 64 hex digits.
    """
    if not _KEY.fullmatch(key):
        raise InputError("a public key has 64 hex digits", path="key")
    with closing(TrustStore(folder)) as store, store.transaction():
        store.pin(tid, key)
