"""What a node knows travels as fields. Only one module reads it from the words of released nodes and servers."""

import ast
import pickle
import re
from pathlib import Path

import msgspec
import pytest

from workloadmanager.errors import UP, Conflict, Hint, InputError, Message, Problem, as_warning
from workloadmanager.server.dashboard.page._hints import sentence_of  # private: no page shows every kind of hint

REPOSITORY = Path(__file__).resolve().parent.parent
FOLDERS = ("actors", "apps", "cli", "client/agent", "drafts", "engine", "node", "rules", "server")
FOR_RELEASED_NODES = REPOSITORY / "rules/status/_phases.py"
WORDS = {"LATE", "RESTARTING", "NOT_HEALTHY", "AWAITS_UPLOAD", "DAMAGED", "REPAIRED"}
MESSAGE = re.compile(
    r"(workload|status|result|entry|backup|backups|report|self|note|problem)\.(message|failure|lateness)|.*\.status\.message"
)
MESSAGE_OR_WORD = re.compile("|".join([r"\.(message|failure|lateness)\b", *WORDS]))
SEARCHES = {"startswith", "endswith", "match", "search", "fullmatch", "find"}


def list_operands(node):
    """Return what an expression compares or searches; nothing if it does neither."""
    if isinstance(node, ast.Compare):
        return [node.left, *node.comparators]
    if isinstance(node, ast.Call) and isinstance(node.func, ast.Attribute) and node.func.attr in SEARCHES:
        return [node.func.value, *node.args]
    return []


def matches_words(node):
    operands = list_operands(node)
    has_message = any(MESSAGE.fullmatch(ast.unparse(operand)) for operand in operands)
    has_text = any(isinstance(operand, ast.Constant | ast.JoinedStr) for operand in operands)
    has_constant = any(ast.unparse(operand).strip("_").isupper() for operand in operands)
    return has_message and (has_text or has_constant)


def find_matches(text):
    tree = ast.parse(text)
    imports = [node for node in ast.walk(tree) if isinstance(node, ast.ImportFrom)]
    words = WORDS & {alias.name for node in imports if "rules" in (node.module or "") for alias in node.names}
    return [
        node.lineno
        for node in ast.walk(tree)
        if matches_words(node) or any(ast.unparse(operand) in words for operand in list_operands(node))
    ]


@pytest.mark.parametrize(
    "line",
    [
        'workload.message.startswith("it is late: ")',
        "task.status.message == HELD",
        "from .rules import DAMAGED; DAMAGED in reason",
    ],
)
def test_a_match_of_words_is_noticed(line):
    assert find_matches(line) == [1]


def test_only_one_module_matches_the_words_of_a_node():
    paths = [path for folder in FOLDERS for path in (REPOSITORY / folder).rglob("*.py") if path != FOR_RELEASED_NODES]
    texts = {path.relative_to(REPOSITORY).as_posix(): path.read_text() for path in paths}
    likely = {name: text for name, text in texts.items() if MESSAGE_OR_WORD.search(text)}
    assert [f"{name}:{line}" for name, text in likely.items() for line in find_matches(text)] == []


def test_a_page_gets_the_key_for_the_flag_of_a_hint_whatever_the_sentence_around_it_is():
    problem = Problem(Message("any cause", t"try {Hint.listing('open', ['web:22', 'web:53'])} there"))
    assert problem.message == "any cause; try --open web:22 --open web:53 there"
    assert sentence_of(problem) == "Any cause; try x-workloadmanager: {open: [web:22, web:53]} there."


def test_a_page_says_that_a_hint_without_a_key_needs_a_terminal():
    assert sentence_of(Conflict(Message(t"run {UP}"))) == "Run up. For up, you need a terminal."


def test_an_error_has_its_cause_and_its_suggestion_apart_also_if_the_cause_has_a_semicolon():
    error = pickle.loads(pickle.dumps(Conflict(Message("the folder a; b is full", "empty it"))))  # noqa: S301
    assert (error.cause, error.suggestion) == ("the folder a; b is full", "empty it")


def test_programs_get_the_messages_of_errors_as_plain_strings():
    error = InputError.of([Problem(as_warning(t"run {UP}"))])
    assert msgspec.json.decode(msgspec.json.encode(error.as_dict()))["message"] == "Warning: run up"
    assert (error.problems[0].code, error.hints) == ("warning", (UP,))
