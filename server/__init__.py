"""The server for the Redis protocol (``docs/http.md``), HTTP and the dashboard, and the service that runs it.

Serving needs the extra ``server``; its options and its configuration file do not.
"""

from typing import TYPE_CHECKING

from ..common.lazy_names import import_on_use

if TYPE_CHECKING:
    from ..common.address import DEFAULT_PORT, Address, parse_address
    from ..common.configuration import ADDRESS, FORMATS, LEVELS, Configuration
    from ._access import read_role
    from ._configuration import (
        CheckedConfiguration,
        SecretsFile,
        check,
        new_secret,
        read_configuration,
        read_secrets,
        require_role,
    )
    from ._configuration import send_test_message as send_test_message  # for the command line alone
    from ._logs import JsonLines, TextLines, logging_to
    from ._options import Gedis, Http, Limits, read_options
    from ._service import ReadyService, notify, serve
else:
    __getattr__, __dir__ = import_on_use(__name__)

__all__ = [
    "ADDRESS",
    "DEFAULT_PORT",
    "FORMATS",
    "LEVELS",
    "Address",
    "CheckedConfiguration",
    "Configuration",
    "Gedis",
    "Http",
    "JsonLines",
    "Limits",
    "ReadyService",
    "SecretsFile",
    "TextLines",
    "check",
    "logging_to",
    "new_secret",
    "notify",
    "parse_address",
    "read_configuration",
    "read_options",
    "read_role",
    "read_secrets",
    "require_role",
    "serve",
]
