"""The host of the actors: it loads packages, starts and supervises their actors, and reports health and metrics.

Programs import its public names from `workloadmanager.threebot`.
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ..engine.runtime._methods import call_method
    from ._discovery import PackageRecord, PackageStatus, Records, Stage
    from ._handle import CONTENT_TYPE, WorkloadManager
    from ._health import (
        Check,
        Health,
        State,
        backup_check,
        certificate_check,
        clock_check,
        deadline_check,
        disk_check,
        info_of,
        space_check,
        usage_check,
    )
    from ._manifest import folder_at, folders_of, is_package_name, read_manifest
    from ._runtime import Calls, PackageContext, Runtime, ServerFigures
    from ._start import default_path, read_fields, read_settings, start_host
    from ._subscription import Event, EventsMissed, Subscription
    from ._toml_file import TomlFile
else:
    _LAZY_NAMES = {
        "..engine.runtime._methods": ["call_method"],
        "._discovery": ["PackageRecord", "PackageStatus", "Records", "Stage"],
        "._handle": ["CONTENT_TYPE", "WorkloadManager"],
        "._manifest": ["folder_at", "folders_of", "is_package_name", "read_manifest"],
        "._runtime": ["Calls", "PackageContext", "Runtime", "ServerFigures"],
        "._start": ["default_path", "read_fields", "read_settings", "start_host"],
        "._subscription": ["Event", "EventsMissed", "Subscription"],
        "._toml_file": ["TomlFile"],
        "._health": [
            "Check",
            "Health",
            "State",
            "backup_check",
            "certificate_check",
            "clock_check",
            "deadline_check",
            "disk_check",
            "info_of",
            "space_check",
            "usage_check",
        ],
    }
    __getattr__, __dir__ = import_on_use(__name__, _LAZY_NAMES)

__all__ = [
    "CONTENT_TYPE",
    "Calls",
    "Check",
    "Event",
    "EventsMissed",
    "Health",
    "PackageContext",
    "PackageRecord",
    "PackageStatus",
    "Records",
    "Runtime",
    "ServerFigures",
    "Stage",
    "State",
    "Subscription",
    "TomlFile",
    "WorkloadManager",
    "backup_check",
    "call_method",
    "certificate_check",
    "clock_check",
    "deadline_check",
    "default_path",
    "disk_check",
    "folder_at",
    "folders_of",
    "info_of",
    "is_package_name",
    "read_fields",
    "read_manifest",
    "read_settings",
    "space_check",
    "start_host",
    "usage_check",
]
