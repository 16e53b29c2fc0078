"""A gateway publishes containers under host names, over HTTPS (``docs/reference/gateways.md``).

`_claims` records who holds a name, and `_dns` verifies custom domains. `_routes` routes
from Caddy (`_caddy`) to the container. `_publisher` retries each name until it works.
"""

import logging
import math
import socket
import ssl
import threading
import time
from collections.abc import Callable, Iterator
from contextlib import contextmanager, suppress
from ipaddress import IPv4Address, ip_network
from pathlib import Path
from typing import NamedTuple

from msgspec.structs import replace

from ...client import InProgress
from ...client.web_names import web_name
from ...common.words import brief
from ...errors import InputError, Unavailable, in_words
from ...rules import MAX_SITES, RESERVED_PREFIX, PublishedRoute, is_below, is_host_name, proof_of, routes_in
from ..network._networks import NetworkManager
from ..system._workload import LocalWorkload
from ._caddy import REFUSAL_PAUSE, Caddy, accepts, is_own_address, names_folder
from ._caddy_log import advise_on_refusal, is_pause
from ._caddyfile import GatewayOptions
from ._certificates import find_near_end
from ._claims import Claim, Claims, Key
from ._dns import NoAnswer, find_foreign_ipv6, find_proof
from ._routes import GatewayRoutes

logger = logging.getLogger(__name__)

_POLL_INTERVAL = 2.0  # seconds between reads of the file ``blocked``, and between restarts of a failing Caddy
_PROBE_TIMEOUT = 0.7  # seconds; nothing answers for a stopped container, and a new probe is quicker than TCP's retry
_CERTIFICATE_TIMEOUT = 60.0  # seconds
_CADDY_TIMEOUT = 10.0  # seconds for Caddy to come back after it exited


class RequestedRoutes(NamedTuple):
    """The valid host names that an app's network asks a gateway to publish, and why the others are invalid."""

    routes: list[PublishedRoute]  # validated, because they become paths and nftables rules
    problems: list[str]  # why the other names are invalid


