"""A real SQLite database in a mounted file, to which the writer's container adds rows all the time."""

from support.waiting import until

FILE = "/app/notes.db"


class Database:
    """Its program never closes it, so the latest rows are in the log beside the file. A row is ``LIFE.NUMBER``."""

    def __init__(self, run_beside_records, witness, patience):
        self._run = run_beside_records
        self._witness = witness
        self._patience = patience
        self._excused = set()  # the rows that a restore has taken back

    def list_acknowledged(self):
        return set(self._witness.heard("committed"))

    def check(self):
        """It is being written to, passes ``integrity_check``, and has each acknowledged row."""
        self._wait_for_row()
        lost = self.list_acknowledged() - self._excused - self._list_present()
        assert not lost, f"{len(lost)} acknowledged rows are not in the database, such as {min(lost)}"

    def watch_later_rows(self):
        """Return a function that lists the rows which the present program commits from now on; at least one."""
        life = self._wait_for_row().partition(".")[0]
        earlier = self._list_present()

        def list_later():
            return {row for row in self.list_acknowledged() - earlier if row.startswith(f"{life}.")}

        until(list_later, "a later row", self._patience)
        return list_later

    def expect_restored(self, saved, later):
        """Excuse the loss of all rows but the ``saved`` ones. The ``later`` ones have to be gone."""
        self._wait_for_row()
        acknowledged = self.list_acknowledged()
        present = self._list_present()
        kept = later & present
        assert not kept, f"{len(kept)} rows from after the snapshot are in the restored database, such as {min(kept)}"
        self._excused |= acknowledged - present - saved

    def _wait_for_row(self):
        """Return a new row. Without a writer, a reader would be the last to close the database, and empty its log."""
        known = len(self._witness.heard("committed"))

        def has_news():
            assert not self._witness.heard("damaged"), "SQLite has ended with an error; the database may be damaged"
            return self._witness.heard("committed")[known:]

        until(has_news, "a new row in the database", self._patience)
        return self._witness.heard("committed")[-1]

    def _list_present(self):
        return set(self._run(f"rows list {FILE}").split())
