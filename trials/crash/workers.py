"""The load that a process runs until it is killed: threads make changes, and write each one to a journal.

A line of the journal is ``[token, subject, facts, signatures]``. There is one before each request, without facts, and
one after the answer, with the stored state. The subject is the id of a reservation, or the key of a document.
"""

import hashlib
import itertools
import json
import os
from concurrent.futures import ThreadPoolExecutor
from random import Random

import workloadmanager
from workloadmanager.errors import WorkloadManagerError

from .people import BEGINNING, DIRECTORY, MACHINES, PHONEBOOK, SIGNERS, farmers_of, order, report, signed

QUEUE_ONLY = 2_000_000_000
"""A cursor after all reservations: a poll with it returns only the queue."""

NOTES = "notes"
"""The collection of the documents."""


def chance(*of):
    """Return a random generator that is seeded with a name, so that it can be repeated."""
    return Random(" ".join(map(str, of)))  # noqa: S311 - nothing here is secret


def facts_of(reader, subject, signatures=()):
    """Return the state of a reservation or a document in a store, or None.

    For a document, it is a digest. For a reservation, it is a digest of the record, the number of its history entries,
    and a digest of these, of its rows in the queues of nodes, and of its uses of some signatures.
    """
    if isinstance(subject, str):
        body = reader.document(NOTES, subject)
        return None if body is None else _digest(body)
    record = reader.get(subject)
    if record is None:
        return None
    entries = list(reader.history(subject))
    rows = [(node_id, row) for node_id in sorted(record.node_ids) for row in reader.pending(node_id)]
    uses = [reader.signature_use(tid, bytes.fromhex(digest)) for tid, digest in signatures]
    own = [use for use in uses if use is not None and use.reservation_id == subject]
    return [_digest(record), len(entries), _digest(entries, [row for row in rows if row[1][0] == subject], own)]


def _digest(*facts):
    return hashlib.sha256(repr(facts).encode()).hexdigest()[:20]


class Worker:
    """One thread of a process. Workers never change the same data, so each one knows the result of its changes.

    Arguments:
        name: a name that no other worker of any process has.
        seed: the random seed.
        journal: the file descriptor of the journal.
        now: the time.
    """

    def __init__(self, name, seed, journal, now):
        self.name, self.now = name, now
        self.random = chance(seed, name)
        self._journal, self._tokens = journal, (f"#{name}.{number};" for number in itertools.count())
        self._signatures = {}

    def work(self, manager, bouts, number):
        """Do a number of random pieces of work."""
        self.manager = manager
        for _ in range(number):
            self.random.choice(bouts)(self)

    def log(self, token, subject, *facts):
        """Add a line to the journal with one write, so that a kill cannot split it."""
        os.write(self._journal, json.dumps([token, subject, *facts]).encode() + b"\n")

    def log_state(self, token, subject):
        """Write the stored state of a subject to the journal."""
        signatures = self._signatures.get(subject, [])
        with self.manager.store.read() as reader:
            self.log(token, subject, facts_of(reader, subject, signatures), signatures)

    def ask(self, subject, change):
        """Make a change, with its lines in the journal. Return the reply; None if the change was refused."""
        token = next(self._tokens)
        self.log(token, subject)
        try:
            return change()
        except WorkloadManagerError:
            return None
        finally:
            self.log_state(token, subject)

    def register(self, *, signs, cosigned=False, seconds=3_000):
        """Register a reservation, and return it."""
        token = next(self._tokens)
        wanted = order(self.random, token, self.now, signs=signs, cosigned=cosigned, seconds=seconds)
        self.log(token, None)
        made = self.manager.reservation_register(**wanted)
        if signs:
            self._note(made.id, made.customer_tid, wanted["reservation"]["customer_signature"])
        self.log_state(token, made.id)
        return made

    def sign(self, reservation, purpose, tid, form="bound"):
        """Sign a reservation for a user."""
        signature = signed(tid, purpose, reservation.json, reservation.id, form)
        self._note(reservation.id, tid, signature)
        signer = {} if purpose == "customer" else {"tid": tid}
        call = getattr(self.manager, f"sign_{purpose}")
        self.ask(reservation.id, lambda: call(reservation_id=reservation.id, signature=signature, **signer))

    def pay(self, reservation):
        """Sign a reservation for all its farmers."""
        for tid in farmers_of(reservation):
            self.sign(reservation, "farmer", tid)

    def report(self, reservation):
        """Poll for the nodes of a reservation, and report its workloads as running, failed or deleted."""
        for node_id, machine in MACHINES.items():
            for workload in self.manager.workloads_list(node_id=node_id, cursor=QUEUE_ONLY).workloads:
                gwid = workload.workload_id
                if gwid.partition("-")[0] != str(reservation.id) or not self.random.randrange(4):
                    continue
                wanted = {"node_id": node_id, "workload_id": gwid}
                call = self.manager.workload_deleted
                if not workload.to_delete or self.random.randrange(2):
                    state = 2 if workload.to_delete else self.random.choice((0, 1, 1, 1))
                    result = report(machine, gwid, state, "x" * self.random.randrange(10), self.now)
                    wanted = {"node_id": node_id, "global_workload_id": gwid, "result": result}
                    call = self.manager.set_workload_result
                self.ask(reservation.id, lambda call=call, wanted=wanted: call(**wanted))

    def _note(self, reservation_id, tid, signature):
        """Remember a signature, whose use is a part of the state of a reservation."""
        digest = hashlib.sha256(bytes.fromhex(signature)).hexdigest()
        self._signatures.setdefault(reservation_id, []).append((tid, digest))


