"""Links the first use of each term on a page to the glossary, so that the pages' sources need no such links."""

import re

from repository import relative

GLOSSARY = "docs/glossary.md"

# Nearly every paragraph has one of these.
COMMON_TERMS = {"Broker", "Fault", "Leader", "Message", "Node", "Partition", "Program", "Topic"}
# These have other meanings too, as in "a database's transaction" and "a lab sheet".
AMBIGUOUS_TERMS = {
    "Chapter",
    "Committed",
    "Exercise",
    "Finding",
    "Guarantee",
    "History",
    "Lab",
    "Plan",
    "Shrinking",
    "Transaction",
}

NOT_PROSE = r"""
    (?s:^```.*?^```$) | `[^`\n]+`   # code
    | ^\#.* | ^.*\n\|\ ---\ .*      # headings, and the headers of tables
    | !\[.*\) | <[^>\n]+>           # images and HTML
    | "[^"\n]+"                     # quotations
"""
LINK = r"\[(?P<link>[^\]\n]+)\]\([^)]+\)"
EMPHASIS = r"\*+(?P<emphasis>(?:[^*`\n]|`[^`\n]+`)+)\*+"


def entries(glossary: str) -> dict[str, str]:
    """Returns the explanation of each term."""
    sections = (section.partition("\n") for section in glossary.split("\n### ")[1:])
    return {term: explanation for term, _, explanation in sections}


def link_terms(markdown: str, path: str, glossary: str) -> str:
    """Returns the text of the page at `path` with links to the glossary."""
    if path == GLOSSARY:
        return markdown

    for term, explanation in entries(glossary).items():
        leads_back_here = f"]({relative(path, GLOSSARY)}" in explanation
        if leads_back_here or term in COMMON_TERMS | AMBIGUOUS_TERMS:
            continue

        if use := unexplained_use(markdown, term):
            anchor = term.lower().replace(" ", "-").replace(".", "")
            link = f"[{use[0]}]({relative(GLOSSARY, path)}#{anchor})"
            markdown = markdown[: use.start()] + link + markdown[use.end() :]
    return markdown


def unexplained_use(markdown: str, term: str) -> re.Match[str] | None:
    """Returns the first use of a term in prose, unless that use is a link or is emphasised as a definition."""
    # A part of a name such as `replica.lag.time.max.ms` or `min-isr` is no use of a term.
    word = rf"(?i:(?<![\w.-]){re.escape(term)}s?\b(?![.=-]\w))"
    pattern = f"{NOT_PROSE} | {LINK} | {EMPHASIS} | (?P<plain>{word})"

    for found in re.finditer(pattern, markdown, re.VERBOSE | re.MULTILINE):
        if found["plain"]:
            return found
        if re.search(word, found["link"] or found["emphasis"] or ""):
            return None
    return None
