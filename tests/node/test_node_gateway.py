"""A real gateway: who gets a name, what containers learn of visitors, and what its farmer can do."""

from contextlib import closing, contextmanager
from itertools import count

import pytest
from node_grids import public_around
from real_node import shell, until

pytestmark = pytest.mark.slow

SERVER = """
mkdir -p /site/cgi-bin; cd /site; echo $0 > index.html
printf '#!/bin/sh\\necho; env' > cgi-bin/env
printf '#!/bin/sh\\necho; while echo more; do sleep 0.1; done' > cgi-bin/stream
chmod +x cgi-bin/*; httpd -p 80; mkdir /other; echo other $0 > /other/index.html; httpd -p 81 -h /other
trap exit TERM; trap "httpd -p 82" USR1; while :; do sleep 1000 & wait; done
"""


class Lab:
    """A gateway that also runs the containers. Each order has a network of its own, with the same addresses."""

    def __init__(self, grid, *options):
        self.grid, self.public, self._numbers = grid, public_around(grid), count(1)
        self.node, self.visitor = self.public.add_gateway(*options).start_agent(), self.public.visitor
        self.alice, self.bob, self.dns = grid.world.alice, grid.world.bob, self.public.dns

    def site(self, name, port=80):
        return {"name": name, "port": port, "workload_id": 2, "node_id": self.node.node_id}

    def order(self, customer, text, *names, port=80):
        """Order a container that answers with a text."""
        network = self.grid.network(self.node, name=f"net{(number := next(self._numbers))}", ports=10 * number)
        connection = [{"network_id": network["name"], "ipaddress": "10.10.1.2"}]
        container = self.grid.container(self.node, network_connection=connection, entrypoint=f"{shell(SERVER)} {text}")
        world, alone = self.grid.world, {"signers": [], "quorum_min": 0}
        data = {"networks": [network | {"workload_id": 1}], "containers": [container | {"workload_id": 2}]}
        data = world.order(**data, volumes=[], zdbs=[], signing_request_provision=alone, signing_request_delete=alone)
        data["options"] = [{"workload_id": 2, "millicores": 100}]
        data["publish"] = [self.site(each, port) for each in names]
        self.grid.wait_for_offers()
        reservation = world.register_signed(data, customer)
        world.sign(reservation, "farmer", world.frank)
        return reservation

    def page(self, name, path="/", *options):
        return self.visitor.fetch(f"https://{name}{path}", *options)

    def shows(self, name, text):
        until(lambda: self.page(name) == text, f"{text} at {name}")

    def says(self, reservation, words):
        until(lambda: words in self.grid.messages(reservation)["1"], words)

    def sites(self, reservation):
        return {each.name: each.status for each in self.grid.world.status(reservation).sites}

    def restart(self, *options):
        polls = self.node.log.read_text().count("polls until")
        self.node.restart_agent(*options)
        until(lambda: self.node.log.read_text().count("polls until") > polls, "the start")

    @contextmanager
    def stream(self, name):
        """An answer that never ends."""
        with closing(self.visitor.connect(name)) as connection:
            connection.request("GET", "/cgi-bin/stream")
            with connection.getresponse() as response:
                assert response.readline() == b"more\n"
                yield response


@pytest.fixture(scope="module")
def lab(shared_grid):
    return Lab(shared_grid(0), "--name-price", "0,50")


def test_a_name_gets_a_certificate_and_its_container_learns_who_the_visitor_is(lab):
    reservation = lab.grid.wait(lab.order(lab.alice, "choir", "choir.gw.example"))
    assert lab.grid.report(reservation)["urls"] == ["https://choir.gw.example"]
    assert lab.page("choir.gw.example") == lab.page("CHOIR.gw.example") == "choir"
    redirect = lab.visitor.fetch("http://choir.gw.example/a?b", "--write-out", "%{http_code} %{redirect_url}")
    assert redirect == "308 https://choir.gw.example/a?b"

    names = ("X-Forwarded-For", "X-Forwarded-Proto", "X-Forwarded-Host", "X-Real-IP", "Forwarded")
    names += ("X_Forwarded_For", "X-Forwarded_Proto", "X_Real_IP")
    forged = [f"-H{name}: forged" for name in names] + ["--http1.1", "-HConnection: X-Real-IP, X-Forwarded-For"]
    seen = dict(line.split("=", 1) for line in lab.page("choir.gw.example", "/cgi-bin/env", *forged).splitlines())
    assert (seen["HTTP_HOST"], seen["HTTP_X_FORWARDED_PROTO"]) == ("choir.gw.example", "https")
    assert seen["HTTP_X_FORWARDED_FOR"] == seen["HTTP_X_REAL_IP"] == lab.visitor.address
    assert "forged" not in str(seen)

    issued = lab.public.authority.issued
    assert lab.visitor.status("https://nobody.gw.example", "--insecure") == 0
    assert lab.public.authority.issued == issued
    for host in ("nobody.gw.example", "127.0.0.1:2020", "*"):
        assert lab.visitor.status("https://choir.gw.example", f"-HHost: {host}") == 421
    lab.grid.delete(reservation)
    assert lab.visitor.status("https://choir.gw.example") == 404
