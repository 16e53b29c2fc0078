"""The tools of a customer at a real node, as she types them: exec, logs, restart, export, import, usage, forward."""

import fcntl
import io
import json
import os
import random
import re
import select
import shutil
import signal
import socket
import struct
import subprocess
import tarfile
import termios
from contextlib import ExitStack

import pytest
from support.machines.forks import COMMAND, start_command
from support.machines.node_faults import Programs
from support.machines.nodes import new_keys
from support.waiting import TIMEOUT, until
from support.world import key_of

from workloadmanager.client import SshConnection, ssh_protocol
from workloadmanager.errors import Conflict, InputError, Overloaded, PermissionDenied, Unavailable
from workloadmanager.signing import sign_user

pytestmark = pytest.mark.node

DATA = [{"volume_id": "-2", "mountpoint": "/data"}]
PIPES = {"stdin": subprocess.DEVNULL, "stdout": subprocess.PIPE, "stderr": subprocess.PIPE}
SERVER = "echo the shop opens; echo inner > index.html; httpd -p 127.0.0.1:81; exec httpd -f -p 80"


@pytest.fixture(scope="module")
def here(shared_grid):
    """A node that runs 1-3 with the volume 1-2, and the computer of alice, which has no tunnel."""
    grid = shared_grid()
    (node,) = grid.nodes
    grid.give_laptop_to_alice()
    web = grid.container(node, entrypoint=f"sh -c '{SERVER}'", volumes=DATA, options={"name": "web", "millicores": 100})
    volume = {"node_id": node.node_id, "size": 1}
    grid.shop = grid.wait(grid.order(networks=[grid.network(node)], volumes=[volume], containers=[web]))
    return grid


def start(here, verb, *argv, **how):
    """Start a command of alice."""
    how = PIPES | how
    command = (verb,) if verb in ("exec", "logs", "restart") else ("workload", verb)
    return start_command(here.laptop, COMMAND, (*command, "--key", "./alice.seed", *argv), **how)


def typed(here, *argv, stdin=b""):
    """The exit status, stdout and stderr of a command of alice."""
    with start(here, *argv, stdin=subprocess.PIPE) as process:
        out, err = process.communicate(stdin, TIMEOUT)
    return process.returncode, out, err.decode()


def log_in(here, gwid="1-3", key=None, label="", **changes):
    """A connection from the customer's computer, as the commands make it."""
    node = here.nodes[0]
    with here.laptop.network():
        hop = ssh_protocol.Hop(node.address, 2222, node.node_id, gwid)._replace(**changes)
        return SshConnection(key or here.world.alice.key, [[hop]], label=label)


def ask(connection, request, stdin=()):
    """What a tool writes; it has to succeed."""
    output = bytearray()
    assert connection.run(request, output.extend, output.extend, stdin=stdin) == 0, output
    return bytes(output)


def script(text):
    return ssh_protocol.Exec((b"sh", b"-c", text.encode()))


def inside(here, text, gwid="1-3"):
    with log_in(here, gwid) as connection:
        return ask(connection, script(text)).decode().strip()


def order_for(here, customer, ports):
    """A network and a container of another customer, with the same addresses as those of alice."""
    (node,) = here.nodes
    node.wireguard = new_keys()
    network, container = here.network(node, ports=ports), here.container(node, options={"millicores": 100})
    return here.wait(here.order(customer, networks=[network], containers=[container]))


def processes(here):
    return here.nodes[0].run("ps", "-e", "-ww", "-o", "args=").splitlines()


def listener(here):
    """The id of the listener among the processes of the node; empty if none runs."""
    return here.nodes[0].run("pgrep", "--full", "ssh[.]_listener", check=False)


def is_frozen(here):
    return "paused" in here.nodes[0].podman("ps", "--all", "--format", "{{.Status}}").lower()


def lets_in(here, *arguments, **more):
    try:
        log_in(here, *arguments, **more).close()
    except PermissionDenied, Unavailable:
        return False
    return True


