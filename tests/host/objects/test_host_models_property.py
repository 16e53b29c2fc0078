"""A model's store behaves as a plain dictionary does, through restarts, kills, backups and changes of the model."""

import io
import itertools
import re
import subprocess
import sys

import pytest
from hypothesis import example, given, settings
from hypothesis import strategies as st

import workloadmanager
from workloadmanager.bcdb import Model, is_folder, open_store, restore_store
from workloadmanager.bcdb.objects._migration import migrating_models
from workloadmanager.errors import Conflict, NotFound
from workloadmanager.schema import Registry

from .shops import ITEM, list_files, save, write_model

SAVER = f"""
import itertools, sys
from workloadmanager.bcdb import Model, open_store
from workloadmanager.schema import Registry

registry = Registry()
registry.add_text(sys.argv[2])
items = Model(open_store(sys.argv[1]), registry, "{ITEM}", package="shop")
for number in itertools.count(int(sys.argv[3])):
    print(items.save({{"name": str(number), "code": str(number)}}).result().id, flush=True)
"""
VALUES = ("", "a", "b", "c" * 300)
ITEMS = st.fixed_dictionaries({"name": st.sampled_from(VALUES), "code": st.sampled_from(VALUES)})
IDS = st.integers(1, 5)
MARKERS = st.sampled_from(["{}", "{}**", "&{}"])
WRITES = st.one_of(
    st.tuples(st.just("add"), st.lists(ITEMS, min_size=1, max_size=3)),
    st.tuples(st.just("update"), IDS, ITEMS),
    st.tuples(st.just("delete"), IDS),
)
MISHAPS = st.one_of(
    st.tuples(st.sampled_from(["restart", "kill", "back_up", "rebuild"])),
    st.tuples(st.just("change_model"), MARKERS, MARKERS, st.booleans()),
)
ROUNDS = st.lists(st.tuples(st.lists(WRITES, min_size=2, max_size=6), MISHAPS), min_size=2, max_size=4)
EACH_MISHAP = [
    ([("add", [{"name": "a", "code": "a"}, {"name": "b", "code": "a"}])], ("change_model", "{}", "&{}", False)),
    ([("update", 2, {"name": "a", "code": "b"})], ("kill",)),
    ([("update", 2, {"name": "", "code": "b"})], ("change_model", "{}**", "&{}", True)),
    ([("delete", 1)], ("back_up",)),
    ([("add", [{"name": "a", "code": "a"}, {"name": "a", "code": "b"}])], ("rebuild",)),
    ([("add", [{"name": "", "code": "a"}])], ("restart",)),
]


