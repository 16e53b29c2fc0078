"""Pulls images into the node's storage, and removes those that no container uses.

Each new container asks the registry, and is then pinned to the image that it got. So a moved tag affects only new
containers, and only customers who can pull a private image can run it.
"""

import json
import logging
import re
import threading
import time
from collections.abc import Callable, Iterator, Mapping, Sequence
from contextlib import suppress
from hashlib import sha256
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import Annotated, Any, TypedDict

import msgspec

from ...client.agent._types import facts_of
from ...common.platforms import ARCHITECTURE, list_platforms
from ...rules import Healthcheck, RegistryLogin
from ...rules.hosting._uploads import is_uploaded, read_image_digest
from ..system._podman import Podman, PodmanHangs
from ..system._podman_storage import Storage
from ..system._process import run
from ..system._workload import RECORD_FILES, Image, LocalWorkload, VersionRecord, read_record
from ..tasks._task import KeyedSemaphore, Task
from ..uploads._loading import UploadLoader
from ._pull_backoff import PullBackoff
from ._pull_meter import UNPACKING, PullMeter
from ._pull_overlap import UNKNOWN_LAYER, PullInterference, RunningPulls
from ._registries import (
    PULL_TIMEOUT,
    ImageNotServed,
    OutOfSpace,
    PulledImage,
    Registries,
    full_name,
    is_out_of_space,
    split_name,
)

logger = logging.getLogger(__name__)

_PULLING = "pulling the image {}"
_SCHEME = "docker://"
_LOCAL = "localhost/"
_DURATIONS = {
    "interval": "Interval",
    "timeout": "Timeout",
    "start_period": "StartPeriod",
    "start_interval": "StartInterval",
}
"""The durations of a health check, with their keys in an image's configuration, where they are in nanoseconds."""
_PULLS_PER_CUSTOMER = 3
_MIN_FREE_SHARE = 0.05  # of the storage; pulls leave it free, so that other containers can start
_PULL_ATTEMPTS = 3  # an image can be removed as unused in the moment after its pull
_UNSAFE_ANNOTATIONS = ("org.systemd.", "run.oci.")  # podman passes them to the runtime, which obeys them as root

_Int64 = Annotated[int, msgspec.Meta(ge=-(2**63), le=2**63 - 1)]


class _ImageHealthcheck(TypedDict, total=False):
    """The health check of an image, as podman prints it."""

    Test: list[str]
    Interval: _Int64
    Timeout: _Int64
    StartPeriod: _Int64
    StartInterval: _Int64
    Retries: _Int64


def image_name(workload: LocalWorkload) -> str:
    """Return the full name of the image of a container."""
    address: str = workload.spec["flist"]
    if not address.startswith(_SCHEME):
        raise RuntimeError(f"this node takes images with addresses such as {_SCHEME}docker.io/library/nginx:1.27")
    return full_name(address.removeprefix(_SCHEME))


def image_from(found: Mapping[str, Any]) -> Image:
    """Convert the output of ``podman image inspect``."""
    config = found.get("Config") or {}
    check = found.get("Healthcheck") or config.get("Healthcheck") or {}
    seconds = {field: max(check.get(name, 0), 0) / 1e9 for field, name in _DURATIONS.items()}
    retries = max(check.get("Retries", 0), 0)
    return Image(
        id=found["Id"],
        digest=found.get("Digest") or "",
        entrypoint=tuple(config.get("Entrypoint") or ()),
        command=tuple(config.get("Cmd") or ()),
        env=tuple(config.get("Env") or ()),
        user=config.get("User") or "",
        ports=tuple(config.get("ExposedPorts") or ()),
        volumes=tuple(config.get("Volumes") or ()),
        healthcheck=Healthcheck(tuple(check.get("Test") or ()), retries=retries, **seconds),
    )


def _read_healthcheck(config: bytes) -> _ImageHealthcheck | None:
    """Return the check in an image's configuration, if it is valid. podman leaves it out for an OCI manifest."""
    try:
        return msgspec.convert(json.loads(config)["config"]["Healthcheck"], _ImageHealthcheck)
    except ValueError, LookupError, TypeError, RecursionError:
        return None


