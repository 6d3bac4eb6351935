"""Changes of an example service or of its input that must not change the verdict of its gate."""

import pathlib
import re
from collections.abc import Callable
from dataclasses import dataclass, field


@dataclass(frozen=True)
class Language:
    # Patterns for the first line of the program's work, and for a line that it executes for each input.
    start: str
    each_input: str
    # Statements that print TEXT, and one that sleeps for MILLISECONDS.
    stdout: str
    stderr: str
    sleep: str


LANGUAGES = {
    ".py": Language(
        r"^import json",
        r"^ *order = json.loads",
        'print("TEXT")',
        'print("TEXT", file=__import__("sys").stderr)',
        '__import__("time").sleep(MILLISECONDS / 1000)',
    ),
    ".go": Language(
        r"^\tservers := ",
        r"^\tif err := json.Unmarshal",
        'fmt.Println("TEXT")',
        'log.Println("TEXT")',
        "syscall.Nanosleep(&syscall.Timespec{Nsec: MILLISECONDS * 1e6}, nil)",
    ),
    ".js": Language(
        r"^const ",
        r"^ *const order = JSON.parse",
        'console.log("TEXT");',
        'console.error("TEXT");',
        "Atomics.wait(new Int32Array(new SharedArrayBuffer(4)), 0, 0, MILLISECONDS);",
    ),
    ".java": Language(
        r"(?<=void main\(String\[\] args\) \{\n).",
        r"^.*\.send\(",
        'System.out.println("TEXT");',
        'System.err.println("TEXT");',
        "java.util.concurrent.locks.LockSupport.parkNanos(MILLISECONDS * 1_000_000L);",
    ),
}


@dataclass
class Service:
    """An example as it is being changed."""

    # Relative to the folder.
    path: pathlib.Path
    text: str
    # The words after `highwater test`.
    arguments: list[str]
    folder_name: str
    env: dict[str, str]
    # The new name of each topic, for all files of the folder.
    topics: dict[str, str] = field(default_factory=dict)

    @property
    def language(self) -> Language:
        return LANGUAGES[self.path.suffix]

    def insert(self, pattern: str, statement: str) -> None:
        """Puts a statement before the first line that matches, with its indentation."""
        found = re.search(pattern, self.text, re.MULTILINE)
        assert found, f"{self.path} has no line like {pattern}"
        before, after = self.text[: found.start()], self.text[found.start() :]
        indentation = after[: len(after) - len(after.lstrip())]
        self.text = f"{before}{indentation}{statement}\n{after}"
        if "syscall." in statement:
            self.text = self.text.replace('\t"strings"\n', '\t"strings"\n\t"syscall"\n')

    def rename(self) -> None:
        """A Go program is named after its folder, and a Java class after its file."""
        old = self.path.parent.name if self.path.suffix == ".go" else self.path.stem
        new = "Renamed" if self.path.suffix == ".java" else "renamed"
        name = re.compile(rf"\b{re.escape(old)}\b")
        self.path = pathlib.Path(name.sub(new, str(self.path)))
        command = self.arguments.index("--")
        self.arguments[command:] = [name.sub(new, word) for word in self.arguments[command:]]
        if self.path.suffix == ".java":
            self.text = name.sub(new, self.text)

    def with_new_topics(self, text: str) -> str:
        """Replaces the names in strings and options. A table can have the name of a topic, and keeps it."""
        for old, new in self.topics.items():
            text = re.sub(rf"""(^|["']|--from |--to |--dead-letters ){old}(?=-dlt|["'\s]|$)""", rf"\g<1>{new}", text)
        return text


def log(service: Service, pattern: str, statement: str, text: str = "got an order") -> None:
    service.insert(pattern, statement.replace("TEXT", text))


def delay(service: Service, pattern: str, milliseconds: int) -> None:
    service.insert(pattern, service.language.sleep.replace("MILLISECONDS", str(milliseconds)))


def move(service: Service, name: str) -> None:
    service.folder_name = name


def extend_path(service: Service, entry: str) -> None:
    service.env["PATH"] = f"{entry}:{service.env['PATH']}"


def add_options(service: Service, *options: str) -> None:
    service.arguments[:0] = options


def set_key(service: Service, template: str) -> None:
    """The inputs of the outbox are HTTP requests, which have no key."""
    if "http.server" not in service.text:
        add_options(service, "--key", template)


def rename_topics(service: Service) -> None:
    service.topics = {"orders": "shop.purchases.v2", "invoices": "Bills_EU", "order-events": "audit"}
    service.text = service.with_new_topics(service.text)
    service.arguments = [service.with_new_topics(word) for word in service.arguments]


CHANGES: dict[str, Callable[[Service], None]] = {
    "a log line at the start": lambda it: log(it, it.language.start, it.language.stdout, "starting"),
    "a log line for each input": lambda it: log(it, it.language.each_input, it.language.stdout),
    "a long line on stderr for each input": lambda it: log(it, it.language.each_input, it.language.stderr, "x" * 300),
    "a renamed file": Service.rename,
    "a folder with a short name": lambda it: move(it, "a"),
    "a folder with a long name": lambda it: move(it, "the checkout of a pull request " * 3),
    "one more entry in PATH": lambda it: extend_path(it, "/opt/tools/bin"),
    "a much longer PATH": lambda it: extend_path(it, ":".join(f"/opt/tool-{number}/bin" for number in range(200))),
    "a delay at the start": lambda it: delay(it, it.language.start, 300),
    "a delay for each input": lambda it: delay(it, it.language.each_input, 3),
}

# After these, the gate must find a bug by itself, without a saved failure.
OTHER_INPUTS: dict[str, Callable[[Service], None]] = {
    "one key": lambda it: set_key(it, "east"),
    "five keys": lambda it: set_key(it, "customer-{1..5}"),
    "other names of topics": rename_topics,
    "two partitions": lambda it: add_options(it, "--partitions", "2"),
    "seven partitions": lambda it: add_options(it, "--partitions", "7"),
}
