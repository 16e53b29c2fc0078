"""Lets an app expire, and extends it again."""

from support.money import DAY


def list_queue(app):
    """Return what the node is told, by workload number."""
    told = {}
    for number, workload in app.queued().items():
        told[number] = "suspend" if workload.content.get("suspended") else "run"
        if workload.to_delete:
            told[number] = "delete"
    return told


def expire(app, days_ago=0):
    app.world.clock.now = app.status().ends
    app.work()
    for _ in range(days_ago):
        app.world.clock.now += DAY
        app.work()


def ask(app, days):
    app.world.answer("extend", app.reservation, app.world.alice, until=app.status().ends + days * DAY)


def confirm(app):
    app.world.answer("extend-paid", app.reservation, app.world.frank, until=app.status().asked)
