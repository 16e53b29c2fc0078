"""The measured calls. Each change is one transaction, which is durable before the answer."""

import threading
import time
from collections.abc import Iterator
from contextlib import contextmanager, nullcontext
from typing import Any

from sqlalchemy import Connection, Select, bindparam, insert, select, update

from .capacity import reserve_disks
from .checks import Refused, check, nodes_of, verify
from .models import Data, Handout, Registration, Reservation, Signature, State
from .tables import farms, history, nodes, open_database, placements, reservations, used_signatures, users, waiting

HANDED_OUT = (State.DEPLOY, State.DELETE)
KINDS = {
    "PrivateNetwork": "network",
    "Zdb": "zdb",
    "Volume": "volume",
    "Container": "container",
    "Kubernetes": "kubernetes",
}

# Frequent statements are built only once.
DOCUMENTS = select(reservations.c.id, reservations.c.document)
ONE = DOCUMENTS.where(reservations.c.id == bindparam("id"))
KEYS = select(users.c.tid, users.c.public_key).where(users.c.tid.in_(bindparam("tids", expanding=True)))
NODES = (
    select(nodes.c.node_id, farms.c.farmer_tid, nodes.c.root_size)
    .join(farms)
    .where(nodes.c.node_id.in_(bindparam("node_ids", expanding=True)))
)
USED = select(used_signatures.c.reservation_id).where(used_signatures.c.signature == bindparam("signature"))
_ON_NODE = select(placements.c.reservation_id).where(
    placements.c.node_id == bindparam("node_id"), placements.c.reservation_id >= bindparam("cursor")
)
_WAITING = select(waiting.c.reservation_id).where(waiting.c.node_id == bindparam("node_id"))
POLL = DOCUMENTS.where(
    reservations.c.id.in_(_ON_NODE.union(_WAITING)), reservations.c.state.in_([int(state) for state in HANDED_OUT])
).order_by(reservations.c.id)


