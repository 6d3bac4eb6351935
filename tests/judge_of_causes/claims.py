"""Tests the cause and the fix of a finding, by the definitions of docs/output.md and with measures of its own."""

from collections.abc import Iterator
from dataclasses import dataclass
from enum import Enum

from draws import Json
from reruns import Reruns

# An outage is gone if less than this share remains, and a fix of an outage that breaks nothing leaves at most that one.
GONE_SHARE = 1 / 2
FIXED_SHARE = 2 / 3
# Reports round their seconds.
TOLERANCE_SECONDS = 0.01
WAITS = ("stalled", "refused", "behind")
LATER_FAULTS_ASIDE = "with the later faults left out"


class Ruling(Enum):
    CONFIRMED = "confirmed"
    REFUTED = "refuted"
    # Such as a fix that edits a step or the cluster's layout, for which the report has no command.
    UNTESTED = "untested"


@dataclass(frozen=True)
class Judgement:
    # `cause` or `fix`.
    part: str
    ruling: Ruling
    evidence: str


@dataclass(frozen=True)
class Claim:
    """A finding, with the report that has it."""

    report: Json
    finding: Json

    def outage(self) -> Json | None:
        return next((self.report["outages"][index] for index in self.finding["outages"]), None)

    def violations(self) -> list[Json]:
        return [self.report["violations"][index] for index in self.finding["violations"]]

    def proof(self) -> Json:
        proof: Json = (self.outage() or next(iter(self.violations()), self.report))["proof"]
        return proof

    def is_gone_in(self, rerun: Json, share: float) -> bool:
        """`share` is the part of an outage that may remain, unless that outage breaks an invariant."""
        if violations := self.violations():
            return not recurs(violations[0], rerun)
        if outage := self.outage():
            return is_outage_gone(outage, rerun, share)
        return bool(rerun["verdict"] != self.report["verdict"] or rerun["why"] != self.report["why"])


def judge(reruns: Reruns, claim: Claim) -> Iterator[Judgement]:
    finding = claim.finding
    if finding["cause"]:
        yield from judge_cause(reruns, claim)
    if finding["fix"]:
        yield judge_fix(reruns, claim)


def judge_cause(reruns: Reruns, claim: Claim) -> Iterator[Judgement]:
    proof = claim.proof()
    is_aside = LATER_FAULTS_ASIDE in claim.finding["cause"]

    for need in proof["needs"]:
        # Only the experiments say which faults count as later ones.
        with_need = [it["without"] for it in proof["experiments"] if it["without"][: len(need)] == need and not it["occurs"]]
        steps = max(with_need, key=len) if is_aside else need
        is_gone = claim.is_gone_in(reruns.without(steps), GONE_SHARE)
        # A cause may admit that the same then happens to other messages, which the JSON does not tell apart.
        if not is_gone and "other message" in claim.finding["cause"]:
            yield Judgement("cause", Ruling.UNTESTED, claim.finding["cause"])
        else:
            yield judgement("cause", claim, f"--without {','.join(steps)}", holds=is_gone)

    if not proof["needs"]:
        steps = max((experiment["without"] for experiment in proof["experiments"]), key=len)
        rerun = reruns.without(steps)
        is_of_run = claim.proof() is claim.report.get("proof")
        remains = rerun["verdict"] == claim.report["verdict"] if is_of_run else not claim.is_gone_in(rerun, GONE_SHARE)
        yield judgement("cause", claim, f"--without {','.join(steps)}", holds=remains)


def judge_fix(reruns: Reruns, claim: Claim) -> Judgement:
    fix = claim.finding["fix"]
    if not fix["command"]:
        return Judgement("fix", Ruling.UNTESTED, fix["text"])

    rerun = reruns.of_command(fix["command"])
    known = {violation["name"] for violation in claim.report["violations"]}
    new = {violation["name"] for violation in rerun["violations"]} - known
    holds = claim.is_gone_in(rerun, FIXED_SHARE) and not new
    return judgement("fix", claim, f"{fix['command']} (new findings: {sorted(new)})", holds=holds)


def judgement(part: str, claim: Claim, rerun: str, *, holds: bool) -> Judgement:
    said = claim.finding["cause"] if part == "cause" else claim.finding["fix"]["text"]
    evidence = f"{claim.finding['claim']}\n  {part}: {said}\n  rerun: {rerun}"
    return Judgement(part, Ruling.CONFIRMED if holds else Ruling.REFUTED, evidence)


def recurs(violation: Json, rerun: Json) -> bool:
    key = ("name", "subject", "reason")
    return any(all(other.get(name) == violation.get(name) for name in key) for other in rerun["violations"])


def is_outage_gone(outage: Json, rerun: Json, share: float) -> bool:
    others = [other for other in rerun["outages"] if is_counterpart(outage, other)]
    if outage["kind"] not in WAITS or outage["kind"] == "refused":
        # Failed messages and events count by their number.
        alike = [other for other in others if other["kind"] == outage["kind"]]
        failed = sum(other["failed"] + other["indefinite"] for other in alike)
        if not alike or failed < share * (outage["failed"] + outage["indefinite"]):
            return True

    # Outages are listed by their start. Those of several members overlap, and a second counts only once.
    seconds = 0.0
    start = outage["from_seconds"]
    for other in others:
        seconds += max(min(other["to_seconds"], outage["to_seconds"]) - max(other["from_seconds"], start), 0)
        start = max(start, other["to_seconds"])
    return bool(outage["seconds"] > 0 and seconds <= share * outage["seconds"] + TOLERANCE_SECONDS)


def is_counterpart(outage: Json, other: Json) -> bool:
    """Returns true if an outage of another run hits the same client in the same way, on a common partition and time."""
    partitions = set(outage["partitions"])
    # A consumer that keeps reading is no longer stalled.
    is_lesser = other["kind"] == "behind" and outage["kind"] != "behind"
    return (
        (other["group"] or other["client"]) == (outage["group"] or outage["client"])
        and (other["kind"] == outage["kind"] or (other["kind"] in WAITS and outage["kind"] in WAITS and not is_lesser))
        and (not partitions or not other["partitions"] or bool(partitions.intersection(other["partitions"])))
        and other["from_seconds"] <= outage["to_seconds"]
        and outage["from_seconds"] <= other["to_seconds"]
    )
