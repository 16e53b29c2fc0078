"""Leaves out the options that the node of a container is too old for, so that a file which ran there still does."""

from collections import defaultdict

from ...models.manager import Manager
from ...rules import OPTION_FEATURES
from ..inputs._types import Fields
from ..placement._nodes import features_of

_CONSEQUENCES = {
    "stop_grace_period": "gets 10 seconds to stop",
    "stop_signal": "is stopped with the signal of its image",
    "read_only": "can write to its read-only mounts",
    "hostname": "gets another host name",
}


def drop_unsupported_options(manager: Manager, containers: list[Fields], options: list[Fields]) -> list[str]:
    """Remove options from the entries of ``options`` whose nodes would refuse them. Return a warning for each."""
    node_ids = {each.get("workload_id"): each.get("node_id") for each in containers}
    entries = defaultdict[str, list[Fields]](list)
    for entry in options:
        node_id = node_ids.get(entry["workload_id"])
        if node_id and entry.keys() & _CONSEQUENCES.keys():
            entries[node_id].append(entry)
    warnings = []
    for node_id, on_node in entries.items():
        features = features_of(manager, node_id)
        for entry in on_node:
            for option, consequence in _CONSEQUENCES.items():
                if option in entry and OPTION_FEATURES[option] not in features:
                    del entry[option]
                    name = entry.get("name") or f"workload {entry['workload_id']}"
                    warnings.append(f"Warning: {name} {consequence}, until the farmer upgrades its node.")
    return warnings
