"""The tools by which `up` learns, before it signs, what a program has written among the files of a project."""

import os
from collections.abc import Mapping
from pathlib import Path

import msgspec

from ...client import ssh_protocol as protocol
from ...errors import InputError, NotFound, Unavailable
from ...rules.reservation._files import MAX_INDEX_BYTES
from ..containers._arguments import normal_path
from ..containers._volume_populate import lock_volume
from ..files.syncing._merge import VolumeMerge
from ..system._workload import LocalWorkload
from ._tool_session import ToolSession

_TIMEOUT = 60.0  # seconds for the next bytes of the input


def serve_survey(
    work: ToolSession,
    workload: LocalWorkload,
    volumes: Mapping[str, Path],
    request: protocol.Survey | protocol.FindClashes,
) -> bytes:
    """Return the answer of one of the two tools. ``volumes`` are those of the container, by mount point."""
    target = os.fsdecode(request.path)
    volume = volumes.get(target)
    if volume is None and any(normal_path(mount["mountpoint"]) == target for mount in workload.spec["volumes"]):
        raise Unavailable(f"the volume of {workload.gwid} is not mounted yet")
    if volume is None:
        raise NotFound(f"{workload.gwid} has no volume there")
    digests = _read_digests(work) if isinstance(request, protocol.FindClashes) else None
    with lock_volume(volume):
        filling = VolumeMerge(volume, workload.options.name or workload.gwid, "", workload.uid_base)
        if digests is None:
            return msgspec.json.encode(protocol.SurveyReport(filling.list_sent(), filling.has_own_files("")))
        return msgspec.json.encode(filling.list_clashes(digests))


def _read_digests(work: ToolSession) -> dict[str, str]:
    text = bytearray()
    while len(text) <= MAX_INDEX_BYTES and (chunk := work.read(_TIMEOUT)):
        text += chunk
    try:
        return msgspec.json.decode(text, type=dict[str, str])
    except msgspec.DecodeError as error:
        raise InputError(f"the digests of the files cannot be read: {error}") from error
