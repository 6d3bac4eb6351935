"""Splits outages into the parts that have one chain of causes, and finds the same outage in another run."""

from dataclasses import dataclass

from draws import Json
from experiments import RunResult


@dataclass(frozen=True)
class Extent:
    """The size of an outage in one run."""

    seconds: float
    longest_wait_seconds: float
    messages: int
    unsuccessful: int

    def __str__(self) -> str:
        waits = f"{self.seconds:.1f} s, longest wait {self.longest_wait_seconds:.1f} s"
        return f"{waits}, {self.messages} messages, {self.unsuccessful} unsuccessful"


@dataclass(frozen=True)
class Wait:
    """A part of an outage, with its chain of causes."""

    outage: Json
    causes: list[Json]
    seconds: float
    is_main: bool

    def step(self) -> int | None:
        return next((cause["step"]["index"] for cause in reversed(self.causes) if cause.get("step")), None)

    def describe(self) -> list[str]:
        chain = " <- ".join(cause["text"] for cause in self.causes)
        return [self.outage["summary"], f"{'main' if self.is_main else 'other'} part, {self.seconds:.1f} s: {chain}"]


def waits_of(outage: Json) -> list[Wait]:
    others = [Wait(outage, phase["causes"], phase["seconds"], is_main=False) for phase in outage.get("other_phases", [])]
    main_seconds = max(outage["seconds"] - sum(wait.seconds for wait in others), 0)
    return [Wait(outage, outage["causes"], main_seconds, is_main=True), *others]


def counterparts(outage: Json, result: RunResult) -> list[Json]:
    """Returns the outages of `result` that hit the same client, on a common partition and at a common time."""
    partitions = set(outage["partitions"])
    return [
        other
        for other in result.report["outages"]
        if subject(other) == subject(outage)
        and (not partitions or not other["partitions"] or partitions.intersection(other["partitions"]))
        and other["from_seconds"] <= outage["to_seconds"]
        and outage["from_seconds"] <= other["to_seconds"]
    ]


def subject(outage: Json) -> tuple[str, str]:
    # A timeout decides whether the same late messages are `refused` or only `stalled`.
    kind = "late" if outage["kind"] in ("stalled", "refused", "behind") else outage["kind"]
    return outage.get("group") or outage["client"], kind


def extent(outage: Json, result: RunResult, *, clip: bool = False) -> Extent:
    """Measures the counterparts of `outage`. With `clip`, only the seconds during `outage` count."""
    found = counterparts(outage, result)
    start = outage["from_seconds"] if clip else float("-inf")
    end = outage["to_seconds"] if clip else float("inf")

    # Outages are listed by their start. Those of different kinds can overlap, and a second counts only once.
    seconds = 0.0
    for other in found:
        seconds += max(min(other["to_seconds"], end) - max(other["from_seconds"], start), 0)
        start = max(start, other["to_seconds"])

    return Extent(
        seconds=seconds,
        longest_wait_seconds=max((other["longest_wait_seconds"] for other in found), default=0),
        messages=sum(other["messages"] for other in found),
        unsuccessful=sum(other["failed"] + other["indefinite"] for other in found),
    )
