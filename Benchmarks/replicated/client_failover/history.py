"""Turns the events of a client into a pause and into counts of lost, duplicated and reordered records."""

from collections.abc import Iterable
from dataclasses import dataclass
from itertools import pairwise
from typing import NamedTuple


class Event(NamedTuple):
    """An acknowledgement, a delivery or a commit. `number` is the record's value for a producer, and its offset for a consumer."""

    number: int
    began: float
    ended: float


def longest_gap(events: list[Event], begin: float, end: float) -> float:
    """The longest time without an event. A gap that is open at `begin` counts from its start, and one that is open at `end` until then."""
    moments = sorted(event.ended for event in events if event.ended < end)
    first = max((moment for moment in moments if moment <= begin), default=begin)
    return max(after - before for before, after in pairwise([first, *(moment for moment in moments if moment > begin), end]))


def has_resumed(events: list[Event], moment: float) -> bool:
    """Whether the latest event began after `moment`. A response that was already on its way does not count."""
    return bool(events) and events[-1].began > moment


@dataclass
class Anomalies:
    lost: int = 0
    duplicated: int = 0
    reordered: int = 0

    def add(self, expected: Iterable[int], found: list[int]) -> None:
        """`found` should have each expected number once, in ascending order."""
        unique = list(dict.fromkeys(found))
        self.lost += len(set(expected) - set(unique))
        self.duplicated += len(found) - len(unique)
        self.reordered += sum(after < before for before, after in pairwise(unique))


@dataclass(frozen=True)
class Sample:
    """One operation of one client in one round."""

    fault: str
    round: int
    library: str
    profile: str
    role: str
    scope: str
    coordinator: str
    operation: str
    # In seconds, of the client's worst partition. A lower bound if the client had not resumed when the round ended.
    pause: float
    resumed: bool
    succeeded: int
    failed: int
    lost: int
    duplicated: int
    reordered: int

    @property
    def breaks_guarantee(self) -> bool:
        # Without idempotence, aiokafka defaults to acks=1.
        may_lose = (self.library, self.role) == ("aiokafka", "non-idempotent")
        return bool((self.lost and not may_lose) or (self.role in ("idempotent", "transactional") and (self.duplicated or self.reordered)))
