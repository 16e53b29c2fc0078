"""What an error says of the problems that it was made of."""

import pickle

import pytest

from workloadmanager.errors import InputError, NotFound, Problem, SchemaError
from workloadmanager.schema import Registry


def problems(count):
    """That many problems, each with its number."""
    return [Problem(f"mistake {number}", path="field") for number in range(count)]


def test_one_problem_is_the_error_itself():
    """With its path, and where a file is wrong with its place."""
    error = InputError.of([Problem("is wrong", path="field", source="model.toml", line=3)], call="get")
    assert (error.message, error.path, error.call) == ("model.toml:3: is wrong", "field", "get")
    assert len(error.errors) == 1


def test_several_errors_are_all_there_in_their_order():
    """Up to a hundred."""
    error = InputError.of(problems(100))
    assert error.errors == tuple(problems(100))
    assert error.message.startswith("100 mistakes: field: mistake 0; field: mistake 1; ")
    assert error.message.endswith("; field: mistake 99")


@pytest.mark.parametrize(("count", "written"), [(101, "101"), (8_334, "8,334")])
def test_of_more_errors_the_first_hundred_are_there_and_how_many_there_are(count, written):
    """In the message and in what programs read."""
    error = InputError.of(problems(count))
    assert error.errors[:100] == tuple(problems(100))
    assert error.errors[100:] == (Problem(f"these are the first 100 of {written} mistakes"),)
    assert error.message.startswith(f"{written} mistakes: field: mistake 0; ")
    assert error.message.endswith(f"; field: mistake 99; these are the first 100 of {written} mistakes")


def test_an_error_is_of_one_problem():
    """Of none, it would say nothing."""
    with pytest.raises(ValueError, match="at least one"):
        InputError.of([])


def test_a_text_of_nothing_but_problems_makes_a_short_error():
    """However long it is."""
    with pytest.raises(SchemaError) as caught:
        Registry().add_text("@url = some.url.1\n" + "x\n" * 8_000)
    assert len(str(caught.value)) < 20_000
    assert [problem.line for problem in caught.value.errors[:100]] == list(range(2, 102))


def test_a_sentence_that_quotes_a_long_text_is_cut_in_the_middle():
    """It begins and ends as it did; a hundred problems may quote the same text, which was sent once."""
    sentence = f"node '{'x' * 100_000}' is not in the directory"
    for message in (Problem(sentence).message, NotFound(sentence).message, InputError.of([Problem(sentence)]).message):
        assert len(message) == 600
        assert message.startswith("node 'xxx")
        assert " … " in message
        assert message.endswith("xxx' is not in the directory")


def test_what_was_cut_stays_as_it_is_in_another_process():
    """It is not cut again."""
    error = NotFound("x" * 5_000)
    assert str(pickle.loads(pickle.dumps(error))) == str(error)  # noqa: S301 - it was made here


def test_an_error_has_all_its_attributes_in_another_process():
    error = NotFound("there is none", path="name", call="users_get", next_step="user list", advice="none")
    assert vars(pickle.loads(pickle.dumps(error))) == vars(error)  # noqa: S301 - it was made here


def test_what_does_not_print_is_told_as_its_escape():
    """Whatever a sentence or a path quotes: control characters would reach the terminal or the log of who reads it."""
    problem = Problem("there is no table [\x1b[31m\t]", path="a\nb")
    for error in (InputError(problem.message, path="a\nb"), InputError.of([problem])):
        assert str(error).isprintable()
        assert (error.message, error.path) == (r"there is no table [\x1b[31m\t]", r"a\nb")


def test_joiners_are_shown_only_inside_of_words_that_are_spelled_with_them():
    persian, sinhala = "\u0639\u0644\u06cc\u200c\u0631\u0636\u0627", "\u0dc1\u0dca\u200d\u0dbb\u0dd3"
    assert InputError(f"{persian} {sinhala}").message == f"{persian} {sinhala}"
    assert InputError("fr\u200ded\u200c").message == r"fr\u200ded\u200c"
