"""How a node reads podman's progress bars, and how often it reports them. Pulls take minutes: time is injected."""

import pytest

from workloadmanager.node.containers._pull_meter import PullMeter

PODMAN_4 = """\
Copying blob 546ceaff556a [============>-------------------------] 512.0MiB / 1.5GiB
Copying blob 6f63b62a3532 [============>-------------------------] 204.8KiB / 512.0KiB
Copying blob a19a55406bc1 skipped: already exists
Copying blob 6f63b62a3532 done
Copying config 6e82e33085 [======================================] 876.0b / 876.0b
"""
PODMAN_5 = """\
Copying blob 6f63b62a3532 [--------------------------------------] 0.0b / 512.0KiB
Copying blob 546ceaff556a [============>-------------------------] 512.0MiB / 1.5GiB | 707.0 KiB/s
Copying blob a19a55406bc1 skipped: already exists
Copying blob 6f63b62a3532 done   |
"""


def measure(output, image="web:1"):
    meter = PullMeter(image, now=0)
    for line in output.splitlines():
        meter.read_line(line)
    return meter


@pytest.mark.parametrize("output", [PODMAN_4, PODMAN_5], ids=["podman 4.3", "podman 5"])
def test_the_layers_that_the_node_lacks_are_added_up(output):
    assert measure(output).take_report(2, pulls=1) == "pulling the image web:1: 512.5 of 1536.5 MiB"


def test_an_image_whose_layers_have_all_arrived_is_being_unpacked():
    assert measure(f"{PODMAN_4}Copying blob 546ceaff556a done").take_report(2, pulls=1) == "unpacking the image web:1"


@pytest.mark.parametrize("output", ["", "Copying blob 54 skipped: already exists", "Copying blob 54 [==>-] 3 of 4"])
def test_without_known_bars_nothing_is_reported(output):
    assert measure(output).take_report(2, pulls=1) == ""


def test_a_long_name_leaves_room_for_the_bytes_in_what_a_server_stores():
    assert measure(PODMAN_4, "a" * 300).take_report(2, pulls=1)[:200].endswith("512.5 of 1536.5 MiB")


@pytest.mark.parametrize("pulls", [1, 3, 10])
def test_a_node_reports_no_more_often_for_many_pulls_than_for_one(pulls):
    meters = [measure(PODMAN_4) for _ in range(pulls)]
    reports = [second for second in range(600) for meter in meters if meter.take_report(second, pulls)]
    assert 20 <= sum(second < 60 for second in reports) <= 30
    assert 120 <= len(reports) <= 140
