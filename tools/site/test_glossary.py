"""Tests of the links to the glossary."""

import pytest
from glossary import AMBIGUOUS_TERMS, COMMON_TERMS, GLOSSARY, entries, link_terms
from repository import ROOT

TERMS = "# Glossary\n\n### ISR\n\nReplicas.\n\n### Record file\n\nSee [Seeds](seeds.md#records).\n"


def test_the_first_use_in_prose_gets_a_link() -> None:
    not_prose = '# ISR\n\n```text\nISR\n```\n\n`ISR`, "the ISR", [a](b.md#isr), MISRULE, min-isr\n\n| ISR |\n| --- |\n'
    linked = link_terms(f"{not_prose}ISRs, ISR, a record file.", "docs/guides/page.md", TERMS)
    assert linked == f"{not_prose}[ISRs](../glossary.md#isr), ISR, a [record file](../glossary.md#record-file)."


@pytest.mark.parametrize("text", ["[the ISR](a.md), ISR", "*ISR*, ISR", "**`*-ISR-*` and ISR**, ISR", "record file"])
def test_a_term_that_the_page_explains_gets_no_link(text: str) -> None:
    assert link_terms(text, "docs/seeds.md", TERMS) == text


def test_the_glossary_has_the_terms_that_get_no_links() -> None:
    assert entries((ROOT / GLOSSARY).read_text("utf-8")).keys() >= COMMON_TERMS | AMBIGUOUS_TERMS