def lead_a_reservation(worker):
    """Register a reservation, and take some random steps of its life, with signatures of any form."""
    chance = worker.random
    signs = bool(chance.randrange(2))
    reservation = worker.register(signs=signs, cosigned=not chance.randrange(3))
    if not signs:
        worker.sign(reservation, "customer", reservation.customer_tid, chance.choice(("bound", "plain")))
    for tid in chance.sample(SIGNERS, chance.randint(0, 3)):
        worker.sign(reservation, "provision", tid, chance.choice(("bound", "id-bound", "plain")))
    if chance.randrange(4):
        worker.pay(reservation)
        worker.report(reservation)
    if not chance.randrange(3):
        worker.sign(reservation, "delete", reservation.customer_tid)
        worker.report(reservation)


def change_documents(worker):
    """Put and remove documents of a collection, some of them large."""
    for _ in range(worker.random.randint(1, 5)):
        key, length = f"{worker.name} {worker.random.randrange(9)}", worker.random.choice((0, 1, 50, 5_000))

        def change(transaction, key=key, length=length):
            if not length:
                return transaction.delete_document(NOTES, key)
            body = f"{worker.random.random()} ".encode() * length
            return transaction.put_document(NOTES, key, body, unique={"key": key}, indexed={"length": length})

        worker.ask(key, lambda change=change: worker.manager.store.write(change))


def rebuild(worker):
    """Sometimes rebuild all indexes."""
    if not worker.random.randrange(5):
        worker.manager.store.rebuild()


def let_pass(worker):
    """Register some reservations that expire soon, pay for a few, and let many deadlines pass at once."""
    for _ in range(worker.random.randint(1, 15)):
        reservation = worker.register(signs=True, seconds=worker.random.randint(5, 50))
        if worker.random.randrange(2):
            worker.pay(reservation)
    later = worker.now + worker.random.randint(1, 60)
    with worker.manager.store.read() as reader:
        due = [(f"{number} is due at {later}", number) for number in reader.due(later)]
    for each in due:
        worker.log(*each)
    worker.now = later
    worker.manager.reservation_list(limit=1)
    for each in due:
        worker.log_state(*each)


CALLS = (lead_a_reservation, lead_a_reservation, change_documents, rebuild)


def run(begin, *, path, journal, name, seed, deadlines=False, bouts=0, now=BEGINNING):
    """Work on a store, and sometimes close and reopen it. With ``bouts``, stop after that much work.

    ``begin`` is called when the store is open and the work begins.
    """
    file = os.open(journal, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
    workers = [Worker(f"{name}.{place}", seed, file, now) for place in range(1 if deadlines else 5)]
    for _ in range(2) if bouts else itertools.count():
        number = bouts or workers[0].random.choice((1, 5, 50))
        options = {"phonebook": PHONEBOOK, "directory": DIRECTORY, "clock": lambda: workers[0].now}
        with workloadmanager.start(path, **options) as manager, ThreadPoolExecutor(len(workers)) as pool:
            begin()
            kinds = (let_pass,) if deadlines else CALLS
            for done in [pool.submit(worker.work, manager, kinds, number) for worker in workers]:
                done.result()
