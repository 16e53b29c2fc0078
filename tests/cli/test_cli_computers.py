"""The command line on the computers and in the networks that people have."""

import socket
import subprocess
import sys

import pytest

RASPBERRY_PI = """
import contextlib, mmap, sys, workloadmanager
def reserve(size): return mmap.mmap(-1, size, mmap.MAP_PRIVATE, prot=0)
taken = [reserve(2**39)]
with contextlib.suppress(OSError):
    while True: taken.append(reserve(2**38))
taken[0].close()
for path in sys.argv[1:]: workloadmanager.start(path).stop()
"""


@pytest.mark.process
def test_stores_open_in_the_512_gib_of_addresses_that_a_raspberry_pi_has(start, tmp_path):
    start(tmp_path / "from a large machine").stop()
    stores = (":memory:", tmp_path / "new", tmp_path / "from a large machine")
    assert subprocess.run([sys.executable, "-c", RASPBERRY_PI, *stores], check=False).returncode == 0


def test_windows_is_told_to_use_wsl(cli, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "platform", "win32")
        done = cli("--help")
    assert (done.status, "WSL" in done.err) == (1, True)


@pytest.mark.parametrize("command", ["ls", "doctor"])
def test_a_silent_port_is_named_with_the_ways_that_work(cli, monkeypatch, command):
    monkeypatch.setattr("workloadmanager.cli._connecting.CONNECT_TIMEOUT", 0.05)
    monkeypatch.setenv("HTTPS_PROXY", "http://proxy.invalid")
    monkeypatch.setattr("workloadmanager.client._connections.is_loopback", lambda _: False)
    with socket.create_server(("127.0.0.1", 0)) as silent:
        port = silent.getsockname()[1]
        done = cli(command, "--connect", f"tls://127.0.0.1:{port}")
    for words in (f"port {port} is silent", "cannot use the proxy", "use the dashboard, a VPN"):
        assert words in done.out + done.err


def test_root_gets_the_server_of_the_machine_unless_she_names_or_has_a_store(cli, folder, monkeypatch):
    def list_users(*options):
        return cli("user", "list", *options).out

    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    for name in ("served", "named"):
        cli("user", "add", name, "--no-passphrase", "--store", name)
    (folder / "etc").mkdir()
    (folder / "etc/serve.toml").write_text(f'store = "{folder}/served"')
    assert "served" in list_users()
    assert cli("doctor").status == cli("bcdb", "check").status == 0
    assert "named" in list_users("--store", "named")
    cli("user", "add", "hers", "--no-passphrase", "--store", str(folder / "data/workloadmanager/bcdb"))
    assert "hers" in list_users()
