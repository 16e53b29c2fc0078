"""What the released version offered is still there: names, arguments, commands with their options, calls over gedis.

``released.txt`` has a line for each, with its arguments; a ``!`` marks those that have to be given. It is never written
again. For a new release, add what is new: ``python tests/test_released.py`` prints what the installed package offers.
"""

import importlib
import inspect
import io
import json
import re
from contextlib import redirect_stdout
from pathlib import Path
from types import SimpleNamespace

import pytest
import redis
from world import EXPIRED

import workloadmanager
from workloadmanager import actors, bcdb, rules
from workloadmanager.cli import main
from workloadmanager.threebot.service import Configuration, check

RELEASED = Path(__file__).with_name("released.txt")
MODULES = (
    *("", ".actors", ".bcdb", ".errors", ".rules", ".schema", ".signing", ".threebot", ".threebot.client"),
    *(".threebot.directory", ".threebot.gedis", ".threebot.phonebook", ".threebot.service"),
)


def arguments_of(thing):
    """Return the arguments of a function or a class, as ``name! other``."""
    try:
        parameters = inspect.signature(thing).parameters.values()
    except (TypeError, ValueError):
        return ""
    marks = {inspect.Parameter.VAR_KEYWORD: "**", inspect.Parameter.VAR_POSITIONAL: "*"}
    named = [each for each in parameters if each.name not in ("self", "cls")]
    return " ".join(marks.get(each.kind) or each.name + "!" * (each.default is each.empty) for each in named)


def names():
    """Yield the public names of all modules, and the public members of their classes."""
    for part in MODULES:
        module = importlib.import_module(f"workloadmanager{part}")
        for name in module.__all__:
            thing = getattr(module, name)
            yield f"{module.__name__}.{name}", arguments_of(thing) if callable(thing) else ""
            if inspect.isclass(thing):
                yield from ((f"{module.__name__}.{name}.{member}", given) for member, given in members_of(thing))


def members_of(kind):
    """Yield the public members of a class, without those that every error, text or tuple has."""
    fields = (*getattr(kind, "__struct_fields__", ()), *getattr(kind, "__dataclass_fields__", ()))
    for name in {*dir(kind), *fields} - {*dir(Exception), *dir(str), *dir(tuple)}:
        if not name.startswith("_"):
            member = inspect.getattr_static(kind, name, None)
            member = getattr(member, "__func__", member)
            yield name, arguments_of(member) if inspect.isfunction(member) else ""


def commands(*path):
    """Yield the commands below a command, with the options that its help names."""
    with redirect_stdout(io.StringIO()) as output:
        main([*path, "--help"])
    text = re.sub(r"\x1b\[[0-9;]*m", "", output.getvalue()).split(" Example")[0]
    options = sorted(set(re.findall(r"^\W* (--[a-z-]+)", text, re.MULTILINE)))
    yield " ".join(("$ workloadmanager", *path)), " ".join(options)
    listed = re.search(r"─ Commands ─(.*?)╰", text, re.DOTALL)
    for command in re.findall(r"^│ ([a-z][a-z-]*) ", listed[1] if listed else "", re.MULTILINE):
        yield from commands(*path, command)


def calls():
    """Yield the calls over gedis."""
    with workloadmanager.start(":memory:", gedis="tcp://127.0.0.1:0") as manager:
        host, _, port = manager.addresses[0].removeprefix("tcp://").rpartition(":")
        with redis.Redis(host, int(port)) as client:
            described = json.loads(client.execute_command("system.api_meta"))
    for call in described["calls"]:
        yield call["command"], " ".join(each["name"] + "!" * each["required"] for each in call["arguments"])


@pytest.mark.parametrize(
    ("offered", "prefix"),
    [
        (names, "workloadmanager"),
        pytest.param(commands, "$", marks=pytest.mark.slow),
        (calls, ("tfgrid", "auth", "system")),
    ],
    ids=["names", "commands", "calls"],
)
def test_everything_that_was_released_is_still_there(offered, prefix):
    today, gone = dict(offered()), []
    for line in RELEASED.read_text().splitlines():
        name, _, arguments = line.partition(": ")
        if not name.startswith(prefix):
            continue
        if name not in today:
            gone.append(name)
            continue
        released, accepted = set(arguments.split()), set(today[name].split())
        if arguments and "**" not in accepted:
            gone += [f"{name}: {each}" for each in released if not {each, each.rstrip("!")} & accepted]
            gone += [f"{name}: {each} is needed now" for each in accepted - released if each.endswith("!")]
    assert not gone


def store_of(world):
    """The store of a world."""
    return world.manager.store


def reader_of(world):
    """A reader of a world."""
    with world.manager.store.read() as reader:
        return reader


CHECKED = check(Configuration(store=":memory:", metrics_listen="http://127.0.0.1:9901"))


