"""Normalizes tool output that varies between runs, and matches known differences."""

import dataclasses
import difflib
import functools
import pathlib
import re
from collections.abc import Callable, Iterable, Iterator

Edit = str | Callable[[re.Match[str]], str]


def same_width(text: str) -> Edit:
    """Returns a replacement of the same width as the match, to preserve columns."""
    return lambda match: text.ljust(len(match[0]), "*")[: len(match[0])]


def sort_entries(match: re.Match[str]) -> str:
    """Sorts entries that are printed in hash order. An entry is a line and its indented continuation lines."""
    return "".join(sorted(re.split(r"(?m)^(?![\t)])", match[0])))


def mask_brokers(match: re.Match[str]) -> str:
    """Masks randomly chosen broker IDs, keeping their number."""
    return re.sub(r"(?<=[\[,])\d+(?=[],])", "N", match[0])


def sort_objects(match: re.Match[str]) -> str:
    """Sorts a list of objects on one line."""
    return ", ".join(sorted(re.findall(r"\{.*?\}", match[0])))


def sort_acls(match: re.Match[str]) -> str:
    """Sorts the output of kafka-acls, whose resources and entries are in hash order."""
    blocks = []
    for block in re.split(r"(?m)^(?=[AC])", match[0]):
        # The first entry of an addition is indented by a further space.
        entries = iter(sorted(re.findall(r"\t\(.*", block)))
        blocks.append("".join(part + next(entries, "") for part in re.split(r"\t\(.*", block)))
    return "".join(sorted(blocks))


def sort_words(match: re.Match[str]) -> str:
    return ", ".join(sorted(match[0].split(", ")))


# Patterns for output that varies between runs, and their replacements.
VARYING: list[tuple[str, Edit]] = [
    # Java stack traces, which Highwater does not print.
    (r"(?m)^\t+(at |\.\.\. \d+ (more|common)).*\n", ""),
    # Log timestamps.
    (r"(?m)^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]", "[time]"),
    # Milliseconds since 1970.
    (r"\b1\d{12}\b", same_width("time")),
    # The ids of members, and of the console consumer's own group.
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", same_width("uuid")),
    (r"console-consumer-\d+", "console-consumer-N"),
    # Kafka's own form of ids: topics, directories, clusters, members.
    (r"(?<![\w/+-])(?!(([A-Z][a-z]{2,})+|[a-z-]+)(?![\w-]))[\w-]{22}(?![\w/+=-])", same_width("id")),
    # The winner and epoch of an election among several controllers.
    (r"(?m)^(Leader(Id|Epoch): +)\d+(?=\n(.*\n)*CurrentVoters: .*\}, \{)", r"\1N"),
    (r"(?m)^10\d(?= +\t.*\t(Follower *\t$|Leader *\t\n.*\tFollower))", "N  "),
    (r"(?m)(^.*\tFollower *\t\n)+", sort_entries),
    # Controllers listen at free ports.
    (r"(?<=CONTROLLER://localhost:)\d+|(?<=101@localhost:)\d+", "N"),
    # The metadata log grows continuously.
    (r"\bEpoch: \d+", "Epoch: N"),
    (r"(?m)^((HighWatermark|MaxFollowerLag(TimeMs)?): +)\d+", r"\1N"),
    # Observers are listed in hash order of their IDs, brokers in hash order of their ports.
    (r"(?m)(^\d+ +\t.*\tObserver *\t\n)+", sort_entries),
    (r"(?m)(^localhost:\d+ \(id: \d+ .*\n(\t.*\n)+\)\n)+", sort_entries),
    (r"(?<=CurrentObservers:       \[).*(?=])", sort_objects),
    # The first broker of a proposed assignment is random.
    (r"(?<=Proposed partition reassignment configuration\n).*", mask_brokers),
    # The number of metadata retries until a topic exists.
    (r"(?m)^(.* reported a recoverable issue with correlation id )\d+( .*\n)(\1\d+\2)*", r"\1N\2"),
    (r"(?<=Got error produce response with correlation id )\d+", "N"),
    # A client may connect to any broker.
    (r"(?<= due to node )\d+(?= being disconnected)", "N"),
    # A producer picks a random partition for a message without a key.
    (r"(?<= on topic-partition )([\w.-]+)-\d+", r"\1-N"),
    # ACLs, operations and users are listed in hash order.
    (r"(?m)(^(Acl .*\n|(Adding|Current) ACLs .*\n( ?\t.*\n)+\n))+", sort_acls),
    (r"(?<= only supports operations \[).*(?=])", sort_words),
    (r"(?m)(^ {41}\t[A-Z][A-Za-z]+ *\n)+", sort_entries),
    (r"(?m)(^SCRAM credential configs .*\n)+", sort_entries),
    (r"(?<=' are )SCRAM-.*", sort_words),
    # A refusal describes the request: Kafka by Java objects, Highwater by its principal.
    (r"(?<=Request )Request\(.*\)(?= needs)", "Request(…)"),
    # Throughput figures.
    (r", \d+\.\d+ records/sec .*", ", …"),
    # A batch's checksum covers its timestamps.
    (r"(?<= crc: )\d+", "N"),
    # A batch's size depends on its timestamp deltas.
    (r"(?m)^(baseOffset: .* count: (?!1 ).* size: )\d+", r"\1N"),
]
# Table columns that vary between runs.
COLUMNS = {
    "LogEndOffset",  # of the quorum's log, which grows all the time
    "Lag",
    "ProducerId",  # brokers get blocks of IDs in the order of their requests
    "TransactionDurationMs",
}


