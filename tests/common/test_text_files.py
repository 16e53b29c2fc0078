"""Text files of an editor of Windows, wherever the command line and a server read one, and CSV."""

import csv

from hypothesis import example, given
from hypothesis import strategies as st

from workloadmanager.cli import main
from workloadmanager.common.text_files import csv_of, unescape_semicolons
from workloadmanager.server import read_configuration
from workloadmanager.signing import Key

KEY = Key(bytes(range(32)))


def test_configurations_seeds_and_passphrases_are_read_in_utf_16(tmp_path, monkeypatch, capsys):
    """A key that was locked with the passphrase of a file opens with the same words typed."""

    def save(name, text):
        path = tmp_path / name
        path.touch(mode=0o600)
        path.write_bytes(f"{text}\r\n".encode("utf-16"))
        return path

    configuration, problems = read_configuration(save("serve.toml", '[serve]\r\nlog_level = "debug"'))
    assert (configuration.log_level, list(problems)) == ("debug", [])
    seed = save("seed.hex", KEY.seed_hex())
    monkeypatch.setenv("WORKLOADMANAGER_KEYS", str(tmp_path / "keys"))
    monkeypatch.delenv("WORKLOADMANAGER_PASSPHRASE", raising=False)
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE_FILE", str(save("words", "open sesame")))
    assert main(["key", "import", "alice", str(seed)]) == 0
    monkeypatch.setenv("WORKLOADMANAGER_PASSPHRASE", "open sesame")
    capsys.readouterr()
    assert main(["key", "sign", "alice", str(seed)]) == 0
    assert capsys.readouterr().out.strip() == KEY.sign_bytes(seed.read_bytes()).hex()
    assert main(["key", "sign", str(seed), str(seed)]) == 0


@given(st.text("a;,=+@'\" ", max_size=8))
@example(";=2")
def test_no_name_becomes_a_formula_in_a_spreadsheet_that_splits_at_semicolons(rest):
    lines = csv_of([["1", f"a{rest}"]]).splitlines()
    assert [cell for cell in next(csv.reader(lines, delimiter=";")) if cell.lstrip().startswith(("=", "+", "@"))] == []
    assert unescape_semicolons(next(csv.reader(lines))[1]) == f"a{rest}"
