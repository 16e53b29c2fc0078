"""A database that is copied to or from a service takes its log along, and never meets that of another one."""

import io
import os
import sqlite3
import sys
import tarfile
from contextlib import closing

import pytest

from workloadmanager.apps import pack_files, receive_files
from workloadmanager.errors import Conflict
from workloadmanager.node.ssh._unpacker import carry_out  # private: its program needs a container

pytestmark = pytest.mark.process


def make_database(path, row, *, has_log=True):
    """Leave a database as a killed program does, with its row only in its log; or as one that has ended."""
    path.parent.mkdir(exist_ok=True)
    with closing(sqlite3.connect(path, isolation_level=None)) as database:
        database.executescript("pragma journal_mode=wal; create table rows (text)")
        database.execute("insert into rows values (?)", [row])
        left = {file: file.read_bytes() for file in path.parent.glob(f"{path.name}*") if has_log}
    for file, content in left.items():
        file.write_bytes(content)
    return path


def read_rows(path):
    with closing(sqlite3.connect(path)) as database:
        return [text for (text,) in database.execute("select * from rows")]


def fetch(source, target, *logs):
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name in (source.name, *logs):
            archive.add(source.with_name(name), name)
    receive_files(lambda write: write(stream.getvalue()), source.name, target, keeps_owners=False)


@pytest.fixture
def send(monkeypatch, tmp_path):
    """Unpacks an archive as a node does for ``cp``."""
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(os, "chown", lambda *_: None)  # a new file is root's

    def send(chunks, folder):
        monkeypatch.setattr(sys, "stdin", io.TextIOWrapper(io.BytesIO(b"".join(chunks))))
        carry_out("add", folder, set())

    return send


@pytest.mark.parametrize("has_log", [True, False])
@pytest.mark.parametrize("earlier", ["database", "log"])
@pytest.mark.parametrize("direction", ["in", "out"])
def test_a_copy_under_another_name_has_all_its_rows_and_none_of_an_earlier_log(
    tmp_path, send, direction, earlier, has_log
):
    source = make_database(tmp_path / "from/rows", "new", has_log=has_log)
    target = make_database(tmp_path / "to/copy", "earlier")
    if earlier == "log":
        target.unlink()
    if direction == "in":
        send(pack_files({"copy": source}, keeps_owners=False), target.parent)
    else:
        fetch(source, target, *(["rows-wal"] if has_log else []))
    assert read_rows(target) == ["new"]


def test_a_database_in_a_fetched_folder_loses_the_log_of_the_one_that_it_replaces(tmp_path):
    source = make_database(tmp_path / "from/app.db", "new", has_log=False)
    target = make_database(tmp_path / "to/app.db", "earlier")
    fetch(source.parent, target.parent)
    assert read_rows(target) == ["new"]


def test_a_file_that_is_no_database_neither_takes_nor_deletes_its_neighbours(tmp_path, send):
    for name in ("from/travel", "from/travel-journal", "to/travel-journal"):
        (tmp_path / name).parent.mkdir(exist_ok=True)
        (tmp_path / name).write_text(name)
    send(pack_files({"travel": tmp_path / "from/travel"}, keeps_owners=False), tmp_path / "to")
    fetch(tmp_path / "from/travel", tmp_path / "to/travel")
    assert (tmp_path / "to/travel-journal").read_text() == "to/travel-journal"


def test_a_log_alone_goes_to_no_database_unless_that_has_brought_it_already(tmp_path):
    source = make_database(tmp_path / "from/app.db", "new")
    target = make_database(tmp_path / "to/app.db", "earlier")
    log = source.with_name("app.db-wal")
    with pytest.raises(Conflict, match="brings the log along"):
        list(pack_files({log.name: log}, keeps_owners=False))
    with pytest.raises(Conflict, match="brings the log along"):
        fetch(log, target.with_name(log.name))
    fetch(log, tmp_path / log.name)
    fetch(source, target, log.name)
    fetch(log, target.with_name(log.name))
    assert read_rows(target) == ["new"]


def test_a_database_that_is_written_to_while_it_is_sent_replaces_nothing(tmp_path, send):
    source = make_database(tmp_path / "from/app.db", "new")
    target = make_database(tmp_path / "to/app.db", "earlier")
    chunks = pack_files({"app.db": source}, keeps_owners=False)
    sent = [next(chunks)]
    with closing(sqlite3.connect(source, isolation_level=None)) as database:
        database.execute("insert into rows values ('later')")
        with pytest.raises(Conflict, match="has changed while it was read"):
            sent.extend(chunks)
    with pytest.raises(tarfile.ReadError):
        send(sent, target.parent)
    assert read_rows(target) == ["earlier"]


def test_the_log_of_an_earlier_duckdb_goes_with_it(tmp_path, send):
    (tmp_path / "to").mkdir()
    for name in ("new", "to/rows", "to/rows.wal"):
        (tmp_path / name).write_bytes(b"checksumDUCK")
    send(pack_files({"rows": tmp_path / "new"}, keeps_owners=False), tmp_path / "to")
    assert [path.name for path in (tmp_path / "to").iterdir()] == ["rows"]
