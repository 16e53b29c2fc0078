"""A customer with balances and renewals, among farmers who suspend, refuse, retire, sell and lose their nodes."""

from collections import Counter
from contextlib import suppress
from copy import deepcopy
from decimal import Decimal
from itertools import count
from pathlib import Path
from random import Random

from histories.market.audit import ENOUGH, Audit
from histories.market.facts import CENTS_PER_GIB, App, Decisions, Part
from histories.market.grid import Node
from histories.year.times import DAY, HOUR
from support.money import receipt
from support.suspensions import sign_suspension
from support.world import NOW

from workloadmanager import apps
from workloadmanager.errors import Conflict, WorkloadManagerError

GATEWAY, *HOSTS = FARMS = (2, 1, 3)
WEIGHTS = {
    "order": 6,
    "deposit": 9,
    "pay_out": 4,
    "decide_on_renewals": 1,
    "extend": 1.5,
    "grow": 1,
    "delete": 0.3,
    "suspend": 5,
    "resume": 25,
    "leave": 2,
    "refuse": 0.7,
    "admit": 6,
    "trust": 1,
    "retire": 1,
    "sell": 0.3,
    "change_currency": 0.5,
    "break_down": 0.5,
    "repair": 1.5,
    "give_up": 1.5,
    "be_off": 1,
    "restore": 1.2,
    "back_up": 5,
}
"""How often each thing happens."""
COMPOSE = "name: {}\nservices: {{web: {{image: 'nginx:{}', volumes: ['rows:/rows']}}}}\nvolumes: {{rows: }}"
_MAX_APPS = 4


