"""What a node keeps and sends for the page of an app stays small, and an older server is left alone."""

from contextlib import closing

import msgspec
from support.waiting import until

from workloadmanager.errors import InputError, NotFound
from workloadmanager.node.live import QuestionHandler
from workloadmanager.node.live._answers import read_log
from workloadmanager.node.live._samples import Sample, append_sample, read_samples
from workloadmanager.rules.hosting._grants import NodeQueryGrant

DAY = 86_400


def write_log(path, *pieces):
    """Write a log with one piece in each nanosecond."""
    path.write_bytes(b"".join(b"2026-11-24T18:00:00.%09d+00:00 stdout %s\n" % each for each in enumerate(pieces)))
    return path


def grant(**fields):
    return NodeQueryGrant("north", "1-1", 0, "", **fields)


def test_samples_of_two_days_stay_small_and_keep_the_peaks_of_the_last_one(tmp_path):
    peaks = {1000: (9000, 900), DAY + 1000: (8000, 1), DAY + 1020: (100, 800)}
    for time in range(0, 2 * DAY, 20):
        append_sample(tmp_path, Sample(time, *peaks.get(time, (100 + time % 7, time % 11))))
        assert (tmp_path / "usage").stat().st_size <= 40_000
    times, memory, millicores = zip(*read_samples(tmp_path, 2 * DAY), strict=True)
    assert (max(memory), max(millicores)) == (8000, 800)
    assert DAY <= times[0] < DAY + 300


def test_half_a_sample_spoils_no_other(tmp_path):
    append_sample(tmp_path, Sample(1, 2, 3))
    with (tmp_path / "usage").open("ab") as file:
        file.write(b"half")
    assert read_samples(tmp_path, 9) == [(1, 2, 3)]
    append_sample(tmp_path, Sample(4, 5, 6))
    assert read_samples(tmp_path, 9) == [(1, 2, 3), (4, 5, 6)]


def test_a_log_is_sent_again_only_from_its_last_line_and_only_if_it_has_changed(tmp_path):
    path = write_log(tmp_path / "1-1", b"F one", b"P loading")
    first = read_log(path, grant())
    again = grant(lines_since=first.lines[-1][0], log_version=first.version)
    assert read_log(path, again) is None
    write_log(path, b"F one", b"P loading", b"F  done", b"F \x1b[31mred\x1b[0m \x00\xff\xe2\x80\xae\r")
    second = read_log(path, again)
    assert [text for _, text in second.lines] == ["loading done", "red \\x00\ufffd\\u202e"]
    assert not second.is_cut


def test_of_a_flood_only_the_end_is_sent(tmp_path):
    log = read_log(write_log(tmp_path / "1-1", *[b"F " + bytes(8000)] * 300, b"F last"), grant())
    assert (log.lines[-1][1], log.lines[0][1][-1], log.is_cut) == ("last", "…", True)
    assert len(msgspec.json.encode(log.lines)) <= 65_536


class OlderServer:
    """Refuses what a server without a mailbox refuses."""

    def __init__(self):
        self.calls = 0

    def workloads_list(self, **_):
        self.calls += 1
        raise InputError("is not an argument of workloads_list", path="tools")

    def tools_poll(self, **_):
        self.calls += 1
        raise NotFound('there is no command "tools_poll"')


def test_a_node_tries_the_mailbox_of_an_older_server_once_and_says_nothing(tmp_path, key, caplog):
    server = OlderServer()
    with closing(QuestionHandler(server, key(1), tmp_path, None)) as questions:
        questions.check_soon()
        until(lambda: server.calls)
    with closing(QuestionHandler(server, key(1), tmp_path, None)) as questions:
        for _ in range(3):
            assert questions.wait_for_workloads(0, 5) is None
            questions.check_soon()
    assert (server.calls, caplog.messages) == (2, [])
