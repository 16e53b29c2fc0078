"""Counts what a real node and its agent hold."""

import re
from collections import Counter
from pathlib import Path


def _count_lines(node, *argv):
    return len(node.run(*argv, check=False).splitlines())


def _read_status(node, field):
    status = Path(f"/proc/{node.process.program}/status").read_text()
    return int(re.search(rf"{field}:\s+([0-9]+)", status)[1])


def list_files(node):
    """Return the paths of its files. The disks of workloads are left out, as they are the apps' own.

    So is restic's cache, which has some files for each snapshot in the repository, and loses them with it.
    """
    disks = ("-path", f"{node.folder}/workloads/*/disk", "-prune", "-o")
    caches = ("-path", f"{node.folder}/pool/*/cache", "-prune", "-o")
    return node.run("find", node.folder, "/run", *disks, *caches, "-print", check=False).splitlines()


def count_kinds(paths):
    """Return how many paths there are of each kind. Paths of one kind differ only in their numbers and ids."""
    return Counter(re.sub(r"[0-9a-f]{8,}|[0-9]+", "N", path) for path in paths)


def _count_kibibytes(node):
    """Those of the node's own records and of podman's database, without logs, disks and restic's cache."""
    others = [f"--exclude={name}" for name in ("*.img", "disk", "images", "logs", "cache")]
    return int(node.run("du", "--summarize", "--apparent-size", *others, node.folder, check=False).split()[0])


def _count_in_networks(node, *argv):
    """Count the lines that a command prints on the machine and in each of its network namespaces."""
    names = [line.split()[0] for line in node.run("ip", "netns").splitlines()]
    return _count_lines(node, *argv) + sum(_count_lines(node, "ip", "netns", "exec", name, *argv) for name in names)


def _count_sessions(node):
    names = node.podman("ps", "--all", "--quiet").split()
    return sum(map(int, node.podman("inspect", "--format", "{{len .ExecIDs}}", *names).split()))


def _count_connections(node):
    """Those of the agent to its server, whose end of them has the path of the socket."""
    return len(re.findall(r"(?m)^u_str +ESTAB .*/socket ", node.run("ss", "--unix", "--all")))


def read_memory(node):
    """Return the KiB of the agent's heap and stacks."""
    return _read_status(node, "RssAnon")


def count_all(node):
    """Return each count by its name."""
    connections = _count_connections(node)
    return {
        "files": len(list_files(node)),
        "KiB of records": _count_kibibytes(node),
        "mounts": len(Path(f"/proc/{node.pid}/mounts").read_text().splitlines()),
        "loop devices": len(node.disks()),
        "rules": _count_in_networks(node, "nft", "list", "ruleset"),
        "interfaces": _count_in_networks(node, "ip", "-br", "link"),
        "routes": _count_in_networks(node, "ip", "route", "show", "table", "all"),
        "processes": _count_lines(node, "ps", "-e"),
        "containers": len(node.podman("ps", "--all", "--quiet").split()),
        "images": len(node.podman("images", "--all", "--quiet").split()),
        "secrets": len(node.podman("secret", "ls", "--quiet").split()),
        "sessions": _count_sessions(node),
        "threads": _read_status(node, "Threads"),
        "connections": connections,
        "other descriptors": len(list(Path(f"/proc/{node.process.program}/fd").iterdir())) - connections,
        "KiB of memory": read_memory(node),
    }
