"""The configuration of a gateway's Caddy."""

from collections.abc import Iterator
from contextlib import suppress
from functools import partial
from pathlib import Path
from string import Template
from typing import Any

import msgspec

from ..system._process import run

LETS_ENCRYPT = "https://acme-v02.api.letsencrypt.org/directory"
_NO_IDLE_TIMEOUTS = "read_body_idle -1s\nwrite_idle -1s"  # uploads and streams can pause for any time

# A reload would close all WebSockets, so the configuration has no names: each request looks up NAME/ADDRESS:PORT.
# That file name is dialled as it is, which saves a regular expression per request.
CADDYFILE = Template(r"""
{
    admin off
    auto_https disable_redirects
    grace_period 5s
    $bind
    log {
        output file caddy.log {
            roll_size 5MiB
            roll_keep 1
        }
    }
    on_demand_tls {
        ask http://127.0.0.1:$ask/
    }
    cert_issuer acme {
        dir $acme
    }
    servers {
        protocols h1 h2
        max_header_size 1MiB
        timeouts {
            read_header 10s
            $idle
        }
    }
    servers $listen:443 {
        protocols h1 h2
        max_header_size 1MiB
        strict_sni_host on
        timeouts {
            read_header 10s
            $idle
        }
    }
}

(to_container) {
    header_up X-Real-IP {remote_host}
    header_up X-Forwarded-Port 443
    header_up -Forwarded
    # Some servers read X_Real_IP as X-Real-IP.
    header_up -*_*
    transport http {
        dial_timeout 3s
        compression off
    }
}

(error_pages) {
    @down expression {http.error.status_code} >= 500
    header @down Retry-After 10
    respond @down "This site does not answer at the moment. Please try again soon." 503
    respond "Nothing is published under this name." {http.error.status_code}
}

http://127.0.0.1:$ask {
    bind 127.0.0.1
    @published {
        vars_regexp {query.domain} ^[a-z0-9][a-z0-9.-]*$$
        file {
            root $names
            try_files /{query.domain}/* /{query.domain}/*
        }
    }
    respond @published 200
    respond 404
}

http:// {
    redir https://{host}{uri} 308
}

https:// {
    tls {
        on_demand
    }
    # The name becomes a path. It equals Host, and Caddy cannot list the folder, so only a slash could do harm.
    @path header Host */*
    error @path 404
    @published file {
        root $names/{http.request.tls.server_name}
        # Twice, as the file can be renamed during a lookup.
        try_files /* /* =404
    }
    reverse_proxy @published tcp{file_match.relative} {
        import to_container
    }
    handle_errors {
        # A read waits while its container is replaced. Caddy 2.6 would repeat other requests without their bodies.
        @waits {
            expression {http.error.status_code} >= 500
            method GET HEAD
            header !Content-Length
            # The errors of the farmer's own sites come here too.
            vars_regexp {file_match.relative} ^/
        }
        route {
            reverse_proxy @waits unix/retry.sock {
                import to_container
                header_up Gateway-Name {http.request.tls.server_name}
                header_up Gateway-Waited {http.request.duration_ms}
                lb_try_duration 1m
                lb_try_interval 500ms
                lb_retry_match {
                    method GET HEAD
                }
            }
            import error_pages
        }
    }
}

# Each retry passes this server, which looks the name up again: a move gives it another address.
http://:1 {
    bind unix/retry.sock
    @published file {
        root $names/{header.Gateway-Name}
        try_files /* /* =404
    }
    reverse_proxy @published tcp{file_match.relative} {
        header_up X-Forwarded-For {header.X-Real-IP}
        header_up X-Forwarded-Host {hostport}
        header_up X-Forwarded-Proto https
        header_up -Gateway-Name
        header_up -Gateway-Waited
        # The old address is silent, so a long attempt would prolong the downtime.
        transport http {
            dial_timeout 1s
            compression off
        }
    }
    handle_errors {
        @again expression {http.error.status_code} >= 500 && double({header.Gateway-Waited}) < 20000.0
        route {
            abort @again
            import error_pages
        }
    }
}

import /proc/self/cwd/sites/*.caddy
""")


class GatewayOptions(msgspec.Struct, frozen=True):
    """The farmer's settings for an HTTPS gateway, such as its domain, which go into the Caddyfile as they are."""

    domain: str  # names are published below it
    listen: str = ""  # the IPv4 address to listen at; by default all addresses
    acme: str = LETS_ENCRYPT  # the ACME directory of the certificate authority
    name_price: str = ""  # of a name for 30 days, in the currency of the farm


def adapt(folder: Path, options: GatewayOptions, names: Path, ask_port: int) -> str:
    """Return Caddy's JSON configuration, with the farmer's own sites. Raise `RuntimeError` if they are invalid."""
    bind = options.listen and f"default_bind {options.listen}"
    write = partial(
        CADDYFILE.substitute, bind=bind, listen=options.listen, acme=options.acme, names=names, ask=ask_port
    )
    convert = partial(run, "env", "--chdir", folder, "caddy", "adapt", "--adapter=caddyfile", "--config=/dev/stdin")
    with suppress(RuntimeError):  # an older Caddy has neither these timeouts nor their options
        return convert(stdin=write(idle=_NO_IDLE_TIMEOUTS))
    try:
        return convert(stdin=write(idle=""))
    except RuntimeError as error:
        raise RuntimeError(str(error).replace("/proc/self/cwd", str(folder))) from error


def hosts_in(configuration: dict[str, Any]) -> Iterator[str]:
    """Yield the names of the farmer's own sites."""
    for server in configuration["apps"]["http"]["servers"].values():
        for route in server.get("routes", ()) if any(each.endswith(":443") for each in server["listen"]) else ():
            yield from (host.lower() for match in route.get("match", ()) for host in match.get("host", ()))
