"""Compares the versions, disks and room that the manager hands out and shows with the books of the trial."""

from histories.year.texts import Box, Disk, fields_of, of_kind, total
from histories.year.times import DAY

HOLD = 7 * DAY
_NAMES = {Box: "container", Disk: "disk"}


class Running:
    """The part of the checks that is about revisions."""

    def count(self, order):
        """Let a revision count in the books if it has all signatures."""
        changes, revision, old = order.changes, order.changes.waiting, order.changes.current.workloads
        obstacles = set(changes.obstacles(revision, self.year.machines)) if revision else ()
        spare = revision and not revision.added and changes.growing(revision, changes.size)
        touched = changes.settle(self.year.now, self.times.shown())
        if not touched:
            return
        assert not obstacles, f"{revision} has all signatures, though {obstacles}"
        self.met["at once in deploy"] += 1
        self.met["a revision that others signed"] += len(revision.agreed) > 1
        self.met["spare room is used again"] += bool(spare)
        self.met["room from two farmers"] += len(revision.given) > 1
        self.met["added room that waited"] += any(each.waited and each.farm for each in order.bills)
        for number, one in touched.items():
            action = "added" if number not in old else "changed" if number in revision.workloads else "removed"
            self.met[f"a {_NAMES[type(one)]} is {action}"] += 1

    def revisions(self, order, status):
        """Check which revision counts and which waits, and that each workload is as its node has reported."""
        changes, shown = order.changes, {int(each.workload_id.partition("-")[2]): each for each in status.workloads}
        expected = changes.current.number, changes.waiting.number if changes.waiting else 0
        assert (status.revision, status.waiting) == expected, f"{status.revision} counts, {status.waiting} waits"
        asks_farmer = any(task.does == "sign_change_paid" for task in status.tasks)
        assert changes.is_agreed or not asks_farmer, "a farmer is asked for room before the co-signers have agreed"
        assert changes.current.workloads.keys() <= shown.keys(), "a workload is gone that no revision has removed"
        if not order.running:
            return
        assert shown.keys() <= {*changes.current.workloads, *changes.removed}, "what is deleted is not forgotten"
        for number, one in changes.current.workloads.items():
            found, (version, word) = shown[number], order.reports.get(number, (0, ""))
            assert found.revision == changes.versions[number], f"{found} is of revision {changes.versions[number]}"
            if order.is_live(one.node) and order.gwid(number) not in order.tried:
                if version != found.revision or order.grace.awaits_report(number):
                    word = "pending"
                assert found.reverted == (word == "reverted"), f"{found} should be {word}"
                if word in ("ok", "reverted"):
                    assert found.offline != self._is_online(found.node_id), found
                    assert found.suspended == order.grace.stops_workload(one), found
                    word = "ok"
                assert str(found.status) == word, f"{found} should be {word}"

    def _is_online(self, node_id):
        (node,) = self.year.world.call("nodes_find", node_id=node_id).nodes
        return node.online

    def history(self, order):
        """Check what the manager says has become of each revision."""
        reply, changes = self.year.world.call("reservation_revisions", reservation_id=order.signed.id), order.changes
        assert (reply.next, reply.base) == (len(changes.revisions) + 1, changes.current.digest)
        for found, revision in zip(reply.revisions, changes.revisions, strict=True):
            has_counted = str(found.outcome) in ("starting", "unfinished", "ok", "reverted", "failed", "ended")
            assert revision.outcome == ("counted" if has_counted else found.outcome), f"{found} is {revision.outcome}"
            self.met[f"the outcome {found.outcome}"] += 1
        if all(map(changes.is_settled, changes.current.workloads)) and not changes.removed and not order.tried:
            is_whole = all(map(order.is_live, order.shares))
            outcome = reply.revisions[reply.current - 1].outcome
            is_switching = any(map(order.grace.awaits_report, changes.current.workloads))
            assert not is_whole or outcome == "ok" or (is_switching and outcome == "starting"), "all of it runs"

    def version(self, order, number, content):
        """Check that a node gets a workload as the text has it that everybody signed, and return it."""
        one = order.changes.current.workloads.get(number)
        assert one, f"workload {order.gwid(number)} is handed out, and is not in the text that counts"
        assert content.get("revision", {}).get("number", 1) == order.changes.versions[number]
        signed = fields_of(number, one)
        if isinstance(one, Box):
            assert content["flist"] == signed["flist"], f"nobody has signed {content}"
            assert {name: content["capacity"][name] for name in signed["capacity"]} == signed["capacity"]
            assert [each["mountpoint"] for each in content["volumes"]] == [f"/data{each}" for each in one.mounts]
        elif isinstance(one, Disk):
            assert content["size"] == one.size, f"nobody has signed {content}"
        return one

    def removal(self, order, number, machine):
        """Check that a disk which a revision removes was named, and that nothing on the machine still uses it."""
        if isinstance(order.changes.removed[number], Disk):
            assert number in order.changes.given_up, f"disk {order.gwid(number)} is deleted, and nobody has named it"
            for gwid, box in of_kind(Box, machine.runs).items():
                assert self.year.order_of(gwid) is not order or number not in box.mounts, f"{gwid} loses its disk"

    def room(self, machine):
        """Check a node that has reported all: it runs no more than was confirmed, and exactly that is reserved."""
        node, year, rooms, unsure = machine.node_id, self.year, [], []
        for order in (each for each in year.orders.values() if node in each.shares):
            changes = order.changes
            if order.state == "waiting":
                is_held = self.times.now + self.times.ahead < order.times.now + HOLD - order.times.late
                (rooms if is_held and not self.times.behind else unsure).append(changes.room(node))
            elif order.is_live(node):
                rooms.append(changes.room(node))
                is_covered = all(map(int.__le__, changes.size(node), changes.room(node), strict=False))
                assert is_covered, f"more runs on {node} than its farmer has confirmed: {order}"
        (found,) = (each.reserved for each in year.world.call("nodes_find").nodes if each.node_id == node)
        reserved = found.millicores, found.memory, found.hdd, found.ssd
        for least, each, most in zip(total(rooms), reserved, total(rooms + unsure), strict=True):
            assert least <= each <= most, f"{reserved} is reserved on {node}, instead of {rooms} and maybe {unsure}"
        self.met["the exact room"] += not unsure