class Market:
    """The people on a grid. Each event is a method, which returns true if it has happened."""

    def __init__(self, grid, seed):
        self.grid = grid
        self.world = world = grid.world
        self.random = Random(seed)  # noqa: S311 - it has to be repeatable
        self.people = {person.tid: person for person in (world.frank, world.grace, world.carol)}
        self.decisions = Decisions(dict(zip((1, 2, 3), self.people, strict=True)), dict.fromkeys(FARMS, "EUR"))
        self.apps = {}
        self.receipts = []
        self.met = Counter()
        self.audit = Audit(self)
        self.client = apps.Client(grid, world.alice.key, timeout=0.5, variables={"WORKLOADMANAGER_CHECK_IMAGES": "no"})
        self._numbers = count(1)
        self._backup = None
        world.subscribe(world.alice)
        for farm_id in FARMS:
            self._open_farm(farm_id)

    @property
    def day(self):
        """The days since the beginning."""
        return (self.grid.now - NOW) / DAY

    def run(self, days):
        """Let some days pass, up to two at a time, and return the faults."""
        while self.day < days:
            weights = WEIGHTS if len(self.list_live()) > 1 else WEIGHTS | {"order": 100, "admit": 100}
            (event,) = self.random.choices(list(weights), list(weights.values()))
            if outcome := getattr(self, event)():
                print(f"day {self.day:.1f}: {event} {outcome}")
                self.met[event] += 1
                self.grid.work()
                self.audit.read_mails()
            self._switch_off_retired()
            self.audit.note_promises()
            self.world.clock.now += self.random.randrange(2 * HOUR, 2 * DAY)
            self.grid.work()
            self.audit.check()
        self.audit.check_books()
        return self.audit.faults

    def list_live(self):
        """Return the apps that have their data."""
        return [app for app in self.apps.values() if not app.ended]

    def read_status(self, app):
        """Return what the server says of an app."""
        return self.grid.reservation_get(reservation_id=app.id, status=True).status

    # The customer

    def order(self):
        """Order an app, mostly with renewals."""
        farm_id = self.random.choice(HOSTS)
        if len(self.list_live()) >= _MAX_APPS or self.decisions.refusing & {farm_id, GATEWAY}:
            return None
        host, gateway = self._prepare(farm_id), self._prepare(GATEWAY)
        name = f"app{next(self._numbers)}"
        size = self.random.randint(5, 25)
        renews = self.random.random() < 0.9
        place = {"node": host.node.name, "gateway": gateway.node.name, "publish": "web:80"}
        made = self._up(name, volume_size={"rows": str(size)}, renew=renews, **place)
        self.apps[made.id] = App(made.id, name, host, gateway, self.grid.now, [size], renews, self.grid.now)
        return made.id, host.node.name, gateway.node.name

    def deposit(self):
        """Pay into the balance of a part, in the currency of its app."""
        app, part = self._choose_part()
        if app is None or self.decisions.farmers[part.node.farm_id] != part.farmer:
            return None
        try:
            return self._sign_deposit(part, self.random.randint(50, 3500))
        except WorkloadManagerError as error:
            return self.audit.expect(None, "the balance of an app takes no deposit", app, error)

    def pay_out(self):
        """Take nearly all money out of a balance."""
        app, part = self._choose_part()
        cents = int(self.audit.read_balances()[part.farmer, part.currency]) if app else 0
        return cents > 10 and self._sign_deposit(part, 10 - cents)

    def decide_on_renewals(self):
        """Turn the renewals of an app on or off."""
        app, _ = self._choose_part()
        if app is None or not self.read_status(app).ends:
            return None
        app.renews = not app.renews
        self._sign_renewals(app)
        return app.id, app.renews

    def extend(self):
        """Ask for a year, which the customer's balances may not cover."""
        app, _ = self._choose_part()
        if app is None or self.read_status(app).ends > self.grid.now + 31 * DAY:
            return None
        with suppress(WorkloadManagerError):
            self.client.plan_extend(app.id, duration="1y").apply()
        return app.id

    def grow(self):
        """Ask for a larger volume."""
        app, _ = self._choose_part()
        if app is None or app.host.node.silent_since or app.gateway.node.silent_since:
            return None
        app.sizes.append(app.sizes[-1] + 2)
        with suppress(WorkloadManagerError):
            self._up(app.name, volume_size={"rows": str(app.sizes[-1])})
        return app.id

    def delete(self, app=None):
        """Delete an app."""
        app = app or self._choose_part()[0]
        if app is None:
            return None
        if self.read_status(app).ends:
            self.client.plan_down(app.id, volumes=True).apply()
        app.is_deleted = True
        app.ended = app.ended or self.grid.now
        return app.id

    def leave(self):
        """Turn on the backups of a suspended app, whose file has changed meanwhile, and move it to the other farm."""
        for app in self.list_live():
            (farm_id,) = set(HOSTS) - {app.host.node.farm_id}
            has_retired = app.ran + 2 * DAY >= self.decisions.retirements.get(app.host.node.name, 0) > app.ran
            has_retired &= self.decisions.has_retired(app.host.node, self.grid.now) and self._is_paid_to_the_end(app)
            is_suspended = has_retired or self.decisions.is_suspended(app, app.host)
            if not is_suspended or app.host.node.silent_since or self.decisions.refusing & {farm_id, GATEWAY}:
                continue
            try:
                return app.id, self._move(app, self._prepare(farm_id), self._prepare(GATEWAY))
            except WorkloadManagerError as error:
                self.audit.expect(None, "a suspended app cannot leave", app, error)
        return None

    # The farmers

    def suspend(self):
        """Suspend a part. Once all is suspended, a gateway that is not deleted leads to the data."""
        app, part = self._choose_part()
        if app is None or self.decisions.is_suspended(app, part) or not self._decide(app, part, "suspend"):
            return None
        self.decisions.suspended.add((app.id, part.farmer))
        lasting = [suspension for suspension in self.read_status(app).suspensions if suspension.kept_until]
        is_on = app.gateway.node in self.grid.nodes and not app.gateway.node.silent_since
        if len(lasting) == 2 and is_on:
            self.audit.expect(app.gateway.node.select(app.id, "network"), "no way leads to suspended data", app)
        return app.id, part.node.name

    def resume(self):
        """Resume a part."""
        for app in self.list_live():
            for part in (app.host, app.gateway):
                if self.decisions.is_suspended(app, part) and self._decide(app, part, "resume"):
                    if any(
                        entry.farmer_tid == part.farmer and not entry.resumed
                        for entry in self.read_status(app).suspensions
                    ):
                        continue  # its seven days were over
                    self.decisions.suspended.remove((app.id, part.farmer))
                    return app.id, part.node.name
        return None

    def refuse(self):
        """Refuse the customer at a farm."""
        farm_id = self.random.choice(FARMS)
        self.grid.farms_accept(farm_id=farm_id, refuse=[self.world.alice.tid])
        self.decisions.refusing.add(farm_id)
        return farm_id

    def admit(self):
        """End a refusal."""
        if not self.decisions.refusing:
            return None
        farm_id = self.decisions.refusing.pop()
        self.grid.farms_accept(farm_id=farm_id, admit=[self.world.alice.tid])
        return farm_id

    def trust(self):
        """Give the customer credit at a farm, or end that."""
        farm_id = self.random.choice(FARMS)
        if farm_id in self.decisions.refusing:
            return None
        verb = self.random.choice(["add", "remove", "remove"])
        self.grid.farms_accept(farm_id=farm_id, **{verb: [self.world.alice.tid]})
        return farm_id, verb

    def retire(self):
        """Announce the end of a node."""
        app, part = self._choose_part()
        if app is None or part.node.name in self.decisions.retirements or part.node not in self.grid.nodes:
            return None
        time = self.grid.now + self.random.randrange(3 * DAY, 70 * DAY)
        self.grid.nodes_pause(node_id=part.node.key.node_id, reason="it is old", retires=time)
        self.decisions.retirements[part.node.name] = time
        return part.node.name, round((time - NOW) / DAY, 1)

    def sell(self):
        """Give a farm to a new farmer, who offers balances too."""
        farm_id = self.random.choice(FARMS)
        if farm_id in self.decisions.refusing:
            return None
        buyer = self.world.person(f"buyer{next(self._numbers)}")
        self.people[buyer.tid] = buyer
        self.decisions.farmers[farm_id] = buyer.tid
        farm = self.grid.farms_edit(farm_id=farm_id, farmer_tid=buyer.tid)
        self.audit.expect(not farm.wallet_addresses, "a sold farm keeps the account of its seller")
        self._open_farm(farm_id)
        return farm_id

    def change_currency(self):
        """Ask for another currency from now on."""
        farm_id = self.random.choice(FARMS)
        self.decisions.currencies[farm_id] = "USD" if self.decisions.currencies[farm_id] == "EUR" else "EUR"
        self._open_farm(farm_id)
        return farm_id

    # The machines

    def break_down(self):
        """Let a node fall silent."""
        app, part = self._choose_part()
        if app is None or part.node.silent_since:
            return None
        part.node.silent_since = self.grid.now
        return part.node.name

    def repair(self):
        """Let a silent node come back."""
        for node in self._list_silent():
            node.silent_since = 0
            return node.name
        return None

    def give_up(self):
        """Mark a silent node as lost."""
        for node in self._list_silent():
            self.grid.nodes_remove(node_id=node.key.node_id, lost=True)
            self.grid.nodes.remove(node)
            self._backup = None
            for app in self.list_live():
                if app.host.node is node:
                    app.ended = node.silent_since
                    self.delete(app)
            return node.name
        return None

    def be_off(self):
        """Let the server be off for up to 20 days."""
        self.grid.be_off(self.random.randrange(2 * HOUR, 20 * DAY))
        return True

    def back_up(self):
        """Check the books, and copy the store."""
        self.audit.check_books()
        self._backup = self.world.content(), deepcopy(self.decisions), set(self.apps)
        return True

    def restore(self):
        """Restore that copy, and do what the manual says. The customer repeats no extension."""
        if self._backup is None or self._list_silent():
            return None
        archive, decisions, known_ids = self._backup
        for app in self.apps.values():
            if app.ended and not app.is_deleted:
                self.delete(app)  # its gateway can be left
        inventories = [node.list_inventory() for node in self.grid.nodes]
        self.grid.restore(archive)
        self.decisions = deepcopy(decisions)
        self.apps = {number: app for number, app in self.apps.items() if number in known_ids or not app.ended}
        for node, inventory in zip(self.grid.nodes, inventories, strict=True):
            node.join()
            self.grid.recovery_report(node_id=node.key.node_id, reservations=inventory)
        for forgotten in self.grid.recovery_get().forgotten:
            self.grid.recovery_adopt(reservation_id=forgotten.reservation_id)
            self.met["an adoption"] += 1
        for signed in self.receipts:
            self.world.call("sign_deposit", **signed)
        for app in self.apps.values():
            self._repeat_decisions(app)
        self.grid.recovery_confirm()
        self._backup = None
        return True

    def _repeat_decisions(self, app):
        app.notices.clear()
        if not app.is_deleted:
            self._sign_renewals(app)
        else:
            app.ended = self.grid.now  # the server has forgotten since when nothing runs
            self.delete(app)

    def _move(self, app, host, gateway):
        if not self.read_status(app).backup.workload_id:
            self._up(app.name, tag=2, backup="rest:https://alice:secret@backups.example/alice")
        made = self.client.plan_move(app.id, node=host.node.name, gateway=gateway.node.name, duration="30d").apply()
        self.apps[made.id] = App(made.id, app.name, host, gateway, self.grid.now, app.sizes, app.renews, self.grid.now)
        self.delete(app)
        return made.id

    def _is_paid_to_the_end(self, app):
        payments = [payment for payment in self.read_status(app).payments if payment.farmer_tid == app.host.farmer]
        retirement = self.decisions.retirements[app.host.node.name]
        return any(payment.state != "due" and payment.ends >= retirement for payment in payments)

    def _up(self, name, tag=1, **options):
        Path("compose.yaml").write_text(COMPOSE.format(name, tag))
        return self.client.plan_up("compose.yaml", **options).apply()

    def _open_farm(self, farm_id):
        """Set the terms of a farm. An earlier backup would lack them, and refuse the receipts that follow."""
        price = {"currency": self.decisions.currencies[farm_id], "sru": CENTS_PER_GIB / 100}
        grace = self.random.choice([0, 7] if farm_id == GATEWAY else [3, 7]) * DAY
        terms = {"resource_prices": [price], "wallet_addresses": ["an account"], "grace": grace}
        self.grid.farms_edit(farm_id=farm_id, farmer_tid=self.decisions.farmers[farm_id], **terms)
        self.grid.farms_accept(farm_id=farm_id, prepaid=True)
        self._backup = None

    def _prepare(self, farm_id):
        """Return a place at a farm for a new app, with the money for it."""
        nodes = [node for node in self.grid.nodes if node.farm_id == farm_id and not node.silent_since]
        node = next((node for node in nodes if node.name not in self.decisions.retirements), None)
        if node is None:
            node = Node(self.grid, f"node{next(self._numbers)}", farm_id, is_gateway=farm_id == GATEWAY)
            self.grid.nodes.append(node)
        part = Part(node, self.decisions.farmers[farm_id], self.decisions.currencies[farm_id])
        while self.audit.read_balances()[part.farmer, part.currency] < ENOUGH / 3:
            self._sign_deposit(part, ENOUGH // 3)
        return part

    def _choose_part(self):
        parts = [(app, part) for app in self.list_live() for part in (app.host, app.host, app.gateway)]
        return self.random.choice(parts) if parts else (None, None)

    def _switch_off_retired(self):
        for node in list(self.grid.nodes):
            if self.decisions.has_retired(node, self.grid.now) and not node.workloads:
                self.grid.nodes.remove(node)
                self._backup = None

    def _list_silent(self):
        return [node for node in self.grid.nodes if node.silent_since]

    def _decide(self, app, part, purpose):
        reservation = self.grid.reservation_get(reservation_id=app.id)
        with suppress(Conflict):  # it has ended there, or its node has retired
            arguments = sign_suspension(self.world, reservation, purpose, self.people[part.farmer])
            return getattr(self.grid, f"sign_{purpose}")(**arguments)
        return None

    def _sign_renewals(self, app):
        with suppress(Conflict):  # it has ended on a silent node
            self.client.plan_renew(app.id, off=not app.renews).apply()

    def _sign_deposit(self, part, cents):
        where = {"farmer": self.people[part.farmer], "farm_id": part.node.farm_id, "currency": part.currency}
        signed = receipt(self.world, f"{Decimal(cents) / 100:.2f}", **where)
        self.grid.sign_deposit(**signed)
        self.receipts.append(signed)
        return part.node.name, cents
