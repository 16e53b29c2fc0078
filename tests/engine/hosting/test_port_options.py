"""The server checks the options for open ports and shared networks, whoever has written them."""

import pytest
from support.revisions import FEATURES, offer_change
from support.world import World

from workloadmanager import rules


@pytest.fixture(scope="module")
def world():
    with World() as shared:
        shared.call("farms_edit", farm_id=1, farmer_tid=shared.alice.tid)
        offer_change(shared, shared.north, [*FEATURES, "ports", "shared_networks"])
        yield shared


def list_problems(world, *options):
    """Return what the server says about the options of some containers."""
    listed = [{"workload_id": number, **entry} for number, entry in enumerate(options, 1)]
    containers = [{"workload_id": entry["workload_id"], "node_id": world.north.node_id} for entry in listed]
    order = {"customer_tid": world.alice.tid, "data_reservation": {"containers": containers, "options": listed}}
    problems = world.refused("reservation_register", reservation=order).problems
    return [problem for problem in problems if ".options[" in problem.path]


@pytest.mark.parametrize(
    "options",
    [
        *({"ports": {public: 22}} for public in ("22", "0/tcp", "022/tcp", "65536/udp", "22/sctp", "22/tcp\n")),
        *({"ports": {"22/tcp": target}} for target in (0, 65536)),
        *({"shared_networks": {"lan": names}} for names in ([], ["a\nb"], ["localhost"], ["a"] * 19)),
        {"shared_networks": {"../lan": ["db"]}},
    ],
)
def test_a_malformed_port_or_name_is_refused_with_its_path(world, options):
    (problem,) = list_problems(world, options)
    assert problem.path.startswith(f"data_reservation.options[0].{min(options)}.")


def test_two_containers_can_share_a_number_only_with_different_protocols(world):
    tcp = {"ports": {"53/tcp": 53}}
    (problem,) = list_problems(world, tcp, {"ports": {"53/udp": 53}}, tcp)
    assert problem.path == "data_reservation.options[2].ports"


def test_signers_read_neighbouring_ports_as_one_range():
    options = rules.WorkloadOptions(ports={"100/udp": 10, "99/udp": 9, "100/tcp": 10, "101/udp": 5})
    assert rules.describe_options(options) == [("open to everybody", "99-100/udp → 9-10, 100/tcp → 10, 101/udp → 5")]
