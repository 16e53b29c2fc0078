"""A customer publishes a port on which her service does not listen, at a real gateway."""

import pytest
from support.machines.node_grids import public_around
from support.waiting import until

pytestmark = [pytest.mark.node, pytest.mark.long]

FILE = "name: choir\nservices: {web: {image: 'busybox:1', working_dir: /, mem_limit: 64m}}"


@pytest.mark.parametrize("is_gateway", [True, False], ids=["on the gateway", "on another node"])
def test_its_node_names_the_open_port_at_once_and_the_corrected_command_succeeds(grid, is_gateway):
    here = grid(0 if is_gateway else 1)
    public = public_around(here)
    gateway = public.add_gateway("--trial-time", "1")
    gateway.start_agent()
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    (here.laptop.home / "compose.yaml").write_text(FILE)
    up = f"up --yes --node {here.nodes[0].node_id}"
    assert here.try_as_alice(f"{up} --publish web:8080 --timeout 1")[0] == 1
    until(lambda: "0.0.0.0:8080, which is published; it listens on 80" in here.type_as_alice("ps"), "the open port")
    here.type_as_alice(f"{up} --publish web:80")
    until(lambda: public.visitor.fetch("https://choir.gw.example/etc/passwd", "--fail", "--max-time", "3"), "an answer")
