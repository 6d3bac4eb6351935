"""The findings for which `.ci/run hunt` does not fail. Each entry asks for evidence that another bug would not give."""

import dataclasses
import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any

Json = Mapping[str, Any]


@dataclasses.dataclass(frozen=True)
class KnownCrash:
    """A crash of a fuzz target that cannot be fixed at once, for example because it is in a library."""

    name: str
    target: str
    # A regular expression for the place and the message of the panic.
    panic: str

    def matches(self, target: str, output: str) -> bool:
        first_panic = re.search(r"panicked at (.*\n.*)", output)
        return target == self.target and first_panic is not None and bool(re.search(self.panic, first_panic[1], re.DOTALL))


CRASHES = [
    # Builds without debug assertions, such as the installed binary, do not have this assertion.
    KnownCrash(
        name="a debug assertion of protox-parse fails for an octal number with the digit 8 or 9",
        target="schemas",
        panic=r"protox-parse-0\.9\.0/src/lex/mod\.rs:191:.*assertion `left == right` failed",
    ),
]


def is_undone_truncation(film: Json, violations: Sequence[Json]) -> bool:
    """A replica has truncated and then lost power. It is back in the ISR with enough messages, but with other ones."""
    consequences = {"LeaderCandidateCompleteness", "LeaderCompleteness", "ConsistentRead", "lost-write", "inconsistent-offsets"}
    first = violations[0]
    replica = re.match(r"(\S+) is in the ISR.* Its log ends at (\d+); records below (\d+) were committed", first["explanation"])
    if not replica or int(replica[2]) < int(replica[3]) or any(it["name"] not in consequences for it in violations):
        return False

    partitions = [f"{it['topic']}-{it['partition']}" for it in film["partitions"]]
    is_truncation_unsynced = False
    for fact in film["facts"]:
        if fact.get("who") != replica[1] or fact["at"] > first["at_seconds"] * 1e6:
            continue
        if fact["kind"] == "truncated" and partitions[fact["partition"]] == first["subject"]:
            is_truncation_unsynced = True
        elif fact["kind"] == "process" and fact["event"] == "exited":
            # A clean shutdown syncs every log.
            is_truncation_unsynced = False
        elif fact["kind"] == "process" and fact["event"] == "power_lost" and is_truncation_unsynced:
            return True
    return False


# The bugs of Apache Kafka, by their headings in docs/kafka-bugs.md. Each function gets the film of a run, and the broken
# guarantees of one partition or group in the order of time.
KAFKA_BUGS: dict[str, Callable[[Json, Sequence[Json]], bool]] = {
    "One power loss makes an in-sync replica diverge": is_undone_truncation,
}


def kafka_bugs_in(film: Json) -> set[str]:
    """Returns the known bugs that explain why a run has failed. It is empty unless they explain every broken guarantee."""
    by_subject: dict[str, list[Json]] = {}
    for violation in sorted(film["violations"], key=lambda it: it["at_seconds"]):
        if violation["promised"]:
            by_subject.setdefault(violation["subject"], []).append(violation)

    found = [{name for name, explains in KAFKA_BUGS.items() if explains(film, broken)} for broken in by_subject.values()]
    has_only_violations = film["verdict"] == "violation" and all(step["held"] is not False for step in film["steps"])
    return set().union(*found) if has_only_violations and all(found) else set()
