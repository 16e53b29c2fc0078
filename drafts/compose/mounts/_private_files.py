"""Says which private files a mounted folder leaves out, such as ``.git`` and ``.env``."""

from collections.abc import Collection

from ....common.words import brief
from .._folder import joined
from .._reader import ComposeReader
from ._bind import BindMount


def report_private_files(reader: ComposeReader, bind: BindMount, decided: Collection[str]) -> list[str]:
    """Return their names, and note those that are not ``decided`` yet.

    A running service that has one may read it, so that is an objection.
    """
    paths = {joined(bind.name or "", path): path for path in reader.folder.list_below(bind.name or "").private}
    for name, path in paths.items():
        target = joined(bind.target, path)
        if name in decided:
            continue
        mount = f"if the program reads it, mount it by its name, as {brief(f'./{name}:{target}:ro', 200)}"
        if any(f"{sent}/".startswith(f"{target}/") for sent in bind.sent):
            skip = f"otherwise add x-workloadmanager: {{skip_mounts: [./{brief(name, 200)}]}}"
            reader.project.objections.append(bind.part.problem(f"its node has got {brief(name, 200)}; {mount}; {skip}"))
        else:
            reader.note(bind.part, f"{brief(name, 200)} stays on this computer; {mount}")
    return list(paths)
