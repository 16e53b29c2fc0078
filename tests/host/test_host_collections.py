"""The host keeps its documents out of the collections of packages."""

import msgspec
import pytest

import workloadmanager
from workloadmanager import signing
from workloadmanager.bcdb import open_store
from workloadmanager.bcdb._refusals import read_refusals
from workloadmanager.errors import Conflict

NOW = 1_800_000_000
ONE_TODAY = msgspec.msgpack.encode((NOW // 86400, 1))
CLAIMS = '[[bcdbs]]\nname = "daily_count"\n[[bcdbs]]\nname = "notification_refusal"\n'


def list_documents(manager, collection):
    with manager.store.read() as reader:
        return dict(reader.documents(collection))


def join(manager, name):
    with workloadmanager.connect(manager.addresses[0]) as client:
        client.phonebook.add(name=name, key=signing.Key.generate())


def test_what_0_19_0_has_written_among_the_documents_of_a_package_moves_out_and_still_counts(tmp_path):
    with open_store(tmp_path / "store") as store, store.rewriting() as transaction:
        transaction.put_document("user_notification", 1, msgspec.msgpack.encode(("mail", "a@example.org", [])))
        for key in ("newcomers", "deposits of 5", "visitors"):
            transaction.put_document("daily_count", key, ONE_TODAY)
        for key in ("mail", "alice"):
            transaction.put_document("notification_refusal", key, b"%d" % NOW)
    options = {"gedis": "tcp://127.0.0.1:0", "clock": lambda: NOW, "maximum_daily_newcomers": 2}
    with workloadmanager.start(tmp_path / "store", **options) as manager:
        join(manager, "bob")
        with pytest.raises(Conflict, match="maximum_daily_newcomers"):
            join(manager, "carol")
        assert list(list_documents(manager, "daily_count")) == ["visitors"]
        assert list(list_documents(manager, "notification_refusal")) == ["alice"]
        with manager.store.read() as reader:
            assert read_refusals(reader) == (("mail", NOW),)


def test_a_package_keeps_a_document_that_looks_like_one_of_the_host(tmp_path, write_echo):
    with workloadmanager.start(tmp_path / "store", packages=[write_echo("visits", more=CLAIMS)]) as manager:
        manager.store.write(lambda transaction: transaction.put_document("daily_count", "newcomers", ONE_TODAY))
    with workloadmanager.start(tmp_path / "store") as manager:
        assert list_documents(manager, "daily_count") == {"newcomers": ONE_TODAY}
