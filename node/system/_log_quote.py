"""Chooses the log lines that the message about a failed container quotes."""

import re
from collections.abc import Sequence

from ...common.words import brief
from ...rules.reservation._reports import SKIPPED_LINES

SEARCHED_LINES = 200  # at the end of a log

_QUOTED_LINES = 5
_LINES_TO_TRACE = 6  # a stack trace begins within this many lines after its error
_ERROR = re.compile(r"(error|exception|panic|panicked|fatal)\b(?!\()", re.IGNORECASE)
_FRAME = re.compile(r"\s|#[0-9]+ ")

# In characters. With these lengths, a whole quote fits into a message.
_ERROR_LENGTH = 270
_FRAME_LENGTH = 100


def quote_log(text: str) -> list[str]:
    """Return the last lines of a log that are not empty. If they end a stack trace, its error comes first."""
    lines = [line for line in text.splitlines() if line.strip()]
    error = _find_error_above_trace(lines)
    lines = [line.strip() for line in lines]
    if error is None:
        return lines[-_QUOTED_LINES:]
    trace = [brief(line, _FRAME_LENGTH) for line in lines[error + 1 :]]
    if len(trace) > 3:
        trace = [trace[0], SKIPPED_LINES, *trace[-2:]]
    return [brief(lines[error], _ERROR_LENGTH), *trace]


def _find_error_above_trace(lines: Sequence[str]) -> int | None:
    """Return the index of the last error, if a stack trace follows it and reaches into the last lines."""
    errors = [index for index, line in enumerate(lines) if _ERROR.search(line) and not _FRAME.match(line)]
    if not errors:
        return None
    is_frame = [bool(_FRAME.match(line)) for line in lines[errors[-1] + 1 :]]
    if any(is_frame[:_LINES_TO_TRACE]) and any(is_frame[-_QUOTED_LINES:]):
        return errors[-1]
    return None
