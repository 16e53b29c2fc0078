"""What `up` does about programs that end: it runs servers again, and lets earlier containers keep their policies."""

from contextlib import suppress
from graphlib import TopologicalSorter

from ..errors import PermissionDenied
from ..models.manager import Manager
from ..models.node_lookup import look_up_nodes
from ..rules.hosting._build_record import BuildRecord
from ..rules.reservation._options import RESTARTS_FEATURE
from ._plan import PlannedData
from .compose import Project
from .inputs._types import Fields
from .revisions._base import RevisionBase
from .revisions._endings import list_done, list_looping
from .sealing._secret_digests import Entry

_RUN_STATE = ("stopped", "rerun")


def is_same_container(new: Entry, old: Entry) -> bool:
    """Return whether two versions differ at most in whether they run, so that the node keeps the files of one."""
    run_state = dict.fromkeys(_RUN_STATE)
    return Entry(new.fields, new.options | run_state).orders() == Entry(old.fields, old.options | run_state).orders()


def leave_default_to_other_nodes(manager: Manager, made: PlannedData) -> None:
    """Let a node of another maker apply its own default, as no Compose file asks for ``unless-done`` itself.

    The nodes of this package name their architecture. For one that lacks the feature, the server names the upgrade.
    """
    node_ids = {fields["workload_id"]: fields["node_id"] for fields in made.data["containers"]}
    defaulted = [options for options in made.data.get("options", ()) if options.get("restart") == "unless-done"]
    with suppress(PermissionDenied):  # a customer who is not logged in
        nodes = look_up_nodes(manager, (node_ids[options["workload_id"]] for options in defaulted))
        for options in defaulted:
            node = nodes.get(node_ids[options["workload_id"]])
            if node and not node.architecture and RESTARTS_FEATURE not in node.features:
                del options["restart"]


def keep_earlier_policies(made: PlannedData, present: RevisionBase, project: Project) -> None:
    """Leave a container of version 0.22 as it is, if it lacks only what that version did not read, and does not mind.

    It gets that with its next change, or as soon as it is run again and again, fails, or waits for a failed service.
    """
    listed = {options["workload_id"]: options for options in made.data["options"]}
    failed = present.list_retried()
    suffering = list_looping(present.reply) | failed
    failed_names = {service.name for service in present.current.services.values() if service.id in failed}
    blocked = {status.name for status in present.reply.status.workloads if status.status == "pending"}
    for container in made.spec.select("containers"):
        fields = container.get_fields(made.data)
        number = fields["workload_id"]
        options = listed[number]
        name = options.get("name", "")
        is_blocked = name in blocked and not failed_names.isdisjoint(options.get("optional", ()))
        if project.is_selected(name) and (number in suffering or is_blocked):
            continue
        as_before = _drop_policies(options)
        versions = [old for old in present.versions_of(number) if not BuildRecord.read(old.digests).has_policies]
        if any(is_same_container(Entry(fields, as_before), old) for old in versions):
            options.clear()
            options.update(as_before)


def restart_dependents(made: PlannedData, present: RevisionBase, project: Project) -> None:
    """Restart each running service that has ``restart: true`` for a dependency which is replaced or restarted."""
    listed = {options["workload_id"]: options for options in made.data["options"]}
    current = present.current.of("containers")
    idle = list_done(present.reply) | present.current.stopped
    entries = {
        listed[fields["workload_id"]].get("name", ""): Entry(fields, listed[fields["workload_id"]])
        for fields in made.data["containers"]
        if fields["workload_id"] in current
    }
    changed = set()
    needs = {name: service.restarts_with for name, service in project.services.items()}
    for name in filter(entries.__contains__, TopologicalSorter(needs).static_order()):
        new = entries[name]
        number = new.fields["workload_id"]
        if new.options.get("stopped"):
            continue
        if new.orders() != current[number].orders():
            changed.add(name)
        elif needs[name] & changed and number not in idle and project.is_selected(name):
            new.options["rerun"] = new.options.get("rerun", 0) + 1
            changed.add(name)


def _drop_policies(options: Fields) -> Fields:
    dropped = ("max_restarts", "optional", *(["restart"] if options.get("restart") == "unless-done" else []))
    return {name: value for name, value in options.items() if name not in dropped}
