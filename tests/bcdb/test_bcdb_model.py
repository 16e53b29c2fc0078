"""The store against a plain model: random operations, the same answers in the same order."""

import io
from functools import partial
from operator import methodcaller

import msgspec
import pytest
from hypothesis import HealthCheck, settings
from hypothesis import strategies as st
from hypothesis.stateful import RuleBasedStateMachine, invariant, precondition, rule, run_state_machine_as_test

from workloadmanager.bcdb import Filter, Record, SignatureUse, open_store
from workloadmanager.errors import Conflict

from .stores import keeps

NODES = ("a", "b", "c")
STATES = st.integers(0, 6)
DEADLINES = st.integers(0, 5)
IDS = st.integers(1, 12)
BODIES = st.binary(max_size=3)
DIGESTS = st.sampled_from([bytes(32), b"x" * 32])
DOCUMENT_KEYS = st.sampled_from([1, 2, "a", "b"])
VALUES = st.none() | st.sampled_from([1, "one", "two"])


class Model(RuleBasedStateMachine):
    """Does the same to a store and a few dictionaries."""

    def __init__(self, new_path):
        super().__init__()
        self.store = open_store(new_path())
        self.records, self.queue, self.uses, self.histories, self.documents = {}, set(), {}, {}, {}
        self.epoch = 1

    def teardown(self):
        """It agrees with itself, and its archive makes the same store."""
        assert self.store.check() == []
        archives = [io.BytesIO(), io.BytesIO()]
        with self.store, open_store(":memory:") as copy:
            self.store.export(archives[0])
            archives[0].seek(0)
            copy.load(archives[0])
            copy.export(archives[1])
        assert archives[0].getvalue() == archives[1].getvalue()

    def change(self, name, *arguments, **rows):
        """Make a change; return its result, or a conflict as its message."""
        try:
            return self.store.write(methodcaller(name, *arguments, **rows))
        except Conflict as error:
            return str(error)

    @rule(
        state=STATES,
        customer=st.integers(-1, 1),
        deadline=DEADLINES,
        nodes=st.sets(st.sampled_from(NODES)),
        later=st.integers(0, 2),
    )
    def insert(self, state, customer, deadline, nodes, later):
        """Register one more."""
        self.epoch += later
        number = max(self.records, default=0) + 1
        self.records[number] = Record(number, state, self.epoch, customer, deadline, tuple(sorted(nodes)), b"")
        self.change("insert", self.records[number])

    @precondition(lambda self: self.records)
    @rule(number=IDS, state=STATES, deadline=DEADLINES, body=BODIES)
    def replace(self, number, state, deadline, body):
        """Move one to another state."""
        if number in self.records:
            moved = msgspec.structs.replace(self.records[number], state=state, deadline=deadline, body=body)
            self.records[number] = moved
            self.change("replace", moved)

    @precondition(lambda self: self.records)
    @rule(number=IDS, workload=st.integers(1, 2), leaves=st.booleans())
    def queue_up(self, number, workload, leaves):
        """Queue a workload on the nodes of its reservation, or take it out of the first, whether it is there or not."""
        nodes = self.records[number].node_ids if number in self.records else ()
        for node in nodes[:1] if leaves else nodes:
            self.change("dequeue" if leaves else "enqueue", node, number, workload)
            (self.queue.discard if leaves else self.queue.add)((node, number, workload))

    @precondition(lambda self: self.records)
    @rule(tid=st.integers(-1, 1), digest=DIGESTS, number=IDS, purpose=st.sampled_from(["provision", "delete"]))
    def sign(self, tid, digest, number, purpose):
        """Use a signature, perhaps again."""
        if number in self.records:
            use = SignatureUse(number, purpose)
            answer = self.change("use_signature", tid, digest, use)
            assert (answer is None) == (self.uses.setdefault((tid, digest), use) == use)

    @precondition(lambda self: self.records)
    @rule(number=IDS, entry=BODIES)
    def remember(self, number, entry):
        """Append to a history."""
        if number in self.records:
            self.histories.setdefault(number, []).append(entry)
            self.change("append_history", number, entry)

    @rule(key=DOCUMENT_KEYS, body=BODIES, unique=VALUES, indexed=VALUES)
    def put(self, key, body, unique, indexed):
        """Store a document, unless its unique value is taken."""
        rows = {} if unique is None else {"name": unique}, {} if indexed is None else {"farm": indexed}
        others = [carried for other, (_, carried, _) in self.documents.items() if other != key]
        taken = bool(rows[0]) and rows[0] in others
        answer = self.change("put_document", "users", key, body, unique=rows[0], indexed=rows[1])
        assert (answer is not None) == taken
        if not taken:
            self.documents[key] = (body, *rows)

    @rule(key=DOCUMENT_KEYS)
    def delete(self, key):
        """Remove a document, if it is there."""
        assert self.change("delete_document", "users", key) == (self.documents.pop(key, None) is not None)

    @rule()
    def fail(self):
        """A change that raises after it wrote leaves nothing."""

        def change(transaction):
            transaction.insert(Record(10**6, 1, 10**6, 1, 1, ("z",), b""))
            transaction.put_document("users", 9, b"")
            raise Conflict("on purpose")

        with pytest.raises(Conflict, match="on purpose"):
            self.store.write(change)

    @rule()
    def rebuild(self):
        """Indexes that are made again are the same."""
        assert self.store.rebuild() == len(self.records) + len(self.documents)

    @rule(
        wanted=st.builds(
            Filter,
            node_id=st.sampled_from(("", *NODES, "z")),
            states=st.lists(STATES, max_size=3).map(tuple),
            after_epoch=st.integers(0, 12),
            from_id=st.integers(0, 12),
            customer_tid=st.none() | st.integers(-1, 1),
            to_id=st.integers(0, 12),
            newest=st.booleans(),
        )
    )
    def list(self, wanted):
        """A list has what the filter says."""
        expected = [each for _, each in sorted(self.records.items(), reverse=wanted.newest) if keeps(wanted, each)]
        with self.store.read() as reader:
            assert [*reader.find(wanted)] == expected
            assert [*reader.find_ids(wanted)] == [each.id for each in expected]

    @rule(
        node_id=st.sampled_from(("", *NODES, "z")),
        states=st.lists(st.integers(-1, 300) | STATES, max_size=3).map(tuple),
        from_id=st.integers(-1, 13) | st.just(2**64),
    )
    def ask_for_work(self, node_id, states, from_id):
        """A node has work where its queue has a row, or one that it is on is in a state that makes work."""
        expected = any(node == node_id for node, _, _ in self.queue) or any(
            node_id in each.node_ids and each.state in states and each.id >= from_id for each in self.records.values()
        )
        with self.store.read() as reader:
            assert reader.has_work(node_id, states, from_id) is expected

    @invariant()
    def the_rest_agrees(self):
        """Queues, deadlines, signatures, histories and documents are what the model says."""
        deadlines = sorted((each.deadline, each.id) for each in self.records.values() if each.deadline)
        ordered = sorted(self.documents, key=lambda key: (isinstance(key, str), key))
        with self.store.read() as reader:
            for node in NODES:
                assert [*reader.pending(node)] == sorted(row[1:] for row in self.queue if row[0] == node)
            assert [*reader.due(3)] == [number for deadline, number in deadlines if deadline <= 3]
            assert reader.next_deadline() == (deadlines[0][0] if deadlines else 0)
            assert all(reader.signature_use(*signature) == use for signature, use in self.uses.items())
            assert all([*reader.history(number)] == entries for number, entries in self.histories.items())
            assert [*reader.documents("users")] == [(key, self.documents[key][0]) for key in ordered]
            for position, index in ((1, "name"), (2, "farm")):
                for value in (1, "one", "two"):
                    carrying = [key for key in ordered if self.documents[key][position].get(index) == value]
                    assert [*reader.lookup("users", index, value)] == carrying


@pytest.mark.parametrize(
    ("kind", "examples"),
    [
        ("memory", 3),
        pytest.param("memory", 20, marks=pytest.mark.sweep),
        pytest.param("postgres", 3, marks=pytest.mark.process),
    ],
)
def test_the_store_agrees_with_a_model(new_path, examples):
    run_state_machine_as_test(
        partial(Model, new_path),
        settings=settings(
            max_examples=examples,
            stateful_step_count=25,
            deadline=None,
            suppress_health_check=[HealthCheck.too_slow],
        ),
    )
