"""What tests put into stores and compare them with, and stores of earlier layouts."""

from pathlib import Path

from workloadmanager.bcdb import Filter, Record, SignatureUse

LAYOUTS = Path(__file__).parent / "layouts"
"""Small stores of earlier layouts, each written by the version that had it: files of LMDB, and what a database has."""


def record(number, *, state=1, epoch=1000, customer=7, deadline=0, nodes=("node-1",), body=b"body"):
    """Make a record; what a test does not care for has a default."""
    return Record(number, state, epoch, customer, deadline, nodes, body)


def insert(*numbers, **facts):
    """Make a change that registers reservations."""
    return lambda transaction: [transaction.insert(record(number, **facts)) for number in numbers]


def register(transaction):
    """Register a reservation under the next id, with the next epoch."""
    number = transaction.next_number("reservation")
    transaction.insert(record(number, epoch=transaction.raise_number("epoch", 1000 + number)))
    transaction.append_history(number, b"registered")
    return number


def count(transaction):
    """Count up a number."""
    return transaction.next_number("counted")


def keeps(wanted, record):
    """Return whether a filter keeps a record, in the plainest way."""
    return (
        (not wanted.node_id or wanted.node_id in record.node_ids)
        and (not wanted.states or record.state in wanted.states)
        and (not wanted.after_epoch or record.epoch > wanted.after_epoch)
        and wanted.from_id <= record.id <= (wanted.to_id or record.id)
        and wanted.customer_tid in (None, record.customer_tid)
    )


def interrupt_at(turn):
    """Return a progress that ends the work when it is called once more than so many times."""
    progress_calls = []

    def listen(done, _total):
        if len(progress_calls) == turn:
            raise KeyboardInterrupt
        progress_calls.append(done)

    return listen


def has_everything(store):
    """Look for what was stored in each store of an earlier layout, by the code of its time."""
    with store.read() as reader:
        found = list(reader.find())
        assert [each.id for each in found] == list(range(1, 62))
        assert [each.body for each in found] == [f"document {number}".encode() for number in range(1, 62)]
        for state in range(7):
            wanted = [number for number in range(1, 61) if number % 7 == state] + [61] * (state == 1)
            assert list(reader.find_ids(Filter(states=(state,)))) == wanted
            wanted = [number for number in wanted if number % 5 == 1]
            assert list(reader.find_ids(Filter(node_id="node-1", states=(state,)))) == wanted
        assert list(reader.find_ids(Filter(customer_tid=2))) == [number for number in range(1, 61) if number % 3 == 1]
        assert list(reader.find_ids(Filter(after_epoch=1_700_000_058))) == [59, 60, 61]
        assert reader.next_deadline() == 1_700_000_101
        assert list(reader.pending("node-3")) == [(3, 1), (38, 1)]
        assert reader.signature_use(2, (7).to_bytes(32)) == SignatureUse(7, "customer")
        assert list(reader.history(9)) == [b"registered"]
        assert list(reader.lookup("user", "name", "user 4")) == [4]
        assert list(reader.lookup("user", "kind", 1)) == [1, 3, 5]
    return store.check() == []