def normalize(text: str, real: Iterable[tuple[str, str]]) -> str:
    """Normalizes output. `real` pairs the cluster's ports and paths with their names in sessions."""
    for there, here in real:
        text = re.sub(rf"{re.escape(there)}\b", here, text)
    for pattern, replacement in VARYING:
        text = re.sub(pattern, replacement, text)
    return "".join(without_columns(text.splitlines(keepends=True)))


def without_columns(lines: Iterable[str]) -> Iterator[str]:
    """Masks the cells of the columns in COLUMNS."""
    headings: list[str] = []
    for line in lines:
        cells = line.split("\t")
        if COLUMNS & {cell.strip() for cell in cells}:
            headings = [cell.strip() for cell in cells]
        elif len(cells) == len(headings):
            line = "\t".join("N" if heading in COLUMNS else cell for heading, cell in zip(headings, cells))
        else:
            headings = []
        yield line


@dataclasses.dataclass
class Change:
    """A block of lines that differs between Apache Kafka's output and Highwater's."""

    theirs: list[str]
    ours: list[str]

    def __str__(self) -> str:
        return "\n".join([*(f"- {line}" for line in self.theirs), *(f"+ {line}" for line in self.ours)])


def changes(theirs: str, ours: str) -> Iterator[Change]:
    """Yields the differences between two outputs."""
    old, new = theirs.splitlines(), ours.splitlines()
    for kind, a, b, c, d in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if kind != "equal":
            yield Change(old[a:b], new[c:d])


@dataclasses.dataclass
class KnownDifference:
    """An intended difference, or a known gap."""

    location: str
    reason: list[str] = dataclasses.field(default_factory=list)
    command: str = "*"
    change: Change = dataclasses.field(default_factory=lambda: Change([], []))
    seen: bool = False

    def covers(self, command: str, change: Change) -> bool:
        here = (
            matches([self.command], [command])
            and matches(self.change.theirs, change.theirs)
            and matches(self.change.ours, change.ours)
        )
        self.seen |= here
        return here


def matches(patterns: list[str], lines: list[str]) -> bool:
    """Returns whether each line matches its pattern, in which `*` matches any text."""
    return len(patterns) == len(lines) and all(compiled(p).fullmatch(line) for p, line in zip(patterns, lines))


@functools.cache
def compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(".*".join(map(re.escape, pattern.split("*"))))


def known(path: pathlib.Path) -> list[KnownDifference]:
    """Reads a file of differences: blocks with a reason (`#`), a command (`$`), and the lines (`-` and `+`)."""
    blocks: list[KnownDifference] = []
    fresh = True
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line:
            fresh = True
            continue
        if fresh:
            blocks.append(KnownDifference(f"{path.name}:{number}"))
            fresh = False
        mark, text = line[0], line[2:]
        if mark == "$":
            blocks[-1].command = text
        else:
            {"#": blocks[-1].reason, "-": blocks[-1].change.theirs, "+": blocks[-1].change.ours}[mark].append(text)
    return [block for block in blocks if block.change.theirs or block.change.ours]
