"""Starts polls that wait for work."""

from support.world import node

from workloadmanager.actors import Request

SOON = 10  # seconds; far below the minute that the polls ask for


def start_poll(world, machine, **arguments):
    """Return the future of a poll that waits by now."""
    message = Request({"wait": 60, **arguments}, node(machine))
    answer = world.manager.actors["workloads_list"].ask(message, block=False)
    world.call("workloads_list", node_id="another")  # the actor is free, and has handled the first
    return answer


def waiting(world):
    """How many polls wait."""
    return world.manager._runtime.context.meters.polls.waiting
