"""Recipes of the guide whose result only a real node shows. A practice grid also takes their commands."""

import pytest
from support.machines.hosts import FAR
from support.machines.images import busybox
from support.machines.ledger import PATIENCE
from support.machines.nodes import PodmanHost
from support.machines.registries import LOGIN, Registry
from support.machines.terminals import Clone

from .pages import REPOSITORY, blocks
from .terminal import commands_of


@pytest.mark.long
@pytest.mark.node
def test_a_private_image_runs_and_its_next_tag_needs_no_token(grid):
    here = grid()
    here.wait_for_offers()
    here.give_laptop_to_alice()
    manager = here.world.manager
    manager.farms_edit(farm_id=manager.directory.find_farm(here.farm).id, farmer_tid=here.world.alice.tid)
    private = Registry(PodmanHost(here.internet, 6, FAR), is_private=True)
    for tag in "12":
        private.push(f"alice/wiki:{tag}", busybox({"/srv/index.html": f"private {tag}"}))

    def localize(text):
        return text.replace("alice@", f"{LOGIN['username']}@").replace("registry.example", private.name)

    file, typed = (block for block in blocks(REPOSITORY / "docs/deploy.md") if "wiki.yaml" in block.text)
    export, up = (localize(command.text) for command in commands_of(typed))
    wiki = Clone(here, here.laptop, "wiki", {file.file: localize(file.text)})
    variable = export.removeprefix("export ").partition("=")[0]
    here.laptop.environment[variable] = LOGIN["password"]
    wiki.type(f"{up.removeprefix('workloadmanager ')} --timeout {PATIENCE}")
    assert wiki.type("exec wiki/web -- cat /srv/index.html") == "private 1"

    del here.laptop.environment[variable]
    wiki.write({file.file: localize(file.text).replace("wiki:1", "wiki:2")})
    wiki.up(file.file)
    assert wiki.type("exec wiki/web -- cat /srv/index.html") == "private 2"
