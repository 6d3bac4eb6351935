"""Sessions of Kafka's command-line tools, as text files in the folder `sessions`.

A line begins with what it is:

    # a remark
    $ kafka-topics --bootstrap-server localhost:9092 --list     a command; with `&` at its end it goes on meanwhile
    < book                                                      a line of its standard input
    ! kill broker-1                                             also `stop` and `start`
    ! kill the-active-controller                                also `start controllers`: those that are down
    ! end                                                       ends what goes on
    ! write move.json {"version":1}                             a file for later commands; `\\n` begins another line
    ! until /Isr: 2,3$/ kafka-topics …                          repeats a command until its output has this

Brokers are at localhost:9092, 9093 and 9094, and their directories are /data/broker-1 and so on. The script knows where
both really are.
"""

import dataclasses
import pathlib
import re

FOLDER = pathlib.Path(__file__).resolve().parent / "sessions"
ANSWERS = FOLDER / "answers"
VERBS = {"kill", "stop", "start", "end", "write", "until"}


@dataclasses.dataclass
class Step:
    """A line of a session: a command, whose verb is `$`, or what is done to the cluster."""

    place: str
    verb: str
    text: str
    input: str = ""


class Wrong(Exception):
    """A session that cannot be read or played: where, and why."""


def read(name: str) -> list[Step]:
    """The steps of a session."""
    path, steps = FOLDER / f"{name}.txt", list[Step]()
    for number, line in enumerate(path.read_text().splitlines(), 1):
        place, (mark, _, text) = f"{path.name}:{number}", line.partition(" ")
        if mark in ("", "#"):
            continue
        if mark == "$":
            steps.append(Step(place, "$", text))
        elif mark == "<" and steps and steps[-1].verb == "$":
            steps[-1].input += text + "\n"
        elif mark == "!" and text.split(" ")[0] in VERBS:
            steps.append(Step(place, *split(text)))
        else:
            raise Wrong(f"{place}: {line!r} is no line of a session; {__file__} says what these are")
    return steps


def split(text: str) -> tuple[str, str]:
    verb, _, rest = text.partition(" ")
    return verb, rest


def condition(step: Step) -> tuple[re.Pattern[str], str]:
    """What an `until` waits for, and the command that shows it."""
    match = re.fullmatch(r"/(.*?)/ (.*)", step.text)
    if not match:
        raise Wrong(f"{step.place}: `until` needs /TEXT/ and a command")
    return re.compile(match[1], re.MULTILINE), match[2]


def save(name: str, steps: list[Step], answers: list[str]) -> None:
    """Keeps what Apache Kafka has answered."""
    ANSWERS.mkdir(exist_ok=True)
    text = "".join(f"{step.verb} {step.text}\n{answer}" for step, answer in zip(steps, answers))
    (ANSWERS / f"{name}.txt").write_text(text)


def saved(name: str, steps: list[Step]) -> list[str]:
    """What Apache Kafka has answered to each step."""
    path, answers = ANSWERS / f"{name}.txt", list[str]()
    rest = "\n" + path.read_text() if path.exists() else ""
    for step in steps:
        answer, found, rest = rest.partition(f"\n{step.verb} {step.text}\n")
        if not found:
            raise Wrong(f"{step.place}: no answer of Apache Kafka is saved: use --kafka-home DIR --save {name}")
        answers.append(answer)
        rest = "\n" + rest
    answers = [*answers[1:], rest.removesuffix("\n")]
    return [answer.removeprefix("\n") + "\n" * (answer != "") for answer in answers]
