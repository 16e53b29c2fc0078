"""``workloadmanager serve``: the workload manager as a service, for nodes and other processes."""

from __future__ import annotations

import os
import shlex
import sys
from collections.abc import Callable, Iterator
from dataclasses import replace
from enum import StrEnum
from functools import partial
from inspect import Parameter, signature
from pathlib import Path
from typing import Annotated, Any
from urllib.parse import urlsplit

import typer
from typer import Option

from ....common.configuration import OPTIONS, Configuration
from ....errors import WorkloadManagerError, printable
from ..._command import REFUSED, CommandLineError, command
from ..._lazy import address, server
from ..._session import Session
from ..._text import Style, is_journal, paint

TRY = "tfgrid.workloads.workload_manager.reservation_list '{}'"
ANYWHERE = {"0.0.0.0": "127.0.0.1", "::": "::1"}  # noqa: S104 - a client on this machine uses the second
METAVARS = {"texts": "ADDRESS", "file": "FILE", "folders": "FOLDER", "flag": None}
"""The values of options in their help, by kind. For others, it is the last word of their name."""
EASIEST = ("tcp", "unix", "tls")  # the schemes, the easiest for redis-cli first


def _option(name: str, help_text: str, metavar: str | None) -> Any:  # noqa: ANN401 - typer's is private
    """Return an option, which can also be set by an environment variable."""
    flag = f"--{name.replace('_', '-')}"
    variable = f"WORKLOADMANAGER_{name.upper()}"
    return Option(flag, metavar=metavar, help=help_text, envvar=variable, show_envvar=False)


def _take_configuration(function: Callable[..., None]) -> Callable[..., None]:
    """Let a command take each option of the configuration that the command line has."""
    own = signature(function, eval_str=True)
    parameters = [parameter for parameter in own.parameters.values() if parameter.kind is not Parameter.VAR_KEYWORD]
    for name, option in OPTIONS.items():
        if option.help:
            choice = StrEnum(name, [*option.choices]) if option.choices else str
            kind: Any = bool if option.takes == "flag" else list[str] if option.has_several else choice
            help_text = f"{option.help}; can be repeated." if option.has_several else f"{option.help}."
            metavar = METAVARS.get(option.takes, name.rpartition("_")[2].upper())
            typed = Annotated[kind, _option(name, help_text, metavar)]
            default = False if kind is bool else None
            parameters.append(Parameter(name, Parameter.KEYWORD_ONLY, default=default, annotation=typed))
    function.__signature__ = own.replace(parameters=parameters)  # type: ignore[attr-defined]
    function.__annotations__ = {parameter.name: parameter.annotation for parameter in parameters}
    return function


@command(
    "serve",
    "",
    "--listen tcp://127.0.0.1:8901 --listen unix:///run/workloadmanager/gedis.sock",
    "--http 127.0.0.1:8900",
    "--config /etc/workloadmanager/serve.toml --check-config",
    "--config /etc/workloadmanager/serve.toml --check-config --notify mail",
    shared=("store", "config", "settings", "as_json"),
)
@_take_configuration
def serve(
    session: Session,
    *,
    check_config: Annotated[bool, Option("--check-config", help="Check the configuration, and start nothing.")] = False,
    notify: Annotated[
        str,
        Option(metavar="NAME", help="With --check-config, send a test message through a service, as mail or ntfy:bob."),
    ] = "",
    **given: Any,  # noqa: ANN401 - the options of the configuration
) -> None:
    """Serve nodes and other programs over the Redis protocol and HTTP.

    By default, it listens only on this machine, and other users have to log in. SIGTERM or Ctrl-C shuts the server
    down gracefully; a second one ends it at once. The log goes to stderr.
    """
    import logging

    config = session.given("config")
    configuration, problems = (Configuration(), []) if config is None else server.read_configuration(config)
    sources = {flag: session.get_parameter_source(flag) for flag in ("insecure", "closed")}
    typed = {flag: source is not None and source.name == "COMMANDLINE" for flag, source in sources.items()}
    if any(typed.values()):  # a flag on the command line wins over a variable for the other
        given |= typed
    given |= {"store": session.given("store"), "settings": session.typed_settings()}
    configuration = configuration.with_options(given)
    if check_config:
        checked = server.check(configuration, problems)
        if notify:
            server.send_test_message(checked.http, notify)
        session.say({"fine": True}, f"The configuration is valid{', and a test message was sent' if notify else ''}.")
        return
    if notify:
        raise CommandLineError("--notify needs --check-config")
    with server.logging_to(form=configuration.log_format, level=configuration.log_level):
        try:
            server.serve(server.check(configuration, problems), partial(_announce, session, configuration))
        except WorkloadManagerError as error:
            if configuration.log_format != "json":
                raise
            logging.getLogger(__name__).error("%s", error, extra={"error": error.as_dict()})
            raise typer.Exit(REFUSED) from error


