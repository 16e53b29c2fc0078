"""Checks the promises of the manual against what nodes run, what mails say, and what was deposited."""

import json
import re
from collections import Counter
from datetime import UTC, datetime
from fractions import Fraction
from itertools import pairwise
from math import ceil

from histories.year.books import MONTH
from histories.year.times import DAY

ENOUGH = 1500
"""The cents that pay for any renewal, also that of a gateway which has lapsed for a year."""


class Audit:
    """Collects the broken promises of a market in ``faults``, with the first example of each."""

    def __init__(self, market):
        self.market = market
        self.grid = market.grid
        self.faults = {}
        self._next = {}  # the time of the next renewal at the last check, by reservation id
        self._promised = {}  # the time of each renewal that was said to need nobody, by reservation id

    def expect(self, condition, fault, app=None, detail=""):
        """Note a fault unless a condition holds."""
        if not condition:
            self.faults.setdefault(fault, f"day {self.market.day:.1f}, reservation {app.id if app else '-'} {detail}")

    def note_promises(self):
        """Remember which apps `ps` says will renew themselves. Only time may pass until the next `check`."""
        soon = [app for app in self.market.list_live() if 0 < self._next.get(app.id, 0) <= self.grid.now + 2 * DAY]
        renewals = {app.id: self.market.read_status(app).renewal for app in soon}
        self._promised = {
            number: renewal.next
            for number, renewal in renewals.items()
            if renewal.next and not (renewal.obstacle or renewal.waits or getattr(renewal, "needs", ""))
        }

    def check(self):
        """Check everything, once the nodes have worked."""
        listed = self.grid.reservation_list(state="deploy", status=True)
        self.read_mails()
        for app, status in zip(listed.reservations, listed.statuses, strict=True):
            self._next[app.id] = status.renewal.next
            if self._promised.get(app.id, self.grid.now + 1) <= self.grid.now and status.renewal.until:
                self.market.met["a renewal that was promised"] += 1
                self.expect(not status.renewal.waits, "a renewal waits although ps promised it", app)
            self.expect(" 0 seconds" not in status.summary, "an app ends in 0 seconds", app)
            self.expect(status.requests < 60, "renewals are requested again and again", app)
        for app in self.market.list_live():
            if not app.host.node.silent_since:
                self._check_app(app)
        self._promised = {}

    def read_balances(self):
        """Return the cents that the server says each farmer holds, by farmer and currency."""
        listed = self.grid.balances_list().balances
        return Counter({(balance.farmer_tid, balance.currency): Fraction(balance.amount) * 100 for balance in listed})

    def read_mails(self):
        """Note each time of deletion that a mail names, and check that it is no false alarm."""
        for text in self.grid.read_mails():
            found = re.search(r"(?s)^Order ([0-9]+).*Its data is deleted at ([0-9: -]+) UTC", text)
            app = found and self.market.apps.get(int(found[1]))
            if app:
                named = int(datetime.fromisoformat(found[2]).replace(tzinfo=UTC).timestamp())
                app.notices.append((self.grid.now, named))
                status = self.market.read_status(app)
                paid_until = max(payment.ends for payment in _list_bought(status, app.host))
                is_stopped = status.expired or app.host.node.name in self.market.decisions.retirements
                self.expect(is_stopped or named + 60 > paid_until, "a mail announces the deletion of paid data", app)

    def _check_app(self, app):
        now = self.grid.now
        decisions = self.market.decisions
        host, gateway = app.host, app.gateway
        if not host.node.select(app.id, "volume"):
            app.ended = now
            self.market.met["data is deleted after a notice"] += 1
            is_told = any(sent + DAY <= now and app.ran <= named <= now for sent, named in app.notices)
            self.expect(is_told, "data is deleted without a notice", app)
            return
        if host.node.runs(app.id):
            app.ran = now
        if not app.renews or (app.ran == now and gateway.node.select(app.id, "network")):
            return
        balances = self.read_balances()
        host_is_due, gateway_is_due = (
            decisions.allow(app, part, now) and balances[part.farmer, part.currency] >= ENOUGH
            for part in (host, gateway)
        )
        if host_is_due:
            self.expect(host.node.runs(app.id), "an app stops beside a full balance", app)
        if host_is_due and gateway_is_due and not gateway.node.silent_since:
            self.expect(gateway.node.select(app.id, "network"), "a gateway lapses beside a full balance", app)

    def check_books(self):
        """Check that each balance is its deposits less its draws, and that these are for time that was bought once."""
        expected = Counter()
        for receipt in self.market.receipts:
            deposit = json.loads(receipt["json"])
            expected[deposit["farmer_tid"], deposit["currency"]] += Fraction(deposit["amount"]) * 100
        listed = self.grid.reservation_list(status=True)
        statuses = dict(zip([reservation.id for reservation in listed.reservations], listed.statuses, strict=True))
        for app in self.market.apps.values():
            status = statuses[app.id]
            for part in (app.host, app.gateway):
                bought = _list_bought(status, part)
                drawn = sum(Fraction(payment.amount) * 100 for payment in bought if payment.state == "prepaid")
                expected[part.farmer, part.currency] -= drawn
                self._check_bills(app, part, [payment for payment in bought if not payment.revision])
                if app.ended and part is app.host:
                    seconds = app.ended - app.ordered + (MONTH + 7 * DAY if part.node.silent_since else 0)
                    is_fair = drawn <= max(app.list_rates(part)) * seconds / MONTH + 2 * len(bought)
                    is_her_own_extension = any(payment.ends - payment.begins > 3 * MONTH for payment in bought)
                    self.expect(is_fair or is_her_own_extension, "time that did not run is charged", app)
        found = self.read_balances()
        self.expect(found == expected, "a balance is wrong", detail=f"{found} instead of {expected}")

    def _check_bills(self, app, part, payments):
        self.expect(all(one.ends <= other.begins for one, other in pairwise(payments)), "time is sold twice", app)
        if app.ended or part.node.silent_since or not self.market.decisions.allow(app, part, self.grid.now):
            return  # some of it has gone back
        for payment in payments:
            prices = [ceil(rate * (payment.ends - payment.begins) / MONTH) for rate in app.list_rates(part)]
            self.expect(Fraction(payment.amount) * 100 in prices, "a bill has a wrong amount", app, payment.reference)


def _list_bought(status, part):
    payments = [payment for payment in status.payments if payment.farmer_tid == part.farmer]
    return [payment for payment in payments if payment.state in ("prepaid", "credit")]
