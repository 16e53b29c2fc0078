"""Compares the files of a project with those of its running app (``docs/reference/compose-keys.md``)."""

import os
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import replace
from shlex import quote

import msgspec

from ... import drafts, rules
from ...client import ssh_protocol
from ...common.words import brief, count, format_bytes
from ...drafts.building._folders import PackedFolder, pack_folders
from ...drafts.building._key_files import KeyDetector, withhold_copied_keys
from ...drafts.compose._project import VolumeFiles
from ...drafts.compose.mounts._names import is_of_folder
from ...drafts.sealing._kept import open_copy
from ...errors import Conflict, NotFound, WorkloadManagerError, printable
from ...models.manager import Manager
from ...rules.hosting._uploads import CODE_VOLUME, find_code_report
from ...rules.reservation._files import describe_file
from ...signing import Key
from .._routes import RemoteWorkload
from .._tools import ask_node
from ..local._files import File, read_project

_MAX_NAMED = 8


class AppFiles:
    """Prepares the upload of a Compose project's files to an app's volumes, and finds clashes with the app's edits.

    ``keys`` are the customer's; ``given_up`` has the entries of ``--delete-data``.

    Give `find_deployed` to the reader of the project, and then call `pack`.

    Attributes:
        base: the app, if it runs and has volumes or files.
        packed: the uploads of the project.
    """

    def __init__(
        self,
        manager: Manager,
        customer: drafts.Customer,
        keys: Sequence[Key],
        listing: drafts.CustomerReservations,
        given_up: Sequence[str] = (),
        interrupt: Callable[[], None] = lambda: None,
    ) -> None:
        self._manager = manager
        self._customer = customer
        self._keys = keys
        self._listing = listing
        self._given_up = given_up
        self._interrupt = interrupt
        self._deployed = drafts.DeployedProject()
        self._surveys = dict[str, VolumeFiles | WorkloadManagerError]()
        self.base: drafts.RevisionBase | None = None
        self.packed = list[PackedFolder]()

    def find_deployed(self, name: str) -> drafts.DeployedProject:
        """Do as `drafts.find_deployed`, and add what needs the customer's key."""
        self._deployed = deployed = drafts.find_deployed(self._manager, self._customer.tid, name, self._listing)
        if not (any(map(is_of_folder, deployed.volumes)) or any(deployed.files.values())):
            return deployed
        live = next(found for found, _ in self._listing.find_named(name) if found.next_action in rules.LIVE)
        self.base = base = drafts.read_present(self._manager, live.id, self._customer)
        contents = {}
        for service in base.current.services.values() if base.is_own else ():  # anybody can seal a copy to a customer
            if text := open_copy(base.current.kept, service.options.get("sealed", ""), self._keys):
                contents[service.name] = msgspec.json.decode(text, type=rules.WorkloadOptions).files
        self._deployed = replace(deployed, contents=contents, survey=self._survey, given_up=self._given_up)
        return self._deployed

    def _survey(self, volume: str) -> VolumeFiles | None:
        if volume not in self._surveys:
            try:
                report = self._ask(volume, ssh_protocol.Survey, ssh_protocol.SurveyReport)
                self._surveys[volume] = VolumeFiles(report.sent, report.has_data)
            except WorkloadManagerError as error:
                self._surveys[volume] = VolumeFiles({}, has_data=False) if self._is_unused(volume, error) else error
        found = self._surveys[volume]
        return found if isinstance(found, VolumeFiles) else None

    def _is_unused(self, volume: str, error: WorkloadManagerError) -> bool:
        """Return whether a survey has failed because no container has had a volume yet."""
        has_begun = self.base is not None and self.base.reply.reservation.next_action == "deploy"
        return not has_begun or (isinstance(error, NotFound) and bool(self._deployed.find_upload("", "", volume)))

    def _ask[Answer](
        self,
        volume: str,
        tool: Callable[[bytes], ssh_protocol.Request],
        kind: type[Answer],
        stdin: Iterable[bytes] = (),
    ) -> Answer:
        """Run a tool on a volume, in a service that mounts it."""
        name, target = self._deployed.find_mount(volume)
        if not (name and self.base):
            raise NotFound(f"nothing mounts the volume {volume}")
        service = next(service for service in self.base.current.services.values() if service.name == name)
        workload = RemoteWorkload(self._manager, rules.format_gwid(self.base.id, service.id))
        with workload.connect(self._customer, self._interrupt) as connection:
            return ask_node(connection, tool(os.fsencode(target)), kind, stdin)

    def pack(self, project: drafts.Project, file: File, detector: KeyDetector) -> None:
        """Take the keys out of the folders of a project, and compute the digests of its uploads."""
        withhold_copied_keys(project, detector)
        seed = bytes.fromhex(self._customer.key.seed_hex())
        self.packed = pack_folders(project, drafts.folder_at(file.folder), seed, detector)
        for folder in self.packed:
            volume = project.services[folder.service].volumes[folder.target]
            signed = self._deployed.find_upload(folder.service, folder.target, volume)
            error = self._surveys.get(volume)
            if signed not in ("", folder.digest) and isinstance(error, WorkloadManagerError):
                error.add_note(
                    f"Only its node knows what it has of {printable(folder.upload.written)}, so nothing is signed."
                )
                raise error

    def make_room(self, draft: drafts.AppDefinition, project: drafts.Project | None) -> None:
        """Let a draft order the volume that keeps the uploads of its project."""
        if project and project.list_uploaded():
            draft.add_uploads(sum({folder.digest: folder.size for folder in self.packed}.values()))

    def list_missing(self) -> list[PackedFolder]:
        """Return the uploads that the node lacks, each once."""
        report = find_code_report(self.base.reply.reservation.results) if self.base else None
        missing = {folder.digest: folder for folder in self.packed if not (report and folder.digest in report.images)}
        return list(missing.values())

    def describe(self, project: drafts.Project) -> Iterator[str]:
        """Yield what a plan says about the ignored files and the uploads."""
        if names := ", ".join(f"./{name}" for name in dict.fromkeys(project.ignored_files)):
            yield printable(f"Git ignores {brief(names, 200)}, which the app gets from this computer.")
        for folder in {folder.digest: folder for folder in self.packed}.values():
            written = printable(folder.upload.written)
            if changed := folder.list_changed():
                amount = format_bytes(sum(map(folder.measure, changed)))
                yield f"{count(len(changed), 'file')} of {written}, with {amount}, will be uploaded to {CODE_VOLUME}."
            if gone := sorted(f"{folder.target}/{path}" for path in folder.upload.sent.keys() - folder.versions.keys()):
                yield printable(f"This deletes your files in {folder.service}: {_join(gone)}.")

    def has_edits(self, service: drafts.Service) -> bool:
        """Return whether a running service lacks the present version of a mounted file."""
        if service.name not in self._deployed.files:
            return False
        sent = self._deployed.contents.get(service.name)
        files = {path: file for path, file in service.files.items() if path not in service.single_files}
        has_other_files = sent is not None and any(sent.get(path) != file for path, file in files.items())
        return has_other_files or service.settings.get("uploads", {}) != self._deployed.uploads[service.name]

    def find_clashes(self, change: drafts.Change, project: drafts.Project) -> Conflict | None:
        """Return the objection to files that would replace those of the app. A node that is silent checks later."""
        options = rules.options_of(change.text) if change.text else ()
        names = {each.name for each in options if each.files_revision == change.present.next}
        labels = dict[tuple[str, str], str]()  # by volume and path
        for service in (service for service in project.services.values() if service.name in names):
            for target in sorted(service.filled):
                for path in self._list_clashes(service.volumes[target], self._list_digests(service, target)):
                    inside = target if target in service.single_files else f"{target}/{path}"
                    if not rules.find_mountpoint(service.overwrites, inside):
                        labels.setdefault((service.volumes[target], path), f"{service.name}:{inside}")
        return _object(list(labels.values())) if labels else None

    def _list_digests(self, service: drafts.Service, target: str) -> dict[str, str]:
        """Return the digests of the files for a volume that may be new, by their paths in it."""
        for folder in self.packed:
            if (folder.service, folder.target) == (service.name, target):
                return {path: folder.versions[path].digest for path in folder.list_changed()}
        mounts = [*service.volumes, *service.copies]
        paths = [path for path in service.files if path != target and rules.find_mountpoint(mounts, path) == target]
        return {path.removeprefix(f"{target}/"): describe_file(service.files[path]).digest for path in paths}

    def _list_clashes(self, volume: str, digests: Mapping[str, str]) -> list[str]:
        if digests and not isinstance(self._surveys.get(volume), WorkloadManagerError):
            try:
                return self._ask(volume, ssh_protocol.FindClashes, list[str], [msgspec.json.encode(digests)])
            except WorkloadManagerError as error:
                self._surveys[volume] = error
        return []