class Shop:
    """The real store, beside a dictionary of what it has to hold."""

    def __init__(self, new_path, write_package):
        self.new_path = new_path
        self.write_package = write_package
        self.path = new_path()
        self.keys = ["&name", "code"]
        self.expected = {}
        self.last_id = 0
        self.start(self.keys)

    @property
    def items(self):
        return self.manager.shop_context().model(ITEM)

    def start(self, keys):
        self.fields = [f"{key} = (S)" for key in keys]
        self.manager = workloadmanager.start(self.path, packages=[self.write_package("shop", list_files(self.fields))])

    def attempt(self, write, wanted):
        """Make a write that leads to the wanted objects, unless those have duplicates."""
        if has_duplicates(wanted, self.keys):
            with pytest.raises(Conflict):
                write()
        else:
            write()
            self.expected = wanted
            self.last_id = max([self.last_id, *wanted])

    def add(self, new):
        items = self.items

        def save_all(transaction):
            for fields in new:
                items.within(transaction).save(items.new(**fields))

        self.attempt(lambda: self.manager.store.write(save_all), self.expected | dict(enumerate(new, self.last_id + 1)))

    def update(self, number, fields):
        answer = self.items.save(self.items.new(id=number, **fields))
        if number in self.expected:
            self.attempt(answer.result, self.expected | {number: fields})
        else:
            assert isinstance(answer.exception(), NotFound)

    def delete(self, number):
        error = self.items.delete(number).exception()
        assert error is None if self.expected.pop(number, None) else isinstance(error, NotFound)

    def rebuild(self):
        self.manager.store.rebuild()

    def restart(self):
        self.manager.stop()
        self.start(self.keys)

    def change_model(self, name, code, has_new_field):
        keys = [name.format("name"), code.format("code"), *(["&colour"] if has_new_field else [])]
        self.manager.stop()
        self.start(keys)
        if has_duplicates(self.expected, keys):
            assert "must be unique" in self.manager.packages["shop"].reason
            self.restart()
        else:
            self.keys = keys

    def kill(self):
        """Kill a process that saves. All that it was answered is there, and at most one more object."""
        self.manager.stop()
        command = [sys.executable, "-c", SAVER, self.path, write_model(self.fields), str(self.last_id + 1)]
        with subprocess.Popen(command, stdout=subprocess.PIPE) as saver:
            first = saver.stdout.readline()
            saver.kill()
            answered = [int(line) for line in (first, *saver.stdout)]
        self.start(self.keys)
        self.manager.store.write(lambda _: None)  # a database can still be committing the last one
        stored = [item.id for item in self.items.find(after=self.last_id)]
        assert stored in (answered, [*answered, answered[-1] + 1])
        self.expected |= {number: {"name": str(number), "code": str(number)} for number in stored}
        self.last_id = stored[-1]

    def back_up(self):
        """Go on with a loaded archive. A store on disk is restored from a backup before that."""
        if is_folder(self.path):
            backup = self.new_path()
            self.manager.store.backup(backup)
            self.path = self.new_path()
            restore_store(backup, self.path)
            self.restart()
            self.compare()
            first_id = self.items.save({}).result().id
            assert first_id > self.last_id + 10_000
            self.items.delete(first_id).result()
            self.last_id = first_id
        archive = io.BytesIO()
        self.manager.store.export(archive)
        archive.seek(0)
        self.path = self.new_path()
        with open_store(self.path) as store:
            store.load(archive)
        self.restart()

    def compare(self):
        items = self.items
        assert {item.id: {"name": item.name, "code": item.code} for item in items.find()} == self.expected
        marked = [name for name in ("name", "code") if name not in self.keys]
        for names, value in itertools.product({tuple(marked), *zip(marked)}, VALUES):
            wanted = dict.fromkeys(names, value)
            ids = [number for number, fields in self.expected.items() if wanted.items() <= fields.items()]
            assert items.find(**wanted, limit=2) == [items.get(number) for number in ids[:2]]
            assert [item.id for item in items.find(**wanted, after=ids[0] if ids else 0)] == ids[1:]
            assert items.count(**wanted) == len(ids)
        assert self.manager.store.check() == []


def has_duplicates(objects, keys):
    values = [(name, value) for fields in objects.values() for name, value in fields.items() if f"&{name}" in keys]
    return any(values.count((name, value)) > 1 for name, value in values if value)


@pytest.fixture(params=["memory", "disk", "postgres"])
def new_path(request, tmp_path):
    if request.param == "postgres":
        return request.getfixturevalue("new_database")
    numbers = itertools.count()
    return lambda: ":memory:" if request.param == "memory" else str(tmp_path / f"store{next(numbers)}")


