"""No request costs much, and no flood of them stops a small server (``docs/reference/server.md``, "Requests")."""

import time
from concurrent.futures import ThreadPoolExecutor
from contextlib import suppress
from itertools import cycle, takewhile

import pytest
from costs.calls import list_call_groups, list_route_groups, list_signed_text_groups
from costs.capped import run_capped_server
from costs.forms import list_compose_groups, list_form_groups
from crash.workers import chance

from workloadmanager import client

SOURCES = (list_signed_text_groups, list_compose_groups, list_form_groups, list_route_groups, list_call_groups)
"""Some calls succeed, and suspend the app. So those that need it come first."""
MAX_MIB = 150
MAX_PROCESSOR_SECONDS = 3
CONNECTIONS = 20
NODE_TIMEOUT = 10  # seconds


@pytest.fixture(scope="module")
def server(tmp_path_factory):
    with run_capped_server(tmp_path_factory.mktemp("costs")) as running:
        yield running


@pytest.mark.parametrize("list_groups", SOURCES)
def test_no_request_takes_much_memory_or_processor_time(server, amount, seed, list_groups):
    random = chance(seed, list_groups.__name__)
    costs = []
    for group in list_groups(server):
        for make_request in random.sample(group, min(len(group), amount["requests"])):
            request = make_request()
            server.reset_peak()
            mib = server.read_peak()
            seconds = server.read_processor_seconds()
            assert not server.send(request).is_fault, request.title
            costs.append((server.read_peak() - mib, server.read_processor_seconds() - seconds, request.title))
    print(f"{len(costs)} requests; most MiB: {max(costs)}; most seconds: {max(costs, key=lambda cost: cost[1])}")
    assert [cost for cost in costs if cost[0] > MAX_MIB or cost[1] > MAX_PROCESSOR_SECONDS] == []


def test_a_node_is_answered_while_many_connections_send_such_requests(server, amount, seed):
    random = chance(seed, "flood")
    seconds = amount["flood_seconds"]
    groups = [list(list_groups(server)) for list_groups in SOURCES]
    requests = [random.choice(random.choice(own))() for own in groups for _ in range(min(seconds, 40))]
    requests += [request._replace(who="") for request in requests]
    end = time.monotonic() + seconds

    def flood(shuffled):
        faults = []
        for request in takewhile(lambda _: time.monotonic() < end, cycle(shuffled)):
            with suppress(ConnectionError):  # the server can refuse a request before all of it is sent
                faults.append(server.send(request).is_fault and request.title)
        return faults

    north = server.world.north
    waits = []
    server.reset_peak()
    with (
        client.connect(server.address, role=f"node:{north.node_id}", key=north.key, timeout=NODE_TIMEOUT) as node,
        ThreadPoolExecutor(CONNECTIONS) as pool,
    ):
        floods = [pool.submit(flood, random.sample(requests, len(requests))) for _ in range(CONNECTIONS)]
        while not all(each.done() for each in floods):
            begun = time.monotonic()
            assert node.workloads_list().workloads
            node.set_workload_result(global_workload_id="1-2", result=north.result(message=str(len(waits))))
            waits.append(time.monotonic() - begun)
    answers = [fault for each in floods for fault in each.result()]
    print(
        f"{len(answers)} requests; {server.read_peak()} MiB; {len(waits)} rounds of the node, up to {max(waits):.1f} s"
    )
    assert list(filter(None, answers)) == []
    assert len(answers) >= CONNECTIONS
