"""A hand-written order gets its node and its network, and is known again although its secrets are sealed anew."""

import pytest

from workloadmanager.drafts import ContainerRequirements, Requirements, draft_of
from workloadmanager.errors import Unavailable

from .conftest import HEAD, NODE, OTHER, container_with

SHOP = f"""{HEAD}
containers:
  - name: db
    flist: postgres:15
    capacity: {{cpu: 1.25}}
    secret_environment:
      PASSWORD: ${{PASSWORD}}
    volumes: [data:/var/lib/postgresql/data, {{volume_id: Logs, mountpoint: /logs}}]
volumes:
  - {{name: logs, size: 1}}
  - {{name: data, size: 2}}
"""
VARIABLES = {"PASSWORD": "hunter2"}


def test_containers_and_volumes_get_a_node_a_network_and_access(grid):
    made = grid.register(SHOP, variables=VARIABLES, requirements=Requirements(network="shop"))
    (container,), (network,) = made.data.containers, made.data.networks
    assert {each.node_id for each in (container, *made.data.volumes, *network.network_resources)} == {NODE.node_id}
    assert (network.name, container.network_connection[0].network_id) == ("shop", "shop")
    assert [mount.volume_id for mount in container.volumes] == ["-3", "-2"]
    assert [str(each.type) for each in made.data.volumes] == ["SSD", "SSD"]
    assert "Endpoint = 192.0.2.7:" in made.order.access


def test_the_example_fits_on_two_cores(grid, repository):
    grid.folder = repository / "examples"
    text = (grid.folder / "guestbook.yaml").read_text("utf-8")
    made = grid.register(text, variables={"DB_PASSWORD": "hunter2"}, customer=lambda: 1)
    assert sum(each.millicores for each in made.options) <= 2000
    assert "hunter2" not in made.json


@pytest.mark.parametrize("name", ["guestbook.yaml", "guestbook.conf"])
def test_the_manual_shows_the_example_as_it_ships(repository, name):
    lines = (repository / "examples" / name).read_text("utf-8").splitlines(keepends=True)
    assert "".join(line for line in lines if line[0] != "#") in (
        repository / "docs/reference/order-files.md"
    ).read_text("utf-8")


def test_only_a_zdb_that_names_its_node_does_without_a_network(shared):
    texts = (
        container_with("node_id: north"),
        f"{HEAD}zdbs: [{{size: 1}}]",
        f"{HEAD}zdbs: [{{size: 1, node_id: north, disk_type: ssd}}]",
    )
    assert [len(shared.register(text, dry_run=True).data.networks) for text in texts] == [1, 1, 0]


def test_workloads_without_a_node_join_the_only_one_that_is_named(grid):
    grid.add_node(OTHER, "south", cores=64)
    text = container_with("node_id: north") + "volumes: [{size: 1}]\n"
    assert grid.register(text, dry_run=True).data.volumes[0].node_id == NODE.node_id
    (problem,) = grid.problems_of(f"{text}zdbs: [{{node_id: south, size: 1, disk_type: ssd}}]\n")
    assert problem.path == "volumes[0].node_id"


def test_a_mount_can_name_the_volume_of_another_reservation(grid):
    grid.register(f"{HEAD}volumes: [{{size: 1}}, {{name: data, size: 1}}]")
    assert grid.container("volumes: [1/data:/data]").data.containers[0].volumes[0].volume_id == "1-2"
    assert "did you mean 'data'?" in grid.problems_of(container_with("volumes: [1/date:/data]"))[0].message


def test_options_go_to_a_node_that_has_them(grid):
    grid.add_node(OTHER, "south", cores=64, features=[])
    assert grid.container("name: web").data.containers[0].node_id == NODE.node_id
    assert grid.container("interactive: no").data.containers[0].node_id == OTHER.node_id
    with pytest.raises(Unavailable, match="south does not offer options"):
        grid.container("name: web", requirements=Requirements(nodes=["south"]))


def test_fractions_of_cores_are_counted(grid):
    for cores in (1.5, 0.25, 0.25):
        grid.register(container_with(f"capacity: {{cpu: {cores}, memory: 128}}"))
    with pytest.raises(Unavailable, match=r"no node has room for 0\.01 cores.* left is 0 cores"):
        grid.container("capacity: {cpu: 0.01}")


def test_the_roots_of_containers_are_counted(grid):
    grid.add_node(NODE, "north", ssd=5, root_size=2)
    assert draft_of(grid.manager, 1, Requirements(containers=[ContainerRequirements(mounts=[(3, "/data")])])).data[
        "containers"
    ]
    with pytest.raises(Unavailable, match="6 GiB of disk with the roots of containers"):
        draft_of(grid.manager, 1, Requirements(containers=[ContainerRequirements(mounts=[(4, "/data")])]))


@pytest.mark.parametrize(
    ("address", "is_private"), [("192.168.1.5", True), ("100.64.3.1", True), ("nas.local", True), ("a.example", False)]
)
def test_a_node_behind_nat_gets_a_warning(grid, address, is_private):
    grid.add_node(NODE, "north", address=address)
    assert any(f"at {address}:" in each and "private" in each for each in grid.container("").remarks) is is_private


def test_the_same_file_is_known_again_even_if_it_filled_its_node(grid):
    grid.register(container_with("capacity: {cpu: 0.5}", "postgres:15"))
    first, again = (grid.register(SHOP, variables=VARIABLES, once=True) for _ in range(2))
    assert (first.id, first.earlier, again.id, again.earlier, again.order.access) == (2, 0, 2, 2, "")


@pytest.mark.parametrize("node", ["", "node_id: north\n"])
def test_without_once_the_same_file_is_a_second_reservation_and_says_so(grid, node):
    text = container_with(node + "command: serve ${PASSWORD}")
    assert [(each.id, each.earlier) for each in (grid.register(text, variables=VARIABLES) for _ in range(2))] == [
        (1, 0),
        (2, 1),
    ]


def test_a_changed_option_is_another_reservation(grid):
    texts = [container_with(f"command: {word} ${{PASSWORD}}") for word in ("a", "b", "a", "b")]
    assert [grid.register(text, variables=VARIABLES, once=True).id for text in texts] == [1, 2, 1, 2]


def test_the_key_tells_nothing_about_variables_and_files(shared):
    keys = set()
    text = container_with("secret_environment: {A: '${A}'}\ncommand: ${A}\nfiles: {/a: a}")
    for secret in ("1234", "12345"):
        (shared.folder / "a").write_text(secret)
        keys.add(shared.order(text, variables={"A": secret}).key)
    assert len(keys) == 1


def test_a_node_without_a_key_gets_no_secret(grid):
    grid.manager.directory.add_node(node_id="old", farm_id=1)
    (problem,) = grid.problems_of(container_with("secret_environment: {A: '${A}'}\nnode_id: old"), variables={"A": "b"})
    assert (problem.line, "no key of its node is known" in problem.message) == (5, True)
