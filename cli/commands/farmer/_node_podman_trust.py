"""``workloadmanager node podman`` and ``trust``, with which root looks after the node of this machine."""

import os
import re
import sys
from typing import Annotated

from typer import Argument, Exit, Option, confirm

from ....errors import InputError, printable
from ..._command import command
from ..._session import Session
from ._node_options import NODE_FOLDER, NodeFolder
from ._sudo import make_root_refusal, needing_root

NEW_KEY = "The new key, as the customer told it; then nothing is asked. By default the one that the node has refused."


@command("node podman", "-- ps", "--data-dir /srv/node -- images", shared=())
def podman(
    session: Session,  # noqa: ARG001 - every command gets it
    arguments: Annotated[list[str], Argument(metavar="-- ARGS", help="The arguments for podman.")],
    *,
    folder: NodeFolder = NODE_FOLDER,
) -> None:
    """Run podman on the containers and images of this node, which `podman` alone does not see."""
    from ....node import run_podman

    if os.geteuid():
        raise make_root_refusal("see the containers of a node")
    raise Exit(run_podman(folder, arguments))


@command("node trust", "7", "alice --public-key 3b6a27bc…", shared=("as_json",))
def trust(
    session: Session,
    customer: Annotated[str, Argument(metavar="CUSTOMER", help="The customer's threebot id or name.")],
    *,
    public_key: Annotated[str, Option(metavar="HEX", help=NEW_KEY)] = "",
    folder: NodeFolder = NODE_FOLDER,
) -> None:
    """Give a customer's volumes and secrets on this node to a new key, as the old one is lost.

    It shows both keys, and asks. Compare the new one with what the customer tells you, and not by way of the server.
    The node can go on running: it starts what it has refused by itself.
    """
    from ....node.trust._verify import known_customer, trust_key

    with needing_root("change the keys that a node trusts"):
        known = known_customer(folder, customer)
    who = f"{printable(known.name)} ({known.tid})"
    new = "".join(public_key.split()).lower() or known.offered
    if not new:
        raise InputError(f"the node has refused no key of {who}; name the new one with --public-key")
    if not re.fullmatch("[0-9a-f]{64}", new):
        raise InputError("must be hex text of 64 digits, as `workloadmanager key list` shows it", path="--public-key")
    session.note(f"Customer:  {who}")
    session.note(f"Known key: {known.key or 'none could be verified'}")
    session.note(f"New key:   {new}")
    if known.offered not in ("", new):
        session.note(f"Warning: the server has offered another one: {known.offered}")
    if not public_key:
        if session.as_json or not sys.stdin.isatty():
            raise InputError(
                "there is no terminal to ask at: name the key that the customer told you with --public-key"
            )
        if not confirm("Has the customer told you this key? It gets all their data on this node."):
            session.note("Nothing is changed.")
            raise Exit(1)
    trust_key(folder, known.tid, new)
    session.say({"tid": known.tid, "public_key": new}, f"This node trusts the new key of {who}.")