class Images:
    """Pulls images on a node, pins each container to the image that it got, and removes the unused images.

    Provides containers with their images. ``workloads`` is the folder with the records that pin them.
    """

    def __init__(
        self,
        storage: Storage,
        farmers: Podman,
        workloads: Path,
        allowed_registries: Sequence[str],
        uploads: UploadLoader,
    ) -> None:
        self.uploads = uploads
        self._storage = storage
        self._podman = storage.podman
        self._farmers = farmers
        self._workloads = workloads
        self._registries = Registries(storage, allowed_registries)
        self._by_customer = KeyedSemaphore(_PULLS_PER_CUSTOMER)
        self._by_name = KeyedSemaphore(1)
        self._backoff = PullBackoff()
        self._lock = threading.RLock()  # keeps images from being removed while one is pinned
        self._users: set[str] = set()  # the names of the containers that hold the storage
        self._pulls = RunningPulls(self._lock, self.remove_unused)

    def hold_storage(self, workload: LocalWorkload) -> None:
        """Open the storage, and keep it until `release`."""
        with self._lock:
            self._users.add(workload.name)
            if self._storage.open():
                self.remove_unused()  # only pinned images were synced; a pull would reuse the torn layers of others

    def keep(self, workload: LocalWorkload, record: VersionRecord) -> None:
        """Save a record whose image did not come from `provide`. This pins the image."""
        with self._lock:
            workload.save_record(record)

    def provide(
        self, task: Task, workload: LocalWorkload, record: VersionRecord, name: str, login: RegistryLogin | None = None
    ) -> Image:
        """Return a container's image, and pull it if it is missing. A new container's image is pinned in its record."""
        if record.image and self._podman.inspect("image", record.image.id):
            return record.image
        if is_uploaded(name):
            self.uploads.wait_for(task, read_image_digest(name))
        try:
            with self._backoff.attempt(workload):
                task.set("pending", _PULLING.format(name))
                return self._pull(task, workload, record, name, login)
        except PodmanHangs:
            raise
        except RuntimeError as error:
            self.remove_unused()
            if record.image and (record.is_prepared or not workload.since):
                advice = "a retry starts it anew, with the image that has this name now"
                raise RuntimeError(f"its image {name} is gone from the node, and {error}; {advice}") from error
            raise RuntimeError(f"the image {name} cannot be pulled: {error}") from error

    def release(self, workload: LocalWorkload) -> None:
        """Remove a deleted container's image if it is unused, and the whole storage after the last container."""
        self._backoff.forget(workload)
        with self._lock:
            self._users.discard(workload.name)
            if not self._users and not any(self._workloads.glob(f"*/{RECORD_FILES}")):
                self._storage.remove()
                return
        self.remove_unused()

    def remove_unused(self) -> None:
        """Remove the images that no record pins, and the layers of unfinished pulls."""
        with self._lock:
            if not self._storage.exists:
                return
            try:
                self._storage.open()
                stored = self._list_images()
                stored += [] if self._pulls else self._images_of_orphan_layers()
                records = filter(None, map(read_record, self._workloads.glob(f"*/{RECORD_FILES}")))
                if unused := set(stored) - {record.image.id for record in records if record.image}:
                    self._podman.run_unthrottled("image", "rm", "--force", "--no-prune", *unused, timeout=PULL_TIMEOUT)
            except RuntimeError as error:
                logger.warning("unused images could not be removed: %s", error)

    def _list_images(self) -> list[str]:
        """Return the ids of all images. This also makes podman remove the layer that a killed pull was unpacking."""
        try:
            return re.findall("[0-9a-f]{64}", self._podman("images", "--all", "--quiet", "--no-trunc"))
        except RuntimeError as error:
            if UNKNOWN_LAYER not in str(error):
                raise
        return [image["id"] for image in self._storage.index("images")]  # podman lists none if one has lost a layer

    def _pull(
        self, task: Task, workload: LocalWorkload, record: VersionRecord, name: str, login: RegistryLogin | None
    ) -> Image:
        with self._by_customer.take(task.workload.customer, task), self._by_name.take(name, task):
            try:
                with self._pulls.run(task, alone=False):
                    return self._fetch_and_pin(task, workload, record, name, login)
            except PullInterference:
                task.set("pending", f"waiting for its turn to pull the image {name}")
            with self._pulls.run(task, alone=True):
                task.set("pending", _PULLING.format(name))
                return self._fetch_and_pin(task, workload, record, name, login)

    def _fetch_and_pin(
        self, task: Task, workload: LocalWorkload, record: VersionRecord, name: str, login: RegistryLogin | None
    ) -> Image:
        for _ in range(_PULL_ATTEMPTS):
            pulled = self._fetch(task, record.image, name, login)
            if "pull" in facts_of(task.status.message):  # its last bytes would stay until the container starts
                task.set("pending", UNPACKING.format(name))
            self._storage.sync()
            if image := self._pin(workload, record, pulled, name):
                return image
        raise RuntimeError("it was removed from the node meanwhile")

    def _fetch(self, task: Task, pinned: Image | None, name: str, login: RegistryLogin | None) -> PulledImage:
        """Pull an image, or copy it from its code volume or the farmer's podman."""
        free_before = self._storage.free_share()
        meter = PullMeter(name, time.monotonic())

        def watch() -> None:
            task.raise_if_cancelled()
            if self._storage.free_share() < min(_MIN_FREE_SHARE, free_before * 0.9):
                raise OutOfSpace
            if message := meter.take_report(time.monotonic(), len(self._pulls)):
                task.set("pending", message)

        if is_uploaded(name):
            return PulledImage(self._load_upload(task, read_image_digest(name), watch))
        is_farmers = name.startswith(_LOCAL) or task.workload.kind == "zdb"
        if is_farmers or pinned:
            if found := self._farmers.inspect("image", pinned.id if pinned else name):
                return PulledImage(self._copy_from_farmer(found["Id"], watch))
            if name.startswith(_LOCAL):
                raise ImageNotServed("the farmer of this node has not built it")
        if digest := pinned.digest if pinned else name.partition("@")[2]:
            repository, _ = split_name(name)
            return self._registries.pull(f"{repository}@{digest}", login, watch, meter)
        return self._registries.pull(name, login, watch, meter)

    def _copy_from_farmer(self, image_id: str, watch: Callable[[], None]) -> str:
        if self._podman.inspect("image", image_id):
            return image_id
        with TemporaryDirectory(dir=self._storage.downloads) as folder:
            save = ("save", "--quiet", "--format", "docker-dir", "--output", f"{folder}/image", image_id)
            run("podman", *save, timeout=PULL_TIMEOUT, watch=watch)
            return self._pull_folder(Path(folder, "image"), watch)

    def _load_upload(self, task: Task, digest: str, watch: Callable[[], None]) -> str:
        task.set("pending", "unpacking its uploaded image")
        with TemporaryDirectory(dir=self._storage.downloads) as folder:
            image = Path(folder, "image")
            with self.uploads.expose(task, digest, image):
                return self._pull_folder(image, watch)

    def _pull_folder(self, folder: Path, watch: Callable[[], None]) -> str:
        pull = ("pull", "--quiet", f"dir:{folder}")
        try:
            with TemporaryDirectory(dir=self._storage.downloads) as copies:  # a killed podman leaves them behind
                env = {**(self._podman.env or {}), "TMPDIR": copies}
                return run("podman", *pull, timeout=PULL_TIMEOUT, env=env, watch=watch).split()[-1]
        except RuntimeError as error:
            if is_out_of_space(error):
                raise OutOfSpace from error
            raise

    def _pin(self, workload: LocalWorkload, record: VersionRecord, pulled: PulledImage, name: str) -> Image | None:
        """Pin an image in a container's record. Return None if the image was removed since its pull."""
        with self._lock:
            found = self._podman.inspect("image", pulled.image_id)
            if found is None:
                return None
            is_vouched_for = record.image is not None or self._storage.has_index(found["Id"])
            if not is_vouched_for and found["Architecture"] not in ("", *list_platforms(ARCHITECTURE, ())):
                raise RuntimeError(f"it is made for {found['Architecture']}, but this node has {ARCHITECTURE}")
            if unsafe := [each for each in found.get("Annotations") or () if each.startswith(_UNSAFE_ANNOTATIONS)]:
                raise RuntimeError(f"its annotation {unsafe[0]} asks for privileges on the node")
            digest = record.image.digest if record.image else name.partition("@")[2]
            shown = found.get("Digest") or ""
            found["Digest"] = digest or self._storage.choose_digest(found["Id"], shown, pulled.digest)
            if check := _read_healthcheck(self._storage.image_config(found["Id"])):
                found["Healthcheck"] = check
            record.image = image_from(found)
            workload.save_record(record)
            return record.image

    def _images_of_orphan_layers(self) -> Iterator[str]:
        """Wrap the layers of failed pulls in dummy images, because podman removes layers only with their image."""
        layers, images, containers = (self._storage.index(kind) for kind in ("layers", "images", "containers"))
        by_id = {layer["id"]: layer for layer in layers}
        used = {each.get(field) for each in (*layers, *images, *containers) for field in ("parent", "layer")}
        used |= {layer for image in images for layer in image.get("mapped-layers", ())}
        for layer in (each for each in layers if each["id"] not in used and "diff-digest" in each):
            chain = [layer]
            while parent := by_id.get(chain[0].get("parent")):
                chain.insert(0, parent)
            with TemporaryDirectory(dir=self._storage.downloads) as folder, suppress(RuntimeError):
                _write_image(Path(folder), [(each["diff-digest"], each["diff-size"]) for each in chain])
                yield self._podman("pull", "--quiet", f"dir:{folder}").split()[-1]


def _write_image(folder: Path, layers: Sequence[tuple[str, int]]) -> None:
    """Write the manifest and configuration of an image whose layers, as digest and size, are already in the storage."""
    kind = "application/vnd.oci.image"
    rootfs = {"type": "layers", "diff_ids": [digest for digest, _ in layers]}
    config = json.dumps({"architecture": ARCHITECTURE, "os": "linux", "config": {}, "rootfs": rootfs}).encode()
    config_hash = sha256(config).hexdigest()
    manifest = {
        "schemaVersion": 2,
        "config": {"mediaType": f"{kind}.config.v1+json", "digest": f"sha256:{config_hash}", "size": len(config)},
        "layers": [{"mediaType": f"{kind}.layer.v1.tar", "digest": digest, "size": size} for digest, size in layers],
    }
    (folder / config_hash).write_bytes(config)
    (folder / "manifest.json").write_text(json.dumps(manifest), encoding="ascii")