def _announce(session: Session, configuration: Configuration, ready: server.ReadyService) -> None:
    """Print the addresses of the service, and what to type next."""
    gedis, http = (
        [{"address": str(address), "open": is_open} for address, is_open in found]
        for found in (ready.addresses, ready.http)
    )
    document: dict[str, Any] = {"addresses": gedis, "store": ready.store, "process": os.getpid()}
    document |= {name: found for name, found in (("http", http), ("metrics", list(ready.metrics))) if found}
    document |= {"secret_file": ready.secret_file} if ready.secret_file else {}
    lines = [paint(Style.HEADING, f"Serving {printable(ready.store)}")]
    lines += (f"  {paint(Style.NAME, printable(url))}  {paint(Style.DIM, how)}" for url, how, _ in ready.described())
    if not is_journal():
        first, *more = _first_steps(ready, configuration)
        lines += (f"{paint(Style.DIM, 'Next')}  {first}", *(f"      {each}" for each in more))
        lines.append(f"{paint(Style.DIM, 'Stop')}  Ctrl-C, or kill {os.getpid()}")
    session.result(document, "\n".join(lines))


def _first_steps(ready: server.ReadyService, configuration: Configuration) -> Iterator[str]:
    """Yield commands that work at the easiest address. If all are closed, say how others and the operator get in."""
    gedis, http = ([(at, is_open or at in ready.own) for at, is_open in each] for each in (ready.addresses, ready.http))
    easiest, is_open = min(gedis, key=lambda each: (not each[1], EASIEST.index(each[0].scheme)))
    first = _reached(easiest)
    name = urlsplit(configuration.url).hostname
    webs = sorted(http, key=lambda each: not each[1])[:1]
    secret = f"$(cat {shlex.quote(ready.secret_file)})"
    if is_open:
        login = f'REDISCLI_AUTH="{secret}" ' if easiest in ready.own else ""
        yield f"{login}redis-cli {_redis_cli(first)} {TRY}"
        yield f"workloadmanager reservation list --connect {shlex.quote(str(first))}"
    for web, has_guests in webs:
        if web in ready.own:  # unlike in curl's arguments, other users cannot read it in a pipe
            yield f'echo "Authorization: Bearer {secret}" | curl --header @- {web}/api/v2/reservations'
            yield _describe_link(f"{web}/login#secret=", ready.secret_file)
        elif has_guests:
            yield f"curl {_reached(web)}/api/v2/reservations"
        else:
            yield f"Hand out {configuration.url or _reached(web)}: there people join, order, and offer machines."
    if is_open:
        return
    url = shlex.quote(str(replace(easiest, host=name) if name and easiest.host in ANYWHERE else first))
    if not webs:
        yield f"People join with: workloadmanager user add NAME --connect {url}"
    if ready.has_operator:
        yield f"You log in with: workloadmanager login {url} --operator"
    else:
        yield "Nobody can log in as the operator. For a file of --secrets: workloadmanager key secret operator"


def _describe_link(start: str, secret_file: str) -> str:
    """Return the link for the user's browser. Others may read a file with the output, so that gets no secret."""
    if sys.stdout.isatty():
        return f"Open {start}{Path(secret_file).read_text('ascii').strip()}"
    return f'echo "Open {start}$(cat {shlex.quote(secret_file)})"'


def _reached(address: address.Address) -> address.Address:
    """Return the local address of a server that listens on all addresses."""
    return replace(address, host=ANYWHERE.get(address.host, address.host))


def _redis_cli(address: address.Address) -> str:
    if address.scheme == "unix":
        return f"-s {shlex.quote(address.path)}"
    named = "" if address.host == "127.0.0.1" else f"-h {address.host} "
    return f"{'--tls ' if address.scheme == 'tls' else ''}{named}-p {address.port}"
