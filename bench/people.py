"""Benchmarks of what people wait for: an order, and their own page in a large grid."""

import re
import subprocess
import time
from collections.abc import Callable, Iterator
from concurrent.futures import ThreadPoolExecutor
from functools import partial
from html import unescape
from pathlib import Path

import httpx
from rows import Row, within_budget
from servers import COMMAND, serving
from world import World, fill

import workloadmanager
from workloadmanager.models.manager import Manager
from workloadmanager.signing import Key, sign_login

NODES = 10_000
HARDWARE = {"cru": 64, "mru": 256, "sru": 4000}
IMAGE = "https://hub.example/shop.flist"
CLICK_BUDGET = 1.0
"""The seconds that a person accepts after sending a form."""
COMMAND_BUDGET = 2.0
"""The seconds that a person accepts for a command that asks a server."""


def measure_people(folder: Path, rounds: int, stored: int) -> Iterator[Row]:
    """Measure the elapsed time at a server with many nodes, and one customer who has all reservations."""
    with workloadmanager.start(path=folder / "store") as wm:
        world = World(wm)
        key = Key.generate()
        newcomer = wm.phonebook.add(name="newcomer", public_key=key.public_key).id
        fill(lambda order: wm.reservation_register(reservation=order), world, stored)
        # These come last, as a node that does not poll is offline after 20 minutes.
        add_nodes(wm, world.farm_id, NODES - len(world.nodes))
    begun = time.perf_counter()
    with serving(folder / "store") as (_, port, http), httpx.Client(base_url=f"http://127.0.0.1:{http}") as browser:
        browser.timeout = httpx.Timeout(120)
        yield within_budget(f"`serve` is ready, {stored:,} reservations wait", 60, [time.perf_counter() - begun])
        customer = (world.customer_tid, world.customer)
        farmer = (world.farmer_tid, world.farmer)
        pages = [("front page", "/", None), ("Apps of the customer", "/apps", customer)]
        pages += [("page of an app", "/reservations/1", customer), ("Farm", "/farm", farmer)]
        pages += [("Apps of the newcomer", "/apps", (newcomer, key)), ("order form", "/order", (newcomer, key))]
        for name, path, user in pages:
            load = partial(_load, browser, path)
            found = []
            if user:
                _log_in(browser, *user)
            for _ in range(rounds):
                found.append(_time_action(load))
                with workloadmanager.start(path=folder / "store") as other:
                    other.reservation_register(reservation=world.order())
            yield within_budget(f"{name}, slowest load", 0.3, found, slowest=True)
        browser.cookies.clear()
        found = [_time_action(partial(_order_by_form, browser, newcomer)) for _ in range(rounds + 1)]
        yield within_budget("ordering by form: the server answers its two requests", 2 * CLICK_BUDGET, found[1:])
        files = [folder / f"order{turn}.yaml" for turn in range(rounds + 1)]
        found = [_time_action(partial(order_in_terminal, file, port, newcomer)) for file in files]
        yield within_budget("ordering by command line: `reservation new` and `register`", 2 * COMMAND_BUDGET, found[1:])


def add_nodes(manager: Manager, farm_id: int, count: int) -> None:
    """Add nodes that report a capacity to a farm."""
    nodes = [{"node_id": Key.generate().node_id, "farm_id": farm_id, "total_resources": HARDWARE} for _ in range(count)]
    with ThreadPoolExecutor(32) as pool:
        list(pool.map(lambda node: manager.nodes_add(node=node), nodes))


def _time_action(action: Callable[[], object]) -> float:
    begun = time.perf_counter()
    action()
    return time.perf_counter() - begun


def _log_in(browser: httpx.Client, tid: int, key: Key) -> None:
    browser.cookies.clear()
    asked = browser.post("/api/v2/session/challenge", json={"role": f"user:{tid}"}).raise_for_status().json()
    about = {name: asked[name] for name in ("role", "challenge")}
    answer = about | {"signature": sign_login(key, origin=asked["origin"], **about)}
    browser.post("/api/v2/session", json=answer, headers={"origin": asked["origin"]}).raise_for_status()


def _load(browser: httpx.Client, path: str) -> None:
    browser.get(path, headers={"accept": "text/html"}).raise_for_status()


def _order_by_form(browser: httpx.Client, tid: int) -> None:
    """Send the form for a container with a disk, and then what its review holds."""
    container = {"image": IMAGE, "cpu": "1", "memory": "1", "disk": "10", "variables": "", "secrets": ""}
    form = {"customer": str(tid), "description": "", "time": "30", "farm": "", "country": "", "connect": ""}
    review = browser.post("/order", data={**form, **container, "do": "review"})
    hidden = re.findall(r'<input type="hidden" name="(\w+)" value="([^"]*)">', review.text)
    kept = browser.post("/order", data={name: unescape(value) for name, value in hidden} | {"do": "keep"})
    if not kept.headers.get("location", "").startswith("/reservations/"):
        raise RuntimeError("the form did not order")


def order_in_terminal(file: Path, port: int, tid: int) -> None:
    """Write an order of a container with a volume into a file, and register it at a server."""
    shared = ["--connect", f"tcp://127.0.0.1:{port}", "--keys", file.parent / "keys"]
    wanted = ["--customer", str(tid), "--container", IMAGE, "--volume", "10GiB", "--for", "30 days", "--no-access"]
    for arguments in (["new", file, *wanted, "--yes"], ["register", file]):
        subprocess.run([COMMAND, "reservation", *arguments, *shared], check=True, capture_output=True)
