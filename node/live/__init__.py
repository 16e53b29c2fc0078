"""Sends logs and usage to the page of an app, through the server's mailbox (``docs/internals/mailbox.md``).

Begin with `_questions`, which checks grants. `_answers` writes the answers. `_sampler` measures the containers, and
`_samples` keeps a day of that.
"""

from ._questions import QuestionHandler
from ._sampler import Sampler

__all__ = ["QuestionHandler", "Sampler"]
