"""Servers at which a client is a guest without a login, for tests that are not about who gets in."""

from dataclasses import replace


def opened(gedis):
    """Return options of the server, or an address, with `insecure`; those with `closed` stay as they are."""
    from workloadmanager.server import Gedis

    options = Gedis.of(gedis) if gedis else Gedis(listen=())
    return options if options.closed else replace(options, insecure=True)


def with_guests(settings):
    """Return the arguments of `start` so that its server is `opened`, if it has one."""
    if "gedis" not in settings and "http" not in settings:
        return settings
    return settings | {"gedis": opened(settings.get("gedis"))}
