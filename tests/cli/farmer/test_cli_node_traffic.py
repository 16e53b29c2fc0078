"""What farmers type about traffic, and what its file keeps."""

import time
from contextlib import closing

import pytest

from workloadmanager.cli import main
from workloadmanager.cli.commands.farmer._node_options import NodeOptions
from workloadmanager.common.amounts import parse_bandwidth
from workloadmanager.errors import InputError, NotFound
from workloadmanager.node import read_traffic
from workloadmanager.node.network._destinations import Flow
from workloadmanager.node.traffic._store import RETENTION, add_flow, ensure_day, erase_old, open_traffic
from workloadmanager.node.trust._store import ReservationIdentity, TrustStore


def record(folder, address, ports=(443,)):
    now = int(time.time())
    with closing(TrustStore(folder)), open_traffic(folder) as database:
        day_id = ensure_day(database, ReservationIdentity(7, 1, 0), "shop", now)
        for port in ports:
            add_flow(database, day_id, "web", Flow("10.1.1.2", address, 6, port, 1, 60, 0), now)


@pytest.mark.parametrize(
    "typed", ["203.0.113.9:25", "203.0.113[.]9", "::ffff:203.0.113.9", "203.0.113.1/24", "[2001:DB8:0::9]:443"]
)
def test_an_address_is_found_as_a_complaint_has_it(folder, typed):
    for address in ("203.0.113.9", "2001:db8::9", "198.51.100.9"):
        record(folder, address)
    (app,) = read_traffic(folder, typed)
    assert len(app.destinations) == 1


def test_a_host_name_and_the_folder_of_no_node_are_refused(folder):
    with pytest.raises(InputError, match="keeps no host names"):
        read_traffic(folder, "mail.example")
    with pytest.raises(NotFound, match="--data-dir"):
        read_traffic(folder)


def test_a_day_with_too_many_destinations_is_cut_off_and_says_so(folder, capsys):
    record(folder, "203.0.113.9", range(20_001))
    assert len(read_traffic(folder)[0].destinations) == 20_000
    assert main(["node", "traffic", "--to", "192.0.2.1", "--data-dir", "."]) == 0
    assert "app 7 shop had more destinations" in "".join(capsys.readouterr())


def test_an_old_destination_leaves_no_trace_in_the_file(folder):
    record(folder, "203.0.113.9")
    assert b"203.0.113.9" in (folder / "traffic").read_bytes()
    with open_traffic(folder) as database:
        erase_old(database, int(time.time()) + RETENTION + 1)
    assert b"203.0.113.9" not in (folder / "traffic").read_bytes()


@pytest.mark.parametrize("typed", ["20Mbit", " 20 mbit/s", "20Mbps", "20 Mb/s", "0,02 Gbit", "20000kbit"])
def test_a_bandwidth_is_read_as_people_write_it(typed):
    assert parse_bandwidth(typed) == 20_000


@pytest.mark.parametrize("typed", ["20", "20M", "20MB/s", "1.000Mbit", "-1Mbit", "1kbit", "999Gbit"])
def test_a_bandwidth_that_is_ambiguous_or_out_of_range_is_refused(typed):
    with pytest.raises(InputError):
        parse_bandwidth(typed)


def test_the_unit_of_a_node_gets_the_choice_about_mail():
    written = [NodeOptions(allow_mail=choice).argv() for choice in (None, True, False)]
    assert written == [[], ["--allow-mail"], ["--no-allow-mail"]]
