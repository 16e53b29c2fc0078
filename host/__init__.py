"""The host of the actors: it loads packages, starts and supervises their actors, and reports health and metrics.

Programs import its public names from `workloadmanager.threebot`.
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ..engine.runtime._methods import call_method
    from ._discovery import PackageRecord, PackageRecords, PackageStatus, Stage
    from ._handle import CONTENT_TYPE, WorkloadManager
    from ._health import (
        backup_check,
        certificate_check,
        clock_check,
        deadline_check,
        disk_check,
        info_of,
        space_check,
        usage_check,
    )
    from ._health_report import Check, CheckState, Health
    from ._manifest import folder_at, folders_of, is_package_name, read_manifest
    from ._runtime import CallDispatcher, PackageContext, Runtime, ServerCounters
    from ._start import default_path, read_fields, read_settings, start_host
    from ._subscription import Event, EventsMissed, Subscription
    from ._toml_file import TomlFile
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = [
    "CONTENT_TYPE",
    "CallDispatcher",
    "Check",
    "CheckState",
    "Event",
    "EventsMissed",
    "Health",
    "PackageContext",
    "PackageRecord",
    "PackageRecords",
    "PackageStatus",
    "Runtime",
    "ServerCounters",
    "Stage",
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
