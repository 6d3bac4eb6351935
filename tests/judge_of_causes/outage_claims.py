"""Tests the chain of a wait: each named setting must move the outage, and the named fault must be needed for it.

Any change shifts the random part of backoffs. So an effect counts only if it is a fair share of what the claim predicts. A small
effect must also exceed that of other network latencies.
"""

from collections.abc import Iterator
from dataclasses import replace

import setting_changes
from draws import Json
from experiments import Experiments, Refused, RunResult, Variation
from judgements import Judgement, Ruling
from waits import Extent, Wait, counterparts, extent, waits_of

# The least effect, as a share of the predicted one and in absolute terms.
MIN_SHARE = 0.2
MIN_SECONDS = 0.2
MIN_MESSAGES = 2
# This effect is enough for a wait of any length. It is twice the default limit of a backoff.
CLEAR_SECONDS = 2.0
LATENCY_DRAWS = (1, 2)


def judge_wait(experiments: Experiments, wait: Wait) -> Iterator[Judgement]:
    for cause in wait.causes:
        trial = Trial(experiments, wait)
        if cause.get("setting"):
            name, value = setting_changes.named_setting(cause)
            ruling = trial.judge_setting(name, value)
            yield Judgement("setting", f"{cause['kind']}, {name}", ruling, trial.evidence)
        if cause.get("step"):
            ruling = trial.judge_fault(cause["step"]["index"])
            yield Judgement("fault", " <- ".join(link["kind"] for link in wait.causes), ruling, trial.evidence)


