"""Suspends and resumes reservations, as a farmer's program does."""


def sign_suspension(world, reservation, purpose, farmer=None):
    """Return the arguments of `sign_suspend` or `sign_resume`."""
    farmer = farmer or world.frank
    number = len([entry for entry in world.status(reservation).suspensions if entry.farmer_tid == farmer.tid])
    arguments = {"reservation_id": reservation.id, "tid": farmer.tid}
    if purpose == "suspend":
        number += 1
        arguments["reason"] = "it sends <spam>"
    return arguments | {"signature": farmer.sign(reservation, purpose, number=number)}


def suspend(app, farmer=None):
    app.world.call("sign_suspend", **sign_suspension(app.world, app.reservation, "suspend", farmer))


def resume(app, farmer=None):
    app.world.call("sign_resume", **sign_suspension(app.world, app.reservation, "resume", farmer))
