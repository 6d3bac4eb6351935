"""Sessions of Kafka's command-line tools, as text files in the folder `sessions`.

The first character of a line gives its type:

    # a comment
    $ kafka-topics --bootstrap-server localhost:9092 --list     a command; a trailing `&` runs it in the background
    < book                                                      a line of its standard input
    ! kill broker-1                                             also `stop` and `start`
    ! kill the-active-controller                                also `start controllers`: those that are down
    ! end                                                       stops the background commands
    ! write move.json {"version":1}                             a file for later commands; `\\n` begins another line
    ! until /Isr: 2,3$/ kafka-topics …                          repeats a command until its output matches

Brokers are at localhost:9092, 9093 and 9094, and their directories are /data/broker-1 and so on. The runner substitutes the
actual ports and paths.
"""

import dataclasses
import pathlib
import re

FOLDER = pathlib.Path(__file__).resolve().parent / "sessions"
ANSWERS = FOLDER / "answers"
VERBS = {"kill", "stop", "start", "end", "write", "until"}


@dataclasses.dataclass
class Step:
    """One line of a session: a command (verb `$`) or an action on the cluster."""

    location: str
    verb: str
    text: str
    input: str = ""


class SessionError(Exception):
    """A session cannot be parsed or run. The message includes the location."""


def read(name: str) -> list[Step]:
    """Parses a session file."""
    path, steps = FOLDER / f"{name}.txt", list[Step]()
    for number, line in enumerate(path.read_text().splitlines(), 1):
        location, (mark, _, text) = f"{path.name}:{number}", line.partition(" ")
        if mark in ("", "#"):
            continue
        if mark == "$":
            steps.append(Step(location, "$", text))
        elif mark == "<" and steps and steps[-1].verb == "$":
            steps[-1].input += text + "\n"
        elif mark == "!" and text.split(" ")[0] in VERBS:
            steps.append(Step(location, *split(text)))
        else:
            raise SessionError(f"{location}: {line!r} is not a valid session line; see {__file__} for the syntax")
    return steps


def split(text: str) -> tuple[str, str]:
    verb, _, rest = text.partition(" ")
    return verb, rest


def condition(step: Step) -> tuple[re.Pattern[str], str]:
    """Returns the pattern and the command of an `until` step."""
    match = re.fullmatch(r"/(.*?)/ (.*)", step.text)
    if not match:
        raise SessionError(f"{step.location}: `until` needs /TEXT/ and a command")
    return re.compile(match[1], re.MULTILINE), match[2]


def save(name: str, steps: list[Step], answers: list[str]) -> None:
    """Saves Apache Kafka's output as the reference."""
    ANSWERS.mkdir(exist_ok=True)
    text = "".join(f"{step.verb} {step.text}\n{answer}" for step, answer in zip(steps, answers))
    (ANSWERS / f"{name}.txt").write_text(text)


def saved(name: str, steps: list[Step]) -> list[str]:
    """Returns Apache Kafka's saved output for each step."""
    path, answers = ANSWERS / f"{name}.txt", list[str]()
    rest = "\n" + path.read_text() if path.exists() else ""
    for step in steps:
        answer, found, rest = rest.partition(f"\n{step.verb} {step.text}\n")
        if not found:
            raise SessionError(f"{step.location}: no reference output is saved: use --kafka-home DIR --save {name}")
        answers.append(answer)
        rest = "\n" + rest
    answers = [*answers[1:], rest.removesuffix("\n")]
    return [answer.removeprefix("\n") + "\n" * (answer != "") for answer in answers]
