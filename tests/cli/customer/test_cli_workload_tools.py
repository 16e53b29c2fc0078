"""What the tools say before they reach a node. `tests/node/ssh/test_node_tools.py` has them at a real one."""

import gzip
import io
import socket
import subprocess
import sys
import tarfile

import pytest

from workloadmanager.signing import Key

from ..conftest import COMMAND

HOME = Key(bytes([22]) * 32)
SHOP = "name: shop\nexpiration_reservation: 30 days\ncontainers: [{name: web, flist: 'https://hub.example/a.flist'}]\n"


@pytest.fixture
def shop(cli, grid, served):  # noqa: ARG001 - it has to be there
    """A reservation of alice, which is not paid yet."""
    served.directory.add_node(node_id=HOME.node_id, farm_id=1)
    served.nodes_add(node={"node_id": HOME.node_id, "farm_id": 1, "address": "192.168.1.9"})
    served.nodes_offer(node_id=HOME.node_id, kinds=["container", "network"], images=["flist"], features=["options"])
    registered = cli("reservation", "register", "-", "--sign-with", "alice", "--node", HOME.node_id, stdin=SHOP)
    assert registered.status == 0, registered.err


def archive():
    content = io.BytesIO()
    with tarfile.open(fileobj=content, mode="w") as packing:
        packing.add(__file__, "a file")
    return content.getvalue()


@pytest.mark.usefixtures("shop")
@pytest.mark.parametrize(
    ("name", "said"),
    [
        ("shop/web", "1-1 is on no node"),
        (" Shop/WEB ", "1-1 is on no node"),
        ("1/web", "1-1 is on no node"),
        ("shops/web", "there is shop"),
        ("shop/db", "it has web"),
    ],
)
def test_a_container_is_found_by_the_names_that_its_customer_knows(cli, name, said):
    refused = cli("restart", name, "--key", "alice")
    assert (refused.status, said in refused.err) == (1, True), refused.err


@pytest.mark.usefixtures("shop")
def test_a_node_without_ssh_is_named_as_the_reason_and_an_export_leaves_no_file(cli, grid):
    assert cli("reservation", "sign", "farmer", "1", "--key", "farmer").status == 0
    assert "offers no tools" in cli("workload", "export", "1-1", "/data", "data.tar").err
    assert list(grid.glob("data.tar*")) == []
    refused = cli("logs", "1-1").err
    assert ("wg-quick up" in refused, "offers no tools" in refused) == (True, True)


@pytest.mark.parametrize(
    ("command_line", "said"),
    [
        ("forward 1-1 80:http", "example: 8080:80"),
        ("forward 1-1 8080:0", "example: 8080:80"),
        ("forward 1-1 70000:80", "example: 8080:80"),
        ("forward 1-1 0.0.0.0:8080:80", "example: 8080:80"),
        ("export 1-1 data new.tar", "example: /data"),
        ("export 1-1 /data cut.tar", "already exists"),
        ("import 1-1 /data missing.tar", "there is no file"),
        ("import 1-1 /data cut.tar", "nothing is imported"),
        ("import 1-1 /data packed.tgz", "gunzip"),
        ("import 1-1 /data empty.tar", "is empty"),
    ],
)
def test_bad_input_is_refused_before_anything_is_asked(cli, folder, command_line, said):
    files = {"cut.tar": archive()[:2048], "packed.tgz": gzip.compress(archive()), "empty.tar": b""}
    for name, content in files.items():
        (folder / name).write_bytes(content)
    refused = cli("workload", *command_line.split())
    assert (refused.status, said in refused.err) == (1, True), refused.err


@pytest.mark.process
def test_sigterm_leaves_no_unfinished_file(folder, monkeypatch):
    monkeypatch.delenv("WORKLOADMANAGER_STORE")
    with socket.create_server(("127.0.0.1", 0)) as silent:
        silent.settimeout(60)
        address = f"tcp://127.0.0.1:{silent.getsockname()[1]}"
        argv = [*COMMAND, "workload", "export", "1-1", "/data", "data.tar", "--connect", address]
        with subprocess.Popen(argv) as export, silent.accept()[0]:
            assert list(folder.glob("data.tar*"))
            export.terminate()
            export.wait()
    assert (export.returncode, list(folder.glob("data.tar*"))) == (143, [])


@pytest.mark.process
def test_neither_the_help_nor_the_agent_loads_asyncssh():
    program = "from workloadmanager import cli, client, node; cli.main(['workload', '--help']); import sys"
    subprocess.run([sys.executable, "-c", f"{program}; assert 'asyncssh' not in sys.modules"], check=True)
