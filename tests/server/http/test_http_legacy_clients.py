"""Clients of the successor system, as they were recorded: each reply is one that the client went on with."""

import json
from pathlib import Path

import httpx

import workloadmanager
from workloadmanager.server import Http

from ..golden.documents import node, workloads
from ..golden.epochs import E5

RECORDED, *EXCHANGES = map(json.loads, (Path(__file__).parent / "golden" / "legacy.jsonl").read_text().splitlines())


def test_recorded_requests_get_the_recorded_replies():
    """From the users to a deleted reservation. The farmer signs by a call, as these clients have no request for it."""
    legacy = Http(listen="127.0.0.1:0", legacy=True)
    settings = {"clock": lambda: RECORDED["now"], "unbound_signatures": "accept"}
    with (
        workloadmanager.start(":memory:", http=legacy, packages=None, **settings) as manager,
        httpx.Client(base_url=manager.addresses[0]) as client,
    ):
        for each in EXCHANGES:
            if "call" in each:
                getattr(manager, each["call"])(**each["arguments"])
                continue
            headers, body = each.get("headers"), each.get("body", "").encode() or None
            reply = client.request(each["method"], f"/explorer{each['path']}", headers=headers, content=body)
            assert (reply.status_code, reply.json()) == (each["status"], each["reply"]), each["path"]
            assert reply.headers["content-type"] == "application/json"
        assert client.get("/api/v1/users").json() == client.get("/explorer/users").json() != []


def test_nodes_of_2020_read_the_replies():
    """As they do over the Redis protocol."""
    read = {each["path"]: each["reply"] for each in EXCHANGES if each.get("method") == "GET"}
    polls = [workloads(E5)({"workloads": reply}) for path, reply in read.items() if "/workloads/" in path]
    assert [[each.to_delete for each in poll] for poll in polls] == [[False] * 4, [True] * 4]
    (entry,) = [node(E5)(reply) for path, reply in read.items() if path.startswith("/nodes/")]
    assert entry["ifaces"][0]["name"] == "zos"
