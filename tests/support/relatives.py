"""The store and the successor of a `BackedUpApp`."""

from support.backups import REPOSITORY
from support.money import DAY
from support.sites import offer_gateway, site, website


def add_store(world, days):
    """Deploy the store `vault`, at the address to which the app sends its backups."""
    offer_gateway(world, world.south)
    host = REPOSITORY.split("/")[2]
    data = website(world, site(world, host), name="vault", expiration_reservation=world.clock.now + days * DAY)
    data["containers"][0]["environment"] = {"BACKUP_REPOSITORIES": ""}
    world.sign(world.register_signed(data), "farmer", world.frank, world.grace)


def replace(app):
    """Stop an app, and deploy a reservation of 90 days that replaces it."""
    world = app.world
    app.change(app.with_options(stopped=True))
    app.work()
    world.bring("deploy", world.order(name="app", replaces=app.id, expiration_reservation=world.clock.now + 90 * DAY))
