"""What tests allow in the output of another process."""

import re

_SLOW_COMMIT = re.compile(r"^a commit took [0-9]+\.[0-9]+ s\n", re.MULTILINE)


def drop_slow_commits(text):
    """Return an output without the warning that any process with a store can log on a busy machine."""
    return _SLOW_COMMIT.sub("", text)