def test_a_command_gets_stdin_keeps_its_streams_apart_and_returns_its_status(here):
    noise = random.Random(1).randbytes(20_000_000)  # noqa: S311 - no secret
    status, out, err = typed(
        here, "exec", "1/web", "--", "sh", "-c", "cat; echo $0 >&2; exit 7", "a 'b' ü", stdin=noise
    )
    assert (status, out == noise, err) == (7, True, "a 'b' ü\n")
    assert typed(here, "exec", "--user", "1000:5", "1-3", stdin=b"id -u; id -g")[:2] == (0, b"1000\n5\n")
    assert typed(here, "exec", "1-3", "--", "no-such-program")[0] == 127

    with start(here, "exec", "1-3", "--", "head", "-c", "9000000", "/dev/zero") as slow:
        size = 0
        while data := slow.stdout.read(300_000):
            size += len(data)
            select.select([], [], [], 0.03)  # a reader that is slower than the command
    assert (slow.returncode, size) == (0, 9_000_000)


def test_a_shell_has_a_terminal_with_its_size_and_ctrl_c(here):
    window, device = os.openpty()
    before, screen = termios.tcgetattr(device), bytearray()

    def resize(lines, columns):
        fcntl.ioctl(window, termios.TIOCSWINSZ, struct.pack("HHHH", lines, columns, 0, 0))

    def shows(text, keys=""):
        os.write(window, keys.encode())
        while text.encode() not in screen:
            assert select.select([window], [], [], 20)[0], bytes(screen)
            screen.extend(os.read(window, 4096))
        del screen[: screen.index(text.encode()) + len(text)]

    resize(31, 101)
    argv = ("setsid", "--ctty", "--wait", *COMMAND, "exec", "--key", "./alice.seed", "1-3")
    with here.laptop.start("env", "TERM=vt220", *argv, stdin=device, stdout=device, stderr=device) as shell:
        try:
            shows("# ")
            assert not termios.tcgetattr(device)[3] & (termios.ECHO | termios.ICANON | termios.ISIG)
            shows("31 101 vt220\r\n", "echo $(stty size) $TERM\r")
            resize(40, 120)
            shows("wider\r\n", 'until [ "$(stty size)" = "40 120" ]; do sleep 0.1; done; echo wi""der\r')
            shows("asleep\r\n", "sh -c 'echo a\"\"sleep; exec sleep 600'\r")
            shows("# ", "\x03")
            shows("status 130\r\n", "echo status $?\r")
            os.write(window, b"exit 5\r")
            assert shell.wait(TIMEOUT) == 5
            assert termios.tcgetattr(device) == before
        finally:
            os.close(window)
            os.close(device)


@pytest.mark.long
def test_a_command_ends_with_its_connection_and_a_freeze_also_with_the_agent(here):
    (node,) = here.nodes
    inside(here, "head -c 50000000 /dev/zero > /data/large")
    for end in (lambda process: process.kill(), lambda _: node.kill_agent()):
        with start(
            here, "exec", "1-3", "--", "env", "-i", "/bin/sh", "-c", "trap '' HUP; /bin/sleep 4321 & wait"
        ) as run:
            until(lambda: "/bin/sleep 4321" in processes(here), "the start of the command")
            end(run)
            until(lambda: "/bin/sleep 4321" not in processes(here), "the end of the command", 20)
        if node.process is None:
            assert (run.returncode, listener(here)) == (1, "")
            node.start_agent()
            until(lambda: lets_in(here), "the start of the node")
        with start(here, "export", "1-3", "/data", "--pause") as export:
            assert export.stdout.read(1)  # and no more, so it waits
            assert is_frozen(here)
            end(export)
            until(lambda: not is_frozen(here), "the thaw", 20)
    node.start_agent()
    until(lambda: lets_in(here), "the start of the node")
    assert inside(here, "rm /data/large; echo thawed") == "thawed"


@pytest.mark.long
def test_a_command_waits_until_a_new_agent_has_found_the_running_container(here):
    (node,) = here.nodes
    programs = Programs(node)
    programs.plant('[ "$2" = inspect ] && sleep 8')
    node.restart_agent()
    try:
        until(lambda: lets_in(here), "the start of the node")
        assert inside(here, "echo found") == "found"
    finally:
        programs.repair()


