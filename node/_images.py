"""The images of containers: loading them, and removing those that nobody uses any more."""

import json
from collections import defaultdict
from collections.abc import Mapping
from contextlib import suppress
from pathlib import Path
from threading import Lock
from typing import Any, cast

from ._programs import QUICK, Podman, short
from ._unit import Unit

_SCHEME, _LOCAL = "docker://", "localhost/"
_LOADED, _FOUND = ".loaded", ".found"
"""The endings of the files that name the images in use: those loaded for an order, and those that were here before."""
_HOLDER = (
    *("--init", "--entrypoint", "/run/podman-init", "--user", "0", "--network", "none", "--cap-drop", "all"),
    *("--image-volume", "ignore", "--no-healthcheck", "--log-driver", "none"),
)
"""The options of a container that runs nothing from its image, only podman's own program."""
_LONGEST = 3600.0  # seconds that an image may take to load


class Images:
    """The images on this machine.

    Images that were loaded for an order are removed with the last workload that uses them. Until then, a container that
    only waits holds each image, as `podman system prune` removes those of which no container runs.
    """

    def __init__(self, node_id: str, folder: Path, podman: Podman) -> None:
        self._node_id, self._folder, self._podman = node_id, folder, podman
        self._used: dict[str, str] = {}  # the image of each container
        self._loading: defaultdict[str, Lock] = defaultdict(Lock)
        self._removing = Lock()
        folder.mkdir(parents=True, exist_ok=True)

    def use(self, unit: Unit) -> str:
        """Keep the image of a container until `let_go`, and return its name for podman."""
        address: str = unit.content["flist"]
        if not address.startswith(_SCHEME):
            raise RuntimeError(f"this node takes images with addresses such as {_SCHEME}docker.io/library/nginx:1.27")
        name = self._used[unit.name] = address.removeprefix(_SCHEME)
        return name

    def load(self, name: str) -> None:
        """Load an image, unless it is on this machine. This can take long."""
        with self._loading[name]:
            with suppress(RuntimeError):
                self._podman("image", "exists", "--", name, seconds=QUICK)
                if not list(self._folder.glob(f"{short(name)}.*")):
                    self._mark(name, _FOUND)
                return
            if name.startswith(_LOCAL):
                raise RuntimeError(f"the image {name} is not on this node")
            self._mark(name, _LOADED)  # first, so that it is removed after a crash, too
            try:
                self._podman("pull", "--quiet", "--", f"{_SCHEME}{name}", seconds=_LONGEST)
            except RuntimeError as error:
                raise RuntimeError(f"the image {name} cannot be loaded: {error}") from error
        self._remove_unused()  # its order can be deleted by now

    def about(self, name: str) -> Mapping[str, Any]:
        """Return what an image says of its containers: its ``Config``, where each part can be missing."""
        text = self._podman("image", "inspect", "--format", "{{json .Config}}", "--", name)
        return cast("Mapping[str, Any]", json.loads(text))

    def files(self, name: str) -> Path:
        """Return the folder with the files of an image. They must not be changed."""
        holder = self._holder(name)
        with suppress(RuntimeError):  # it exists
            self._podman("create", "--name", holder, *_HOLDER, "--", name, "-P")
        self._podman("start", holder)
        return Path(self._podman("mount", holder).strip())

    def let_go(self, unit: Unit) -> None:
        """Remove the image of a container, if it was loaded for an order and nobody uses it any more."""
        self._used.pop(unit.name, None)
        self._remove_unused()

    def _remove_unused(self) -> None:
        with self._removing:
            for mark in self._folder.glob("*"):
                name = mark.read_text(encoding="utf-8")
                if name not in self._used.values() and self._loading[name].acquire(blocking=False):
                    try:
                        self._podman("rm", "--force", "--ignore", self._holder(name))
                        with suppress(RuntimeError):  # the farmer's own containers can use it
                            if mark.suffix == _LOADED:
                                self._podman("image", "rm", "--", name)
                        mark.unlink()
                    finally:
                        self._loading[name].release()

    def _mark(self, name: str, how: str) -> None:
        """Write down that an image is in use, and how it came here."""
        (self._folder / f"{short(name)}{how}").write_text(name, encoding="utf-8")

    def _holder(self, name: str) -> str:
        return f"wm-image-{short(self._node_id, name)}"
