"""The checks of ``node doctor`` for a gateway: Caddy, ports 80 and 443, and the wildcard DNS record."""

import os
import re
from collections.abc import Iterator
from pathlib import Path
from secrets import token_hex
from shutil import which

from ...host import Check, CheckState
from ..gateway._caddy import FREE_PORTS, INSTALL, PORTS, find_caddy, is_own_address, port_problem, read_setup
from ..gateway._caddy_log import CaddyLog, advise_on_refusal, is_pause
from ..gateway._caddyfile import GatewayOptions, adapt
from ..gateway._certificates import find_expiring
from ..gateway._dns import NoAnswer, look_up
from ..system._process import run

OK, WARNING, WRONG = CheckState

_MIN_CADDY_VERSION = (2, 6)


def examine_gateway(node_folder: Path, options: GatewayOptions | None = None) -> Iterator[Check]:
    """Check a gateway's options, by default those that the node last ran with. Yield nothing for other nodes."""
    if os.geteuid():  # `examine` reports that
        return
    folder = node_folder.resolve() / "gateway"
    setup = read_setup(folder)
    if (options := options or (setup.options if setup else None)) is None:
        return
    yield (caddy := _caddy())
    if caddy.state == OK and any(folder.glob("sites/*.caddy")):
        yield _sites(folder, options)
    own = setup.options.listen if setup and find_caddy(folder) else None
    yield (ports := _ports(options.listen, own))
    if setup and own is None and ports.state == OK:
        yield Check("gateway", WARNING, "the gateway's Caddy does not run", "start the node, which starts Caddy")
    yield _dns(options)
    for name, end in find_expiring(folder).items():
        sentence = f"the certificate of {name} was not renewed, and is valid until {end:%Y-%m-%d %H:%M} UTC"
        advice = f"check its DNS record and TCP 80 and 443, and read {folder}/caddy/caddy.log"
        if reason := CaddyLog(folder / "caddy").find_refusal(name, since=0):
            sentence += f"; the authority says: {reason}"
            advice = advise_on_refusal(reason) if is_pause(reason) else advice
        yield Check("certificate", WARNING, sentence, advice)


def _dns(options: GatewayOptions) -> Check:
    """Check that the wildcard record of the domain points to this machine."""
    record = f"*.{options.domain}"
    here = options.listen or "this machine"
    advice = f"add an A record for {record} with the public address of {here}"
    try:
        addresses = look_up(f"check-{token_hex(4)}.{options.domain}").addresses
    except NoAnswer:
        return Check("dns", WRONG, f"DNS gives no answer for {record}", "check /etc/resolv.conf and the name servers")
    if not addresses:
        return Check("dns", WRONG, f"{record} has no address in DNS", advice)
    if others := [each for each in addresses if not is_own_address(each) or options.listen not in ("", each)]:
        forwarded = "unless a router forwards TCP 80 and 443 from there"
        return Check("dns", WARNING, f"{record} leads to {others[0]}, and not to {here}", f"{advice}, {forwarded}")
    return Check("dns", OK, f"{record} leads to {here}")


def _caddy() -> Check:
    if not which("caddy"):
        return Check("caddy", WRONG, "not installed: caddy", INSTALL)
    advice = f"install {'.'.join(map(str, _MIN_CADDY_VERSION))} or newer, which Debian 12 has"
    try:
        found = re.search(r"([0-9]+)\.([0-9]+)\S*", run("caddy", "version"))
    except RuntimeError as error:
        return Check("caddy", WRONG, f"caddy does not tell its version: {error}", advice)
    if found and (int(found[1]), int(found[2])) < _MIN_CADDY_VERSION:
        return Check("caddy", WRONG, f"caddy has version {found[0]}", advice)
    return Check("caddy", OK, f"caddy has version {found[0]}" if found else "caddy is installed")


def _sites(folder: Path, options: GatewayOptions) -> Check:
    try:
        adapt(folder, options, Path("/nonexistent"), 1)
    except RuntimeError as error:
        return Check("sites", WRONG, f"caddy refuses your sites: {error}", f"correct {folder}/sites")
    return Check("sites", OK, f"caddy accepts your sites in {folder}/sites")


def _ports(listen: str, own: str | None) -> Check:
    """Check that ports 80 and 443 are available. ``own`` is the address of the gateway's Caddy, if that runs."""
    if listen and not is_own_address(listen):
        return Check("ports", WRONG, f"{listen} is no address of this machine", "correct --gateway-listen")
    if own is not None and (own == listen or not (own and listen)):
        return Check("ports", OK, "the gateway's Caddy has TCP ports 80 and 443")
    if problem := next(filter(None, (port_problem(listen, port) for port in PORTS)), ""):
        return Check("ports", WRONG, problem, FREE_PORTS)
    return Check("ports", OK, "TCP ports 80 and 443 are free")