@pytest.mark.process
@settings(max_examples=settings.default.max_examples // 6)
@given(rounds=ROUNDS)
@example(rounds=EACH_MISHAP)
def test_a_model_holds_what_a_dictionary_would(new_path, write_package, rounds):
    shop = Shop(new_path, write_package)
    try:
        for writes, mishap in rounds:
            survivable = ("rebuild",) if shop.path == ":memory:" else mishap
            for step, *arguments in (*writes, survivable):
                getattr(shop, step)(*arguments)
                shop.compare()
    finally:
        shop.manager.stop()


NAMES = st.lists(st.sampled_from(["new", "paid", "sent"]), min_size=1, unique=True)
ENUMERATIONS = st.dictionaries(st.sampled_from(["state", "status"]), NAMES, min_size=1)
SAVES = st.lists(st.tuples(st.integers(1, 3), st.integers(0, 2)), max_size=2)


@pytest.mark.process
@pytest.mark.parametrize("new_path", ["disk", "postgres"], indirect=True)
@settings(max_examples=settings.default.max_examples // 4)
@given(versions=st.lists(st.tuples(ENUMERATIONS, st.sampled_from(["{}", "{}**"]), SAVES), min_size=3, max_size=6))
@example(
    versions=[
        ({"state": ["new", "paid"]}, "{}", [(1, 1)]),
        ({"status": ["new", "paid"]}, "{}**", [(2, 1)]),
        ({"state": ["paid", "new"]}, "{}", []),
        ({"state": ["new", "paid", "sent"]}, "{}**", []),
    ]
)
def test_no_changed_enumeration_or_renamed_field_changes_an_object_unannounced(
    new_path, write_package, caplog, versions
):
    path = new_path()
    saved = {}  # the names with which each object was saved
    known = {}  # the last list of each field, from the first object on
    for fields, marker, saves in versions:
        caplog.clear()
        lines = [f'{marker.format(field)} = "{",".join(names)}" (E)' for field, names in fields.items()]
        defaults = {field: find_default(known.get(field, names), names) for field, names in fields.items()}
        expected = {
            number: {field: values.get(field, defaults[field]) for field in fields} for number, values in saved.items()
        }
        with workloadmanager.start(path, packages=[write_package("shop", list_files(lines))]) as manager:
            if any(moves_a_name(values, known, fields) for values in expected.values()):
                assert "add new names at its end" in manager.packages["shop"].reason
                continue
            items = manager.model(ITEM)
            assert {
                item.id: {field: str(getattr(item, field)) for field in fields} for item in items.find()
            } == expected
            removed = {field for values in saved.values() for field in values} - fields.keys()
            assert re.findall(r"no longer has: (\w+)", caplog.text) == list(removed)
            for number, position in saves:
                values = {field: names[position % len(names)] for field, names in fields.items()}
                saved[save(items, id=number if number in saved else None, **values).id] = values
            if saved:
                known |= fields
            assert manager.store.check() == []


def find_default(earlier, later):
    """Return the name that an object from before a field has there. It follows a correction of that name."""
    is_corrected = earlier[0] not in later and later[0] not in earlier
    return later[0] if is_corrected else earlier[0]


def moves_a_name(values, earlier, later):
    return any(
        name not in later[field] or (name in earlier[field] and later[field].index(name) != earlier[field].index(name))
        for field, name in values.items()
        if field in earlier
    )


SIZES = st.lists(st.one_of(st.none(), st.integers(-1000, 1000)), min_size=1, max_size=4)
STATES = ("nwe", "piad", "snet")
CORRECTED = ("new", "paid", "sent")


@pytest.mark.process
@pytest.mark.parametrize("new_path", ["disk", "postgres"], indirect=True)
@settings(max_examples=settings.default.max_examples // 4)
@given(
    sizes=SIZES,
    wider=st.sampled_from(["I", "I64", "F"]),
    used=st.sets(st.sampled_from(STATES), min_size=1),
    markers=st.lists(st.sampled_from(["{}", "{}**"]), min_size=2, max_size=2),
    added=st.sampled_from([(), ("lost",)]),
)
@example(sizes=[None, 5], wider="I64", used={"piad"}, markers=("{}**", "{}**"), added=())
@example(sizes=[None, 5], wider="F", used={"piad"}, markers=("{}**", "{}**"), added=())
def test_a_harmless_change_is_taken_and_each_object_means_what_it_did(
    new_path, write_package, sizes, wider, used, markers, added
):
    """A type gets wider, the names that no object has are corrected, and a name, a field or a marker is added."""

    def start(*fields):
        return workloadmanager.start(path, packages=[write_package("shop", list_files(fields))])

    path = new_path()
    earlier, later = (marker.format("size") for marker in markers)
    objects = list(itertools.product(sizes, sorted(used)))
    with start(f"{earlier} = (I)", f'state = "{",".join(STATES)}" (E)') as manager:
        for size, state in objects:
            save(manager.model(ITEM), size=size, state=state)
    names = [old if old in used else new for old, new in zip(STATES, CORRECTED, strict=True)]
    with start(f"{later} = ({wider})", f'state** = "{",".join([*names, *added])}" (E)', "note = (S)") as manager:
        if wider == "F" and None in sizes:
            assert "has no value here" in manager.packages["shop"].reason
            return
        assert manager.packages["shop"].reason == ""
        items = manager.model(ITEM)
        unset = items.new().size
        wanted = [(unset if size is None else size, state) for size, state in objects]
        assert [(item.size, str(item.state)) for item in items.find()] == wanted
        assert manager.store.check() == []


PART = "tfgrid.shop.part.1"
UUID = "0b8f2c3e-5d4a-4f6b-9a7c-1e2d3c4b5a69"
TEXTS = ["", "5", "a", "Ann@Example.org", "ann@example.org", "localhost", "10.0.0.1", "10usd", "[1]", UUID]
TYPES = {
    "(I)": [0, 1, 5, 86400, -1],
    "19 (I)": [0, 2**31 - 1],
    "(I64)": [0, 5, 2**31 - 1, 2**53 + 1],
    "(F)": [0, 0.5, 5],
    "7.5 (F)": [0],
    "(P)": [0, 0.5],
    "(B)": [False, True],
    "true (B)": [False],
    "(N)": ["0", "5", "10 USD"],
    "(T)": [5, 86400],
    "(D)": [86400],
    "(S)": TEXTS,
    "a (S)": [""],
    "(multiline)": ["a"],
    "(bytes)": [b"a"],
    "(email)": ["ann@example.org"],
    "(u)": ["10.0.0.1"],
    "(tel)": ["123456"],
    "(ipaddr)": ["10.0.0.1"],
    "10.0.0.9 (ipaddr)": ["10.0.0.1"],
    "(iprange)": ["10.0.0.0/8"],
    "(ipport)": [5],
    '"a,b" (E)': ["a", "b"],
    '"b,a,c" (E)': ["a", "c"],
    "(dict)": [{"size": 1}],
    "(json)": [5, [1], {"size": 1}, True],
    "(LI)": [[5], [2**31 - 1]],
    "[1] (LI)": [[]],
    "(LI64)": [[2**53 + 1]],
    "(LF)": [[0.5]],
    "(LS)": [["5"], ["Ann@Example.org"]],
    "(Lemail)": [["ann@example.org"]],
    f"(O) !{PART}": [{"size": 1}],
    f"(LO) !{PART}": [[{"size": 1}]],
}
"""Each type, some also with a default, and values of it."""
OLDER = "saved before the field"
STORED = [(earlier, value) for earlier, values in TYPES.items() for value in (OLDER, None, *values)]


def open_version(store, expression):
    """Return the objects of a model whose field ``size`` has an expression, or is missing."""
    registry = Registry()
    fields = ["name = (S)", expression and f"size = {expression}", f"@url = {PART}", "size = (I)"]
    registry.add_text(write_model(fields))
    registry.resolve()
    with migrating_models(store, registry, (ITEM,), package="shop"):
        return Model(store, registry, ITEM, package="shop"), registry.get(ITEM)


def read_size(items, schema):
    """Return what people read in the field, or "unset"; a truth value is no number."""
    size = schema.to_human(items.get(1))["size"]
    is_unset = size in (None, "", [], {}, "0.0.0.0", "::/128") or (size == 65535 and "ipport" in schema.text)  # noqa: S104
    return "unset" if is_unset else (isinstance(size, bool), size)


def change_type(earlier, value, later):
    """Return whether a change is accepted. Either way, the stored value has to read as before."""
    with open_store(":memory:") as store:
        if value == OLDER:
            save(open_version(store, "")[0])
        version = open_version(store, earlier)
        if value != OLDER:
            save(version[0], size=value)
        before = read_size(*version)
        try:
            version = open_version(store, later)
        except Conflict:
            later = None
        assert read_size(*version) == before, (earlier, value, later)
    return later is not None


@settings(max_examples=settings.default.max_examples * 3)
@given(stored=st.sampled_from(STORED), later=st.sampled_from(list(TYPES)))
@example(stored=("(I)", None), later="(F)")
@example(stored=("19 (I)", OLDER), later="7.5 (F)")
@example(stored=("(I64)", 2**53 + 1), later="(F)")
@example(stored=("(S)", "Ann@Example.org"), later="(email)")
@example(stored=("(S)", ""), later="(N)")
def test_no_accepted_change_of_a_type_changes_a_stored_value(stored, later):
    change_type(*stored, later)


@pytest.mark.parametrize("stored", [("(ipport)", None), ("(ipport)", OLDER), ('"a,b" (E)', OLDER)])
def test_neither_a_missing_port_nor_the_default_of_an_enumeration_becomes_a_number(stored):
    assert not change_type(*stored, "(I)")


@pytest.mark.long
def test_that_holds_for_each_pair_of_types():
    accepted = [change_type(*stored, later) for stored, later in itertools.product(STORED, TYPES)]
    assert len(STORED) < sum(accepted) < len(accepted) / 2
