"""Reads Compose projects that are written in tests."""

import pytest

from workloadmanager.drafts import Folder, folder_of, read_compose
from workloadmanager.errors import InputError


def service_with(fields):
    """Return a file whose only service, web, has some more fields, from line 4 on."""
    return "services:\n  web:\n    image: nginx\n" + "".join(f"    {line}\n" for line in fields.splitlines())


def project_of(text, files=None, **more):
    """Read a text beside a folder, or beside files that are given as texts or bytes."""
    if not isinstance(files, Folder):
        files = folder_of(
            {name: each.encode() if isinstance(each, str) else each for name, each in (files or {}).items()}
        )
    return read_compose(text, "compose.yaml", files, **more)


def one(fields, files=None, **more):
    return project_of(service_with(fields), files, **more).services["web"]


def problems_of(text, files=None, **more):
    with pytest.raises(InputError) as refused:
        project_of(text, files, **more)
    return refused.value.problems