class Manager:
    """Registers reservations, counts signatures, and answers nodes. Thread-safe.

    Arguments:
        url: the database in SQLAlchemy's form: sqlite:///grid.db or postgresql+psycopg://...
    """

    def __init__(self, url: str) -> None:
        self.engine = open_database(url)
        # SQLite has one writer: waiting here is faster than its busy timeout.
        self._writer = threading.Lock() if self.engine.dialect.name == "sqlite" else nullcontext()

    def close(self) -> None:
        self.engine.dispose()

    def register(self, request: dict[str, Any]) -> Reservation:
        """Check and store a reservation. With the same signature again, return the first one."""
        sent = Registration.model_validate(request)
        data = sent.data_reservation
        if Data.model_validate_json(sent.json_text) != data:
            raise Refused("json and data_reservation differ")
        node_ids = {node_id for workload in data.workloads() for node_id in nodes_of(workload)}
        tids = {sent.customer_tid, *data.signing_request_provision.signers, *data.signing_request_delete.signers}
        with self.engine.connect() as connection:
            keys = dict(connection.execute(KEYS, {"tids": list(tids)}).all())
            known_nodes = connection.execute(NODES, {"node_ids": list(node_ids)}).all()
        farmers = {node_id: farmer_tid for node_id, farmer_tid, _ in known_nodes}
        root_sizes = {node_id: root_size for node_id, _, root_size in known_nodes if root_size}
        if sent.customer_tid not in keys:
            raise Refused(f"customer {sent.customer_tid} is not known")
        if mistakes := check(data, set(farmers), set(keys)):
            raise Refused("; ".join(mistakes))
        if sent.customer_signature:
            verify(keys[sent.customer_tid], sent.customer_signature, sent.json_text)
        reservation = Reservation(
            **dict(sent),
            epoch=int(time.time()),
            next_action=State.SIGN if sent.customer_signature else State.CREATE,
            farmers=sorted(set(farmers.values())),
        )
        with self._change() as connection:
            used = bytes.fromhex(sent.customer_signature)
            if used and (earlier := connection.scalar(USED, {"signature": used})):
                return _one(connection, ONE, earlier)
            if root_sizes:
                reserve_disks(connection, data, root_sizes)
            self._store(connection, reservation, "reservation_register", str(sent.customer_tid), None)
            connection.execute(
                insert(placements), [{"node_id": node_id, "reservation_id": reservation.id} for node_id in node_ids]
            )
            if used:
                connection.execute(insert(used_signatures), {"signature": used, "reservation_id": reservation.id})
        return reservation

    def sign_farmer(self, reservation_id: int, tid: int, signature: str) -> Reservation:
        """Count the signature of a farmer. After the last one, the nodes get their work."""
        with self._change() as connection:
            reservation = _one(connection, ONE.with_for_update(), reservation_id, State.PAY)
            if tid not in reservation.farmers:
                raise Refused(f"threebot {tid} is not asked to sign")
            if any(each.tid == tid for each in reservation.signatures_farmer):
                return reservation
            ((_, public_key),) = connection.execute(KEYS, {"tids": [tid]})
            verify(public_key, signature, f"tfgrid.workloads/2 farmer {reservation_id} {tid}\n{reservation.json_text}")
            reservation.signatures_farmer.append(Signature(tid=tid, signature=signature, epoch=int(time.time())))
            self._store(connection, reservation, "sign_farmer", str(tid), reservation.next_action)
        return reservation

    def get(self, reservation_id: int) -> Reservation:
        """Return a reservation."""
        with self.engine.connect() as connection:
            return _one(connection, ONE, reservation_id)

    def page(
        self,
        *,
        state: State | None = None,
        node_id: str | None = None,
        epoch: int | None = None,
        customer_tid: int | None = None,
        cursor: int = 0,
        limit: int = 50,
    ) -> list[Reservation]:
        """Return the reservations that match all filters, by id, from the cursor on."""
        table = reservations.c
        query = DOCUMENTS.where(table.id >= cursor).limit(limit)
        if node_id is not None:
            query = query.join(placements, placements.c.reservation_id == table.id)
            query = query.where(placements.c.node_id == node_id, placements.c.reservation_id >= cursor)
        if state is not None:
            query = query.where(table.state == state)
        if customer_tid is not None:
            query = query.where(table.customer_tid == customer_tid)
        if epoch is not None:  # ids and epochs rise together
            query = query.where(table.epoch > epoch).order_by(table.epoch)
        with self.engine.connect() as connection:
            return [_read(*row) for row in connection.execute(query.order_by(table.id)).all()]

    def poll(self, node_id: str, cursor: int = 0) -> list[Handout]:
        """Return a node's work: all workloads from the cursor on, and its queued ones below."""
        with self.engine.connect() as connection:
            rows = connection.execute(POLL, {"node_id": node_id, "cursor": cursor}).all()
        return [handout for row in rows for handout in _handouts(_read(*row), node_id, cursor)]

    @contextmanager
    def _change(self) -> Iterator[Connection]:
        with self._writer, self.engine.begin() as connection:
            yield connection

    def _store(
        self, connection: Connection, reservation: Reservation, call: str, who: str, before: State | None
    ) -> None:
        """Update the state of a reservation by its signatures; write it, its history, and the queues of its nodes."""
        data = reservation.data_reservation
        agreed = len(reservation.signatures_provision) >= data.signing_request_provision.quorum_min
        if reservation.next_action == State.SIGN and agreed:
            reservation.next_action = State.PAY
        if reservation.next_action == State.PAY and len(reservation.signatures_farmer) == len(reservation.farmers):
            reservation.next_action = State.DEPLOY
        state = reservation.next_action
        values = {
            "state": state,
            "epoch": reservation.epoch,
            "customer_tid": reservation.customer_tid,
            "deadline": {State.DEPLOY: data.expiration_reservation}.get(
                state, data.expiration_provisioning if state < State.DEPLOY else None
            ),
            "document": reservation.model_dump_json(by_alias=True, exclude_defaults=True, exclude={"id"}),
        }
        if before is None:
            reservation.id = connection.execute(insert(reservations), values).inserted_primary_key[0]
        else:
            connection.execute(update(reservations).where(reservations.c.id == reservation.id), values)
        if state != before and state in HANDED_OUT:
            queue = [
                {"node_id": node_id, "reservation_id": reservation.id, "workload_id": workload.workload_id}
                for workload in data.workloads()
                for node_id in nodes_of(workload)
            ]
            connection.execute(insert(waiting), queue)
        entry = {"call": call, "who": who, "from_state": before, "to_state": state}
        connection.execute(insert(history), entry | {"reservation_id": reservation.id, "epoch": int(time.time())})


def _read(reservation_id: int, document: str) -> Reservation:
    reservation = Reservation.model_validate_json(document)
    reservation.id = reservation_id
    return reservation


def _one(connection: Connection, query: Select, reservation_id: int, *allowed: State) -> Reservation:
    row = connection.execute(query, {"id": reservation_id}).first()
    if row is None:
        raise Refused(f"there is no reservation {reservation_id}")
    reservation = _read(*row)
    if allowed and reservation.next_action not in allowed:
        raise Refused(f"reservation {reservation_id} is in {reservation.next_action.name.lower()}")
    return reservation


def _handouts(reservation: Reservation, node_id: str, cursor: int) -> Iterator[Handout]:
    data, deleting = reservation.data_reservation, reservation.next_action == State.DELETE
    reported = {each.workload_id for each in reservation.results if each.node_id == node_id}
    for workload in data.workloads():
        if node_id in nodes_of(workload) and (
            deleting or reservation.id >= cursor or workload.workload_id not in reported
        ):
            yield Handout(
                workload_id=f"{reservation.id}-{workload.workload_id}",
                user=str(reservation.customer_tid),
                type=KINDS[type(workload).__name__],
                content=workload.model_dump(mode="json") | {"reservation_id": reservation.id, "node_id": node_id},
                created=reservation.epoch,
                duration=max(1, data.expiration_reservation - reservation.epoch),
                signature=reservation.customer_signature,
                to_delete=deleting,
            )