def test_a_refusal_of_the_node_names_the_service_as_the_customer_knows_it(here):
    with log_in(here, label="shop/web") as connection, pytest.raises(InputError) as refused:
        ask(connection, ssh_protocol.Backup())
    assert str(refused.value) == "shop/web is not a backup container"


@pytest.mark.long
def test_a_folder_travels_with_its_owners_and_a_failed_export_leaves_nothing(here):
    inside(
        here,
        "mkdir -m 700 /data/in; cd /data/in; echo bread > 'a ü'; ln -s /etc/passwd link; ln 'a ü' twin; "
        "chown -h 999:998 . 'a ü' link; chmod 640 'a ü'; truncate -s 200M holes; echo end >> holes",
    )
    assert typed(here, "export", "1-3", "/data/in/", "in.tar", "--pause")[0] == 0
    with tarfile.open(here.laptop.home / "in.tar") as archive:
        owners = {each.name: (each.uid, each.gid) for each in archive}
    assert owners == dict.fromkeys((".", "./a ü", "./link", "./twin"), (999, 998)) | {"./holes": (0, 0)}
    whole = (here.laptop.home / "in.tar").read_bytes()
    assert typed(here, "import", "1-3", "/data/new/out", "in.tar")[0] == 0
    assert typed(here, "import", "1-3", "/srv/piped", "--live", stdin=whole)[0] == 0
    listings = {
        inside(here, f"cd {each}; stat -c '%N %u %g %a %h %s %b' . *; cat twin")
        for each in ("/data/in", "/data/new/out", "/srv/piped")
    }
    assert len(listings) == 1, listings

    status, _, err = typed(here, "import", "1-3", "/data/cut", "--live", stdin=whole[:1536])
    assert (status, "cut off" in err) == (1, True), err
    status, _, err = typed(here, "export", "1-3", "/data/none", "none.tar")
    assert (status, "no folder /data/none" in err, list(here.laptop.home.glob("none*"))) == (1, True, [])

    inside(here, "ln -s /etc /data/in/away; echo of the container > /etc/own")  # a link stays in the container
    with log_in(here) as connection:
        with tarfile.open(fileobj=io.BytesIO(ask(connection, ssh_protocol.Export(b"/data/in/away")))) as archive:
            assert "./own" in archive.getnames()
        with tarfile.open(fileobj=io.BytesIO(ask(connection, ssh_protocol.Export(b"/")))) as archive:
            assert {"./data/in/twin", "./proc"} & {*archive.getnames()} == {"./data/in/twin"}


@pytest.mark.usefixtures("ctrl_c")
def test_logs_usage_forward_and_a_restart_that_connects_the_network_again(here):
    assert typed(here, "logs", "1/web", "-n", "1")[:2] == (0, b"the shop opens\n")
    used = json.loads(typed(here, "usage", "1-3", "--json")[1])
    assert (used["running"], used["memory"]["limit"], [*used["disks"]]) == (True, 64 * 2**20, ["/", "/data"])
    assert 0 < used["memory"]["used"] <= 64 * 2**20
    assert 0 < used["files"]["/data"]["used"] < used["files"]["/data"]["limit"]
    assert re.search(r"disk /data +[0-9.]+ [KM]iB +[0-9.]+ [MG]iB +[0-9]+%", typed(here, "usage", "1-3")[1].decode())

    with start(here, "forward", "1-3", "8080:80", "8081:81", "8082:82") as forward:
        assert forward.stdout.readline().startswith(b"127.0.0.1:8080 ")
        assert [here.laptop.fetch(f"http://127.0.0.1:{port}") for port in (8080, 8081, 8082)] == ["inner", "inner", ""]
        assert b"nothing answers at port 82" in forward.stderr.readline()
        assert here.laptop.fetch(f"http://{here.laptop.address}:8080") == ""
        forward.send_signal(signal.SIGINT)
        assert (forward.wait(TIMEOUT), forward.stderr.read()) == (130, b"")

    with start(here, "logs", "1-3", "-f", "-n", "1") as follower:
        assert follower.stdout.readline() == b"the shop opens\n"
        inside(here, "touch /srv/kept; sleep 4322 > /dev/null 2>&1 &")
        results = len(here.nodes[0].log.read_text().split("does not run"))
        assert typed(here, "restart", "1-3")[:2] == (0, b"1-3 runs again.\n")
        assert follower.stdout.readline() == b"the shop opens\n"
        follower.kill()
    assert "sleep 4322" not in processes(here)
    assert inside(here, "ls /srv/kept; wget -qO- http://10.10.1.1/1-3/log?lines=1") == "/srv/kept\nthe shop opens"
    assert len(here.nodes[0].log.read_text().split("does not run")) == results, "a restart counted as a failure"