def list_edited(manager: Manager, customer: drafts.Customer, file: File, name: str, reservation_id: int) -> list[str]:
    """Return the services of an app whose mounted files differ from those of a project; none if that is another's."""
    files = AppFiles(manager, customer, [customer.key], drafts.CustomerReservations(manager, customer.tid))
    with suppress(WorkloadManagerError):
        project = read_project(file, drafts.Choices(name=name), os.environ, files.find_deployed)
        if project and files.base and files.base.id == reservation_id:
            files.pack(project, file, KeyDetector(manager))
            return [service.name for service in project.services.values() if files.has_edits(service)]
    return []


def _object(labels: Sequence[str]) -> Conflict:
    first = quote(labels[0])
    flags = " ".join(f"--delete-data {quote(label)}" for label in labels[:_MAX_NAMED])
    error = Conflict(printable(f"you and the app have both changed {_join(labels)}, so nothing is signed"))
    error.add_note(printable(f"To keep the app's version, fetch it over yours: workloadmanager cp {first} FILE"))
    error.add_note(printable(f"To send yours, perhaps after you have merged the two, give {flags}"))
    return error


def _join(texts: Sequence[str]) -> str:
    more = f" and {len(texts) - _MAX_NAMED:,} more" if len(texts) > _MAX_NAMED else ""
    return ", ".join(brief(text, 200) for text in texts[:_MAX_NAMED]) + more
