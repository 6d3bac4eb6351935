"""Reads commands, their output and files from the fenced blocks of a Markdown page.

The words after the opening fence say what a block is. A block that is none of these is an error.

    sh              commands, whose output is not compared
    console         commands after "$ ", each followed by its output; "…" omits lines, or a part of one
    ANY file=NAME   a file that the reader saves
    diff file=NAME  a change that the reader makes to that file
    json add=NAME/POINTER
                    a fragment of a scenario: elements of a list, or members of an object. It is added at the JSON
                    pointer to a copy of the scenario NAME, which then runs with seed 1. It takes exit=N
    ANY checked-by=SCRIPT
                    code that another script of the repository takes from the page
    text figure     a drawing or the layout of a format, which nothing can run

A block of commands takes these options:

    exit=N          the exit code of its last command; otherwise 0
    varies          numbers and line breaks may differ, because they depend on the machine
    background      a server: ready once it has printed the output, and interrupted at the end of the page
    clone           the page needs the repository's files; otherwise it starts in an empty directory
    slow            builds Highwater, so it runs only on request, and in the checkout itself
"""

from __future__ import annotations

import difflib
import itertools
import json
import re
from collections.abc import Sequence
from dataclasses import dataclass
from pathlib import Path
from typing import Any

ELLIPSIS = "…"
OPTIONS = {"varies", "background", "clone", "slow"}
NUMBER = r"\d+(?:[.,]\d+)*"
FENCE = re.compile(r"[\s>]*(```|~~~)")
ROOT = Path(__file__).resolve().parents[1]
STRING = r'"(?:[^"\\]|\\.)*"'
COMMENT = r"//.*|/\*[\s\S]*?\*/"
TRAILING_COMMA = r",(?=\s*[\]}])"


class PageError(Exception):
    """A page is malformed, or does not work as printed. `line` counts from 0."""

    def __init__(self, line: int, message: str) -> None:
        super().__init__(message)
        self.line = line


@dataclass
class Command:
    line: int
    text: str
    options: set[str]
    # None if the page does not show the output.
    output: list[str] | None
    exit_code: int = 0

    def output_span(self) -> slice:
        """Returns the lines of the page that hold the output."""
        start = self.line + self.text.count("\n") + 1
        return slice(start, start + len(self.output or []))

    def matches(self, printed: list[str]) -> bool:
        return self.output is None or matches(self.output, printed, "varies" in self.options)


@dataclass
class File:
    line: int
    name: str
    is_diff: bool
    body: list[str]

    def patch(self, text: str) -> str:
        """Applies the diff to `text`, in which its old lines must occur once."""
        if not all(line.startswith((" ", "+", "-")) for line in self.body):
            raise PageError(self.line, 'each line of a diff must begin with " ", "+" or "-"')
        old = "\n" + join([line[1:] for line in self.body if line[0] != "+"])
        new = "\n" + join([line[1:] for line in self.body if line[0] != "-"])
        padded = "\n" + text
        if padded.count(old) != 1:
            raise PageError(self.line, f"the old lines occur {padded.count(old)} times in {self.name}, expected once")
        return padded.replace(old, new)[1:]


@dataclass
class Fragment:
    line: int
    name: str
    pointer: list[str]
    body: list[str]
    exit_code: int

    def added_to(self, text: str) -> str:
        """Returns the scenario `text` with the fragment. A member replaces the one of the same name."""
        try:
            scenario = load_json(text)
            target = scenario
            for key in self.pointer:
                target = target[int(key)] if isinstance(target, list) else target.setdefault(key, {})

            if isinstance(target, list):
                target.extend(load_json(f"[{join(self.body)}]"))
            else:
                target.update(load_json(f"{{{join(self.body)}}}"))
        except (ValueError, IndexError, AttributeError) as error:
            place = "/".join([self.name, *self.pointer])
            raise PageError(self.line, f"the fragment does not fit at {place}: {error}") from None
        return json.dumps(scenario, indent=2)


Step = Command | File | Fragment


def load_json(text: str) -> Any:
    """Parses JSON that may have comments and trailing commas, as scenarios do."""
    for extension in (COMMENT, TRAILING_COMMA):
        # Strings are matched first, so that what looks like an extension in them stays.
        text = re.sub(f"({STRING})|{extension}", lambda found: found[1] or "", text)
    return json.loads(text)


