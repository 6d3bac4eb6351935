"""Reads commands, their output and files from the fenced blocks of a Markdown page.

The words after the opening fence say what a block is. A block that is none of these is an error.

    sh              commands, whose output is not compared
    console         commands after "$ ", each followed by its output; "…" omits lines, or a part of one
    ANY file=NAME   a file that the reader saves
    diff file=NAME  a change that the reader makes to that file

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
import re
from dataclasses import dataclass

ELLIPSIS = "…"
OPTIONS = {"varies", "background", "clone", "slow"}
NUMBER = r"\d+(?:[.,]\d+)*"
FENCE = re.compile(r"[\s>]*(```|~~~)")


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


def join(lines: list[str]) -> str:
    return "".join(f"{line}\n" for line in lines)


def parse(lines: list[str]) -> list[Command | File]:
    fences = [number for number, line in enumerate(lines) if FENCE.match(line)]
    steps: list[Command | File] = []
    for start, end in itertools.zip_longest(fences[::2], fences[1::2]):
        if end is None or lines[end] != "```" or not re.match(r"```\w", lines[start]):
            raise PageError(start, "expected a block from ```LANGUAGE to ```, without indentation")
        language, *words = lines[start].removeprefix("```").split()
        body = lines[start + 1 : end]
        if len(words) == 1 and words[0].startswith("file="):
            steps.append(File(start, words[0].removeprefix("file="), language == "diff", body))
        elif language in ("sh", "console"):
            steps += parse_commands(start, language == "console", words, body)
        else:
            raise PageError(start, "nothing checks this block: make it sh or console, or add file=NAME")
    return steps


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
