"""Uploads built images and large folders. The node of an app takes them only once it has the signed order."""

from collections.abc import Callable, Iterable, Mapping, Sequence
from time import monotonic

from ... import client, rules
from ...client import ssh_protocol
from ...common.words import format_bytes
from ...drafts.building._folders import PackedFolder
from ...drafts.building._saved import SavedImage
from ...errors import Unavailable, WorkloadManagerError, printable
from ...rules.hosting._uploads import CODE_VOLUME
from .._app import App, read_app
from .._context import OperationContext
from .._errors import NodeUnreachable, SignaturesNeeded
from .._events import Progress, Step
from .._tools import ask_node, run_tool
from .._waiting import is_upload_stalled, pause, poll_while_live

CONNECT_TIMEOUT = 60  # seconds; the route through a hub works only once both nodes have set up the network
_BUSY_TIMEOUT = 1800  # seconds for busy nodes to get that far
_CONNECT_INTERVAL = 1  # seconds
_MIB = 2**20


def upload(
    context: OperationContext, app: App, images: Mapping[str, SavedImage], folders: Sequence[PackedFolder]
) -> None:
    """Send the node of a signed app the layers and the files that it lacks. ``images`` are keyed by service.

    Raises:
        SignaturesNeeded: others have to sign first, so nothing is sent.
    """
    if not (images or folders):
        return
    volumes = [workload for workload in app.status.workloads if workload.name == CODE_VOLUME]
    gwids = [volume.workload_id for volume in volumes if volume.status != "deleted"]
    try:
        app = context.wait(app, only=gwids)
    except SignaturesNeeded:
        context.warn(["Its node takes your code only once all have signed. Run up again then, to upload it."])
        raise
    try:
        with connect_when_ready(context, gwids[-1]) as connection:
            for service, image in images.items():
                _upload_image(context, connection, service, image, app.status.revision)
            for folder in folders:
                _upload_folder(context, connection, folder, app.status.revision)
    except WorkloadManagerError as error:
        error.add_note("The upload is not complete, so what ran before goes on. Run up again, to send the rest.")
        raise
    for latest in poll_while_live(context.manager, app.id, context.timeout, "the report of its node", context.cancel):
        if not is_upload_stalled(latest.status) or latest.status.revision != app.status.revision:
            return


def connect_when_ready(
    context: OperationContext, gwid: str, meanwhile: Callable[[], None] = lambda: None
) -> client.SshConnection:
    """Do as `OperationContext.connect` does, for an app whose network may be new."""
    deadline = monotonic() + CONNECT_TIMEOUT
    last_deadline = monotonic() + (context.timeout or _BUSY_TIMEOUT)
    while True:
        try:
            return context.connect(gwid, meanwhile)
        except NodeUnreachable:
            if _is_network_pending(context, gwid) and monotonic() < last_deadline:
                deadline = monotonic() + CONNECT_TIMEOUT
            elif monotonic() > deadline:
                raise
        pause(_CONNECT_INTERVAL, context.cancel)


def _is_network_pending(context: OperationContext, gwid: str) -> bool:
    """Return whether a node has not even begun to report on the network of a workload's app."""
    app = read_app(context.manager, rules.parse_gwid(gwid).reservation_id)
    gwids = {rules.format_gwid(app.id, network.workload_id) for network in app.reservation.data_reservation.networks}
    networks = [workload for workload in app.status.workloads if workload.workload_id in gwids]
    return any(network.status == "pending" and not network.message for network in networks)


def _upload_image(
    context: OperationContext, connection: client.SshConnection, service: str, image: SavedImage, revision: int
) -> None:
    began = monotonic()
    sizes = image.manifest.sizes
    missing = ask_node(connection, ssh_protocol.Offer(image.manifest, revision), set[str])
    blobs = tuple(digest for digest in sizes if digest in missing)
    if not blobs:
        return
    total = sum(sizes[digest] for digest in blobs)
    layers = {layer.digest for layer in image.manifest.layers}
    share = f"{len(layers & missing)} of {len(layers)} layers, {total / _MIB:.1f} MiB"
    context.on_event(Progress(f"{service}: uploading {share} before compression"))
    _send(
        context, connection, service, ssh_protocol.Upload(image.manifest, revision, blobs), image.compress(blobs), total
    )
    context.on_event(Step(f"{service} is uploaded, after {monotonic() - began:.0f} s."))


def _upload_folder(
    context: OperationContext, connection: client.SshConnection, folder: PackedFolder, revision: int
) -> None:
    began = monotonic()
    label = printable(folder.upload.written)
    answer = run_tool(
        connection, ssh_protocol.OfferFolder(folder.digest, revision, folder.size), folder.compress_index()
    )
    if len(answer) != len(folder.versions):
        raise Unavailable(f"the answer of the node to the offer of {label} cannot be read")
    missing = [path for path, digit in zip(folder.versions, answer.decode("latin-1"), strict=True) if digit == "1"]
    total = sum(map(folder.measure, missing))
    share = f"{len(missing):,} of {len(folder.versions):,} files, {format_bytes(total)}"
    context.on_event(Progress(f"{label}: uploading {share}"))
    request = ssh_protocol.UploadFolder(folder.digest, revision)
    _send(context, connection, label, request, folder.compress_files(missing), total)
    context.on_event(Step(f"{label} is uploaded: {share}, after {monotonic() - began:.0f} s."))


def _send(
    context: OperationContext,
    connection: client.SshConnection,
    label: str,
    request: ssh_protocol.Request,
    chunks: Iterable[bytes],
    total: int,
) -> None:
    """Run a tool that receives ``total`` bytes, and show how far it is."""

    def show_progress(output: bytes) -> None:
        for received in filter(bytes.isdigit, output.split()[-1:]):
            context.on_event(Progress(f"{label}: uploaded {float(received) / _MIB:.1f} of {total / _MIB:.1f} MiB"))

    if status := connection.run(request, show_progress, lambda _: None, stdin=chunks):
        raise Unavailable(f"the node has answered the upload of {label} with status {status}")
