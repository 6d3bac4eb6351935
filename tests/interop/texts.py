"""What tools print, without what is another in each run, and which differences are known."""

import dataclasses
import difflib
import functools
import pathlib
import re
from collections.abc import Callable, Iterable, Iterator

Edit = str | Callable[[re.Match[str]], str]


def as_wide(text: str) -> Edit:
    """Something else in the same width: columns stay where they were."""
    return lambda match: text.ljust(len(match[0]), "*")[: len(match[0])]


def in_order(match: re.Match[str]) -> str:
    """Sorts what comes in the order of a hash: lines, each with the indented ones that follow it."""
    return "".join(sorted(re.split(r"(?m)^(?![\t)])", match[0])))


def drawn(match: re.Match[str]) -> str:
    """Brokers that were drawn: how many, and not which."""
    return re.sub(r"(?<=[\[,])\d+(?=[],])", "N", match[0])


def in_braces(match: re.Match[str]) -> str:
    """The same for a list of objects in a line."""
    return ", ".join(sorted(re.findall(r"\{.*?\}", match[0])))


# What changes from run to run, each with the reason.
VARYING: list[tuple[str, Edit]] = [
    # Java names the methods that an exception went through. Highwater has none.
    (r"(?m)^\t+(at |\.\.\. \d+ (more|common)).*\n", ""),
    # When a line was logged.
    (r"(?m)^\[\d{4}-\d\d-\d\d \d\d:\d\d:\d\d,\d{3}\]", "[time]"),
    # Milliseconds since 1970.
    (r"\b1\d{12}\b", as_wide("time")),
    # The ids of members, and of the console consumer's own group.
    (r"[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}", as_wide("uuid")),
    (r"console-consumer-\d+", "console-consumer-N"),
    # Kafka's own form of ids: topics, directories, clusters, members.
    (r"(?<![\w/+-])(?!(([A-Z][a-z]{2,})+|[a-z-]+)(?![\w-]))[\w-]{22}(?![\w/+=-])", as_wide("id")),
    # Several controllers elect one of them, sometimes at the second try.
    (r"(?m)^(Leader(Id|Epoch): +)\d+(?=\n(.*\n)*CurrentVoters: .*\}, \{)", r"\1N"),
    (r"(?m)^10\d(?= +\t.*\t(Follower *\t$|Leader *\t\n.*\tFollower))", "N  "),
    (r"(?m)(^.*\tFollower *\t\n)+", in_order),
    # Controllers listen at free ports.
    (r"(?<=CONTROLLER://localhost:)\d+|(?<=101@localhost:)\d+", "N"),
    # The log of the quorum grows all the time.
    (r"\bEpoch: \d+", "Epoch: N"),
    (r"(?m)^((HighWatermark|MaxFollowerLag(TimeMs)?): +)\d+", r"\1N"),
    # Observers of the quorum come in the order of a hash of their ids, and brokers in one of their ports.
    (r"(?m)(^\d+ +\t.*\tObserver *\t\n)+", in_order),
    (r"(?m)(^localhost:\d+ \(id: \d+ .*\n(\t.*\n)+\)\n)+", in_order),
    (r"(?<=CurrentObservers:       \[).*(?=])", in_braces),
    # The first broker of a proposal is drawn.
    (r"(?<=Proposed partition reassignment configuration\n).*", drawn),
    # How often a client asked until a topic was there.
    (r"(?m)^(.* reported a recoverable issue with correlation id )\d+( .*\n)(\1\d+\2)*", r"\1N\2"),
    (r"(?<=Got error produce response with correlation id )\d+", "N"),
    # A client asks any broker.
    (r"(?<= due to node )\d+(?= being disconnected)", "N"),
    # A producer draws the partition of a message without a key.
    (r"(?<= on topic-partition )([\w.-]+)-\d+", r"\1-N"),
    # How fast it was.
    (r", \d+\.\d+ records/sec .*", ", …"),
    # The checksum of a batch with its time.
    (r"(?<= crc: )\d+", "N"),
    # A batch is larger if there was more time between its messages.
    (r"(?m)^(baseOffset: .* count: (?!1 ).* size: )\d+", r"\1N"),
]
# The same for columns of tables.
COLUMNS = {
    "LogEndOffset",  # of the quorum's log, which grows all the time
    "Lag",
    "ProducerId",  # brokers take ids in blocks, whoever asks first
    "TransactionDurationMs",
}


def plain(text: str, real: Iterable[tuple[str, str]]) -> str:
    """A text as it is in each run. `real` has what the cluster's places are called, and what sessions call them."""
    for there, here in real:
        text = re.sub(rf"{re.escape(there)}\b", here, text)
    for pattern, instead in VARYING:
        text = re.sub(pattern, instead, text)
    return "".join(without_columns(text.splitlines(keepends=True)))


def without_columns(lines: Iterable[str]) -> Iterator[str]:
    """Lines, with the cells below the heads in COLUMNS left out."""
    heads: list[str] = []
    for line in lines:
        cells = line.split("\t")
        if COLUMNS & {cell.strip() for cell in cells}:
            heads = [cell.strip() for cell in cells]
        elif len(cells) == len(heads):
            line = "\t".join("N" if head in COLUMNS else cell for head, cell in zip(heads, cells))
        else:
            heads = []
        yield line


@dataclasses.dataclass
class Change:
    """Lines of Apache Kafka's answer that are others here."""

    theirs: list[str]
    ours: list[str]

    def __str__(self) -> str:
        return "\n".join([*(f"- {line}" for line in self.theirs), *(f"+ {line}" for line in self.ours)])


def changes(theirs: str, ours: str) -> Iterator[Change]:
    """Where two answers differ."""
    old, new = theirs.splitlines(), ours.splitlines()
    for kind, a, b, c, d in difflib.SequenceMatcher(None, old, new, autojunk=False).get_opcodes():
        if kind != "equal":
            yield Change(old[a:b], new[c:d])


@dataclasses.dataclass
class Known:
    """A difference that is meant to be, or is known to be missing."""

    place: str
    reason: list[str] = dataclasses.field(default_factory=list)
    command: str = "*"
    change: Change = dataclasses.field(default_factory=lambda: Change([], []))
    seen: bool = False

    def covers(self, command: str, change: Change) -> bool:
        here = fits([self.command], [command]) and fits(self.change.theirs, change.theirs) and fits(self.change.ours, change.ours)
        self.seen |= here
        return here


def fits(patterns: list[str], lines: list[str]) -> bool:
    """Whether each line is as its pattern says, in which `*` is any text."""
    return len(patterns) == len(lines) and all(compiled(p).fullmatch(line) for p, line in zip(patterns, lines))


@functools.cache
def compiled(pattern: str) -> re.Pattern[str]:
    return re.compile(".*".join(map(re.escape, pattern.split("*"))))


def known(path: pathlib.Path) -> list[Known]:
    """Reads a file of differences: blocks with a reason (`#`), a command (`$`), and the lines (`-` and `+`)."""
    blocks: list[Known] = []
    fresh = True
    for number, line in enumerate(path.read_text().splitlines(), 1):
        if not line:
            fresh = True
            continue
        if fresh:
            blocks.append(Known(f"{path.name}:{number}"))
            fresh = False
        mark, text = line[0], line[2:]
        if mark == "$":
            blocks[-1].command = text
        else:
            {"#": blocks[-1].reason, "-": blocks[-1].change.theirs, "+": blocks[-1].change.ours}[mark].append(text)
    return [block for block in blocks if block.change.theirs or block.change.ours]
