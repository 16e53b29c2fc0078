"""What a plan of `up` takes over from the running reservation: sealed values, and options that no file can set."""

from collections.abc import Collection

from ..errors import InputError, Problem
from ..rules import find_mountpoint, image_form
from ..rules.hosting._build_record import BuildRecord
from ..rules.hosting._signed_text import LISTED_NAMES, SharedFolders, append_field
from ._plan import PlannedData
from ._restarts import is_same_container
from .building._names import read_fingerprint
from .compose import Project, Service
from .inputs._defaults import names_in
from .inputs._types import Fields
from .revisions._base import Customer, RevisionBase
from .revisions._endings import list_reruns
from .revisions._sharing import make_refusal
from .revisions._stopping import stays_stopped
from .sealing._kept import append_copies, make_copies
from .sealing._sealing import list_plaintexts
from .sealing._secret_digests import CiphertextReuser, Entry, variables_set


def keep_secrets(
    customer: Customer | None,
    made: PlannedData,
    present: RevisionBase | None,
    *,
    only_with_options: bool = False,
    pull: bool = False,
    copies_reused: bool = False,
    digest_key: bytes = b"",
) -> list[str]:
    """Add the digests of secrets, and reuse sealed values. Return the missing inputs whose values were kept.

    With ``copies_reused``, the plan also gets the plaintexts of reused boxes, of which an older app has no copies.
    """
    key = customer.key if customer else None
    kept = list[str]()
    problems = list[Problem]()
    were_set = variables_set([old.options for old in present.latest_services().values()] if present else ())
    listed = {entry.get("workload_id"): entry for entry in made.data.get("options", ())}
    for container in made.spec.select("containers"):
        fields = container.get_fields(made.data)
        number = fields["workload_id"]
        if "secrets" in container.options.public:  # the copy of an app has those of its original
            continue
        if number in listed or not only_with_options:
            new = Entry(fields, listed.setdefault(number, {"workload_id": number}))
            keeper = CiphertextReuser(
                key, new, present.versions_of(number) if present else [], container.path, digest_key
            )
            may_pull = pull or (present is not None and number in present.list_retried())
            keeper.keep(list_plaintexts(container, made.logins), container.needs, were_set, may_pull=may_pull)
            kept += keeper.kept
            if copies_reused:
                made.plaintexts.update({old: made.plaintexts[new] for old, new in keeper.reused.items() if new})
            problems += keeper.problems
    InputError.raise_if_any(problems)
    made.data["options"] = [entry for entry in listed.values() if present or len(entry) > 1]
    return list(dict.fromkeys(kept))


def list_moved_tags(made: PlannedData, present: RevisionBase, project: Project) -> set[str]:
    """Return the services with ``pull_policy: always`` whose tags name other images than they run."""
    digests = {status.name: status.image_digest for status in present.reply.status.workloads}
    moved = set()
    for container in made.spec.select("containers"):
        name = container.options.public.get("name", "")
        fields = container.get_fields(made.data)
        old = made.earlier.get(container.index)
        has_same_tag = old is not None and old.fields["flist"] == fields["flist"]
        is_asked = name in project.services and project.services[name].pulls_always
        if is_asked and has_same_tag and digests.get(name) and made.images.has_moved(fields, digests[name]):
            moved.add(name)
    return moved


def carry_over_options(
    made: PlannedData,
    present: RevisionBase,
    project: Project,
    *,
    pull: bool,
    recreate: bool,
    moved: Collection[str] = (),
) -> None:
    """Copy the options that no file can set. Run an unchanged container again if it has ended or failed.

    The services that have ``moved`` pull their tags again, as all do with ``pull``.
    """
    listed = {entry["workload_id"]: entry for entry in made.data["options"]}
    current = present.current.of("containers")
    published = {(site["workload_id"], site["port"]) for site in made.data.get("publish", ())}
    retried = present.list_retried() | present.list_misrouted(published)
    named = [service.id for service in present.current.services.values() if service.name.lower() in project.named]
    reruns = list_reruns(present, named)
    if project.from_docker:
        made.data["awaits_data"] = True
    for container in made.spec.select("containers"):
        fields = container.get_fields(made.data)
        number = fields["workload_id"]
        options = listed[number]
        service = options.get("name", "")
        if stays_stopped(present, number, is_up=not project.selected) and service.lower() not in project.selected:
            options["stopped"] = True
        if (latest := made.earlier.get(container.index)) is None:
            continue
        old = current.get(number, latest)
        kept = {name: old.options.get(name) for name in ("attempt", "rerun", "has_run")}
        kept["pull"] = latest.options.get("pull")
        if _ran_without_its_hostname(latest, options):
            del options["hostname"]
        if "cpu" not in container.stated:
            options.pop("millicores", None)
            kept["millicores"] = latest.options.get("millicores")
        is_selected = project.is_selected(service)
        if (pull or service in moved) and is_selected and number in current and image_form(fields["flist"]) == "docker":
            kept["pull"] = old.options.get("pull", 0) + 1
        options |= {name: value for name, value in kept.items() if value}
        is_forced = recreate and number in current and (not project.named or service.lower() in project.named)
        has_failed = is_selected and number in retried
        has_ended = is_selected and number in reruns and not (is_forced or options.get("stopped"))
        if has_ended and is_same_container(Entry(fields, options), old):
            options["rerun"] = options.get("rerun", 0) + 1
        elif is_forced or (has_failed and Entry(fields, options).orders() == old.orders()):
            options["attempt"] = options.get("attempt", 0) + 1


