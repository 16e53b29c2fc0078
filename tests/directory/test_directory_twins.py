"""Names cannot be twins, and people can have theirs as their keyboards type them."""

import json

import pytest
from support.world import GUEST, OPERATOR, STRANGER, World, key_of, user

from workloadmanager.errors import NotFound, WorkloadManagerError
from workloadmanager.signing import sign_user

KEY = key_of("somebody")
CYRILLIC_ALICE = "\u0430lice"


@pytest.fixture
def new_world():
    with World() as world:
        yield world
        assert world.manager.store.check() == []


def sampled(quick, cases):
    """Mark all but the first few cases as a sweep."""
    rest = (each if isinstance(each, tuple) else (each,) for each in cases[quick:])
    return [*cases[:quick], *(pytest.param(*each, marks=pytest.mark.sweep) for each in rest)]


def joining(name):
    """The arguments with which a newcomer joins."""
    entry = json.dumps({"name": name, "pubkey": key_of(name).public_key})
    return {"caller": STRANGER, "json": entry, "signature": sign_user(key_of(name), entry)}


def add_all(world, name):
    """Give a name to a new user, farm and node."""
    directory = world.manager.directory
    world.manager.phonebook.add(name=name, public_key=KEY.public_key)
    directory.add_farm(name=name, farmer_tid=world.frank.tid)
    directory.add_node(node_id=key_of(name).node_id, farm_id=1, name=name)


def refusals(world, name):
    """The kinds of errors that a name gets on every way in."""
    whole, part = json.dumps({"name": name, "pubkey": world.bob.key.public_key}), json.dumps({"name": name})
    signature = sign_user(world.bob.key, whole, tid=world.bob.tid, counter=1)
    errors = [
        world.refused("users_register", **joining(name)),
        world.refused("users_update", caller=STRANGER, tid=world.bob.tid, json=whole, counter=1, signature=signature),
        world.refused("users_edit", tid=world.bob.tid, json=part),
        world.refused("farms_register", caller=GUEST, farm={"name": name, "threebot_id": world.bob.tid}),
        world.refused("farms_edit", farm_id=2, name=name),
        world.refused("nodes_add", node={"node_id": "new", "farm_id": 1}, name=name),
        world.refused("nodes_edit", node_id="node-1", name=name),
    ]
    with pytest.raises(WorkloadManagerError) as refusal:
        world.manager.phonebook.add(name=name, public_key=key_of(name).public_key)
    assert all(error.path.endswith("name") for error in errors)
    return {error.kind for error in (*errors, refusal.value)}


@pytest.mark.parametrize(
    ("name", "twin"),
    sampled(
        2,
        [
            ("alice", CYRILLIC_ALICE),
            ("alice", "\u0410LICE"),
            ("alice", "a\u0406ice"),  # a Cyrillic capital I
            ("alice", "ali\u03f2e"),  # a Greek lunate sigma
            ("alice", "ali\u0307ce"),  # a second dot
            ("alice", "\uff41\uff4c\uff49\uff43\uff45"),  # wide letters
            ("bob", "\u0412ob"),
            ("Mary", "\u039cary"),
            ("\u0441\u043e\u0440\u0435", "cope"),  # all Cyrillic, and there first
            ("Zo\xeb", "Z\u043e\u0451"),
            ("\u0639\u0644\u06cc", "\u0639\u0644\u064a"),  # Ali, with the Persian and the Arabic yeh
            ("\u845b\u57ce", "\u845b\U000e0100\u57ce"),  # another form of the same sign
            ("\u5c71\u7530 \u592a\u90ce", "\u5c71\u7530\u3000\u592a\u90ce"),
        ],
    ),
    ids=ascii,
)
def test_a_twin_of_a_name_is_refused_on_every_way_in(new_world, name, twin):
    add_all(new_world, name)
    assert refusals(new_world, twin) == {"conflict"}


@pytest.mark.parametrize(
    "name",
    sampled(
        3,
        [
            *("fred\ufe0f", "fr\u200ded", "fred\u034f", "Zo\xeb\ufe00", "fred\u2800", "fr\u200bed", "fred\u202e"),
            *("\u3164", "\u2800", "\u115f\u1160", "\u3000", "\u200d", "\ufe0f", "\u0301", "\u0661\u200c\u0662"),
        ],
    ),
    ids=ascii,
)
def test_a_name_that_is_blank_or_hides_a_character_is_refused(world, name):
    assert refusals(world, name) == {"input"}


@pytest.mark.parametrize(
    "name",
    [
        "\u5c71\u7530\u3000\u592a\u90ce",  # Japanese, with a wide space
        "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627",  # Persian, with a non-joiner
        "\u0645\u0627\u200c\u0647\u0627",  # the same where it changes nothing
        "\u0db4\u0dca\u200d\u0dbb\u0dd2\u0dba\u0dcf",  # Sinhala, with a joiner
        "\u7ea6\u7ff0\xb7\u53f2\u5bc6\u65af",  # Chinese, with a middle dot
        "\u1100\u1175\u11b7",  # Korean, decomposed
        "Jean\xa0Luc O\u2019Neil",
        "\u0130pek \u0418\u0432\u0430\u043d m\xb2",
        "\u2764\ufe0f \U0001f469\u200d\U0001f33e 1\ufe0f\u20e3",
        "\ufdfa" * 40,  # the sign with the longest skeleton
    ],
    ids=lambda name: ascii(name[:3]),
)
def test_a_name_is_taken_as_a_keyboard_types_it_and_found_again(world, name):
    add_all(world, name)
    add_all(world, name)
    stored, directory = " ".join(name.split()), world.manager.directory
    for typed in (name, stored, stored.replace("\u200c", "")):
        assert world.call("users_get", name=typed).name == world.call("farms_get", name=typed).name == stored
        assert [each.name for each in world.call("users_list", name=typed).users] == [stored]
        assert directory.names_of([directory.find_node(typed)]) == {key_of(name).node_id: stored}


