"""The files for a 3Bot of js-sdk agree with the package. Only ``make threebot`` runs them."""

import ast
import tomllib
from importlib.metadata import requires

from packaging.requirements import Requirement

from workloadmanager.host.own_calls import CALLS


def test_the_actor_of_the_manifest_has_the_eleven_calls_with_their_arguments_in_order(repository):
    manifest = tomllib.loads((repository / "package.toml").read_text("utf-8"))
    (actor,) = (repository / manifest["actors_dir"]).glob("*.py")
    statements = ast.parse(actor.read_text("utf-8")).body
    (table,) = (each.value for each in statements if ast.unparse(each).startswith("CALLS = "))
    names = [path.stem for path in (repository / "actors").glob("[!_]*.py")]
    assert ast.literal_eval(table) == {name: CALLS[name]._call.positional for name in names}


def test_the_overrides_keep_our_own_bounds_since_they_replace_those_too(repository):
    lines = (repository / "threebot/js-sdk/overrides.txt").read_text("utf-8").splitlines()
    overrides = [Requirement(line) for line in lines if not line.startswith("#")]
    bounds = {each.name: set(each.specifier) for each in overrides}
    assert len(bounds) == 9  # as the README and the guide say
    for ours in map(Requirement, requires("workloadmanager")):
        is_needed = ours.marker is None or ours.marker.evaluate({"extra": "server", "sys_platform": "linux"})
        if is_needed and ours.name in bounds:
            assert set(ours.specifier) <= bounds[ours.name], ours.name
