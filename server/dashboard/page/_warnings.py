"""The warnings of a reservation, with the nouns that customers' pages use."""

from dataclasses import dataclass

from ....common.words import date
from ....engine.transactions._status import warnings_for
from ....rules import Gwid, ReservationState, Wording
from ._labels import isolated, noun_of, part_label
from ._site import PageRequest

_NOUNS = {"interactive": "the option “interactive”"}


def warnings_in(page: PageRequest, case: ReservationState, until: int = 0) -> list[str]:
    """Return the warnings of a reservation, which need not be stored yet. ``until`` is an end to extend it to."""
    return warnings_for(page.site.context, case, PageWording(page, case), until)


@dataclass
class PageWording(Wording):
    """The dashboard's wording for the warnings about an app, such as "service web" for "container 7-2"."""

    page: PageRequest
    own: ReservationState

    def noun(self, word: str) -> str:
        return _NOUNS.get(word) or noun_of(word)

    def label(self, case: ReservationState, workload_id: int) -> str:
        label = part_label(case, workload_id)
        number = case.reservation.id
        is_named = any(each.name for each in case.options if each.workload_id == workload_id)
        if number == self.own.reservation.id or not is_named:  # an id says whose it is
            return label
        return f"{label} of {isolated(case.terms.name) or f'reservation {number}'}"

    def disk(self, gwid: Gwid) -> str:
        is_own = gwid.reservation_id == self.own.reservation.id
        for case in [self.own] if is_own else self.page.cases([gwid.reservation_id]):
            return self.label(case, gwid.workload_id)
        return super().disk(gwid)

    def node(self, node_id: str, name: str) -> str:
        return isolated(name) or self.page.node(node_id)

    def person(self, tid: int) -> str:
        return self.page.person(tid)

    def time(self, seconds: int) -> str:
        return date(seconds)
