"""Grants for the log of a container, as the page of an app signs them."""

import json

from .revisions import FEATURES, App, offer_change

RECIPIENT = "09" + "00" * 31
"""A valid public key of X25519."""


def live_app(world):
    """An app whose node answers grants."""
    app = App(world)
    offer_change(world, world.north, [*FEATURES, "live"])
    return app


def signed_grant(world, gwid, signer=None, **fields):
    """The arguments ``grant`` and ``signature``, by default from alice for the node north."""
    usual = {"node_id": world.north.node_id, "gwid": gwid, "expires": world.clock.now + 600, "key": RECIPIENT}
    grant = json.dumps(usual | fields)
    signature = (signer or world.alice).key.sign_bytes(f"tfgrid.tools/1 grant\n{grant}".encode())
    return {"grant": grant, "signature": signature.hex()}
