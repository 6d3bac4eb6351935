//! Generates the page of checkers.

use regex::Regex;
use scenario::{Checker, HISTORY_ANOMALIES};

use super::assert_current;
use crate::docs::root;

#[test]
fn the_list_of_checkers_is_current() {
    let source = "sim/scenario/src/checker_names.rs";
    let code = std::fs::read_to_string(root().join(source)).expect("the source is readable");
    let entry = Regex::new(r#"((?: +///.*\n)+) +\w+ = "(.+)","#).expect("the regex is valid");
    assert_eq!(entry.find_iter(&code).count(), Checker::ALL.len(), "every checker has a doc comment");
    let mut body =
        "Each built-in invariant has a checker, which reports its violations. Use this page to \
         look up a name from a report, or to choose the names for \
         [`finally.violations`](format.md#the-end). [Built-in invariants and guarantees](checkers.md) explains which \
         violations fail a run.\n\n\
         ## In a run\n\n\
         A description with \"must\" is the rule that the checker enforces. Any other description is the \
         problem that it reports.\n\n\
         | checker | description |\n\
         | --- | --- |\n"
            .to_owned();
    for (_, [comment, name]) in entry.captures_iter(&code).map(|found| found.extract()) {
        let words: Vec<&str> = comment.split_whitespace().filter(|word| *word != "///").collect();
        body += &format!("| `{name}` | {} |\n", words.join(" "));
    }
    body += "\n## In a history\n\n\
        `highwater check` looks for these anomalies in a [history](histories.md), and uses Jepsen's words. \
        An *operation* is a send, a poll or a transaction. A *process* does one operation at a time. A \
        *key* is a partition, and a *value* is a message.\n\n\
        | anomaly | meaning |\n\
        | --- | --- |\n";
    for (name, meaning) in HISTORY_ANOMALIES {
        body += &format!("| `{name}` | {meaning} |\n");
    }
    assert_current("docs/checker-names.md", "All built-in invariants", source, &body);
}
