"""Counts the judgements, saves the scenarios that need a look, and prints the result."""

import json
from collections import Counter, defaultdict
from pathlib import Path

from draws import Draw, Json
from judgements import Judgement, Ruling

LONG_OUTAGE_SECONDS = 5
MIN_EXPLAINED_SHARE = 0.9
# With more undecidable claims than this, the absence of refutations would mean little.
MAX_UNDECIDABLE_SHARE = 0.2


class Tally:
    def __init__(self, folder: Path) -> None:
        self.folder = folder
        self.draws = 0
        self.skipped_draws = 0
        self.outages = 0
        self.long_outages = 0
        self.unexplained: list[int] = []
        self.rulings: dict[str, Counter[Ruling]] = {category: Counter() for category in ("setting", "fault", "film")}
        self.refuted: defaultdict[str, list[tuple[Draw, Judgement]]] = defaultdict(list)

    def add(self, draw: Draw, outages: list[Json], judgements: list[Judgement]) -> None:
        long_outages = [outage for outage in outages if outage["seconds"] > LONG_OUTAGE_SECONDS]
        unexplained = [outage for outage in long_outages if not outage["explained"]]
        self.draws += 1
        self.outages += len(outages)
        self.long_outages += len(long_outages)
        self.unexplained += [draw.seed] * len(unexplained)

        notes = [f"no cause: {outage['summary']}" for outage in unexplained]
        for judgement in judgements:
            self.rulings[judgement.category][judgement.ruling] += 1
            group = f"{judgement.category}: {judgement.group}"
            if judgement.ruling is Ruling.REFUTED:
                self.refuted[group].append((draw, judgement))
            if judgement.ruling is not Ruling.CONFIRMED:
                notes += [f"{judgement.ruling.value}: {group}", *(f"  {line}" for line in judgement.evidence)]
        if notes:
            self.save(draw, notes)

    def save(self, draw: Draw, notes: list[str]) -> None:
        self.folder.mkdir(parents=True, exist_ok=True)
        comments = "".join(f"// {line}\n" for note in notes for line in note.splitlines())
        self.path(draw).write_text(f"{comments}{json.dumps(draw.scenario, indent=1)}\n", "utf-8")

    def path(self, draw: Draw) -> Path:
        return self.folder / f"draw-{draw.seed}.json"

    def print_refutations(self) -> None:
        for group, cases in sorted(self.refuted.items(), key=lambda item: -len(item[1])):
            draw, judgement = min(cases, key=lambda case: len(case[0].faults))
            print(f"{len(cases)} refuted, {group}; draws {sorted({case[0].seed for case in cases})}")
            print(*(f"  {line}" for line in judgement.evidence), sep="\n")
            print(f"  highwater run {self.path(draw)} --seed {draw.seed} -v\n")

    def print_totals(self) -> None:
        print(f"{self.outages} outages in {self.draws} draws; {self.skipped_draws} more draws had a step that failed")
        for category, counts in self.rulings.items():
            reasons = {ruling: count for ruling, count in counts.most_common() if ruling.is_undecidable()}
            decided = f"{counts[Ruling.CONFIRMED]} confirmed, {counts[Ruling.REFUTED]} refuted"
            print(f"{category}: {counts.total()} claims, {decided}, {sum(reasons.values())} undecidable")
            for ruling, count in reasons.items():
                print(f"  {count}: {ruling.value}")

        explained = f"{self.long_outages - len(self.unexplained)} of {self.long_outages}"
        print(f"{explained} outages over {LONG_OUTAGE_SECONDS} s have a cause ({self.explained_share():.1%})")
        if self.unexplained:
            print(f"  the others are in draws {sorted(set(self.unexplained))}")

    def explained_share(self) -> float:
        return 1 - len(self.unexplained) / max(self.long_outages, 1)

    def failures(self) -> list[str]:
        counts = sum(self.rulings.values(), Counter[Ruling]())
        undecidable = sum(count for ruling, count in counts.items() if ruling.is_undecidable())

        failures = []
        if self.refuted:
            failures.append(f"{counts[Ruling.REFUTED]} claims are refuted")
        if self.explained_share() < MIN_EXPLAINED_SHARE:
            failures.append(f"less than {MIN_EXPLAINED_SHARE:.0%} of the long outages have a cause")
        if undecidable > MAX_UNDECIDABLE_SHARE * counts.total():
            failures.append(f"more than {MAX_UNDECIDABLE_SHARE:.0%} of the claims are undecidable")
        return failures
