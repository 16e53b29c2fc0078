"""Lets pytest explain the failed assertions of the crash trials' helpers."""

import pytest

pytest.register_assert_rewrite("crash.operations", "crash.journal")
