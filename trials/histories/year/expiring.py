"""Compares suspensions, resumptions and the times of grace with the books of the trial."""

from histories.year.times import HOUR


class Expiring:
    """The part of the checks that is about grace periods."""

    def follow_suspended(self, order):
        """Check an order that is suspended while the clock is back before its end, as any change resumes it."""
        if any(order.ends[farmer] > self.year.now for farmer in order.grace.suspended):
            self.order(order)

    def check_suspended_orders(self):
        """Check all that is suspended before the clock goes back, so that no earlier change seems to resume it."""
        for order in self.year.orders.values():
            if order.grace.suspended:
                self.order(order)

    def follow_resumptions(self, order):
        """Enter what runs again after a change: an extension, or any other while the clock is back before its end."""
        farmers = order.grace.resume_parts(self.year.now)
        self.resumed += len(farmers)
        if farmers and not self.times.behind:
            self.met["a resumption"] += 1
            self.met["a resumption at only some farmers"] += bool(order.grace.suspended)
            self.met["a resumption with co-signers"] += bool(order.data.signing_request_provision.quorum_min)
            self.met["a resumption after a revision"] += order.changes.current.number > 1

    def check_grace(self, order, reply):
        """Check how long the grace period of an order is, when it begins, and when it ends."""
        grace = order.grace
        grace.keep_promises()
        status = reply.status
        begun = sum(entry.call == "suspended" for entry in reply.history)
        assert begun == grace.begun, f"it was suspended {begun} times instead of {grace.begun}"
        kept_until = min(map(grace.compute_deletion_time, order.running)) if grace.suspended else 0
        assert status.kept_until == kept_until, f"it is kept until {status.kept_until} instead of {kept_until}"
        if order.is_open:
            length = min(map(grace.compute_length, order.running or order.farmers))
            assert status.grace == length, f"it gets {status.grace} s of grace instead of {length}"
        if grace.suspended:
            warnings = [task.until for task in status.tasks if task.does == "end"]
            assert warnings == [kept_until], "its customer is not told when the data goes"
            self.met["grace for a quarter of the paid time"] += status.grace < grace.given
            self.met["grace for the time of a farm"] += status.grace == grace.given
            self.met["grace that waits for a farmer"] += bool(grace.suspended & {*order.awaited})
            self.met["grace with a lost node"] += any(map(grace.covers_node, order.lost))

    def check_suspension(self, workload, machine):
        """Check that a poll suspends exactly the containers that have expired, and none too early by the true time."""
        gwid = workload.workload_id
        order = self.year.order_of(gwid)
        wanted = order.changes.current.workloads.get(int(gwid.partition("-")[2]))
        is_suspended = workload.content.get("suspended", False)
        assert is_suspended == order.grace.stops_workload(wanted), f"{gwid} has suspended: {is_suspended}\n{order}"
        if is_suspended:
            assert machine.can_suspend, f"{gwid} is suspended on a node that cannot do that"
            assert self.times.now + HOUR >= order.ends[machine.farm.farmer.tid], f"{gwid} is paid for, and suspended"

    def check_containers(self, machine):
        """Check that a node that has polled keeps stopped what has expired, and nothing else."""
        for gwid, workload in machine.runs.items():
            order = self.year.order_of(gwid)
            if order.grace.stops_workload(workload):
                assert gwid in machine.suspended, f"{gwid} has expired, and runs on: {order}"
            else:
                assert gwid not in machine.suspended, f"{gwid} is paid for, and stays stopped: {order}"
