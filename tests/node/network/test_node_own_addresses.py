"""The addresses between a node and its networks hide no router, resolver or neighbour of the machine."""

import pytest
from support.machines.hosts import NEAR
from support.machines.node_grids import public_around
from support.machines.releases import install_release
from support.waiting import until

pytestmark = pytest.mark.node

LINK_LOCAL = "169.254.0.1"


def test_a_running_app_makes_way_for_a_resolver_and_for_neighbours(grid):
    here = grid()
    (node,) = here.nodes
    site = here.add_host(9).serve("the internet")
    app = here.wait(here.order(networks=[here.network(node)], containers=[here.container(node)]))
    egress = node.ip("route show root 198.18.0.0/16").split()[0]
    neighbour = here.add_host(8, NEAR).serve("a neighbour")
    for address in (LINK_LOCAL, egress):
        neighbour.ip(f"address add {address} dev eth0")
    neighbour.answer_names(site.address, LINK_LOCAL)
    (node.home / "resolv.conf").write_text(f"nameserver {LINK_LOCAL}\n")
    node.ip("route add 169.254.0.0/16 dev eth0", "route add 198.18.0.0/15 dev eth0")

    until(lambda: node.fetch(f"http://{LINK_LOCAL}") == node.fetch(f"http://{egress}") == "a neighbour", "both")
    until(lambda: here.inside(app, 2, "timeout 2 wget -qO- shop.example") == "the internet", "the way out")
    assert here.inside(app, 2, f"timeout 1 wget -qO- {LINK_LOCAL} & timeout 1 wget -qO- {egress}; wait") == ""


@pytest.mark.long
@pytest.mark.parametrize("collides", [False, True])
@pytest.mark.usefixtures("earlier_server")
def test_an_upgraded_gateway_keeps_its_app_running_and_changes_only_addresses_that_collide(grid, tmp_path, collides):
    def visit():
        return public.visitor.fetch("https://choir.gw.example/etc/passwd", "--fail", "--max-time", "3")

    def look():
        script = "cut -d\\  -f22 /proc/1/stat; timeout 5 wget -qO- shop.example"
        return here.try_as_alice(f"exec web -- sh -c '{script}'")[1].split()

    here = grid(0)
    public = public_around(here)
    public.dns["shop.example"] = here.add_host(9).serve("online").address
    node = public.add_gateway("--trial-time", "1")
    current = node.program
    node.program = install_release("96b84eb8", tmp_path)
    if collides:
        node.ip(f"route add default via {LINK_LOCAL} dev eth0 onlink metric 9", "route add 198.18.0.0/15 dev eth0")
    node.start_agent()
    here.accept_alice()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    (here.laptop.home / "compose.yaml").write_text("name: choir\nservices: {web: {image: 'busybox:1', working_dir: /}}")
    here.type_as_alice("up --yes --publish web:80=choir")
    until(visit, "an answer")
    started = look()[0]
    routes = node.ip("route show root 198.18.0.0/16")

    node.program = current
    node.restart_agent()
    until(lambda: look() == [started, "online"], "the same container, with DNS and egress")
    until(lambda: (LINK_LOCAL in node.ip("address")) != collides, "the right address")
    until(visit, "an answer")
    assert node.ip("route show root 198.18.0.0/16") == ("" if collides else routes)