def archive_of(**members):
    """A tar archive of files, given their texts; a text that begins with ``->`` is the target of a symlink."""
    stream = io.BytesIO()
    with tarfile.open(fileobj=stream, mode="w") as archive:
        for name, text in members.items():
            member = tarfile.TarInfo(name)
            if text.startswith("->"):
                member.type = tarfile.SYMTYPE
                member.linkname = text[2:]
            else:
                member.size = len(text)
            archive.addfile(member, io.BytesIO(text.encode()))
    return stream.getvalue()


@pytest.mark.long
def test_an_import_replaces_a_folder_with_its_copied_files_only_when_it_has_arrived(here):
    files = {f"/data/conf/{name}": {"content": "b2xk"} for name in ("open", "shut")}  # "old"
    options = {"files": files, "read_only": ["/data/conf/shut"], "millicores": 100}
    order = here.wait(here.order(containers=[here.container(here.nodes[0], "10.10.1.17", options=options)]))
    gwid = f"{order.id}-1"
    inside(here, "cd /data; touch db db-wal other", gwid)
    status, _, err = typed(here, "import", gwid, "/data", stdin=archive_of(db="merged", **{"conf/open": "merged"}))
    assert (status, "not in the archive: other" in err) == (0, True), err
    assert inside(here, "cat /data/conf/open", gwid) == "merged"

    whole = archive_of(db="new", **{"conf/open": "new", "conf/shut": "new"})
    assert typed(here, "import", gwid, "/data", "--live", "--replace", stdin=whole[:2048])[0] == 1
    until(lambda: inside(here, "ls -A /data; cat /data/db", gwid).split() == ["conf", "db", "other", "merged"], "order")
    status, _, err = typed(here, "import", gwid, "/data", "--replace", stdin=whole)
    assert (status, "conf/shut stays as it is" in err) == (0, True), err
    assert inside(here, "cd /data; ls -A; cat db conf/*", gwid).split() == ["conf", "db", "newnewold"]
    here.delete(order)


def test_an_imported_link_leads_only_into_the_container(here, tmp_path):
    inside(here, f"mkdir -p {tmp_path}")
    linked = archive_of(away=f"->{tmp_path}", **{"away/note": "inside"})
    assert typed(here, "import", "1-3", "/srv/linked", "--live", stdin=linked)[0] == 0
    assert (inside(here, f"cat {tmp_path}/note"), list(tmp_path.iterdir())) == ("inside", [])
    status, _, err = typed(here, "import", "1-3", "/srv/linked", "--live", stdin=archive_of(**{"../up": "x"}))
    assert (status, "leads out of the folder" in err) == (1, True), err


@pytest.mark.long
def test_a_crashing_container_runs_a_command_and_its_program_does_not_overwrite_an_import(here):
    (node,) = here.nodes
    program = "test -e /data/config || exit 3; trap 'echo stale > /data/rows; exit' TERM; sleep 999 & wait"
    options = {"entrypoint": ["sh", "-c"], "command": [program], "millicores": 100}
    mount = [{"volume_id": "-1", "mountpoint": "/data"}]
    crashing = here.container(node, "10.10.1.4", entrypoint="", volumes=mount, options=options)
    order = here.order(volumes=[{"node_id": node.node_id, "size": 1}], containers=[crashing])
    gwid = f"{order.id}-2"
    until(lambda: here.status(order)["2"] == "error", "the crash")
    generate = "wget -qO- http://10.10.1.2 | tee /data/config; exit 7"
    with here.laptop.start(*COMMAND, "run", gwid, "--key", "./alice.seed", "--", generate, **PIPES) as process:
        assert (process.communicate(timeout=TIMEOUT), process.returncode) == ((b"inner\n", b""), 7)
    until(lambda: here.status(order)["2"] == "ok", "its start")
    assert typed(here, "import", gwid, "/data", stdin=archive_of(rows="restored"))[0] == 0
    assert inside(here, "cat /data/rows", gwid) == "restored"
    inside(here, "fallocate -l 900M /data/large", gwid)
    until(lambda: "1 volume nearly full" in here.world.status(order).summary, "the alarm")
    here.delete(order)


