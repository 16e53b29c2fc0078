"""Fuzzes Compose projects: a valid one becomes plain data, an invalid one gets errors with lines.

An input is the Compose file; after a zero byte follows ``.env``, and after a second one the override file.
"""

import json

from workloadmanager.common.text_files import text_of
from workloadmanager.drafts import folder_of, is_compose, read_compose
from workloadmanager.drafts.compose import read_project_spec
from workloadmanager.errors import InputError, WorkloadManagerError

from .outcome import attempt

NAMES = ("compose.yaml", ".env", "compose.override.yaml")
OTHERS = {
    "app.env": b"MODE=plain\n",
    "conf/site.conf": b"listen 80;\n",
    "base.yaml": b"services:\n  base:\n    image: nginx\n",
}
SHELL = {"TOKEN": "secret", "EMPTY": "", "UNNAMED": "a value that no project reads"}


def TestOneInput(data):  # noqa: N802 - the name that fuzzers look for
    """Read an input as a project, beside some other files."""
    files = OTHERS | dict(zip(NAMES, data.split(b"\0", 2), strict=False))
    text = attempt(lambda: text_of(files[NAMES[0]], NAMES[0]))
    if isinstance(text, WorkloadManagerError):
        return
    is_compose(text, "order.yaml")
    project = attempt(lambda: read_compose(text, NAMES[0], folder_of(files), SHELL, merges_override=True))
    if isinstance(project, WorkloadManagerError):
        assert isinstance(project, InputError)
        for problem in project.errors:
            content = files.get(problem.source, data)
            assert 0 <= problem.line <= len(content.decode(errors="replace").splitlines()) + 1, problem
        return
    spec = read_project_spec(project)
    written = json.dumps([project.as_dict(), spec.as_data()], allow_nan=False, ensure_ascii=False).encode()
    assert b"UNNAMED" in data or SHELL["UNNAMED"].encode() not in written, "it reads a variable that it does not name"
    assert all(str(each).isprintable() for each in project.notes)
    assert project.services
    refused = {reading.service for reading in project.readings if reading.refusal}
    for service in project.services.values():
        assert service.image or (service.build and service.name in refused), "it could be ordered without an image"
        assert min(service.millicores, service.memory) > 0
        assert {*service.volumes.values()} <= project.volumes.keys()
    assert len(spec.workloads) == len(project.services) + len(project.volumes)
