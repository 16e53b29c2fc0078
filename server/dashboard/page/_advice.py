"""Rewords advice that names a flag, as no form takes one. Programs match the released texts, so those stay."""

import re

_REWORDINGS = {
    r"cannot become public with --publish": "cannot get a public name",
    r"--publish for a website": "a public name for a website",
    r"--open changes that": "its field changes that",
    r"--open takes": "x-workloadmanager.open takes",
    r"until --join": "until x-workloadmanager.join",
    r"Run its up again with": "Paste its file again with",
    r"now with --share, or give --share none": "now in x-workloadmanager.share, or write none there",
    r"server, give --share": "server, add x-workloadmanager: {share: [PATH]}",
    r"by its path, with --share": "by its path, with x-workloadmanager: {share: [PATH]}",
    r"there, give (them|that) to setup": r"in a terminal there, give \1 to workloadmanager setup",
    r"mem_limit or --memory": "mem_limit",
    r", or --force-recreate": "",
    r"with up --max-pause or in": "in",
    r"--backup STORE adds them": "The page of the app can turn them on",
    r"(x-workloadmanager is given twice)\.": r"\1; put all its keys into one, as in {open: […], join: […]}.",
    r",? until you give --delete-data .*": ".",
}
"""What works on a page, for the words of each message that has another way there."""
_LISTING_FLAGS = re.compile(r"(?:up )?--(open|join) [\w.:-]*\w(?: --\1 [\w.:-]*\w)*")
_QUOTED = re.compile(r'"[^"]*"')
_FLAG = re.compile(r"(?<!\S)--[a-z][a-z-]+")
_COMMAND = re.compile(r"\b(?:with|run) (up|down)\b")


def reword_advice(sentence: str) -> str:
    """Return a sentence with the key or the button in place of each flag, or else say that it needs a terminal."""
    for pattern, replacement in _REWORDINGS.items():
        sentence = re.sub(pattern, replacement, sentence)
    sentence = _LISTING_FLAGS.sub(_write_key, sentence)
    own_words = _QUOTED.sub("", sentence)
    left = _FLAG.findall(own_words) or _COMMAND.findall(own_words)
    if not left or "a terminal" in own_words:
        return sentence
    return f"{sentence} For {' and '.join(dict.fromkeys(left))}, you need a terminal."


def _write_key(flags: re.Match[str]) -> str:
    """Return the key of a Compose file that lists the values of a repeated flag."""
    values = flags[0].removeprefix("up ").split()[1::2]
    return f"x-workloadmanager: {{{flags[1]}: [{', '.join(values)}]}}"
