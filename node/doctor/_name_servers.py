"""The check of the name servers that containers use."""

import os
from collections.abc import Iterator

from ...host import Check, CheckState
from ..network._resolvers import choose_resolver, is_working, list_candidates


def check_name_servers(nameserver: str = "") -> Iterator[Check]:
    """Ask each name server of the machine, or the one that ``--nameserver`` names."""
    if os.geteuid():  # `examine` reports that
        return
    resolvers = list_candidates(nameserver)
    silent = [resolver for resolver in resolvers if not is_working(resolver)]
    sentence = f"no answer comes from the name server {' or '.join(silent)}"
    if not silent:
        yield Check("names", CheckState.ok, f"each name server answers: {', '.join(resolvers)}")
    elif silent == resolvers:
        advice = "repair it, or give apps another one with --nameserver ADDRESS"
        yield Check("names", CheckState.warning, f"{sentence}, and there is no other", advice)
    else:
        advice = "repair it, or take it out of the machine's network settings"
        yield Check("names", CheckState.warning, f"{sentence}; {choose_resolver(resolvers, silent)} works", advice)