def prevent_starts(made: PlannedData, present: RevisionBase | None) -> None:
    """Stop each service that the plan would start: a new one, a changed one, and one that is stopped now."""
    current = present.current.of("containers") if present else {}
    listed = {entry["workload_id"]: entry for entry in made.data["options"]}
    for container in made.spec.select("containers"):
        fields = container.get_fields(made.data)
        number = fields["workload_id"]
        options = listed.setdefault(number, {"workload_id": number})
        is_unchanged = number in current and Entry(fields, options).orders() == current[number].orders()
        if not (is_unchanged or "backup" in options):
            options["stopped"] = True
    made.data["options"] = list(listed.values())


def finish_text(customer: Customer, made: PlannedData, text: str) -> str:
    """Return the text of a new reservation with the fields that its server does not write."""
    for field, value in (made.spec.sharing or SharedFolders()).as_fields().items():
        text = append_field(text, field, value)
    if names := list_file_names(made):
        text = append_field(text, LISTED_NAMES, names)
    return append_copies(text, make_copies(customer.key.public_key, made.plaintexts))


def list_file_names(made: PlannedData) -> list[str]:
    """Return the public names that a Compose file lists. A later `up` takes them away if it no longer does."""
    return sorted({publication.name for _, publication in names_in(made.placed) if publication.origin.source})


def record_sharing(made: PlannedData, present: RevisionBase) -> None:
    """Write what the customer shares, if she has said so. She has to, while the app lacks folders."""
    if made.spec.sharing is not None:
        made.data.update(made.spec.sharing.as_fields())
    elif present.current.sharing.missing_folders:
        raise make_refusal(present, "up")


def record_builds(made: PlannedData, present: RevisionBase | None, project: Project | None) -> None:
    """Add its `BuildRecord` to each container of a Compose project."""
    if project is None:
        return
    containers = {fields["workload_id"]: fields for fields in made.data["containers"]}
    for options in made.data["options"]:
        number = options["workload_id"]
        service = project.services.get(options.get("name", ""))
        if service and number in containers:
            new = Entry(containers[number], options)
            record = _choose_record(service, new, present.versions_of(number) if present else [])
            if labels := record.as_labels():
                options["secrets"] = {**new.digests, **labels}


def _choose_record(service: Service, new: Entry, versions: list[Entry]) -> BuildRecord:
    """Return the record of a container. An unchanged one keeps its own, or its node would see another version."""
    for old in versions:
        if is_same_container(new, old):
            return BuildRecord.read(old.digests)
    latest = versions[0] if versions else Entry({}, {})
    record = BuildRecord.read(latest.digests)
    image = new.fields["flist"]
    if service.build and read_fingerprint(image) and image != latest.fields.get("flist"):
        record = BuildRecord(variables=tuple(service.build.variables), omits_secrets=True, omits_git=True)
    has_writable_copies = any(target not in service.settings.get("read_only", ()) for target in service.copies)
    return record._replace(
        code_folders=tuple(service.code_folders),
        fixed_code=tuple(service.fixed_code),
        has_policies=True,
        default_modes=_list_default_modes(service, new),
        copied_folders=() if has_writable_copies else None,
    )


def _list_default_modes(service: Service, new: Entry) -> tuple[str, ...] | None:
    """Return the files of a container that keep the modes with which 0.22 has sent them; None if it has no files."""
    uploads = new.options.get("uploads", ())
    if not (uploads or any(label.startswith("files.") for label in new.digests)):
        return None
    paths = sorted(service.default_modes)
    return tuple(path for path in paths if f"files.{path}" in new.digests or find_mountpoint(uploads, path))


def _ran_without_its_hostname(old: Entry, options: Fields) -> bool:
    """Return whether a container had its ``hostname`` only as a name in the network, as on a node without that feature.

    It then keeps the host name that it has: programs such as RabbitMQ look for their data in a folder of that name.
    """
    names = (old.options.get("name"), *old.options.get("aliases", ()))
    return "hostname" in options and "hostname" not in old.options and options["hostname"] in names
