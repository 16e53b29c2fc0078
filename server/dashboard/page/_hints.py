"""Words a message for a page. No form takes a flag, so each hint becomes the key or the field that works there."""

import re

from ....common.words import as_sentence
from ....errors import Message, Problem, WorkloadManagerError

type Worded = str | Problem | WorkloadManagerError

_QUOTED = re.compile(r'"[^"]*"')
_FLAG = re.compile(r"(?<!\S)--[a-z][a-z-]+")


def sentence_of(source: Worded, beginning: str = "") -> Message:
    """Return a message, a problem or an error as a sentence. A question keeps its question mark as the only end."""
    message = _read(source)
    sentence = as_sentence(beginning + _replace_hints(message)).replace("?.", "?")
    return _name_terminal(sentence, message)


def word_remark(remark: str) -> Message:
    """Return a remark, which is a sentence already, with the hints for a page."""
    message = Message(remark)
    return _name_terminal(_replace_hints(message), message)


def _read(source: Worded) -> Message:
    if isinstance(source, str):
        return Message(source)
    return Message(source.message, code=source.code if isinstance(source, Problem) else "", hints=source.hints)


def _replace_hints(message: Message) -> str:
    text = str(message)
    for flag, key in reversed(message.hints):
        if key is not None and flag and flag in text:
            before, _, after = text.rpartition(flag)
            text = before + key + after
    return text


def _name_terminal(sentence: str, message: Message) -> Message:
    """Add which flags or commands need a terminal. Nodes and other servers send their flags without hints."""
    worded = _FLAG.findall(" ".join(hint.key or "" for hint in message.hints))
    flags = [flag for flag in _FLAG.findall(_QUOTED.sub("", sentence)) if flag not in worded]
    left = flags or [hint.flag for hint in message.hints if hint.key is None]
    if left:
        sentence += f" For {' and '.join(dict.fromkeys(left))}, you need a terminal."
    return Message(sentence, code=message.code)
