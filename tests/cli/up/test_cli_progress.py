"""What `up` shows while it waits: lines that are redrawn on a terminal, and appended elsewhere."""

import re
import sys

import pytest
from support.revisions import LATE

from workloadmanager.client.agent._types import NodeMessage, facts_of
from workloadmanager.errors import printable
from workloadmanager.rules import options_in
from workloadmanager.signing import sign_result

from ..apps import shop_in
from ..conftest import NODE

PULL = "pulling the image docker.io/library/nginx:1.27"


@pytest.fixture
def shop(keys, cli, monkeypatch):
    with shop_in(keys.parent, cli, monkeypatch) as made:
        made.switch_off()
        yield made


@pytest.fixture
def report(shop, monkeypatch):
    """Let the node send one message about web in each second of the wait, and then its result. All else runs."""

    def plan(*messages, failure=""):
        left = list(messages)
        clock = [0]

        def pause(*_):
            clock[0] += 1
            for workload in shop.manager.workloads_list(node_id=NODE.node_id, cursor=2).workloads:
                is_web = options_in(workload.content).name == "web"
                if is_web and left:
                    shop.manager.workload_progress(gwid=workload.workload_id, message=left[0], **facts_of(left.pop(0)))
                else:
                    send_result(shop, workload.workload_id, failure if is_web else "")

        monkeypatch.setattr("workloadmanager.apps._waiting.pause", pause)
        monkeypatch.setattr("workloadmanager.apps._waiting.monotonic", lambda: clock[0])

    return plan


@pytest.fixture
def use_terminal(monkeypatch):
    """Let stderr pass for a terminal."""

    def use(columns=80, lines=24, kind="xterm"):
        monkeypatch.setattr(sys.stderr, "isatty", lambda: True)
        for name, value in {"COLUMNS": columns, "LINES": lines, "TERM": kind, "NO_COLOR": 1}.items():
            monkeypatch.setenv(name, str(value))

    return use


def pulled(done):
    pull = {"image": "docker.io/library/nginx:1.27", "done": done, "total": 70}
    return NodeMessage(f"{PULL}: {done}.0 of 70.0 MiB", pull=pull)


def send_result(shop, gwid, failure):
    result = {"state": 0 if failure else 1, "message": failure, "data_json": ""}
    result["signature"] = sign_result(NODE, **result)
    shop.manager.set_workload_result(global_workload_id=gwid, result=result)


def split_frames(output):
    """Return the lines of each picture that a terminal has shown."""
    frames = (re.sub(r"\x1b\[[0-9;?]*[A-Za-z]", "", frame).strip("\r\n") for frame in output.split("\x1b[2K"))
    return [frame.splitlines() for frame in frames if frame]


def test_a_pipe_gets_each_step_at_once_and_the_bytes_every_ten_seconds(shop, report):
    report(PULL, *(pulled(done) for done in range(15)), "starting")
    finished = shop.up()
    assert [line for line in finished.out.splitlines() if re.match(r"1/\w+: ", line)] == [
        f"1/web: {PULL} (1 s)",
        "1/db: running (1 s)",
        f"1/web: {PULL}: 0.0 of 70.0 MiB (2 s)",
        f"1/web: {PULL}: 10.0 of 70.0 MiB (12 s)",
        "1/web: starting (17 s)",
        "1/web: running (18 s)",
    ]
    assert "\x1b" not in finished.out + finished.err


def test_json_has_no_progress_even_on_a_terminal(shop, report, use_terminal):
    use_terminal()
    report(pulled(35))
    finished = shop.up("--json")
    assert finished.document["outcome"] == "running"
    assert finished.err == ""


def test_a_dumb_terminal_gets_plain_lines(shop, report, use_terminal):
    use_terminal(kind="dumb")
    report(PULL)
    finished = shop.up()
    assert f"1/web: {PULL}" in finished.out
    assert "\x1b" not in finished.out + finished.err


@pytest.mark.parametrize(
    ("columns", "state"),
    [(80, "pulling ━━━━━━       35.0 of 70.0 MiB  nginx:1.27"), (40, "pulling 35/70 MiB"), (24, "35/70 MiB")],
)
def test_a_terminal_of_any_width_has_one_line_for_each_service(shop, report, use_terminal, columns, state):
    use_terminal(columns)
    report(PULL, pulled(35))
    frames = split_frames(shop.up().err)
    _, web, db = frames[2]
    assert re.fullmatch(rf". 1/web +{state} +2 s", web)
    assert re.fullmatch(r"✓ 1/db +running +1 s", db)
    assert [" ".join(line.split()) for line in frames[-1]] == ["✓ 1/web running 3 s", "✓ 1/db running 1 s"]
    assert max(len(line) for frame in frames for line in frame) <= columns


def test_of_more_services_than_fit_the_busy_ones_are_shown_and_in_the_end_all(shop, report, use_terminal):
    names = [*(f"worker{number}" for number in range(9)), "web"]
    shop.write("services:\n" + "".join(f"  {name}: {{image: nginx, cpus: 0.1, mem_limit: 64m}}\n" for name in names))
    use_terminal(lines=6)
    report(PULL)
    *frames, last = split_frames(shop.up().err)
    assert max(map(len, frames)) < 6
    assert PULL in frames[1][-2]
    assert frames[1][-1] == "  and 7 more"
    assert len(last) == len(names)


@pytest.mark.parametrize(
    "text", ["[/bold] [link=https://x.example]:smile:", "pulling the image a: 9.0 of 0.0 MiB", "\x1b]0;title\x07"]
)
def test_what_a_node_says_stays_text(shop, report, use_terminal, text):
    use_terminal()
    report(text)
    assert printable(text) in shop.up().err


def test_a_service_that_fails_is_marked_above_the_error(shop, report, use_terminal):
    use_terminal()
    report(PULL, failure="no such image")
    web, _, error, *_ = split_frames(shop.up(status=1).err)[-1]
    assert web.startswith("✗ 1/web failed")
    assert error.endswith("1/web failed: no such image")


@pytest.mark.parametrize(
    ("has_terminal", "timeout", "status"), [(True, 0, 0), (False, 60, 0), (False, 0, 1), (True, 5, 1)]
)
def test_up_waits_for_a_late_service_only_at_a_terminal_or_within_its_timeout(
    shop, monkeypatch, use_terminal, has_terminal, timeout, status
):
    clock = [0]

    def pause(*_):
        clock[0] += 1
        for workload in shop.manager.reservation_get(reservation_id=1, status=True).status.workloads:
            send_result(shop, workload.workload_id, LATE if workload.name == "web" and clock[0] < 10 else "")

    monkeypatch.setattr("workloadmanager.apps._waiting.pause", pause)
    monkeypatch.setattr("workloadmanager.apps._waiting.monotonic", lambda: clock[0])
    if has_terminal:
        use_terminal()
    finished = shop.up(f"--timeout {timeout}", status=status)
    assert "web may be migrating" in finished.out + finished.err
