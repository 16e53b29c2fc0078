"""The keys of a service that need no other service and no file. Each is read by its method of `_ServiceKeyReader`."""

import re
from collections.abc import Callable, Mapping
from dataclasses import replace
from fractions import Fraction
from math import ceil
from typing import Any

from ...common.amounts import bytes_in, millicores_in, seconds_in, size_in
from ...common.words import brief
from ...errors import InputError
from ...rules import MAX_GRACE_PERIOD
from ...rules.reservation._options import HOST_ALIAS
from ..inputs._options import signal_in, whole_number
from ..inputs._site_syntax import MAX_PORT, NOT_HTTP, tcp_ports_in
from . import _keys as keys
from ._interpolation import InterpolatedValue, together
from ._project import MILLICORES, Sealed, Service
from ._reader import ComposeReader
from ._tree import SourceValue

_PIECE = re.compile(r"""'([^']*)'|"((?:\\.|[^"\\])*)"|\\(.)|([^\s'"\\;&|<>]+)|(\s+)|(.)""", re.DOTALL)
_ESCAPES = {"n": "\n", "t": "\t"}
_PORT = re.compile(r"([0-9]{1,5})(?:-([0-9]{1,5}))?(?:/(tcp|udp|sctp))?")
_CORES = re.compile(r"[0-9]{1,6}(?:\.[0-9]{0,20})?|\.[0-9]{1,20}")
_RESTARTS = {"always": "", "unless-stopped": "", "any": "", "no": "no", "false": "no", "none": "no"}
_RESTARTS |= {"on-failure": "on-failure"}
_DATABASE_PORTS = frozenset({1433, 1521, 3306, 5432, 5672, 6379, 9042, 11211, 27017})  # also of caches and queues
_MIN_MILLICORES = 10
_MAX_CORES = 1024
_MIN_MEMORY = 6  # MiB, as in Docker
MAX_MEMORY = 2**24  # MiB


def read_settings(reader: ComposeReader, service: Service) -> None:
    """Check the keys of a service against the table, and read those that `_ServiceKeyReader` has a method for."""
    own = _ServiceKeyReader(reader, service)
    for key, part in reader.table(service.part, keys.SERVICE).items():
        if key in _READERS:
            with reader.at(part):
                _READERS[key](own, part)


def tcp_ports(reader: ComposeReader, service: Service) -> tuple[int, ...]:
    """Return the TCP ports of a service: those of ``ports``, or else those of ``expose``."""
    return tcp_ports_in(service.ports) or list_exposed_ports(reader, service)


def list_exposed_ports(reader: ComposeReader, service: Service) -> tuple[int, ...]:
    """Return the TCP ports of ``expose``."""
    return tcp_ports_in(_ServiceKeyReader(reader, service).listed(service.part.get("expose")))


def read_extra_hosts(reader: ComposeReader, part: SourceValue) -> dict[str, list[str]]:
    """Return the addresses of each name: from a mapping, or from a list of ``NAME=ADDRESS`` or ``NAME:ADDRESS``."""
    if isinstance(part.content, dict):
        pairs = [(name, reader.text(each)) for name, listed in part.content.items() for each in listed.items()]
    else:
        texts = filter(None, map(reader.text, part.items()))
        pairs = [text.partition("=" if "=" in text else ":")[::2] for text in texts]
    hosts = dict[str, list[str]]()
    for name, address in pairs:
        hosts.setdefault(name.strip(), []).append(address.strip(" []"))
    return hosts


def set_millicores(service: Service, millicores: int) -> None:
    """Set the cores of a service."""
    if not _MIN_MILLICORES <= millicores <= _MAX_CORES * 1000:
        raise InputError(f"must be {_MIN_MILLICORES / 1000} to {_MAX_CORES} cores")
    service.millicores = millicores
    service.stated.add("cpu")


def set_memory(service: Service, mebibytes: int) -> None:
    """Set the memory of a service."""
    if not _MIN_MEMORY <= mebibytes <= MAX_MEMORY:
        raise InputError(f"must be {_MIN_MEMORY} MiB to {MAX_MEMORY // 2**20} TiB")
    service.memory = mebibytes
    service.stated.add("memory")


def override_cpu(service: Service, text: str) -> None:
    """Set the cores of a service as they were typed. ``none`` lifts the limit on a node with a pool."""
    service.has_cpu_limit = text.strip().lower() != "none"
    set_millicores(service, millicores_in(text) if service.has_cpu_limit else MILLICORES)


def override_memory(service: Service, text: str) -> None:
    """Set the memory of a service as it was typed, or to ``none``."""
    if text.strip().lower() == "none":
        service.memory = 0
        service.stated.add("memory")
    else:
        set_memory(service, size_in(text, "MiB"))