class Gateway:
    """Serves the public names of apps on this node, with Caddy.

    Thread-safe. Without options it serves none, but still records the claims.

    ``notify`` is called after `generation` has increased.
    """

    def __init__(
        self,
        node_id: str,
        folder: Path,
        options: GatewayOptions | None,
        networks: NetworkManager,
        notify: Callable[[], None],
    ) -> None:
        names = names_folder(node_id)
        self._options = options
        self._domain = options.domain if options else ""
        self._notify = notify
        self._folder = folder
        self._caddy = Caddy(folder, names)
        self._routes = GatewayRoutes(names, networks)
        self._claims = Claims(folder / "claims.json", self._domain)
        self._lock = threading.Lock()
        self._blocked_file = folder / "blocked"
        self._blocked = frozenset[str]()
        self._invalid_entries: set[str] = set()  # the entries of that file that were already logged
        self._decided: dict[str, float] = {}  # by custom domain: when the DNS lookup that decided its owner began
        self._is_down = False
        self.generation = 0  # increases whenever the result of `blocker_of` can change

    def start(self, closed: threading.Event) -> None:
        """Start Caddy and supervise it until ``closed`` is set. If the node is no longer a gateway, stop Caddy."""
        if self._options is None:
            self._caddy.stop()
            self._routes.close()
            return
        self._caddy.configure(self._options)
        self._routes.open()
        with self._changing():
            self._blocked = self._read_blocked()
        threading.Thread(target=self._supervise, args=(self._options, closed), name="gateway", daemon=True).start()

    def claim(self, workload: LocalWorkload) -> None:
        """Claim the names of a network's version. Names that it dropped stop at once, even if the others fail."""
        with self._changing():
            self._claims.set_routes(workload, self.read(workload).routes)

    def release(self, workload: LocalWorkload) -> None:
        """Release a network's names. The customer's earlier reservation with the same name gets its traffic back."""
        with self._changing():
            self._claims.set_routes(workload, ())
            self._decided = {name: at for name, at in self._decided.items() if self._is_claimed(name)}

    def sync(self) -> None:
        """Update the routes, as after a network was set up."""
        with self._changing():
            pass

    def read(self, workload: LocalWorkload) -> RequestedRoutes:
        """Return the validated names of a network. The node does not rely on the server's validation."""
        try:
            routes = routes_in(workload.spec)
        except ValueError as error:
            return RequestedRoutes([], [f"its names cannot be read: {brief(str(error))}"])
        if len(routes) > MAX_SITES:
            return RequestedRoutes([], [f"it has {len(routes)} names; the maximum is {MAX_SITES}"])
        problems = {each: self._problem_of(each, workload.spec["iprange"]) for each in routes}
        return RequestedRoutes([each for each in problems if not problems[each]], list(filter(None, problems.values())))

    def blocker_of(self, key: Key) -> tuple[str, bool]:
        """Return the problem of a claim that its customer cannot fix, if any, and whether it has lost its name."""
        name = key[1]
        claim = self._claims.get(key)
        is_lost = claim is None or claim.state == "lost"
        if self._options is None:
            return "this node is no longer a gateway; order the names at another one", is_lost
        if self._is_blocked(name):
            return f"the gateway's farmer has taken {name} down", is_lost
        if not self._caddy.hosts.isdisjoint((name, f"*.{name.partition('.')[2]}")):
            return f"{name} is a site of the gateway's farmer; choose another name", is_lost
        if self._is_down:
            return "the gateway's web server does not run; its farmer has to repair it", is_lost
        return "", is_lost

    def is_unanswered(self, key: Key) -> bool:
        """Return whether a claim still waits for its port, to take a name over. Unlike `serve`, this asks no DNS."""
        claim = self._claims.get(key)
        if claim is None or not self._claims.would_replace(key) or not (address := self._routes.address_of(claim)):
            return False
        return not accepts(address, claim.port, _PROBE_TIMEOUT)

    def serve(self, key: Key) -> None:
        """Publish a claim, and return when its name has a certificate. This can take a minute.

        Raises:
            InProgress: it waits for its container.
            RuntimeError: it has failed. The message is for its customer.
        """
        name = key[1]
        blocker, is_lost = self.blocker_of(key)
        if blocker or (claim := self._claims.get(key)) is None:
            raise RuntimeError(blocker or f"{name} is not published")
        if is_lost and is_below(name, self._domain):
            raise RuntimeError(f"{name} has gone to another customer; choose another name")
        leads_here = is_below(name, self._domain) or self._verify_ownership(claim)
        if not self._routes.address_of(claim):
            self.sync()
        if not (address := self._routes.address_of(claim)):
            raise RuntimeError(f"the gateway cannot lead {name} into its network")
        if claim.state != "granted":
            self._grant(replace(claim, state="waiting"), address)
        if not self._caddy.has_certificate(name):
            self._refuse_hopeless_request(claim, leads_here=leads_here)
        self._request_certificate(name)

    def find_certificate_end(self, name: str) -> int:
        """Return when the certificate of a name ends, in Unix time; 0 unless it should have been renewed."""
        end = find_near_end(self._folder, name)
        return int(end.timestamp()) if end else 0

    def _refuse_hopeless_request(self, claim: Claim, *, leads_here: bool) -> None:
        """Raise if the authority would refuse a certificate. It allows a name only a few failures in an hour."""
        name = claim.route.name
        proof = self._proof_for(claim)
        if not leads_here:
            raise RuntimeError(f"{name} leads elsewhere; give it the address of {proof}")
        addresses = [] if is_below(name, self._domain) else find_foreign_ipv6(name, proof)
        if foreign := [each for each in addresses if not is_own_address(each)]:
            raise RuntimeError(f"{name} leads elsewhere over IPv6, to {foreign[0]}; remove that AAAA record")
        self._raise_if_refused(name)

    def _raise_if_refused(self, name: str) -> None:
        if reason := self._caddy.log.find_refusal(name, since=time.time() - REFUSAL_PAUSE):
            retry = f"the gateway asks again after {REFUSAL_PAUSE / 60:g} minutes"
            advice = f"{advise_on_refusal(reason)}; {retry}" if is_pause(reason) else retry
            raise RuntimeError(f"{name} has no certificate yet, as the authority says: {reason}; {advice}")

    def _problem_of(self, route: PublishedRoute, iprange: str) -> str:
        name = route.name
        label = route.name.removesuffix(f".{self._domain}")
        if not is_host_name(name):
            return f"{brief(name, 80)!r} is not a host name"
        if is_below(name, self._domain) and ("." in label or label.startswith(RESERVED_PREFIX)):
            return f"{name} cannot be published below {self._domain}; choose another name"
        with suppress(ValueError):
            if IPv4Address(route.address) in ip_network(iprange, strict=False) and 0 < route.port < 2**16:
                return ""
        return f"{name} leads to no port of an IPv4 address in its network"

    def _verify_ownership(self, claim: Claim) -> bool:
        """Raise unless DNS names the claim's customer as the domain's owner. Return whether the name points here."""
        name = claim.route.name
        started = time.monotonic()
        try:
            proof = find_proof(name, self._domain)
        except NoAnswer:
            if claim.state == "granted":
                return True
            raise
        with self._changing():
            if started > self._decided.get(name, -math.inf):
                self._decided[name] = started
                self._claims.set_owner(name, proof.customer)
        if proof.customer != claim.customer:
            record = f"make {name} or _owner.{name} a CNAME of {self._proof_for(claim)}"
            reason = "names another customer in DNS" if proof.customer else "needs a DNS record"
            raise RuntimeError(f"{name} {reason}: {record}")
        return proof.leads_here

    def _grant(self, claim: Claim, address: str) -> None:
        if self._claims.would_replace(claim.key) and not accepts(address, claim.port):
            name = claim.route.name
            port = claim.route.port
            raise InProgress(f"{name} stays with the earlier reservation until port {port} of this one answers")
        with self._changing():
            if self._claims.get(claim.key) != claim:  # the claim changed during the checks
                raise InProgress(f"publishing {claim.route.name}")
            self._claims.grant(claim)

    def _request_certificate(self, name: str) -> None:
        """Make a TLS handshake with Caddy, which makes it obtain or renew the certificate."""
        context = ssl.SSLContext(ssl.PROTOCOL_TLS_CLIENT)
        context.check_hostname = False
        context.verify_mode = ssl.CERT_NONE  # it is the machine's own Caddy
        address = (self._options and self._options.listen) or "127.0.0.1", 443
        deadline = time.monotonic() + _CADDY_TIMEOUT
        while True:
            try:
                with socket.create_connection(address, _CERTIFICATE_TIMEOUT) as connection:
                    context.wrap_socket(connection, server_hostname=name).close()
            except OSError as error:
                if not isinstance(error, ConnectionError | ssl.SSLEOFError) or time.monotonic() > deadline:
                    self._raise_if_refused(name)
                    advice = "the gateway retries, and its farmer finds the reason in Caddy's log"
                    raise RuntimeError(f"{name} has no certificate yet: {advice}") from error
                time.sleep(0.2)
            else:
                return

    def _proof_for(self, claim: Claim) -> str:
        return proof_of(int(claim.customer), self._domain)

    def _is_claimed(self, name: str) -> bool:
        return any(each.route.name == name for each in self._claims)

    def _is_blocked(self, name: str) -> bool:
        return any(is_below(name, each) for each in self._blocked)

    @contextmanager
    def _changing(self) -> Iterator[None]:
        """Lock the claims and the blocked names for a change, and sync the routes afterwards."""
        with self._lock:
            try:
                yield
            finally:
                self.generation += 1
            if self._options:
                closed = {each.port for each in self._claims if each.state == "lost" or self._is_blocked(each.key[1])}
                winners = {name: each for name, each in self._claims.winners().items() if each.port not in closed}
                self._routes.sync(self._claims, winners, closed)
        self._notify()

    def _read_blocked(self) -> frozenset[str]:
        try:
            lines = self._blocked_file.read_text("utf-8-sig", "replace").splitlines()
        except FileNotFoundError:
            return frozenset()
        entries = {word for line in lines for word in line.partition("#")[0].split()}
        return frozenset(filter(None, map(self._host_name_in, entries)))

    def _host_name_in(self, text: str) -> str:
        """Return the host name in a label, a name or a URL."""
        try:
            name = web_name(text.rpartition("://")[2].partition("/")[0].removeprefix("*."))
        except InputError as error:
            if text not in self._invalid_entries:
                logger.warning("%s: %s", self._blocked_file, error)
            self._invalid_entries.add(text)
            return ""
        return f"{name}.{self._domain}" if name and "." not in name else name

    def _supervise(self, options: GatewayOptions, closed: threading.Event) -> None:
        """Restart Caddy when it exits, is stuck or was upgraded, and apply the farmer's file ``blocked``."""
        last_warning = ""
        while not closed.is_set():
            try:
                if (blocked := self._read_blocked()) != self._blocked:
                    with self._changing():
                        self._blocked = blocked
                self._caddy.follow_upgrade(options)
                self._caddy.stop_if_stuck()
                self._restart_caddy()
                last_warning = ""
            except Exception as error:  # noqa: BLE001 - nothing may end this thread
                if last_warning != (last_warning := in_words(error)):
                    logger.warning("%s", last_warning)
            self._caddy.wait(_POLL_INTERVAL)

    def _restart_caddy(self) -> None:
        was_down = self._is_down
        try:
            self._caddy.ensure_running()
            self._is_down = False
        except Unavailable:
            self._is_down = True
            raise
        finally:
            if self._is_down != was_down:
                self.sync()