@pytest.mark.long
def test_a_stopped_container_takes_an_import_and_a_command_and_its_program_never_starts(here):
    (node,) = here.nodes
    options = {"command": ["touch", "/data/started"], "stopped": True, "millicores": 100}
    mount = [{"volume_id": "-1", "mountpoint": "/data"}]
    stopped = here.container(node, "10.10.1.5", entrypoint="", volumes=mount, options=options)
    order = here.order(volumes=[{"node_id": node.node_id, "size": 1}], containers=[stopped])
    until(lambda: here.status(order)["2"] not in ("waiting", "pending"), "its result")
    with log_in(here, f"{order.id}-2") as connection:
        ask(connection, ssh_protocol.Import(b"/data", stop=True), [archive_of(rows="restored")])
        assert ask(connection, ssh_protocol.Run((b"/data",), entrypoint=b"ls")) == b"rows\n"
        with tarfile.open(fileobj=io.BytesIO(ask(connection, ssh_protocol.Export(b"/data")))) as archive:
            assert archive.getnames() == [".", "./rows"]
        with pytest.raises(Conflict):
            ask(connection, script("true"))
    here.delete(order)


@pytest.mark.long
@pytest.mark.parametrize(("user", "state", "content"), [("", "ok", b"old"), ("unknown", "error", None)])
def test_a_volume_is_exported_with_its_copied_files_unless_its_container_cannot_start(here, user, state, content):
    (node,) = here.nodes
    options = {"files": {"/data/copy": {"content": "b2xk"}}, "stopped": not user, "user": user, "millicores": 100}
    mount = [{"volume_id": "-1", "mountpoint": "/data"}]
    container = here.container(node, "10.10.1.18", volumes=mount, options=options)
    order = here.order(volumes=[{"node_id": node.node_id, "size": 1}], containers=[container])
    until(lambda: here.status(order)["2"] == state, "its result")
    status, out, err = typed(here, "export", f"{order.id}-2", "/data")
    assert status == 0, err
    with tarfile.open(fileobj=io.BytesIO(out)) as archive:
        assert next((archive.extractfile(member).read() for member in archive if member.size), None) == content
    here.delete(order)


@pytest.mark.long
def test_an_import_is_refused_while_another_container_can_write_to_its_volume(here):
    (node,) = here.nodes
    mount = [{"volume_id": "1-2", "mountpoint": "/shared"}]
    other = here.container(node, "10.10.1.6", volumes=mount, options={"millicores": 100})
    order = here.wait(here.order(volumes=[], containers=[other]))
    status, _, err = typed(here, "import", f"{order.id}-1", "/shared", stdin=archive_of(rows="restored"))
    assert (status, "web; stop them first, or use --live" in err) == (1, True), err
    here.delete(order)


@pytest.mark.long
def test_a_container_that_failed_gives_its_logs_and_its_volume(here):
    (node,) = here.nodes
    failing = "sh -c 'echo rescued > /data/note; echo no such table; exit 4'"
    mount = [{"volume_id": "-1", "mountpoint": "/data"}]
    broken = here.container(
        node, "10.10.1.3", entrypoint=failing, volumes=mount, options={"restart": "no", "millicores": 100}
    )
    order = here.order(volumes=[{"node_id": node.node_id, "size": 1}], containers=[broken])
    until(lambda: here.status(order)["2"] == "error", "the failure")
    with log_in(here, f"{order.id}-2") as connection:
        assert ask(connection, ssh_protocol.Logs()) == b"no such table\n"
        assert b"rescued" in ask(connection, ssh_protocol.Export(b"/data", pause=True))
        assert b"./hosts" in ask(connection, ssh_protocol.Export(b"/etc"))
        for request in (script("true"), ssh_protocol.Restart()):
            with pytest.raises(Conflict):
                ask(connection, request)
        here.delete(order)
        with pytest.raises(Unavailable, match="is deleted"):
            connection.wait()
    assert not lets_in(here, f"{order.id}-2")


