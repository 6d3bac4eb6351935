"""Runs the file of a counter-example: as it is, without each of its faults, with other seeds, and on Apache Kafka."""

import json
from collections.abc import Iterator
from dataclasses import dataclass
from pathlib import Path

from configurations import HARMS, LONGEST_OUTAGE_SECONDS, Json
from invocations import VIOLATION, Binary, Invocation

# No search of the judge uses these by default.
OTHER_SEEDS = (101, 102, 103)


@dataclass(frozen=True)
class CounterExample:
    harm: str
    seed: int
    faults: int
    description: str
    path: Path

    def scenario(self) -> Json:
        return dict(json.loads(self.path.read_text("utf-8")))

    def fails(self, binary: Binary, *options: str) -> bool:
        """Returns true if the file does its harm, and fails."""
        run = binary.invoke("run", self.scenario(), *options)
        return run.exit_code == VIOLATION and has_harm(run.report, self.harm)

    def failures_with_other_seeds(self, binary: Binary) -> int:
        return sum(self.fails(binary, "--seed", str(seed)) for seed in OTHER_SEEDS)

    def objections(self, binary: Binary) -> Iterator[str]:
        if not self.fails(binary, "--seed", str(self.seed)):
            yield f"{self.path} does not fail with {self.harm} when it runs alone"

        scenario = self.scenario()
        faults = [index for index, step in enumerate(scenario["steps"]) if step.get("section", "").startswith("fault ")]
        if len(faults) != self.faults:
            yield f"{self.path} has {len(faults)} faults instead of {self.faults}"

        for fault in faults:
            steps = without_fault(scenario["steps"], fault)
            run = binary.invoke("run", scenario | {"steps": steps}, "--seed", str(self.seed))
            if has_harm(run.report, self.harm):
                yield f"{self.path} has {self.harm} even without step {fault}: see {run.folder}"
            elif run.exit_code not in (0, VIOLATION) or run.report["ledger"]["unchecked"]:
                yield f"{self.path} is undecided without step {fault}: see {run.folder}"


def counter_examples(search: Invocation) -> list[CounterExample]:
    return [
        CounterExample(HARMS[answer["question"]], it["seed"], it["faults"], it["description"], search.folder / it["file"])
        for answer in search.report["answers"]
        if answer["question"] in HARMS
        for it in answer["counter_examples"]
    ]


def has_harm(report: Json, harm: str) -> bool:
    """Reads the producer's counts and outages, and not the violations and invariants from which the search answers."""
    if harm == "stop":
        return any(outage["seconds"] > LONGEST_OUTAGE_SECONDS for outage in report["outages"])
    return bool(report["clients"]["shop"]["lost" if harm == "loss" else "duplicated"])


def without_fault(steps: list[Json], fault: int) -> list[Json]:
    """Removes the fault that begins at this step, its repair, and the waits for the events that either causes.

    The waits for a time stay, so that the other faults last about as long as before. So does the final wait for recovery.
    """
    actions = [index for index, step in enumerate(steps) if "section" in step]
    removed_actions = {fault, own_repair(steps, fault)}

    kept = steps[: actions[0]]
    for start, end in zip(actions, [*actions[1:], len(steps)]):
        if start not in removed_actions:
            kept += steps[start:end]
        elif start != fault and end == len(steps):
            kept += steps[start + 1 :]
        else:
            # The wait for the next write depends on no fault.
            kept += [step for step in steps[start:end] if "wait" in step or "same_log" in step.get("expect", {})]
    return kept


def own_repair(steps: list[Json], fault: int) -> int | None:
    """Returns the step that repairs only this fault. One `heal` can end two cuts."""
    repair = repair_of(steps, fault)
    is_shared = any(repair_of(steps, other) == repair for other in range(len(steps)) if other != fault)
    return None if is_shared else repair


def repair_of(steps: list[Json], fault: int) -> int | None:
    step = steps[fault]
    later = range(fault + 1, len(steps))
    if "cut" in step:
        return next(index for index in later if "heal" in steps[index])

    nodes = step.get("kill") or step.get("power_off")
    if nodes:
        return next(index for index in later if steps[index].get("start") == step.get("as", nodes))
    return None
