"""What any release offered is still there: names, arguments, commands with their options, calls and routes.

``released.txt`` has a line for each, with its arguments; a ``!`` marks those that have to be given. It only grows:
``make record-surface`` adds what a new release offers. Lines that begin with ``internal`` have the names that
`rules` and `drafts` offered outside of their ``__all__``.
"""

import configparser
import importlib
import re
import tomllib
from datetime import date
from pathlib import Path
from types import SimpleNamespace

import pytest
from packaging.version import Version
from support.surface import calls, commands, extended, model_types, names, programs, released, routes
from support.world import EXPIRED

from workloadmanager import actors, bcdb, drafts, rules
from workloadmanager.threebot.service import Configuration, check

REPOSITORY = Path(__file__).parent.parent


def test_the_package_its_manifest_and_the_changelog_have_one_version():
    configuration = configparser.ConfigParser()
    configuration.read(REPOSITORY / "setup.cfg")
    manifest = tomllib.loads((REPOSITORY / "package.toml").read_text(encoding="utf-8"))
    changelog = (REPOSITORY / "CHANGELOG.md").read_text(encoding="utf-8")
    headings = [each for each in re.findall(r"(?m)^## (.*)", changelog) if each != "Unreleased"]
    sections = [re.fullmatch(r"([0-9]+\.[0-9]+\.[0-9]+(?:\.post[0-9]+)?) \((.*)\)", each).groups() for each in headings]
    assert configuration["metadata"]["version"] == manifest["source"]["version"] == sections[0][0]
    versions, days = (
        [Version(name) for name, _ in sections],
        [date.fromisoformat(d) for _, d in sections],
    )
    assert (versions, days) == (sorted(versions, reverse=True), sorted(days, reverse=True))
    assert len(dict(sections)) == len(sections)


def test_a_release_adds_to_the_list_and_takes_nothing_from_it():
    known = {"gone": "a", "call": "a! b c"}
    offered = [("call", "a b! d"), ("new", "a!")]
    assert extended(known, offered) == {"gone": "a", "call": "b c a d", "new": "a!"}


@pytest.mark.parametrize(
    ("offered", "prefix"),
    [
        (names, "workloadmanager"),
        (model_types, "type "),
        (programs, "python -m "),
        (commands, "$"),
        (calls, ("tfgrid", "auth", "system")),
        (routes, ("GET", "POST", "PUT", "PATCH", "DELETE")),
    ],
    ids=["names", "types", "programs", "commands", "calls", "routes"],
)
def test_everything_that_was_released_is_still_there(offered, prefix):
    today, gone = dict(offered()), []
    for name, arguments in released().items():
        if not name.startswith(prefix):
            continue
        if name not in today:
            gone.append(name)
            continue
        offered_then, accepted = set(arguments.split()), set(today[name].split())
        if arguments and "**" not in accepted:
            gone += [f"{name}: {each}" for each in offered_then if not {each, each.rstrip("!")} & accepted]
            gone += [f"{name}: {each} is needed now" for each in accepted - offered_then if each.endswith("!")]
    assert not gone


@pytest.mark.parametrize("module", [rules, drafts], ids=["rules", "drafts"])
def test_the_public_names_are_frozen(module):
    """Each public name is a promise. Other folders import an internal one from its sub-package."""
    public = {f"{module.__name__}.{name}" for name in module.__all__}
    assert public - released().keys() - {"workloadmanager.drafts.RevisionBase"} == set()


@pytest.mark.parametrize("module", [rules, drafts], ids=["rules", "drafts"])
def test_the_internal_names_of_a_release_can_still_be_imported(module):
    prefix = f"internal {module.__name__}."
    internal = [line.removeprefix(prefix) for line in released() if line.startswith(prefix)]
    assert internal
    assert [name for name in internal if not hasattr(module, name)] == []


def test_a_renamed_class_or_function_is_the_same_under_its_released_name():
    assert drafts.Store is drafts.BackupStore
    assert drafts.Present is drafts.RevisionBase
    assert drafts.App.first is drafts.App.plan_order
    assert rules.Case.holding is rules.Case.with_reservation
    assert rules.Case.agreed_on is rules.Case.with_terms
    assert actors.forget_reserved_resources is actors.drop_derived_documents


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


def make_network(world):
    """A network on one node of a world."""
    return drafts.make_network("net", [world.manager.directory.get_node("node-1")])


STAND_INS = {
    "Container.part": lambda _: drafts.Container(cpu=0.5).part().needs == {"container", "network", "options"},
    "Requirements.parts": lambda _: drafts.Requirements(disks=[2], zdbs=[3]).parts()[1].disks == (3,),
    "drafts.is_silent": lambda _: drafts.is_silent(SimpleNamespace(seen=0)),
    "Kind.human": lambda world: schema_of(world).properties[0].kind.human("a") == "a",
    "Network.next_address": lambda world: make_network(world).next_address("node-1").endswith(".1.2"),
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


@pytest.mark.parametrize(
    ("module", "name"),
    [
        ("reading_calls", "ReservationList"),
        ("polling_calls", "WorkloadGet"),
        ("signing_calls", "SignExtend"),
        ("reporting_calls", "WorkloadProgress"),
        ("changing_calls", "ReservationChange"),
        ("clock_confirm", "ClockConfirm"),
        ("sign_decline", "SignDecline"),
    ],
)
def test_an_actor_is_found_in_its_earlier_module(module, name):
    assert getattr(importlib.import_module(f"workloadmanager.actors.{module}"), name) is getattr(actors, name)


def test_a_subclass_of_the_registration_reads_the_fields_of_its_argument(world):
    customers = []

    class Counting(actors.ReservationRegister):
        __doc__ = actors.ReservationRegister.__doc__

        def reservation_register(self, *, reservation, idempotency_key="", dry_run=False, status=False):
            customers.append(reservation.customer_tid)
            others = {"idempotency_key": idempotency_key, "dry_run": dry_run, "status": status}
            return super().reservation_register(reservation=reservation, **others)

    actor = Counting.start(world.context())
    with pytest.warns(DeprecationWarning, match="Order.reservation.customer_tid"):
        stored = actor.ask({"reservation": {"customer_tid": world.alice.tid, "data_reservation": world.order()}})
    actor.stop()
    assert customers == [stored.customer_tid]
