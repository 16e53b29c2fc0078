"""Run pytest in a Python that gevent has patched, as that of a 3Bot is."""

from gevent import monkey

monkey.patch_all()

import pytest  # noqa: E402 - only after the patch

raise SystemExit(pytest.main())
