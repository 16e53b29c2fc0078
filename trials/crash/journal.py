"""Checks a store against the journal of killed processes: it must have every answered change, and may have more."""

import json
from dataclasses import dataclass

from .workers import facts_of

NEVER = float("inf")


@dataclass
class Version:
    """The state of a reservation or a document after a change."""

    asked: float  # the position of the request: the state is possible from there on
    answered: float = NEVER  # the position of the answer: the state is certain from there on, until a later change
    facts: object = None  # the result of `workers.facts_of`; unknown without an answer
    signatures: tuple = ()  # the signatures whose uses are in the facts

    def fits(self, reader, subject, before):
        """Return whether the subject in a store matches this version, or can be the result of an unanswered change."""
        found = facts_of(reader, subject, self.signatures)
        if self.answered < NEVER:
            return found == self.facts
        if isinstance(subject, str):
            return True
        # A change adds one entry to the history, or only uses a signature.
        return found is not None and (found[1] == before[1] + 1 or found[:2] == before[:2])


class Journal:
    """All versions in a journal, given its lines with their positions.

    Attributes:
        versions: the versions of each reservation and document.
        registrations: the positions of unanswered registrations, by token.
        answers: the number of answers.
    """

    def __init__(self, lines):
        self.versions, self.registrations, self.answers, waiting = {}, {}, 0, {}
        for position, line in lines:
            token, subject, *answer = json.loads(line)
            if not answer:
                waiting[token] = version = Version(position)
                if subject is None:
                    self.registrations[token] = position
                else:
                    self.versions.setdefault(subject, []).append(version)
                continue
            version = waiting.pop(token)
            version.answered, (version.facts, version.signatures) = position, answer
            self.answers += 1
            if self.registrations.pop(token, None) is not None:
                assert subject not in self.versions, f"reservation {subject} was created twice"
                assert version.facts is not None, f"reservation {subject} was answered, but is missing"
                self.versions[subject] = [version]

    def verify(self, store, position=NEVER, known=frozenset()):
        """Check a store after its processes were killed, or after a power failure at a position.

        Arguments:
            store: the store.
            position: the position in the journal; the end by default.
            known: the reservations of earlier processes.

        Returns:
            the ids of all reservations in the store.

        Raises:
            AssertionError: something matches neither the last answer nor a later request.
        """
        assert store.check() == []
        asked = [token for token, at in self.registrations.items() if at < position]
        with store.read() as reader:
            for subject, versions in self.versions.items():
                found = facts_of(reader, subject)
                assert self._fits(reader, subject, versions, position), (
                    f"{subject} is {found} at {position}: {versions}"
                )
            for record in reader.find():
                if record.id in known or any(each.asked < position for each in self.versions.get(record.id, ())):
                    continue
                tokens = [token for token in asked if token.encode() in record.body]
                assert len(tokens) == 1, f"{record} was not requested, or exists twice"
                assert len(list(reader.history(record.id))) == 1
                asked.remove(tokens[0])
            return set(reader.find_ids())

    @staticmethod
    def _fits(reader, subject, versions, position):
        """Return whether a subject matches its last answered version, or a later one."""
        last = max((number for number, each in enumerate(versions) if each.answered < position), default=None)
        if last is None and facts_of(reader, subject) is None:
            return True
        before = None if last is None else versions[last].facts
        return any(each.fits(reader, subject, before) for each in versions[last or 0 :] if each.asked < position)
