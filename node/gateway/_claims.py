"""Records which workload holds which name on a gateway. The claims are in a file, so they survive restarts."""

from collections.abc import Iterable, Iterator, Mapping
from contextlib import suppress
from itertools import chain
from pathlib import Path
from typing import Literal

import msgspec
from msgspec.structs import replace

from ...common.private_files import replace_private_file
from ...errors import Unavailable
from ...rules import PublishedRoute, is_below
from ..system._loop_disks import make_traversable
from ..system._workload import LocalWorkload

_FIRST_PORT = 10_000
_END_PORT = 65_536

Key = tuple[str, str]
"""The `LocalWorkload.name` of a network, which stays unique after a server is restored, and a host name."""


class Claim(msgspec.Struct, frozen=True):
    """The stored claim of an app's network to a public host name at a gateway: waiting, granted or lost."""

    workload: str
    customer: str
    network: str
    route: PublishedRoute
    port: int  # at the network's egress address; unique, so a stale route reaches no other customer
    state: Literal["waiting", "granted", "lost"] = "waiting"

    @property
    def key(self) -> Key:
        return self.workload, self.route.name


class _ClaimsFile(msgspec.Struct, frozen=True):
    """The content of the file in which a gateway stores which workload claims which host name."""

    claims: tuple[Claim, ...] = ()
    last_port: int = _END_PORT - 1


class Claims:
    """A gateway's persistent table of which workload claims which public host name.

    The claims of a gateway, in the order of their arrival. Any thread can read; change them from one at a time.
    """

    def __init__(self, file: Path, domain: str) -> None:
        self._file = file
        self._domain = domain
        content = _ClaimsFile()
        try:
            with suppress(FileNotFoundError):
                content = msgspec.json.decode(file.read_bytes(), type=_ClaimsFile)
        except ValueError as error:
            raise Unavailable(f"{file} is damaged, or from a newer version: {error}") from error
        self._claims = {each.key: each for each in content.claims}
        self._last_port = content.last_port

    def __iter__(self) -> Iterator[Claim]:
        return iter(self._claims.values())

    def get(self, key: Key) -> Claim | None:
        return self._claims.get(key)

    def winners(self) -> dict[str, Claim]:
        """Return the claim that receives the traffic of each name: the latest granted one."""
        return {each.route.name: each for each in self if each.state == "granted"}

    def would_replace(self, key: Key) -> bool:
        """Return whether granting a claim takes the name from an earlier reservation of the same customer."""
        claims = self._claims
        claim = claims.get(key)
        winner = self.winners().get(key[1])
        if claim is None or winner is None or winner.customer != claim.customer:
            return False
        return next((each for each in claims if each in (key, winner.key)), key) != key

    def set_routes(self, workload: LocalWorkload, routes: Iterable[PublishedRoute]) -> None:
        """Replace the claims of a network. Names that it already had keep their position and their state."""
        wanted = {(workload.name, each.name): each for each in routes}
        ports = self._free_ports()
        claims = {key: each for key, each in self._claims.items() if key[0] != workload.name or key in wanted}
        for key, route in wanted.items():
            if key not in claims:
                claims[key] = Claim(workload.name, workload.customer, workload.spec["name"], route, next(ports))
            elif claims[key].route != route:  # a new port, as Caddy keeps idle connections to the old target
                claims[key] = replace(claims[key], route=route, port=next(ports))
        # The server gives a name below the domain to one customer at a time, so the latest claim wins.
        owners = {each.route.name: each.customer for each in claims.values() if each.state != "lost"}
        self._save(claims, {name: owner for name, owner in owners.items() if is_below(name, self._domain)})

    def grant(self, claim: Claim) -> None:
        """Grant a claim. All other customers lose the name."""
        self._save({**self._claims, claim.key: replace(claim, state="granted")}, {claim.route.name: claim.customer})

    def set_owner(self, name: str, customer: str) -> None:
        """Give a custom domain to the customer that DNS names, if any. Only this can revive a lost claim."""
        lost = (each for each in self if (each.route.name, each.customer, each.state) == (name, customer, "lost"))
        self._save(self._claims | {each.key: replace(each, state="waiting") for each in lost}, {name: customer})

    def _free_ports(self) -> Iterator[int]:
        """Yield unused ports round-robin, so that Caddy and conntrack forget a port before it is reused."""
        used = {each.port for each in self}
        for port in chain(range(self._last_port + 1, _END_PORT), range(_FIRST_PORT, self._last_port + 1)):
            if port not in used:
                self._last_port = port
                yield port
        raise RuntimeError("the gateway has no free port for more names")

    def _save(self, claims: Mapping[Key, Claim], owners: Mapping[str, str]) -> None:
        def settled(claim: Claim) -> Claim:
            return claim if owners.get(claim.route.name) in (None, claim.customer) else replace(claim, state="lost")

        claims = {key: settled(each) for key, each in claims.items()}
        if claims != self._claims:
            make_traversable(self._file.parent)
            replace_private_file(self._file, msgspec.json.encode(_ClaimsFile(tuple(claims.values()), self._last_port)))
            self._claims = claims