def _split_command(text: str) -> list[str]:
    """Split a command as Compose does: unlike in a shell, a backslash escapes any character in double quotes."""
    argv = list[str]()
    is_open = False
    for single, double, escaped, plain, space, other in (each.groups() for each in _PIECE.finditer(text)):
        if other in ("'", '"', "\\"):
            raise InputError("has a quotation mark that is not closed, or ends with a backslash")
        if other:  # Compose drops the rest without a word
            raise InputError(f"has {other}, which only a shell understands; write it as sh -c '…'")
        if space or escaped == "\n":
            is_open = is_open and not space
            continue
        unquoted = re.sub(r"(?s)\\(.)", lambda sign: _ESCAPES.get(sign[1], sign[1]), double or "")
        argv += [] if is_open else [""]
        argv[-1] += single or plain or unquoted or _ESCAPES.get(escaped, escaped or "")
        is_open = True
    return argv


class _ServiceKeyReader:
    """Parses the keys of one service in a Compose file, such as ``command``, each by the method of its name."""

    def __init__(self, reader: ComposeReader, service: Service) -> None:
        self._reader = reader
        self._service = service
        self._text = reader.text

    def _set(self, name: str, value: object) -> None:
        if value:
            self._service.settings[name] = value

    def _set_sealable(self, part: SourceValue, name: Sealed, setting: object, values: list[InterpolatedValue]) -> None:
        self._service.settings[name] = setting
        if self._reader.sealed(part, self._service.name, name, together(values)):
            self._service.outline[name] = [each.written for each in values]

    def _arguments(self, part: SourceValue, name: Sealed) -> None:
        if isinstance(part.content, list):
            values = [self._reader.value(each) for each in part.content]
            self._set_sealable(part, name, [each.text for each in values], values)
        else:
            value = self._reader.value(part)
            self._set_sealable(part, name, _split_command(value.text), [value])

    def command(self, part: SourceValue) -> None:
        self._arguments(part, "command")

    def entrypoint(self, part: SourceValue) -> None:
        self._arguments(part, "entrypoint")

    def healthcheck(self, part: SourceValue) -> None:
        table = self._reader.table(part, keys.HEALTHCHECK)
        check = dict[str, Any]()
        test = table.pop("test", SourceValue(None))
        if self._reader.truth(table.pop("disable", SourceValue(None))):
            self._set("healthcheck", {"test": ["NONE"]})
            return
        for key, each in table.items():
            with self._reader.at(each):
                if text := self._text(each):
                    check[key] = whole_number(text) if key == "retries" else seconds_in(text)
        values = [self._reader.value(each) for each in test.items()]
        argv = [each.text for each in values]
        if argv and isinstance(test.content, str):
            argv.insert(0, "CMD-SHELL")
        if argv or check:
            self._set_sealable(test, "healthcheck", {"test": _test(argv), **check}, values)

    def user(self, part: SourceValue) -> None:
        user = self._text(part)
        if user == ":" or (user.endswith(":") and "$" in part.typed()):  # as from ${UID}:${GID}, which no shell exports
            user = user.removesuffix(":")
        self._set("user", user)

    def group_add(self, part: SourceValue) -> None:
        groups = [self._text(entry) for entry in part.items()]
        self._set("group_add", list(dict.fromkeys(filter(None, groups))))

    def working_dir(self, part: SourceValue) -> None:
        self._set("working_dir", self._text(part))

    def init(self, part: SourceValue) -> None:
        self._set("init", self._reader.truth(part))

    def tty(self, part: SourceValue) -> None:
        self._set("tty", self._reader.truth(part))

    def stdin_open(self, part: SourceValue) -> None:
        self._set("stdin_open", self._reader.truth(part))

    def extra_hosts(self, part: SourceValue) -> None:
        hosts = read_extra_hosts(self._reader, part)
        self._set("extra_hosts", hosts)
        if any(HOST_ALIAS in addresses for addresses in hosts.values()):
            self._reader.note(part, f"{HOST_ALIAS} gets an address, but no app reaches the programs of its node")

    def shm_size(self, part: SourceValue) -> None:
        self._set("shm_size", bytes_in(self._text(part) or "0"))

    def stop_grace_period(self, part: SourceValue) -> None:
        seconds = seconds_in(self._text(part) or "0s")
        if seconds > MAX_GRACE_PERIOD:
            self._reader.note(part, f"is cut to {MAX_GRACE_PERIOD // 60} minutes, the longest that a node waits")
        self._set("stop_grace_period", min(seconds, MAX_GRACE_PERIOD))

    def stop_signal(self, part: SourceValue) -> None:
        self._set("stop_signal", signal_in(self._text(part)))

    def restart(self, part: SourceValue) -> None:
        word, _, attempts = self._text(part).lower().partition(":")
        if word and word not in _RESTARTS:
            raise part.error(f'"{brief(word, 40)}" is none of no, always, on-failure and unless-stopped')
        if word and not self._service.part.get("deploy").get("restart_policy").content:  # which wins, as in Compose
            self._set_policy(part, word, attempts)

    def _restart_policy(self, policy: SourceValue) -> None:
        condition = policy.get("condition")
        word = self._text(condition).lower()
        if word and word not in _RESTARTS:
            raise condition.error(f'"{brief(word, 40)}" is none of none, on-failure and any')
        if word:
            self._set_policy(condition, word, self._text(policy.get("max_attempts")))

    def _set_policy(self, key: SourceValue, word: str, attempts: str) -> None:
        self._service.restart_key = key
        self._set("restart", _RESTARTS[word])
        if word == "on-failure":
            self._set("max_restarts", whole_number(attempts or "0"))

    def ports(self, part: SourceValue) -> None:
        self._service.ports = self.listed(part)
        if self._service.ports:
            note = part.problem("nothing becomes public: they answer in your network, at the container's own port")
            may_be_website = set(tcp_ports_in(self._service.ports)) - NOT_HTTP - _DATABASE_PORTS
            way = f"up --publish {self._service.name}" if may_be_website else ""
            self._reader.project.notes.append(replace(note, next_step=way))

    def listed(self, part: SourceValue) -> list[str]:
        """Return the ports in a list, as ``80/tcp``."""
        ports = dict[str, None]()
        for each in part.items():
            with self._reader.at(each):
                ports |= dict.fromkeys(self._ports_of(each))
        return list(ports)

    def _ports_of(self, part: SourceValue) -> list[str]:
        """Return the container ports. Host ports mean nothing on a node."""
        if isinstance(part.content, dict):
            self._reader.table(part, keys.PORT)
            text = f"{self._text(part.get('target'))}/{self._text(part.get('protocol')) or 'tcp'}"
        else:
            text = self._text(part)
        found = _PORT.fullmatch(text.rpartition(":")[2].lower())
        first, last = (int(found[1]), int(found[2] or found[1])) if found else (0, 0)
        if not found or not 0 < first <= last <= MAX_PORT:
            raise part.error(f'"{brief(text, 40)}" is not a port; examples: "80", "8080:80", "53:53/udp"')
        self._reader.spend(part, 10 * (last - first))
        return [f"{port}/{found[3] or 'tcp'}" for port in range(first, last + 1)]

    def cpus(self, part: SourceValue) -> None:
        if not _CORES.fullmatch(text := self._text(part) or "0"):
            raise part.error(f'"{brief(text, 40)}" is not a number of cores; examples: 2, 0.25')
        if millicores := ceil(Fraction(text) * 1000):  # Compose writes 0 for no limit
            set_millicores(self._service, max(millicores, _MIN_MILLICORES))

    def mem_limit(self, part: SourceValue) -> None:
        text = self._text(part)
        if text not in ("", "-1") and (size := bytes_in(text)):
            set_memory(self._service, ceil(size / 2**20))

    def deploy(self, part: SourceValue) -> None:
        table = self._reader.table
        table(part, keys.DEPLOY)
        resources = part.get("resources")
        policy = part.get("restart_policy")
        limits = resources.get("limits")
        for inner, known in (
            (resources, keys.RESOURCES),
            (limits, keys.LIMITS),
            (resources.get("reservations"), keys.RESERVATIONS),
            (policy, keys.RESTART_POLICY),
        ):
            with self._reader.at(inner):
                table(inner, known)
        for inner, read in (
            (limits.get("cpus"), self.cpus),
            (limits.get("memory"), self.mem_limit),
            (policy, self._restart_policy),
            (part.get("replicas"), self.scale),
        ):
            with self._reader.at(inner):
                read(inner)

    def scale(self, part: SourceValue) -> None:
        if (count := self._text(part)) == "0":
            raise part.error("is 0; to leave the service out, give it a profile, as in profiles: [off], and stop it")
        if count not in ("", "1"):
            raise part.error(keys.ONE_CONTAINER)

    def privileged(self, part: SourceValue) -> None:
        if self._reader.truth(part):
            raise part.error(keys.SHARED)

    def ipc(self, part: SourceValue) -> None:
        if self._text(part) not in ("", "private", "shareable"):
            raise part.error(f"{keys.SHARED}; for more shared memory, use shm_size")

    def network_mode(self, part: SourceValue) -> None:
        mode = self._text(part)
        if mode == "host":
            raise part.error(f"{keys.SHARED}; without it, you still reach its ports")
        if mode not in ("", "bridge", "default"):
            raise part.error("is not supported; leave it out, and reach the others by their names, or use networks")

    def platform(self, part: SourceValue) -> None:
        if (system := self._text(part).lower().partition("/")[0]) in ("windows", "darwin", "wasi"):
            raise part.error("nodes run Linux; use an image for it")
        if system:
            self._reader.ignore(part, "a node pulls the image for its own architecture")


def _test(argv: list[str]) -> list[str]:
    """Convert the test of a health check to the form of the options, with the same meaning as in Docker."""
    match argv:
        case ["NONE", *_]:
            return ["NONE"]
        case ["CMD-SHELL", _, _, *_]:
            return ["CMD", "/bin/sh", "-c", *argv[1:]]
    return argv


_READERS: Mapping[str, Callable[[_ServiceKeyReader, SourceValue], None]] = {
    key: getattr(_ServiceKeyReader, key) for key in keys.SERVICE.taken if hasattr(_ServiceKeyReader, key)
}