def test_nobody_but_the_customer_gets_in_and_a_login_reaches_only_its_workload(here):
    world, (node,) = here.world, here.nodes
    theirs = order_for(here, world.bob, ports=100)
    assert lets_in(here, f"{theirs.id}-2", world.bob.key)
    for key in (world.bob.key, world.frank.key, node.key):
        with pytest.raises(PermissionDenied):
            log_in(here, "1-3", key)
    for user in (f"{theirs.id}-2", "root", "01-3", "1-99"):
        with pytest.raises(PermissionDenied):
            log_in(here, user)
    with pytest.raises(Unavailable, match="does not have the node's key"):
        log_in(here, node_id=world.bob.key.node_id)
    for gwid in ("1-1", "1-2"):
        with log_in(here, gwid) as connection, pytest.raises(InputError):
            ask(connection, script("true"))
    with log_in(here, "1-1") as network, here.laptop.network():
        refusals = []
        with socket.create_connection(("127.0.0.1", network.forward(0, 80, refusals.append))) as client:
            assert (client.recv(1), "only leads to the SSH port" in refusals[0]) == (b"", True)
    here.delete(theirs)


@pytest.mark.long
def test_where_others_sign_changes_exec_and_import_need_interactive(here):
    world, (node,) = here.world, here.nodes
    small = [{"workload_id": number, "millicores": 100} for number in (1, 2)]
    containers = [
        here.container(node, f"10.10.1.{n + 3}", workload_id=n, interactive=is_open)
        for n, is_open in ((1, False), (2, True))
    ]
    both = {"signers": [world.alice.tid, world.bob.tid], "quorum_min": 2}
    data = world.order(
        networks=[],
        volumes=[],
        containers=containers,
        signing_request_delete=both,
        signing_request_provision={"signers": [], "quorum_min": 0},
    )
    order = world.register_signed(data | {"options": small})
    world.sign(order, "farmer", world.frank)
    here.wait(order)
    with log_in(here, f"{order.id}-1") as connection:
        for request in (script("true"), ssh_protocol.Import(b"/srv"), ssh_protocol.Run((b"true",))):
            with pytest.raises(PermissionDenied, match="interactive"):
                ask(connection, request)
        assert ask(connection, ssh_protocol.Export(b"/srv"))
    assert inside(here, "echo in", f"{order.id}-2") == "in"
    world.sign(order, "delete", world.alice, world.bob)
    until(lambda: world.state(order) == "deleted", "the deletion")


@pytest.mark.long
def test_the_listener_has_no_rights_comes_back_and_keeps_strangers_from_locking_customers_out(here):
    (node,) = here.nodes
    assert lets_in(here)
    status = node.run("cat", f"/proc/{(first := listener(here))}/status")
    assert re.findall(r"(?m)^(?:Uid|CapEff|NoNewPrivs):\s+(\w+)", status) == ["2147483647", "0" * 16, "1"]
    assert node.run("ls", "-A", f"/proc/{first}/root/") == ""
    mark = int(re.search("fwmark:(0x[0-9a-f]+)", node.run("ss", "-Hlte", "sport = :2222"))[1], 16)
    with node.network(), socket.socket() as like_its_own:
        like_its_own.setsockopt(socket.SOL_SOCKET, socket.SO_MARK, mark)
        like_its_own.settimeout(0.5)
        assert like_its_own.connect_ex((node.address, 2222)), "a socket of the listener could connect anew"
    node.run("busybox", "kill", "-KILL", first)
    until(lambda: lets_in(here), "a new listener")

    with ExitStack() as stack:
        with here.laptop.network():
            idle = [stack.enter_context(socket.create_connection((node.address, 2222), 10)) for _ in range(40)]
        assert inside(here, "echo in") == "in"
        idle[0].makefile("rb").read()  # the oldest has had to go, long before its time was up

    with ExitStack() as stack:
        for _ in range(32):
            stack.enter_context(log_in(here))
        with pytest.raises(Overloaded, match="32 connections"):
            log_in(here)
    assert "the listener for SSH says" not in node.log.read_text()