def test_wide_letters_find_a_name_but_a_twin_finds_nobody(new_world):
    add_all(new_world, "alice")
    for find in (
        new_world.manager.phonebook.find,
        new_world.manager.directory.find_farm,
        new_world.manager.directory.find_node,
    ):
        assert find("\uff41\uff4c\uff49\uff43\uff45") == find("alice")
        with pytest.raises(NotFound):
            find(CYRILLIC_ALICE)


def test_ordinary_neighbours_can_all_join(new_world):
    for name in ("node1", "node2", "user 10", "user 11", "Jos\xe9", "Jose", "ali", "all", "\u0418\u0440\u0430", "Ira"):
        assert new_world.call("users_register", **joining(name)).name == name


def test_programs_can_give_names_in_series_that_look_alike_in_ascii(new_world):
    for name in ("rack-1", "rack-l", "rack-I", "rack-0", "rack-O", "rack-m", "rack-rn", "B\xfcro 1", "B\xfcro l"):
        add_all(new_world, name)
    new_world.call(
        "farms_register", caller=user(new_world.frank), farm={"name": "rack-|", "threebot_id": new_world.frank.tid}
    )
    new_world.call("nodes_edit", caller=user(new_world.frank), node_id="node-1", name="rack-|")
    assert new_world.manager.directory.find_farm("rack-|").name == "rack-|"
    assert new_world.manager.directory.names_of(["node-1"]) == {"node-1": "rack-|"}


@pytest.mark.parametrize("twin", sampled(1, ["rnary lee", "mary Iee", "mary 1ee", "mary  lee"]))
def test_only_the_operator_gives_somebody_an_ascii_twin_of_anothers_name(new_world, twin):
    add_all(new_world, "mary lee")
    farm = {"name": twin, "threebot_id": new_world.grace.tid}
    assert new_world.refused("users_register", **joining(twin)).kind == "conflict"
    assert new_world.refused("farms_register", caller=user(new_world.grace), farm=farm).kind == "conflict"
    assert new_world.refused("farms_edit", caller=user(new_world.grace), farm_id=2, name=twin).kind == "conflict"
    new_world.call("users_register", **{**joining(twin), "caller": OPERATOR})
    new_world.call("farms_register", caller=OPERATOR, farm=farm)


def test_a_name_that_is_given_up_frees_its_twins_and_its_owner_can_take_one(new_world):
    add_all(new_world, "alice")
    new_world.call(
        "users_edit", tid=new_world.manager.phonebook.find("alice").id, json=json.dumps({"name": CYRILLIC_ALICE})
    )
    new_world.call("farms_edit", farm_id=new_world.manager.directory.find_farm("alice").id, name="other")
    new_world.call("nodes_remove", node_id=key_of("alice").node_id)
    new_world.call("farms_edit", farm_id=1, name=CYRILLIC_ALICE)
    new_world.call("nodes_edit", node_id="node-1", name=CYRILLIC_ALICE)
    assert new_world.manager.phonebook.find(CYRILLIC_ALICE).name == CYRILLIC_ALICE
    assert new_world.manager.directory.get_farm(1).name == CYRILLIC_ALICE
    assert new_world.manager.directory.names_of(["node-1"]) == {"node-1": CYRILLIC_ALICE}


def test_names_that_were_stored_without_skeletons_stay_and_keep_new_twins_out(new_world):
    names, registry = ("alice", CYRILLIC_ALICE, "fred\ufe0f", "\u3164"), new_world.manager.registry
    users, farms = registry.get("tfgrid.phonebook.user.1"), registry.get("tfgrid.directory.farm.1")

    def store_as_released(transaction):
        for key, name in enumerate(names, 70):
            entry = users.encode(users.new(id=key, name=name, pubkey=KEY.public_key, email="a@example.org"))
            transaction.put_document("user", key, entry, unique={"name": name}, indexed={"email": "a@example.org"})
            farm = farms.encode(farms.new(id=key, name=name, threebot_id=key))
            transaction.put_document("farm", key, farm, unique={"name": name})
            transaction.put_document("node_name", f"old {key}", name.encode(), unique={"name": name})
        for collection in ("user", "farm", "node_name"):
            transaction.delete_document("name_skeleton", collection)

    new_world.manager.store.write(store_as_released)
    for _ in ("before the names are indexed", "and after"):
        assert refusals(new_world, "alic\u0435") == refusals(new_world, "fred") == {"conflict"}
        add_all(new_world, "newcomer")
    assert len(new_world.call("users_list", email="a@example.org").users) == len(names)
    for key, name in enumerate(names, 70):
        assert new_world.manager.phonebook.add(name=name, public_key=KEY.public_key).id == key
        whole = json.dumps({"name": name, "pubkey": KEY.public_key, "description": "still here"})
        assert (
            new_world.call("users_update", tid=key, json=whole).name
            == new_world.manager.phonebook.find(name).name
            == name
        )
        assert new_world.call("farms_register", caller=GUEST, farm={"name": name, "threebot_id": key}).farm_id == key
        assert new_world.manager.directory.find_node(name) == f"old {key}"
