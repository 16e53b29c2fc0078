"""Runs 0-db: a container in the network namespace of a customer network, serving one 0-db namespace."""

import shutil
from collections.abc import Callable, Mapping
from pathlib import Path
from secrets import token_hex

from ..network._namespace import Namespace
from ..system._disks import mount_disk
from ..system._loop_disks import GIB
from ..system._workload import Image, LocalWorkload
from ._commands import Containers

_MODES = {0: "seq", 1: "user"}  # the numbers of the model
_DATA_FILE_SIZE = 2**25  # bytes; 0-db allocates a whole data file at once
_CONNECT_ATTEMPTS = 100  # to reach one that has just started


def zdb_result_data(workload: LocalWorkload, netns: Namespace) -> Mapping[str, object]:
    """Return where a 0-db answers: at the node's address in the network."""
    return {"Namespace": workload.gwid, "IP": netns.gateway, "Port": _port(workload)}


def is_configured(workload: LocalWorkload) -> bool:
    return (workload.folder / "disk/ready").exists()


def start_zdb(
    containers: Containers,
    workload: LocalWorkload,
    image: Image,
    netns: Namespace,
    log_file: Path,
    unseal: Callable[[str], str],
) -> None:
    """Create and start a 0-db, and give a new one its namespace."""
    # A container that joins an existing netns cannot have a user namespace.
    user = workload.user_ids.find_zdb_user(int(workload.customer))
    disk = mount_disk(workload.folder, workload.spec["size"] * GIB, user)
    disk.chmod(0o700)
    if not is_configured(workload):  # a namespace can be there without its password
        for part in ("data", "index"):
            shutil.rmtree(disk / part, ignore_errors=True)
    admin = token_hex(16)  # all users of the machine can read it, but reach neither socket nor port
    arguments = ["--network", f"ns:{netns.path}", "--user", f"{user}:{user}", "--cap-drop", "all", "--read-only"]
    arguments += ["--oom-score-adj", "1000", "--volume", f"{disk}:/data"]
    command = ["--data", "/data/data", "--index", "/data/index", "--listen", netns.gateway, "--port", _port(workload)]
    command += ["--socket", "/data/admin", "--dualnet", "--admin", admin, "--protect", "--datasize", _DATA_FILE_SIZE]
    environment = dict(each.partition("=")[::2] for each in image.env if "=" in each)
    containers.create(workload, [*arguments, "--", image.id, *command], environment, log_file)
    containers.start(workload)
    if not is_configured(workload):
        _configure(workload, disk / "admin", admin, unseal)
        (disk / "ready").touch()


def _configure(workload: LocalWorkload, socket: Path, admin: str, unseal: Callable[[str], str]) -> None:
    import redis
    from redis.backoff import ConstantBackoff
    from redis.retry import Retry

    spec = workload.spec
    retry = Retry(ConstantBackoff(0.05), _CONNECT_ATTEMPTS, (OSError, redis.ConnectionError))  # until it listens
    settings = {"mode": _MODES.get(spec["mode"], spec["mode"]), "maxsize": spec["size"] * GIB}
    settings |= {"public": int(spec["public"])} | ({"password": unseal(spec["password"])} if spec["password"] else {})
    with redis.Redis(unix_socket_path=str(socket), protocol=2, retry=retry) as db:
        db.execute_command("AUTH", admin)
        db.execute_command("NSNEW", workload.gwid)
        for setting in settings.items():
            db.execute_command("NSSET", workload.gwid, *setting)


def _port(workload: LocalWorkload) -> int:
    reservation_id, workload_id = map(int, workload.gwid.split("-"))
    return 10_000 + (31 * reservation_id + workload_id) % 20_000