class Trial:
    """The experiments on one claim."""

    def __init__(self, experiments: Experiments, wait: Wait) -> None:
        self.experiments = experiments
        self.wait = wait
        self.outage = wait.outage
        self.evidence = [*wait.describe(), f"unchanged: {extent(wait.outage, experiments.original)}"]

    def judge_fault(self, step: int) -> Ruling:
        ruling = self.leave_out(step, frozenset())
        if ruling is not Ruling.REFUTED:
            return ruling

        for others in self.experiments.other_faults(step, self.outage["to_seconds"]):
            if self.leave_out(step, others) is Ruling.CONFIRMED:
                return Ruling.SECOND_FAULT_SUFFICES
        return self.refute()

    def leave_out(self, step: int, without: frozenset[int]) -> Ruling:
        kept = self.experiments.run(Variation(without))
        omitted = self.experiments.run(Variation(without | {step}))
        before = extent(self.outage, kept, clip=True)
        after = extent(self.outage, omitted, clip=True)
        self.evidence.append(f"without steps {sorted(without | {step})}: {after} (with step {step}: {before.seconds:.1f} s)")

        # If the fault cannot cause most of such a wait without the others, then they are more than a second cause.
        if not counterparts(self.outage, kept) or (without and before.seconds < self.wait.seconds / 2):
            return Ruling.REFUTED
        if not counterparts(self.outage, omitted):
            return Ruling.CONFIRMED
        # An outage can keep its length on one partition, and vanish on another.
        if is_fewer(after.messages, before.messages) or is_fewer(after.unsuccessful, before.unsuccessful):
            return Ruling.CONFIRMED

        gain = max(before.seconds - after.seconds, before.longest_wait_seconds - after.longest_wait_seconds)
        return self.weigh(gain, self.wait.seconds, Variation(without))

    def judge_setting(self, name: str, value: str) -> Ruling:
        scenario = self.experiments.draw.scenario
        places = setting_changes.places(scenario, name, self.wait)
        configured = {setting_changes.configured_value(scenario, place, name) for place in places}
        if not configured & {None, value}:
            self.evidence.append(f"the chain says {name}={value}, but the scenario has another value")
            return Ruling.REFUTED

        ruling = self.change(name, value, Variation())
        if ruling is not Ruling.REFUTED:
            return ruling

        for others in self.experiments.other_faults(self.wait.step(), self.outage["to_seconds"]):
            if self.is_confirmed_in(Variation(others), name, value):
                return Ruling.SECOND_FAULT_HIDES

        # With the other timers shortened, any timer would become the bottleneck. So this is no test for a timer.
        short_timers = Variation(settings=setting_changes.short_timers(scenario) + self.experiments.original.same_targets())
        if not name.endswith(".ms") and self.is_confirmed_in(short_timers, name, value):
            return Ruling.SECOND_TIMER_HIDES
        return self.refute()

    def is_confirmed_in(self, base: Variation, name: str, value: str) -> bool:
        try:
            is_still_claimed = seconds_blamed_on(name, self.outage, self.experiments.run(base)) > 0
        except Refused:
            return False
        return is_still_claimed and self.change(name, value, base) is Ruling.CONFIRMED

    def change(self, name: str, value: str, base: Variation) -> Ruling:
        """Tries other values until one moves the outage."""
        scenario = self.experiments.draw.scenario
        places = setting_changes.places(scenario, name, self.wait)
        unchanged = self.experiments.run(base)
        before = extent(self.outage, unchanged)
        rulings = set()

        for other in setting_changes.other_values(name, value, self.wait):
            settings = base.settings + setting_changes.assignments(scenario, places, name, other)
            try:
                changed = self.experiments.run(replace(base, settings=settings))
            except Refused as refusal:
                if "unknown broker setting" in str(refusal):
                    raise RuntimeError(f"a chain names {name}; add its place to setting_changes.py") from refusal
                self.evidence.append(f"{name}={other}: {str(refusal).splitlines()[0]}")
                continue
            if changed.roles() != unchanged.roles():
                continue

            after = extent(self.outage, changed)
            has_maximum = any(setting_changes.needs_maximum(scenario, place, name, other) for place in places)
            self.evidence.append(f"{name}={other}{' with its maximum' if has_maximum else ''}{describe(base)}: {after}")
            if not counterparts(self.outage, changed) or is_fewer(*sorted([before.unsuccessful, after.unsuccessful])):
                return Ruling.CONFIRMED

            predicted = abs(int(other) - int(value)) / 1000 if name.endswith(".ms") else self.wait.seconds
            ruling = self.weigh(distance(before, after), predicted, base)
            if ruling is Ruling.CONFIRMED:
                return ruling
            rulings.add(ruling)

            # A timer that never fires can shorten its part with a lower value, but cannot lengthen it with a higher one.
            is_raised = other.isdigit() and value.isdigit() and int(other) > int(value)
            growth = seconds_blamed_on(name, self.outage, changed) - seconds_blamed_on(name, self.outage, unchanged)
            if not self.wait.is_main and is_raised and growth >= self.least_effect(predicted):
                rulings.add(Ruling.ABSORBED)
            if not self.outage["ended"] and abs(growth) >= self.least_effect(predicted):
                rulings.add(Ruling.UNENDED)

        by_priority = (Ruling.NOISE, Ruling.ABSORBED, Ruling.UNENDED, Ruling.REFUTED)
        return next((it for it in by_priority if it in rulings), Ruling.UNCHANGEABLE)

    def weigh(self, effect_seconds: float, predicted_seconds: float, base: Variation) -> Ruling:
        if effect_seconds < self.least_effect(predicted_seconds):
            return Ruling.REFUTED
        if effect_seconds >= CLEAR_SECONDS:
            return Ruling.CONFIRMED

        before = extent(self.outage, self.experiments.run(base))
        controls = [self.experiments.run(replace(base, latencies=draw)) for draw in LATENCY_DRAWS]
        noise = max(distance(before, extent(self.outage, control)) for control in controls)
        return Ruling.CONFIRMED if effect_seconds > noise + MIN_SECONDS / 2 else Ruling.NOISE

    def least_effect(self, predicted_seconds: float) -> float:
        share = MIN_SHARE * min(predicted_seconds, self.wait.seconds)
        return min(max(share, MIN_SECONDS), CLEAR_SECONDS)

    def refute(self) -> Ruling:
        is_measurable = self.wait.is_main or self.wait.seconds >= 2 * MIN_SECONDS
        return Ruling.REFUTED if is_measurable else Ruling.TOO_SHORT


def describe(base: Variation) -> str:
    if base.without:
        return f" without steps {sorted(base.without)}"
    return " with short timers" if base.settings else ""


def is_fewer(count: int, original: int) -> bool:
    return count == 0 < original or original - count >= max(MIN_MESSAGES, MIN_SHARE * original)


def distance(first: Extent, second: Extent) -> float:
    return max(abs(first.seconds - second.seconds), abs(first.longest_wait_seconds - second.longest_wait_seconds))


def seconds_blamed_on(setting: str, outage: Json, result: RunResult) -> float:
    def names_setting(wait: Wait) -> bool:
        return any(setting_changes.named_setting(cause)[0] == setting for cause in wait.causes if cause.get("setting"))

    return sum(wait.seconds for other in counterparts(outage, result) for wait in waits_of(other) if names_setting(wait))