def join(lines: list[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def parse(lines: list[str]) -> list[Step]:
    fences = [number for number, line in enumerate(lines) if FENCE.match(line)]
    steps: list[Step] = []
    for start, end in itertools.zip_longest(fences[::2], fences[1::2]):
        if end is None or lines[end] != "```" or not re.match(r"```\w", lines[start]):
            raise PageError(start, "expected a block from ```LANGUAGE to ```, without indentation")
        language, *words = lines[start].removeprefix("```").split()
        steps += parse_block(start, language, words, lines[start + 1 : end])

    require_scenarios_to_run(steps)
    return steps


def parse_block(start: int, language: str, words: list[str], body: list[str]) -> Sequence[Step]:
    match [language, *(part for word in words for part in word.split("=", 1))]:
        case [_, "file", name]:
            return [File(start, name, language == "diff", body)]
        case ["json", "add", place]:
            return [parse_fragment(start, place, body, 0)]
        case ["json", "add", place, "exit", code] if code.isdigit():
            return [parse_fragment(start, place, body, int(code))]
        case [_, "checked-by", script]:
            if not (ROOT / script).is_file():
                raise PageError(start, f"the repository has no script {script}")
            return []
        case ["text", "figure"]:
            return []
        case ["sh" | "console", *_]:
            return parse_commands(start, language == "console", words, body)
    raise PageError(start, "nothing checks this block: make it sh or console, or add file=NAME or add=NAME/POINTER")


def parse_fragment(start: int, place: str, body: list[str], exit_code: int) -> Fragment:
    stem, extension, pointer = place.partition(".json")
    return Fragment(start, stem + extension, pointer.split("/")[1:], body, exit_code)


def require_scenarios_to_run(steps: list[Step]) -> None:
    """Rejects a JSON file that is saved or changed, but never used afterwards: nothing would validate it."""
    for index, file in enumerate(steps):
        if not isinstance(file, File) or not file.name.endswith(".json"):
            continue
        users = [step.text if isinstance(step, Command) else step.name for step in steps[index:] if not isinstance(step, File)]
        # A test and an audit read their accepted findings without being told.
        uses = ["highwater test", "highwater audit"] if file.name == "highwater-accepted.json" else [file.name]
        if not any(use in user for user in users for use in uses):
            raise PageError(file.line, f"nothing checks {file.name}: add a command that uses it")


def parse_commands(start: int, shows_output: bool, words: list[str], body: list[str]) -> list[Command]:
    options = OPTIONS.intersection(words)
    if "background" in options and not shows_output:
        raise PageError(start, "a server needs a console block, with the output that shows that it is ready")
    commands: list[Command] = []
    for number, line in enumerate(body, start + 1):
        if commands and commands[-1].text.endswith("\\"):
            commands[-1].text += f"\n{line}"
        elif not shows_output:
            commands.append(Command(number, line, options, None))
        elif line.startswith("$ "):
            commands.append(Command(number, line.removeprefix("$ "), options, []))
        elif commands and commands[-1].output is not None:
            commands[-1].output.append(line)
        else:
            raise PageError(number, 'expected a command after "$ "')
    if not commands:
        raise PageError(start, "the block has no command")
    for word in words:
        if code := re.fullmatch(r"exit=(\d+)", word):
            commands[-1].exit_code = int(code[1])
        elif word not in OPTIONS:
            raise PageError(start, f"unknown option {word}: expected exit=N, {', '.join(sorted(OPTIONS))}")
    return commands


def line_pattern(line: str, varies: bool) -> str:
    if line == ELLIPSIS:
        return r"(?:.*\n)*?"
    if not varies:
        return re.escape(line).replace(ELLIPSIS, ".*") + r"\n"
    words = [NUMBER.join(map(re.escape, re.split(NUMBER, word))) for word in line.split()]
    return " *" + r"\s+".join(words).replace(ELLIPSIS, ".*") + r"\s"


def matches(shown: list[str], printed: list[str], varies: bool) -> bool:
    pattern = "".join(line_pattern(line, varies) for line in shown)
    return re.fullmatch(pattern, join(printed)) is not None


def refresh(shown: list[str], printed: list[str]) -> list[str]:
    """Returns an excerpt of `printed` that omits about the same parts as `shown` does."""
    passages = [list(lines) for omitted, lines in itertools.groupby(shown, ELLIPSIS.__eq__) if not omitted]
    excerpt: list[str] = []
    rest = printed
    if ELLIPSIS not in shown:
        return keep_omissions(shown, printed)
    for passage in passages:
        if not rest:
            break
        start, end = closest(passage, rest)
        if start > 0:
            excerpt.append(ELLIPSIS)
        excerpt += keep_omissions(passage, rest[start:end])
        rest = rest[end:]
    return [*excerpt, ELLIPSIS] if rest else excerpt


def keep_omissions(shown: list[str], printed: list[str]) -> list[str]:
    """Prefers the page's form of each line that it still matches, which may omit a port or a token."""
    return [next((old for old in shown if matches([old], [line], varies=False)), line) for line in printed]


def closest(passage: list[str], printed: list[str]) -> tuple[int, int]:
    """Returns the range of `printed` that is most like `passage`, and at most two lines longer."""
    words = join(passage).split()

    def similarity(span: tuple[int, int]) -> tuple[bool, float]:
        lines = printed[span[0] : span[1]]
        return matches(passage, lines, varies=False), difflib.SequenceMatcher(None, words, join(lines).split()).ratio()

    spans = [(start, start + size) for size in range(1, len(passage) + 3) for start in range(len(printed) - size + 1)]
    return max(spans, key=similarity)
