"""A customer's question reaches her node through the store, and its answer comes back."""

import pytest
from support.grants import live_app, signed_grant
from support.revisions import App
from support.steps.long_polls import SOON, start_poll, waiting
from support.waiting import until
from support.world import World, node

from workloadmanager.actors import Caller, Request, Role

WEB = "1-4"


@pytest.fixture
def world(new_world):
    live_app(new_world)
    return new_world


def ask(world):
    """Return the future of a question of alice."""
    request = Request({**signed_grant(world, WEB), "wait": 60}, Caller(Role.user, tid=world.alice.tid))
    return world.manager.actors["tools_ask"].ask(request, block=False)


def questions(world, machine=None):
    return world.call("tools_poll", caller=node(machine or world.north)).questions


def test_a_question_ends_only_the_polls_of_its_node_that_want_it(world):
    start_poll(world, world.north, cursor=9)
    start_poll(world, world.south, cursor=9, tools=True)
    poll = start_poll(world, world.north, cursor=9, tools=True)
    ask(world)
    assert poll.get(timeout=SOON).workloads == []
    assert waiting(world) == 2
    assert start_poll(world, world.north, cursor=9, tools=True).get(timeout=SOON).workloads == [], "it is still open"


def test_a_poll_says_that_more_questions_wait_than_it_has(world):
    for number in range(1, 10):
        ask(world)
        until(lambda number=number: len(questions(world)) == min(number, 8), "the question")
        if number == 8:
            assert not world.call("tools_poll", caller=node(world.north)).more
    until(lambda: world.call("tools_poll", caller=node(world.north)).more, "the ninth question")


def test_only_the_first_answer_of_the_asked_node_counts(world):
    asked = ask(world)
    (question,) = until(lambda: questions(world))
    assert questions(world, world.south) == []
    answers = [(world.south, "foreign"), (world.north, "first"), (world.north, "second")]
    replies = [
        world.call("tools_answer", caller=node(machine), question_id=question.question_id, answer=text)
        for machine, text in answers
    ]
    assert [each.stored for each in replies] == [False, True, False]
    assert (asked.get(timeout=SOON).answer, questions(world)) == ("first", [])


@pytest.mark.parametrize("kind", ["lmdb", pytest.param("postgres", marks=pytest.mark.process)])
def test_an_answer_passes_between_servers_is_in_no_archive_and_lasts_a_minute(kind, tmp_path, request, start):
    path = str(tmp_path / "store") if kind == "lmdb" else request.getfixturevalue("new_database")()
    with World(path=path) as world:
        live_app(world)
        other = start(path, clock=world.clock) if kind == "postgres" else world.manager  # a folder opens only once
        north = {"node_id": world.north.node_id}
        poll = other.actors["workloads_list"].ask({**north, "cursor": 9, "wait": 60, "tools": True}, block=False)
        asked = ask(world)
        poll.get(timeout=SOON)
        (question,) = other.tools_poll(**north).questions
        assert question.grant == signed_grant(world, WEB)["grant"]
        assert question.signature.encode() not in world.content()
        other.tools_answer(**north, question_id=question.question_id, answer="ciphertext", signature="ab")
        assert asked.get(timeout=SOON).answer == "ciphertext"
        assert b"ciphertext" not in world.content()
        assert other.store.check() == []

        def is_stored():
            with other.store.read() as reader:
                return bool(reader.mailbox.get_answers([bytes.fromhex(question.question_id)]))

        assert is_stored()
        world.clock.now += 60
        until(lambda: not is_stored())


def test_a_customer_can_ask_120_times_a_minute(world):
    arguments = {**signed_grant(world, WEB), "wait": 0}
    asked = [world.manager.actors["tools_ask"].ask(arguments, block=False) for _ in range(120)]
    assert {each.get(timeout=SOON).answer for each in asked} == {""}
    assert world.refused("tools_ask", **arguments).kind == "overloaded"
    assert len(questions(world)) == 8
    world.clock.now += 60
    until(lambda: not questions(world))
    world.call("tools_ask", **arguments)
    assert len(questions(world)) == 1


def test_no_question_is_stored_without_a_current_grant_of_the_customer(world):
    good = signed_grant(world, WEB)
    wrong = [
        ("permission", signed_grant(world, WEB, world.bob)),
        ("permission", signed_grant(world, WEB, expires=world.clock.now)),
        ("permission", signed_grant(world, WEB, expires=world.clock.now + 901)),
        ("permission", signed_grant(world, WEB, node_id=world.south.node_id)),
        ("permission", good | {"grant": good["grant"].replace('"09', '"0a')}),
        ("permission", good | {"signature": "no hex"}),
        ("permission", good | {"caller": Caller(Role.user, tid=world.frank.tid)}),
        ("not_found", signed_grant(world, "7-1")),
        ("input", signed_grant(world, WEB, key="short")),
        ("input", signed_grant(world, WEB, log_version="x" * 1024)),
        ("input", good | {"grant": "{"}),
        ("input", good | {"wait": 61}),
    ]
    for kind, arguments in wrong:
        assert world.refused("tools_ask", **{"wait": 0, **arguments}).kind == kind, arguments
    assert questions(world) == []


def test_an_older_node_is_not_asked(new_world):
    App(new_world)
    assert "has to upgrade" in new_world.refused("tools_ask", **signed_grant(new_world, WEB), wait=0).message


@pytest.mark.parametrize("field", ["answer", "signature", "refusal", "question_id"])
def test_an_answer_that_is_too_long_is_refused(new_world, field):
    arguments = {"question_id": "0" * 32, field: "0" * (160 * 1024 + 1)}
    assert new_world.refused("tools_answer", caller=node(new_world.north), **arguments).path == field
