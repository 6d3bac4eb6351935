"""Tests the film's causes: without the blamed step, a member must not expire, a broker not be fenced, an ISR not shrink."""

import re
from collections.abc import Iterator
from dataclasses import dataclass

from draws import Json
from experiments import Experiments, Variation
from judgements import Judgement, Ruling

# Leaving out an innocent step can shift a fact by one heartbeat, whose longest default interval this is.
SAME_FACT_MICROS = 5_000_000


@dataclass(frozen=True)
class Removal:
    """The removal of a member from its group, of a broker from the cluster, or of a replica from an ISR."""

    kind: str
    subject: str
    at_micros: int
    step: int | None


def judge_film(experiments: Experiments) -> Iterator[Judgement]:
    for removal in removals(experiments.original.facts):
        if removal.step is not None:
            yield judge_removal(experiments, removal, removal.step)


def judge_removal(experiments: Experiments, removal: Removal, step: int) -> Judgement:
    def occurrences(without: frozenset[int]) -> int:
        # A second fault can have delayed the removal: a new coordinator starts all sessions anew.
        start = earliest_time(experiments, removal) if without - {step} else removal.at_micros - SAME_FACT_MICROS
        times = times_of(removal, experiments.run(Variation(without)).facts)
        return sum(start <= at <= removal.at_micros + SAME_FACT_MICROS for at in times)

    def needs_step(without: frozenset[int]) -> bool:
        return occurrences(without | {step}) < occurrences(without)

    if needs_step(frozenset()):
        ruling = Ruling.CONFIRMED
    elif any(map(needs_step, experiments.other_faults(step, (removal.at_micros + SAME_FACT_MICROS) / 1e6))):
        ruling = Ruling.SECOND_FAULT_SUFFICES
    else:
        ruling = Ruling.REFUTED

    verb = next(iter(experiments.draw.scenario["steps"][step]))
    claim = f"the {removal.kind} of {removal.subject} at {removal.at_micros / 1e6:.1f} s is blamed on step {step}"
    return Judgement("film", f"{removal.kind} <- {verb}", ruling, [claim])


def times_of(removal: Removal, facts: list[Json]) -> list[int]:
    """Returns the times of all removals of the same kind and subject."""
    return [other.at_micros for other in removals(facts) if (other.kind, other.subject) == (removal.kind, removal.subject)]


def earliest_time(experiments: Experiments, removal: Removal) -> int:
    """Returns the time from which a removal in another run can be this one, and is not its predecessor."""
    earlier = [at + SAME_FACT_MICROS for at in times_of(removal, experiments.original.facts) if at < removal.at_micros]
    return min(max(earlier, default=0), removal.at_micros - SAME_FACT_MICROS)


def removals(facts: list[Json]) -> Iterator[Removal]:
    isrs: dict[int, set[int]] = {}
    for fact in facts:
        if fact["kind"] == "left" and re.search("expir|time", fact["why"]):
            yield Removal("expiry", fact.get("client") or fact["group"], fact["at"], blamed_step(facts, fact))
        elif fact["kind"] == "fenced":
            yield Removal("fencing", f"broker-{fact['broker']}", fact["at"], blamed_step(facts, fact))
        elif fact["kind"] == "partition":
            partition = fact["partition"]
            for broker in sorted(isrs.get(partition, set()).difference(fact["isr"])):
                subject = f"partition {partition} by broker-{broker} ({fact['reason']})"
                yield Removal("ISR shrink", subject, fact["at"], blamed_step(facts, fact))
            isrs[partition] = set(fact["isr"])


def blamed_step(facts: list[Json], fact: Json) -> int | None:
    """Follows the causes of a fact, and returns the index of the step at which they end."""
    for _ in facts:
        if fact["kind"] == "step":
            return int(fact["who"].removeprefix("step "))
        if fact.get("cause") is None:
            return None
        fact = facts[fact["cause"]]
    raise RuntimeError(f"the causes of this fact form a cycle: {fact}")
