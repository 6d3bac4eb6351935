"""What the judge can say of a claim."""

from dataclasses import dataclass
from enum import Enum


class Ruling(Enum):
    CONFIRMED = "confirmed"
    REFUTED = "refuted"
    # The others are the reasons why a claim is undecidable.
    SECOND_FAULT_SUFFICES = "a second fault suffices alone, and without it the claim is confirmed"
    SECOND_FAULT_HIDES = "a second fault hides the setting, and without it the claim is confirmed"
    SECOND_TIMER_HIDES = "another timer takes over, and with short timers the claim is confirmed"
    ABSORBED = "a lesser part of the outage grows with the setting, but the whole does not move"
    UNENDED = "this part moves with the setting, but the outage lasts until the end of the run anyway"
    NOISE = "other network latencies move the outage as much"
    TOO_SHORT = "the wait is too short to measure"
    UNCHANGEABLE = "the setting has no other valid value that keeps the nodes in their roles"

    def is_undecidable(self) -> bool:
        return self not in (Ruling.CONFIRMED, Ruling.REFUTED)


@dataclass(frozen=True)
class Judgement:
    # `setting`, `fault` or `film`.
    category: str
    # Refutations with the same group probably have the same reason.
    group: str
    ruling: Ruling
    # The claim, and what the experiments have found.
    evidence: list[str]
