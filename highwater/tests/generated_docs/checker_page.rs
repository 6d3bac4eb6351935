//! Generates the page of checkers and allowed cases. Its lists come from the code, so that no entry can be forgotten.

use checkers::ExemptionKind;
use scenario::{Checker, HISTORY_ANOMALIES};

use super::assert_current;
use crate::docs::{read, regex};

/// The page's text, with a placeholder in braces for the rows of each list.
const TEMPLATE: &str = "highwater/tests/generated_docs/checker_page.md";
const CHECKERS: &str = "sim/scenario/src/checker_names.rs";
const ALLOWED_CASES: &str = "sim/checkers/src/exemption_kind.rs";

fn row(name: &str, description: &str) -> String {
    format!("| `{name}` | {description} |\n")
}

/// Returns a row with the doc comment of each `Variant = "name",` in a source file, which must have `count` of them.
fn documented_rows(source: &str, count: usize) -> String {
    let code = read(source);
    let entry = regex(r#"((?: +///.*\n)+) +\w+ = "(.+)","#);
    assert_eq!(entry.find_iter(&code).count(), count, "every entry of {source} needs a doc comment");

    let mut rows = String::new();
    for (_, [comment, name]) in entry.captures_iter(&code).map(|found| found.extract()) {
        let words: Vec<&str> = comment.split_whitespace().filter(|word| *word != "///").collect();
        rows += &row(name, &words.join(" "));
    }
    rows
}

#[test]
fn the_list_of_checkers_is_current() {
    let anomalies: String = HISTORY_ANOMALIES.iter().map(|(name, meaning)| row(name, meaning)).collect();
    let lists = [
        ("{checkers}\n", documented_rows(CHECKERS, Checker::ALL.len())),
        ("{allowed cases}\n", documented_rows(ALLOWED_CASES, ExemptionKind::ALL.len())),
        ("{anomalies}\n", anomalies),
    ];

    let mut body = read(TEMPLATE);
    for (placeholder, rows) in lists {
        assert!(body.contains(placeholder), "{TEMPLATE} lacks {placeholder}");
        body = body.replace(placeholder, &rows);
    }
    assert_current("docs/reference/checkers.md", "Checkers and allowed cases", TEMPLATE, &body);
}
