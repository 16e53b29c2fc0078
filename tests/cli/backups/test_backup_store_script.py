"""The program of a backup store is sent from the customer's computer, whatever that has made of its line ends."""

from importlib.resources import files

from workloadmanager import drafts


def test_a_clone_with_crlf_sends_the_same_program(tmp_path, monkeypatch):
    expected = drafts.make_store_spec("vault", 1).workloads[0].options
    script = files("workloadmanager.drafts.backups").joinpath("store.sh").read_bytes()
    (tmp_path / "store.sh").write_bytes(script.replace(b"\n", b"\r\n"))
    monkeypatch.setattr("workloadmanager.drafts.backups._store.files", lambda _: tmp_path)
    assert drafts.make_store_spec("vault", 1).workloads[0].options == expected