@pytest.mark.long
def test_a_node_whose_port_is_taken_says_so_and_runs_its_workloads(here):
    (node,) = here.nodes

    def offered():
        (found,) = here.world.manager.nodes_find(node_id=node.node_id).nodes
        return "ssh" in found.features, found.ssh_port

    def doctor(*options):
        checks = json.loads(node.run(*COMMAND, "node", "doctor", "--json", *options, check=False))["findings"]
        return next(each["severity"] for each in checks if each["about"] == "ssh")

    node.serve("another program")
    assert (offered(), doctor(), doctor("--ssh-port", "80")) == ((True, 2222), "ok", "warning")
    node.restart_agent("--ssh-port", "80")
    until(lambda: offered() == (False, 0), "the new offer")
    assert re.search("port 80 for SSH is taken by busybox.*--ssh-port", node.log.read_text())
    here.delete(here.wait(here.order(volumes=[{"node_id": node.node_id, "size": 1}])))
    assert "offers no tools" in typed(here, "exec", "1-3")[2]
    node.restart_agent("--ssh-port", "2200")
    until(lambda: offered() == (True, 2200), "the new offer")
    assert typed(here, "exec", "1-3", "--", "true")[0] == 0
    node.restart_agent()
    until(lambda: lets_in(here), "the start of the node")


@pytest.mark.long
def test_a_new_key_counts_if_the_old_one_signed_it_or_the_farmer_trusts_it(here):
    world, (node,) = here.world, here.nodes
    order = order_for(here, world.carol, ports=200)
    gwid, old, new, found = f"{order.id}-2", world.carol.key, key_of("new"), key_of("after a loss")
    text = json.dumps({"pubkey": new.public_key})
    with log_in(here, gwid, old) as before:
        signature = sign_user(old, text, tid=world.carol.tid, counter=1, purpose="edit")
        world.call("users_edit", tid=world.carol.tid, json=text, counter=1, signature=signature)
        assert [lets_in(here, gwid, key) for key in (old, new)] == [False, True]
        with pytest.raises(Unavailable, match="key of its customer has changed"):
            before.wait()
    world.call("users_edit", tid=world.carol.tid, json=json.dumps({"pubkey": found.public_key}))  # by the operator
    assert [lets_in(here, gwid, key) for key in (new, found)] == [True, False]
    node.run(*COMMAND, "node", "trust", world.carol.tid, "--folder", node.folder, "--public-key", found.public_key)
    assert [lets_in(here, gwid, key) for key in (old, new, found)] == [False, False, True]


@pytest.mark.long
def test_an_id_that_a_restored_server_gives_out_again_lets_only_its_new_customer_in(here):
    world, volumes = here.world, [{"node_id": here.nodes[0].node_id, "size": 1}]
    with here.manager_away() as store:
        shutil.copytree(store, here.folder / "backup")
    gwid = f"{here.wait(here.order(volumes=volumes)).id}-1"
    with log_in(here, gwid) as before:
        with here.manager_away() as store:
            shutil.rmtree(store)
            (here.folder / "backup").rename(store)
        assert f"{here.order(world.bob, volumes=volumes).id}-1" == gwid
        with pytest.raises(Unavailable, match="is deleted"):
            before.wait()
    until(lambda: lets_in(here, gwid, world.bob.key), "the login of the new customer")
    assert not lets_in(here, gwid)


@pytest.mark.long
def test_the_warning_of_a_cloned_node_stays_out_of_the_output_of_a_program(here):
    node_id = here.nodes[0].node_id
    (found,) = here.world.call("nodes_find", node_id=node_id).nodes
    names = ("kinds", "images", "features", "ssh_port", "architecture", "root_size", "registries")
    offer = {name: getattr(found, name) for name in names}
    for boot_id in "aba":
        here.world.call("nodes_offer", node_id=node_id, **offer, boot_id=boot_id)
    status, out, err = typed(here, "exec", "1-3", "--", "echo", "data")
    here.world.call("nodes_pause", node_id=node_id, paused=False)
    assert (status, out, "two machines" in err) == (0, b"data\n", True)
