"""How customers, co-signers and farmers change what runs. What the manager takes goes into the books."""

import json
from dataclasses import replace

from histories.year.revisions import Revision
from histories.year.texts import BROKEN, Box, Disk, data_of, edited, of_kind
from histories.year.times import DAY
from support.world import OPERATOR

from workloadmanager.errors import Conflict, InputError
from workloadmanager.signing import sign

MAX_REVISIONS = 40
"""Of one order: the manager keeps all of them, and each container has an address."""


class Changing:
    """The part of a year that is about revisions."""

    # What happens by chance

    def change(self):
        """Let a customer edit her order; often all others sign at once, and often she goes on editing."""
        order = self._changeable()
        while order and self.propose(order, self.draft(order)):
            if self.happens(0.6):
                self.hurry(order)
            if self.happens(0.4):
                self.poll_for(order)
            if self.happens(0.65):
                break

    def change_at_two_computers(self):
        """Let a customer write two revisions of one text. The second is refused, also with the next number."""
        if order := self._changeable():
            first, second = self.draft(order), self.draft(order)
            if first.text != second.text and self.propose(order, first):
                self.hurry(order)
                self.propose(order, second)
                self.propose(order, self.write(order, second.workloads, base=second.base))

    def replay(self):
        """Send a revision again, and a signature for it. Neither changes anything, whatever has become of it."""
        if order := self.any_order(lambda each: each.changes.revisions[1:]):
            self._send_again(order, self.random.choice(order.changes.revisions[1:]))

    def sign_out_of_turn(self):
        """Let a co-signer sign a revision that no longer waits, or somebody who has no say the one that does."""
        if order := self.any_order(lambda each: each.changes.waiting):
            signers, changes = _signers(order), order.changes
            tid = self.random.choice(list(self.people))
            number = changes.waiting.number - (tid in signers)
            if tid != order.customer.tid and number > 1:
                self.attempt(lambda: self.answer(order, "change", tid, number))
                self.met["a signature for an earlier revision" if tid in signers else "a stranger signs"] += 1
                self.audit.order(order)

    def take_back(self, order=None):
        """Let a customer take back the revision that waits, by one that touches nothing."""
        if order := order or self.any_order(lambda each: each.changes.waiting):
            revision = order.changes.waiting
            self.met["a revision is taken back"] += self.propose(order, self.write(order))
            self._send_again(order, revision)

    def go_back(self):
        """Let a customer sign the containers of an earlier revision again."""
        if order := self.any_order(lambda each: each.running and each.changes.current.number > 1):
            now = order.changes.current.workloads
            earlier = self.random.choice([each for each in order.changes.revisions if each.outcome == "counted"])
            boxes = of_kind(Box, earlier.workloads).items()
            old = {number: box for number, box in boxes if number in now and {*box.mounts} <= now.keys()}
            mounts = [each for box in of_kind(Box, now | old).values() for each in box.mounts]
            if len(mounts) == len({*mounts}):
                old = {number: box._replace(attempt=now[number].attempt) for number, box in old.items()}
                self.propose(order, self.write(order, now | old))
                self.hurry(order)

    def shrink(self):
        """Let a customer make her containers as small as can be, and then go back, or extend the order."""
        if order := self._changeable():
            large = order.changes.current.workloads
            small = {number: box._replace(cores=250, memory=300) for number, box in of_kind(Box, large).items()}
            self.propose(order, self.write(order, large | small))
            self.hurry(order)
            if order.running and self.happens(0.4):
                self.ask(order, 10 * DAY)
            self.propose(order, self.write(order, large))
            self.hurry(order)

    def finish_a_revision(self):
        """Let those who are awake sign a revision that has waited."""
        if order := self.any_order(lambda each: each.changes.waiting):
            self.hurry(order)

    def remove_a_disk(self):
        """Let a customer take the mounts of a disk away, at times with an image that fails, and then the disk."""
        if not (order := self.any_order(lambda each: each.running and _spare_disks(each))):
            return
        number, workloads = self.random.choice(_spare_disks(order)), order.changes.current.workloads
        for each, box in of_kind(Box, workloads).items():
            if number in box.mounts:
                without = box._replace(mounts=(), image=self.random.choice([BROKEN, "nginx"]))
                at_once = {other: one for other, one in (workloads | {each: without}).items() if other != number}
                self.poll_for(order)
                self.propose(order, self.write(order, at_once))
                self.propose(order, self.write(order, workloads | {each: without}))
                self.hurry(order)
                self.poll_for(order)
        left = {each: one for each, one in order.changes.current.workloads.items() if each != number}
        if not any(number in box.mounts for box in of_kind(Box, left).values()):
            self.propose(order, self.write(order, left, forgets=True))
            self.propose(order, self.write(order, left))
            self.hurry(order)

    def ask_for_room(self):
        """Let a customer pay for larger disks. That can wait, or be declined, replaced or deleted before it counts."""

        def is_wanted(order):
            is_trusted = all(order.customer.tid in self.farms[each.farm].trusted for each in order.shares.values())
            return all(map(order.is_live, order.shares)) and order.has_price and not (order.unanswered or is_trusted)

        if not (order := self.any_order(is_wanted)):
            return
        changes, workloads = order.changes, order.changes.current.workloads
        disks = {number: disk._replace(size=disk.size + 20) for number, disk in of_kind(Disk, workloads).items()}
        if not self.propose(order, self.write(order, workloads | disks)):
            return
        for tid in filter(self.is_awake, _signers(order)):
            if changes.waiting and not changes.is_agreed and tid not in changes.waiting.agreed:
                self.sign_revision(order, "sign_change", tid)
        if changes.awaited[1:]:
            self.sign_revision(order, "sign_change_paid", changes.awaited[0])
        if changes.awaited:
            self._thwart(order, changes.awaited[0], changes.waiting.number)

    def _thwart(self, order, farmer, number):
        """Let a revision wait, or come to nothing. Then its farmer finds the money for it."""
        ways = {"decline": 2, "replace": 1, "delete": 1, "delete and poll": 1.5, "wait": 3}
        way = min(ways, key=lambda each: self.met[f"asked room: {each}"] / ways[each])
        self.met[f"asked room: {way}"] += 1
        if way == "wait":
            return
        if way == "decline":
            self.answer(order, "decline", farmer, number)
            order.changes.close("declined")
        elif way == "replace":
            self.take_back(order)
        else:
            self.world.call("sign_delete", caller=OPERATOR, reservation_id=order.signed.id)
            self.end(order, "operator")
        if way == "delete and poll":
            self.poll_for(order)
        self.confirm(order, farmer, 0, number)

    def extend_what_changes(self):
        """Let a customer ask for an extension while a revision waits, or of an order that has changed its size."""

        def is_wanted(order):
            changes = order.changes
            return order.running and (changes.waiting or any(changes.size(n) != changes.room(n) for n in changes.held))

        if order := self.any_order(is_wanted):
            self.ask(order, 10 * DAY)
            if self.happens(0.4):
                self.propose(order, self.draft(order))
            if self.happens(0.7):
                self.hurry(order)

    def report_late(self):
        """Let a node's report on an earlier version arrive, while the next version is queued."""
        late = [
            (machine, gwid)
            for machine in self.machines.values()
            for gwid, (number, _) in machine.tried.items()
            if not machine.is_lost and gwid in machine.runs and number < self.order_of(gwid).version_of(gwid)
        ]
        for machine, gwid in self.random.sample(late, min(len(late), 2)):
            self.attempt(lambda machine=machine, gwid=gwid: machine.report(gwid, "ok", message="late"))
            self.met["a late report of an earlier version"] += 1
            self.audit.order(self.order_of(gwid))

    # What people do

    def draft(self, order):
        """Write the next revision, with an edit or two. Its customer can forget a disk, or use an old id."""
        changes = order.changes
        workloads, new_id = changes.current.workloads, max(max(each.workloads) for each in changes.revisions) + 1
        unused = sorted(changes.versions.keys() - workloads.keys())
        for more in range(self.random.choice([1, 1, 2, 3])):
            is_old = unused and not more and self.happens(0.15)
            workloads = edited(self.random, workloads, unused[0] if is_old else new_id + more) or workloads
        return self.write(order, workloads, forgets=self.happens(0.2))

    def write(self, order, workloads=None, *, base="", forgets=False):
        """Write the text of the next revision; by default it touches nothing."""
        changes, old = order.changes, order.changes.current.workloads
        workloads = workloads or old
        gone = () if forgets else tuple(of_kind(Disk, old).keys() - workloads.keys())
        revision = Revision(len(changes.revisions) + 1, "", workloads, base or changes.current.digest, gone)
        heading = {"revision": revision.number, "base": revision.base, "delete_data": gone}
        return replace(revision, text=json.dumps(order.frame | data_of(workloads) | heading))

    def propose(self, order, revision):
        """Send a revision, and return whether it is taken. It has to be, unless the manual says why not."""
        changes = order.changes
        self.audit.order(order)
        objections = set(changes.objections(revision, self.machines, max(self.now, self.times.shown())))
        try:
            self._send(order, revision)
        except (Conflict, InputError) as error:
            if not (objections or changes.may_be_refused(revision)):
                error.add_note(f"nothing speaks against {revision}\n{order}")
                raise
            self.met.update(f"refused: {each}" for each in objections if len(objections) == 1)
            return False
        assert not objections, f"{revision} is taken, though {objections}\n{order}"
        changes.propose(revision, self.machines, self.now, self.times.shown())
        self._settled(order)
        return True

    def sign_revision(self, order, does, tid):
        """Sign the revision that waits, as the manager asks. Its customer takes one back that cannot count."""
        changes, revision = order.changes, order.changes.waiting
        assert revision, f"no revision waits for {tid}: {order}"
        is_blocked = any(changes.obstacles(revision, self.machines)) or changes.may_be_refused(revision)
        try:
            if does == "sign_change":
                self.answer(order, "change", tid, revision.number)
                revision.agreed.add(tid)
            else:
                assert tid in changes.awaited, f"{revision} does not wait for farmer {tid}"
                self.confirm(order, tid, 0, revision.number)
        except (Conflict, InputError) as error:
            if not is_blocked:
                error.add_note(f"{tid} was asked for {does} of {order}")
                raise
            self.met["a revision cannot count any more"] += 1
            self.take_back(order)
        self._settled(order)

    def answer(self, order, purpose, tid, number):
        """Sign a revision as a co-signer or a farmer."""
        text, about = order.changes.revisions[number - 1].text, {"reservation_id": order.signed.id, "tid": tid}
        call, which = f"sign_{purpose.replace('-', '_')}", "revision" if purpose == "decline" else "number"
        signature = sign(self.people[tid].key, purpose, json=text, number=number, **about)
        before = self.world.state(order.signed)
        self.world.call(call, signature=signature, **about, **{which: number})
        self.met[f"{call} in {before}"] += 1

    def repair(self, order, number):
        """Give a container that does not start, or went back, an image that works."""
        workloads = order.changes.current.workloads
        box = workloads[number]._replace(image=f"nginx:{self.random.randrange(1000, 2000)}")
        if len(order.changes.revisions) < 2 * MAX_REVISIONS:
            self.propose(order, self.write(order, workloads | {number: box}))

    def poll_for(self, order):
        """Let the nodes of an order poll, if they work."""
        for node in order.shares:
            if self.machines[node].is_up:
                self.machines[node].poll()

    def _changeable(self):
        is_over, has_box = self.happens(0.03), self.happens(0.7)

        def is_wanted(order):
            is_right = bool(order.running) != is_over and len(order.changes.revisions) < MAX_REVISIONS
            return is_right and (not has_box or of_kind(Box, order.changes.current.workloads))

        return self.any_order(is_wanted)

    def _send(self, order, revision):
        about, customer = {"json": revision.text, "reservation_id": order.signed.id}, order.customer
        signature = sign(customer.key, "change", tid=customer.tid, number=revision.number, **about)
        self.world.call("reservation_change", signature=signature, **about)
        self.met["reservation_change in deploy"] += 1

    def _send_again(self, order, revision):
        self.attempt(lambda: self._send(order, revision))
        for tid in sorted(revision.agreed - {order.customer.tid})[:1]:
            self.attempt(lambda tid=tid: self.answer(order, "change", tid, revision.number))
        self.met[f"a revision is sent again that is {revision.outcome}"] += 1
        self.audit.order(order)

    def _settled(self, order):
        self.audit.order(order)
        self.audit.none_waits_in_vain(order, order.farmers)


def _signers(order):
    """Return the co-signers of provisioning and of deletion."""
    return sorted({*order.data.signing_request_provision.signers, *order.data.signing_request_delete.signers})


def _spare_disks(order):
    """Return the ids of the disks beside which their node has another workload of an order."""
    workloads = order.changes.current.workloads
    nodes = [each.node for each in workloads.values()]
    return [number for number, disk in of_kind(Disk, workloads).items() if nodes.count(disk.node) > 1]
