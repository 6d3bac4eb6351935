//! Checks the form of the manual's written pages: how they open, and that they link to the glossary.

use std::ops::Range;

use crate::docs::{read, regex, root};

const UPDATE: &str = "tools/generate";
const GLOSSARY: &str = "glossary.md";

const GENERATED_PAGES: [&str; 5] = ["cli.md", "format.md", "labs.md", "incidents.md", "checker-names.md"];

/// The entries of the glossary that get no links.
const UNLINKED_TERMS: [&str; 19] = [
    // Nearly every paragraph has one of these.
    "Broker",
    "Fault",
    "Leader",
    "Message",
    "Node",
    "Partition",
    "Program",
    "Topic",
    // These have other meanings too, as in "a database's transaction" and "a lab sheet".
    "Chapter",
    "Committed",
    "Exercise",
    "Finding",
    "Guarantee",
    "Incident",
    "Lab",
    "Lesson",
    "Shrinking",
    "Task",
    "Transaction",
];

/// An entry of the glossary.
struct Term {
    name: String,
    text: String,
}

fn glossary() -> Vec<Term> {
    let page = read(format!("docs/{GLOSSARY}"));
    let entries = page.split("\n### ").skip(1).map(|entry| entry.split_once('\n').unwrap());
    entries.map(|(name, text)| Term { name: name.to_owned(), text: text.to_owned() }).collect()
}

/// Returns the written pages in these parts of the table of contents, relative to docs/.
fn written_pages(parts: &[&str]) -> Vec<String> {
    let contents = read("docs/SUMMARY.md");
    let link = regex(r"\]\((.+)\)");

    let mut pages = Vec::new();
    for part in parts {
        let list = contents.split("\n# ").find(|section| section.starts_with(part)).unwrap();
        pages.extend(link.captures_iter(list).map(|found| found[1].to_owned()));
    }
    pages.retain(|page| page != GLOSSARY && !GENERATED_PAGES.contains(&page.as_str()));
    pages
}

/// Returns the first use of a term in the prose of a page, unless that use is a link or is emphasised as a definition.
fn unexplained_use(text: &str, term: &str) -> Option<Range<usize>> {
    let word = format!(r"(?i)\b{}s?\b", regex::escape(term));
    // These are code blocks, headings, the headers of tables, inline code, images and quotations.
    let not_prose = r"(?ms:^```.*?^```$)|(?m:^#.*)|(?m:^.*\n\| --- .*)|`[^`\n]+`|!\[.*\)|\x22[^\x22\n]+\x22";
    let marked = r"\[(?<link>[^\]\n]+)\]\([^)]+\)|\*+(?<emphasis>(?:[^*`\n]|`[^`\n]+`)+)\*+";
    let is_term = regex(&word);

    for found in regex(&format!(r"{not_prose}|{marked}|(?<plain>{word})")).captures_iter(text) {
        if let Some(plain) = found.name("plain") {
            return Some(plain.range());
        }
        let explained = found.name("link").or(found.name("emphasis"));
        if explained.is_some_and(|words| is_term.is_match(words.as_str())) {
            return None;
        }
    }
    None
}

/// Returns the text of a page, with a link to the glossary at the first use of each term.
fn with_glossary_links(page: &str, terms: &[Term]) -> String {
    let mut text = read(format!("docs/{page}"));
    let to_docs = "../".repeat(page.matches('/').count());

    for term in terms.iter().filter(|term| !UNLINKED_TERMS.contains(&term.name.as_str())) {
        // The glossary would only lead back to this page.
        if term.text.contains(&format!("]({page}")) {
            continue;
        }
        if let Some(range) = unexplained_use(&text, &term.name) {
            let anchor = term.name.to_lowercase().replace(' ', "-").replace('.', "");
            let link = format!("[{}]({to_docs}{GLOSSARY}#{anchor})", &text[range.clone()]);
            text.replace_range(range, &link);
        }
    }
    text
}

#[test]
fn only_prose_is_a_use_of_a_term() {
    let hidden =
        "# ISR\n\n```text\nISR\n```\n\n`ISR`, \"the ISR\", [a](b.md#isr), MISRULE\n\n| ISR |\n| --- |\n";
    assert_eq!(unexplained_use(hidden, "ISR"), None);
    assert_eq!(
        unexplained_use(&format!("{hidden}ISRs, [ISR](a.md)"), "ISR"),
        Some(hidden.len()..hidden.len() + 4)
    );

    for explained in ["[the ISR](a.md), ISR", "*ISR*, ISR", "**`*-ISR-*` and ISR**, ISR", "**ISR**, ISR"] {
        assert_eq!(unexplained_use(explained, "ISR"), None, "{explained}");
    }
}

#[test]
#[ignore = "slow: cargo slow-tests"]
#[expect(clippy::disallowed_methods, reason = "a test has no command line of its own")]
fn the_first_use_of_a_term_links_to_the_glossary() {
    let terms = glossary();
    for name in UNLINKED_TERMS {
        assert!(terms.iter().any(|term| term.name == name), "the glossary lacks {name}");
    }

    for page in written_pages(&["Start", "Guides", "Concepts", "Help", "Reference"]) {
        let path = format!("docs/{page}");
        let linked = with_glossary_links(&page, &terms);
        if std::env::var("UPDATE_DOCS").is_ok() {
            std::fs::write(root().join(&path), &linked).unwrap();
        }
        assert!(read(&path) == linked, "{path} lacks links to the glossary: run {UPDATE}");
    }
}

/// Checks only that the example exists. `.ci/manual` runs it.
#[test]
fn a_page_opens_with_its_purpose_and_an_example() {
    let pages = written_pages(&["Concepts", "Reference"]);
    assert!(pages.len() > 20, "only {} pages were found", pages.len());

    for page in pages {
        let text = read(format!("docs/{page}"));
        let first_block = text.split("\n\n").nth(1).unwrap();
        assert!(
            !first_block.starts_with(['#', '|', '-']),
            "{page} must open with a paragraph on its purpose"
        );

        let opening: String = text.split("\n## ").take(2).collect();
        assert!(opening.contains("\n```"), "{page} needs an example before its second section");
    }
}