def schema_of(world):
    """A schema of a world."""
    return world.manager.registry.get("tfgrid.phonebook.user.1")


STAND_INS = {
    "actors.Letter": lambda _: isinstance(actors.Letter("get", {}), actors.Letter),
    "actors.Seldom": lambda _: isinstance(actors.Seldom(60), actors.Seldom),
    "actors.answer_here": lambda _: actors.answer_here([]) == 0,
    "Context.revisions": lambda world: world.context().revisions is None,
    "Context.look_up": lambda world: world.context().look_up([7], [world.named.node_id])[1] == {"node-1": 5},
    "Context.tell_deadline": lambda world: world.context().tell_deadline(5) is None,
    "Store.is_near": lambda world: store_of(world).is_near,
    "Store.have_work": lambda world: store_of(world).have_work([("node", 0)], (1,)) == [False],
    "Store.sharing": lambda world: store_of(world).sharing().__enter__() is None,
    "Transaction.settle_deadlines": lambda world: not store_of(world).write(lambda each: each.settle_deadlines(1, 1)),
    "Store.totals": lambda world: store_of(world).totals.keys == 0,
    "Store.writer": lambda world: store_of(world).writer.is_alive,
    "Store.begin": lambda world: store_of(world).begin().__exit__(None) is None,
    "Store.count": lambda world: store_of(world).count(None) is None,
    "Store.late": lambda world: store_of(world).late() is None,
    "Reader.counts": lambda world: reader_of(world).counts.documents == 0,
    "Reader.forget": lambda world: reader_of(world).forget() is None,
    "Vitals.late": lambda world: store_of(world).vitals().late == 0,
    "Row.guard": lambda _: rules.TABLE[0].guard(None, SimpleNamespace(customer_signed=False), 0),
    "Row.permit": lambda _: rules.TABLE[2].permit(None, None),
    "Row.effect": lambda _: callable(rules.TABLE[0].effect),
    "Row.deadline": lambda _: rules.TABLE[-1].deadline == "expiration_reservation",
    "Surroundings": lambda _: rules.Surroundings(known_tids=frozenset({1})).keys == {1: b""},
    "Checked.metrics": lambda _: CHECKED.metrics.port == 9901,
    "bcdb.Counts": lambda _: bcdb.Counts().__enter__() is None,
    "bcdb.once_together": lambda _: bcdb.once_together(lambda: None) is None,
    "rules.VolumeFact": lambda _: rules.VolumeFact(1, "node").customer_tid == 1,
    "rules.Plain": lambda _: rules.Plain(frozenset({1}), (), ()).tids == {1},
    "rules.plainly_right": lambda _: rules.plainly_right(None, now=1, settings=rules.Settings()) is None,
    "Schema.lazy": lambda world: schema_of(world).lazy is schema_of(world).type,
    "Schema.decode_lazy": lambda world: schema_of(world).decode_lazy(schema_of(world).encode(schema_of(world).new())),
    "Schema.convert_plain": lambda world: schema_of(world).convert_plain({"name": 5}) is None,
}
"""What programs of the released version may still do with names that have no job any more."""


@pytest.mark.parametrize("name", STAND_INS)
def test_a_name_without_a_job_does_it_the_plain_way_and_warns_where_it_is_used(world, name):
    with pytest.warns(DeprecationWarning, match="is deprecated; ") as warned:
        assert STAND_INS[name](world)
    assert [each.filename for each in warned] == [__file__]


def test_programs_with_a_context_of_their_own_hear_of_deadlines(world):
    """And get keys as hex text."""
    host, heard = world.manager, []
    arguments = (host.store, host.registry, host.phonebook, host.directory, world.clock)
    with pytest.warns(DeprecationWarning, match="deadline_hook is deprecated"):
        context = actors.Context(*arguments, deadline_hook=heard.append)
    assert context.keys_of([world.alice.tid]) == {world.alice.tid: world.alice.key.public_key}
    actor = actors.CALLS["reservation_register"].start(context)
    actor.ask({"reservation": {"customer_tid": world.alice.tid, "data_reservation": world.order()}})
    actor.stop()
    assert heard == [world.clock.now + EXPIRED["expiration_provisioning"]]


def test_the_actor_of_each_call_is_found_by_its_class_and_by_the_module_of_its_name():
    for name in ("reservation_register", "reservation_get", "sign_farmer", "workloads_list", "workload_deleted"):
        title = name.title().replace("_", "")
        module = importlib.import_module(f"workloadmanager.actors.{name}")
        assert getattr(actors, title) is getattr(module, title) is actors.CALLS[name]


if __name__ == "__main__":
    for name, arguments in sorted([*names(), *commands(), *calls()]):
        print(f"{name}: {arguments}".removesuffix(": "))  # noqa: T201
