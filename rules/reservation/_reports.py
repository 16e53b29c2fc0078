"""Parses the ``data_json`` of results, and hides the logs in them from third parties (``docs/access.md``)."""

import re
from collections.abc import Sequence

import msgspec

from ...models.documents import Result
from ._case import Case, Placement, with_fields
from ._enums import CATEGORY_OF, ResultState, WorkloadKind
from ._formats import is_port, read_address
from ._options import ContainerReport

_NO_REPORT = ContainerReport()
_MAX_LISTED = 32
_PORT = re.compile(r"[0-9]{1,5}/(tcp|udp|sctp)")
_DIGEST = re.compile(r"[a-z0-9]{1,16}:[0-9a-f]{32,128}")
_FOR_PARTIES = "only the parties of the reservation can read why"

# Stored results have these separators.
_BEFORE_LOGS = "; its last output: "
_BETWEEN_LINES = " | "

_MAX_QUOTED = 600  # characters of logs

_decode = msgspec.json.Decoder(ContainerReport).decode


def report_of(result: Result | None) -> ContainerReport:
    """Return what a node reports of a container in a result. Missing or malformed fields are empty.

    For other workloads, only ``reverted`` is read.
    """
    is_container = result is not None and result.category == CATEGORY_OF[WorkloadKind.container]
    if result is None or not (is_container or "reverted" in result.data_json):
        return _NO_REPORT
    try:
        report = _decode(result.data_json or "{}")
    except (ValueError, RecursionError):
        return _NO_REPORT
    if not is_container:
        return ContainerReport(reverted=report.reverted)
    return ContainerReport(
        image_digest=report.image_digest if _DIGEST.fullmatch(report.image_digest) else "",
        ports=tuple(filter(_PORT.fullmatch, report.ports[:_MAX_LISTED])),
        http_ports=tuple(filter(is_port, report.http_ports[:_MAX_LISTED])),
        image_volumes=report.image_volumes[:_MAX_LISTED],
        done=report.done,
        reverted=report.reverted,
    )


class _Served(msgspec.Struct):
    urls: frozenset[str] | None = None


_decode_served = msgspec.json.Decoder(_Served).decode


def urls_of(result: Result | None) -> frozenset[str] | None:
    """Return the URLs that a gateway serves, from its result of a network; None if the result lists none."""
    try:
        return _decode_served(result.data_json or "{}").urls if result else None
    except (ValueError, RecursionError):
        return None


class _Echo(msgspec.Struct):
    since: int = 0


_decode_echo = msgspec.json.Decoder(_Echo).decode


def since_of(result: Result) -> int:
    """Return the `Stamp.since` of the version that a result is about; 0 if it names none."""
    try:
        return _decode_echo(result.data_json or "{}").since
    except (ValueError, RecursionError):
        return 0


def reverted(case: Case) -> list[Placement]:
    """Return the workloads whose revision failed, and which run an earlier version."""
    reports = case.reports() if case.terms.changes else ()
    ok = [(each, result) for each, result in reports if result and result.state == ResultState.ok]
    settled = [each for each, result in ok if not case.is_pending(each, result) and report_of(result).reverted]
    return [each for each in settled if each.node_id not in case.terms.lost]


def with_log_lines(reason: str, lines: Sequence[str]) -> str:
    """Return the message of a failed container's result: the reason, and the end of its logs."""
    return f"{reason}{_BEFORE_LOGS}{_BETWEEN_LINES.join(lines)[-_MAX_QUOTED:]}" if lines else reason


def split_log_lines(message: str) -> tuple[str, list[str]]:
    """Return the reason and the log lines in the message of a result. It is the inverse of `with_log_lines`."""
    reason, found, logs = message.partition(_BEFORE_LOGS)
    return reason, logs.split(_BETWEEN_LINES) if found else []


def without_logs(case: Case) -> Case:
    """Return a case without the messages and data that can quote the logs of its containers."""
    results = [without_log(each) for each in case.reservation.results]
    return case if results == case.reservation.results else case.holding(with_fields(case.reservation, results=results))


def without_log(result: Result) -> Result:
    """Return a result without message and data if they can quote logs: that of a container that is not ok.

    A reverted container is ok, but its message is hidden too, as it says why the revision failed.
    """
    if report_of(result).reverted and result.state == ResultState.ok:
        return with_fields(result, message=_FOR_PARTIES)
    if result.state == ResultState.ok or result.category != CATEGORY_OF[WorkloadKind.container]:
        return result
    return with_fields(result, message=_FOR_PARTIES if result.state == ResultState.error else "", data_json="")


class _Reported(msgspec.Struct):
    """The addresses in the ``data_json`` of a result."""

    IP: str = ""  # of a zdb, with its port
    Port: int = 0
    public_ip6: str = ""  # of a container


_read_reported = msgspec.json.Decoder(_Reported).decode


def reported_address(result: Result) -> str:
    """Return the address that a node reported for a zdb, or a container with a public address; empty for none."""
    try:
        reported = _read_reported(result.data_json or "{}")
    except (msgspec.MsgspecError, ValueError, RecursionError):
        return ""
    if read_address(reported.public_ip6):
        return reported.public_ip6
    address = read_address(reported.IP)
    if address is None or not is_port(reported.Port):
        return ""
    return f"[{address}]:{reported.Port}" if address.version == 6 else f"{address}:{reported.Port}"
